"""A Flower app with and without secure averaging, on a grid in this process: nothing but loopback is used."""

import logging
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress

import numpy as np
import pytest
from flwr.app import (
    Array,
    ArrayRecord,
    ConfigRecord,
    Context,
    Error,
    Message,
    MetricRecord,
    RecordDict,
)
from flwr.clientapp import ClientApp
from flwr.serverapp import Grid
from flwr.serverapp.strategy import (
    DifferentialPrivacyServerSideFixedClipping,
    FedAdam,
    FedAvg,
    FedMedian,
)

import quorate_client as quorate
from quorate_client import flower

BANKS = 5
with suppress(ModuleNotFoundError):
    # As the runtimes of newer versions say who sends.
    from flwr.supercore.task_identity import TaskIdentity

    TaskIdentity.task_id, TaskIdentity.run_id, TaskIdentity.node_id = 1, 1, 1


class Here(Grid):
    """Nodes that are threads. What they send is kept, as a server could."""

    run = None

    def __init__(self, app, configs):
        self.app, self.configs, self.seen = app, configs, []

    def set_run(self, run):
        raise NotImplementedError

    create_message = push_messages = pull_messages = set_run

    def get_node_ids(self):
        return range(1, len(self.configs) + 1)

    def _answer(self, message):
        node = message.metadata.dst_node_id
        context = Context(1, node, self.configs[node - 1], RecordDict(), {})
        try:
            return self.app(message, context)
        except Exception as error:
            return Message(error=Error(1, str(error)), reply_to=message)

    def send_and_receive(self, messages, *, timeout=None):
        messages = list(messages)
        with ThreadPoolExecutor(max(len(messages), 1)) as threads:
            replies = list(threads.map(self._answer, messages))
        self.seen += replies
        return replies


def banks(q, folder, count):
    """Settings of SuperNodes whose parties have stores of their own."""
    return [
        {
            "quorate-store": str(folder / f"bank-{node}"),
            "quorate-name": f"bank-{node}",
            "quorate-aggregator": q.aggregator_url,
            "quorate-authorities": ",".join(q.authority_urls),
            "quorate-seen-alone": "true",
        }
        for node in range(count)
    ]


def rows_of(node):
    rng = np.random.default_rng(node)
    rows = rng.normal(size=(40 + 10 * node, 3))
    return rows, rows @ np.array([1.0, -2.0, 0.5]) + 0.1 * node


def app(mods):
    """Linear regression by gradient steps, which reports its loss and number of rows."""
    client = ClientApp(mods=mods)

    def loss(weights, rows, target):
        return float(np.mean((rows @ weights - target) ** 2))

    @client.train()
    def train(message, context):
        rows, target = rows_of(context.node_id)
        weights = message.content["arrays"]["w"].numpy().copy()
        for _ in range(5):
            weights -= 0.1 * rows.T @ (rows @ weights - target) / len(rows)
        metrics = {"num-examples": len(rows), "loss": loss(weights, rows, target)}
        # Batches seen tell of the number of rows, as in a state_dict of PyTorch.
        arrays = {"w": Array(weights), "batches": Array(np.array(len(rows) // 4))}
        content = {"arrays": ArrayRecord(arrays), "metrics": MetricRecord(metrics)}
        return Message(content=RecordDict(content), reply_to=message)

    @client.evaluate()
    def evaluate(message, context):
        rows, target = rows_of(context.node_id)
        weights = message.content["arrays"]["w"].numpy()
        metrics = {"num-examples": len(rows), "loss": loss(weights, rows, target)}
        return Message(content=RecordDict({"metrics": MetricRecord(metrics)}), reply_to=message)

    return client


@pytest.mark.parametrize("strategy", [FedAvg, FedAdam])
def test_an_app_learns_the_same_and_its_server_sees_no_bank(strategy, tmp_path, caplog):
    caplog.set_level(logging.DEBUG)
    start = ArrayRecord({"w": Array(np.zeros(3)), "batches": Array(np.array(0))})
    settings = {"min_available_nodes": BANKS, "min_train_nodes": BANKS, "min_evaluate_nodes": BANKS}
    nodes = [{"node": node} for node in range(BANKS)]
    plain_grid = Here(app([]), nodes)
    plain = strategy(**settings).start(plain_grid, start, num_rounds=4)
    caplog.clear()
    with quorate.local(parties=0) as q:
        nodes = banks(q, tmp_path, BANKS)
        grid = Here(app([flower.secure]), nodes)
        secure = flower.Secure(strategy(**settings), q.aggregator_url)
        found = secure.start(grid, start, num_rounds=4)
        states = [job["outcome"]["status"] for job in q.aggregator.jobs()]
        for node in nodes:
            quorate.Party(
                node["quorate-store"],
                name=node["quorate-name"],
                aggregator=q.aggregator_url,
                authorities=q.authority_urls,
                seen_alone=True,
            ).close()
    assert states == ["cancelled"] * 2
    np.testing.assert_allclose(
        found.arrays["w"].numpy(), plain.arrays["w"].numpy(), rtol=0, atol=1e-6
    )
    for number in range(1, 5):
        for name in ("train_metrics_clientapp", "evaluate_metrics_clientapp"):
            mean, exact = getattr(found, name)[number], getattr(plain, name)[number]
            assert mean["loss"] == pytest.approx(exact["loss"], abs=1e-5)

    # What each bank alone would have told stands in no message and no line of the log.
    seen = b"".join(
        array.numpy().tobytes()
        for reply in grid.seen
        for named in reply.content.array_records.values()
        for array in named.values()
    )
    told = [
        (dict(named), reply)
        for reply in grid.seen
        for named in reply.content.metric_records.values()
    ]
    total = sum(len(rows_of(node)[0]) for node in range(1, BANKS + 1))
    assert {metrics["num-examples"] for metrics, _ in told} == {total}
    arrays = [reply.content["arrays"] for reply in grid.seen if "arrays" in reply.content]
    assert len(arrays) == 4 * BANKS and all(one["batches"].numpy() == 0 for one in arrays)
    for reply in plain_grid.seen[:BANKS]:
        own = reply.content["arrays"]["w"].numpy()
        assert own.tobytes() not in seen and own[:1].tobytes() not in seen
        loss = reply.content["metrics"]["loss"]
        assert str(loss)[:8] not in caplog.text
        assert all(metrics["loss"] != loss for metrics, _ in told)


def test_no_server_gets_a_reply_in_the_clear(tmp_path):
    grid = Here(app([flower.secure]), [{}] * 2)
    start = ArrayRecord({"w": Array(np.zeros(3))})
    config = ConfigRecord()
    replies = grid.send_and_receive(FedAvg().configure_train(1, start, config, grid))
    assert all(reply.has_error() and "Secure" in reply.error.reason for reply in replies)
    with pytest.raises(ValueError, match="all banks"):
        flower.Secure(FedAvg(fraction_train=0.5), "http://127.0.0.1:9")


def test_a_supernode_never_uses_the_services_that_a_server_names(caplog):
    class InMemoryGrid(Here):
        """Makes the strategy send the settings of a simulation, as a malicious server could."""

    nodes = [{"partition-id": node, "num-partitions": 3} for node in range(3)]
    grid = InMemoryGrid(app([flower.secure]), nodes)
    with quorate.local(parties=0) as q:
        strategy = flower.Secure(FedAvg(), q.aggregator_url)
        zero = ArrayRecord({"w": Array(np.zeros(3))})
        asked = strategy.configure_train(1, zero, ConfigRecord(), grid)
        assert asked[0].content[flower.RECORD]["aggregator"] == q.aggregator_url
        assert all(reply.has_error() for reply in grid.send_and_receive(asked))
        assert "no quorate-store" in caplog.text
        assert [job["opened"] for job in q.aggregator.jobs()] == [0, 0]


def other_weights(message):
    other = {**message.content, "arrays": ArrayRecord({"w": Array(np.full(3, 1e-6))})}
    return Message(RecordDict(other), message.metadata.dst_node_id, "train")


def other_kind(message):
    return Message(message.content, message.metadata.dst_node_id, "evaluate")


@pytest.mark.parametrize("changed", [other_weights, other_kind])
def test_a_server_that_asks_banks_for_different_things_gets_no_mean(changed, tmp_path, caplog):
    with quorate.local(parties=0) as q:
        strategy = flower.Secure(FedAvg(), q.aggregator_url)
        grid = Here(app([flower.secure]), banks(q, tmp_path, 3))
        zero = ArrayRecord({"w": Array(np.zeros(3))})
        asked = strategy.configure_train(1, zero, ConfigRecord(), grid)
        replies = grid.send_and_receive([asked[0], *map(changed, asked[1:])])
        assert all(reply.has_error() for reply in replies)
        assert "single one out" in caplog.text
        # The server could read a mean at the aggregator, too.
        assert [job["opened"] for job in q.aggregator.jobs() if job["title"] == "Flower"] == [0]


def test_strategies_that_need_single_replies_are_refused():
    for strategy in (
        FedMedian(),
        DifferentialPrivacyServerSideFixedClipping(FedAvg(), 1.0, 1.0, 3),
    ):
        with pytest.raises(ValueError, match="reply of each bank"):
            flower.Secure(strategy, "http://127.0.0.1:9")


def test_what_is_wrong_at_a_bank_stays_in_its_log(tmp_path, caplog):
    with quorate.local(parties=0) as q:
        nodes = banks(q, tmp_path, 2)
        client = ClientApp(mods=[flower.secure])

        @client.train()
        def train(message, context):
            weights = np.array([123.456, 0.0, 0.0])
            content = {
                "arrays": ArrayRecord({"w": Array(weights)}),
                "metrics": MetricRecord({"num-examples": 7}),
            }
            return Message(content=RecordDict(content), reply_to=message)

        strategy = flower.Secure(FedAvg(), q.aggregator_url)
        start = ArrayRecord({"w": Array(np.zeros(3))})
        with pytest.raises(RuntimeError, match="no mean without all banks") as failed:
            strategy.start(Here(client, nodes), start, num_rounds=1)
        assert "123.456" not in str(failed.value) and "123.456" in caplog.text

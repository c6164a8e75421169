"""A Flower app with and without secure averaging, on a grid in this process: nothing but loopback is used."""

import logging
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from dataclasses import replace
from uuid import uuid4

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
from flwr.clientapp.mod import LocalDpMod, arrays_size_mod, fixedclipping_mod, message_size_mod
from flwr.serverapp import Grid
from flwr.serverapp import strategy as strategies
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
        #: Fields of a node's context that the server has changed.
        self.changes = {}
        self.replies = {}

    def set_run(self, run):
        raise NotImplementedError

    create_message = set_run

    def get_node_ids(self):
        return range(1, len(self.configs) + 1)

    def _answer(self, message):
        node = message.metadata.dst_node_id
        context = Context(1, node, self.configs[node - 1], RecordDict(), {})
        vars(context).update(self.changes.get(node, {}))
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

    def push_messages(self, messages):
        messages = list(messages)
        ids = [uuid4().hex for _ in messages]
        for message, message_id in zip(messages, ids, strict=True):
            # As Flower's own grids do; the property has no setter.
            vars(message.metadata)["_message_id"] = message_id
        self.replies.update(zip(ids, self.send_and_receive(messages), strict=True))
        return ids

    def pull_messages(self, message_ids):
        return [self.replies.pop(message_id) for message_id in message_ids]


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


def count_weight_means(q):
    (job,) = [job for job in q.aggregator.jobs() if job["title"] != "Flower: requests"]
    return job["opened"]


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
        assert count_weight_means(q) == 0


def test_strategies_that_need_single_replies_are_refused():
    for strategy in (
        FedMedian(),
        DifferentialPrivacyServerSideFixedClipping(FedAvg(), 1.0, 1.0, 3),
    ):
        with pytest.raises(ValueError, match="reply of each bank"):
            flower.Secure(strategy, "http://127.0.0.1:9")


def test_an_evaluation_without_any_reply_fails(tmp_path):
    with quorate.local(parties=0) as q:
        grid = Here(app([flower.secure]), banks(q, tmp_path, 3))
        strategy = flower.Secure(FedAvg(), q.aggregator_url)
        start = ArrayRecord({"w": Array(np.zeros(3)), "batches": Array(np.array(0))})
        assert len(list(strategy.configure_evaluate(1, start, ConfigRecord(), grid))) == 3
        with pytest.raises(RuntimeError, match="0 failed, 3 gave no answer"):
            strategy.aggregate_evaluate(1, [])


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


@pytest.fixture
def q():
    with quorate.local(parties=0) as services:
        yield services


def reply_with(message, weights=(1.0, 2.0, 3.0), rows=10, loss=0.5, **records):
    arrays = ArrayRecord({"w": Array(np.array(weights))})
    metrics = MetricRecord({"num-examples": rows, "loss": loss})
    return Message(RecordDict({"arrays": arrays, "metrics": metrics, **records}), reply_to=message)


def make_grid(nodes, first_bank=reply_with):
    """Returns a grid whose first bank replies with `first_bank`. Its `runs` lists the nodes that ran the app."""
    client = ClientApp(mods=[flower.secure])
    grid = Here(client, nodes)
    grid.runs = []

    @client.train()
    def train(message, context):
        grid.runs.append(context.node_id)
        return (first_bank if context.node_id == 1 else reply_with)(message)

    return grid


def make_requests(q, grid):
    start = ArrayRecord({"w": Array(np.zeros(3)), "batches": Array(np.array(0))})
    strategy = flower.Secure(FedAvg(), q.aggregator_url)
    asked = strategy.configure_train(1, start, ConfigRecord(), grid)
    return sorted(asked, key=lambda message: message.metadata.dst_node_id)


def create_check(q, **changes):
    spec = quorate.Average(
        title="Flower: requests", parties=3, dim=17, rounds=100, max_rows=1, match_names=False
    )
    return q.create(replace(spec, **changes))


def create_weights(q, check, parties=3, max_rows=flower.MAX_ROWS, clip=64.0):
    spec = quorate.Average(
        title=f"Flower: weights, checked by {check}",
        parties=parties,
        dim=flower.HEAD + 3,
        rounds=100,
        max_rows=max_rows,
        clip=clip,
        match_names=False,
    )
    return q.create(spec)


def send(grid, job, check, lr=0.5, nodes=(1, 2, 3)):
    """Sends a request that names any two jobs, and returns whether each node replied with a mean."""
    told = {"job": job, "check": check, "round": 1}
    messages = [
        Message(
            RecordDict({"config": ConfigRecord({"lr": lr}), flower.RECORD: ConfigRecord(told)}),
            node,
            "train",
        )
        for node in nodes
    ]
    return [not reply.has_error() for reply in grid.send_and_receive(messages)]


def test_a_weights_job_accepts_only_its_own_check_job(q, tmp_path, caplog):
    grid = make_grid(banks(q, tmp_path, 3))
    job = create_weights(q, create_check(q))
    assert not any(send(grid, job, create_check(q)))
    assert "not bound to this check job" in caplog.text
    assert grid.runs == [] and count_weight_means(q) == 0


def test_a_check_job_that_has_ended_approves_no_request(q, tmp_path):
    grid = make_grid(banks(q, tmp_path, 3))
    check = create_check(q, rounds=2)
    job = create_weights(q, check)
    assert all(send(grid, job, check))
    assert not any(send(grid, job, check))
    assert len(grid.runs) == 3 and count_weight_means(q) == 1


def test_a_stored_mean_is_not_accepted_as_a_new_round():
    with quorate.local(parties=3) as q:
        check = create_check(q)

        def compare(party):
            job = party.open(check)
            # Two equal means end the job, which then returns the last one for unchanged values.
            for number in range(2):
                assert flower._compare(job, number, bytes(range(32))) == (False, True)
            with pytest.raises(PermissionError, match="ended before round 2"):
                flower._compare(job, 2, bytes(range(32)))

        q.run(compare)


def test_a_round_of_weights_belongs_to_one_request_even_after_an_interruption(
    q, tmp_path, monkeypatch
):
    def interrupt(*_):
        raise InterruptedError

    grid = make_grid(banks(q, tmp_path, 3))
    check = create_check(q)
    job = create_weights(q, check)
    # One bank could have submitted its weights by now. They would stay in the round of the next request.
    with monkeypatch.context() as patch:
        patch.setattr(flower, "_average", interrupt)
        assert not any(send(grid, job, check, lr=0.5))
    assert not any(send(grid, job, check, lr=0.0))
    assert len(grid.runs) == 3 and count_weight_means(q) == 0


def test_the_weights_job_must_need_all_banks_that_compared_the_request(q, tmp_path, caplog):
    grid = make_grid(banks(q, tmp_path, 3))
    check = create_check(q)
    assert not any(send(grid, create_weights(q, check, parties=4), check))
    assert "averages 4 banks, but 3" in caplog.text and grid.runs == []


def test_a_check_job_with_a_coarse_encoding_is_rejected(q, tmp_path, caplog):
    grid = make_grid(banks(q, tmp_path, 3))
    check = create_check(q, settings={"frac_bits": 0})
    assert not any(send(grid, create_weights(q, check), check))
    assert "exact means" in caplog.text and grid.runs == []


@pytest.mark.parametrize("max_rows", [9, 10])
def test_a_server_cannot_probe_row_counts_with_max_rows(max_rows, q, tmp_path, caplog):
    grid = make_grid(banks(q, tmp_path, 3))
    check = create_check(q)
    assert not any(send(grid, create_weights(q, check, max_rows=max_rows), check))
    assert f"max_rows = {max_rows} instead of" in caplog.text and grid.runs == []
    assert [job["opened"] for job in q.aggregator.jobs()] == [0, 0]


def test_a_server_cannot_leave_out_a_listed_bank(q, tmp_path, caplog):
    names = {"quorate-banks": "bank-2, bank-0, bank-1"}
    grid = make_grid([node | names for node in banks(q, tmp_path, 3)])
    check = create_check(q)
    assert all(send(grid, create_weights(q, check), check))
    check = create_check(q, parties=2)
    assert not any(send(grid, create_weights(q, check, parties=2), check, nodes=(2, 3)))
    assert "quorate-banks lists" in caplog.text and len(grid.runs) == 3


@pytest.mark.parametrize("field", ["run_config", "run_id", "group_id"])
def test_banks_compare_the_settings_of_the_run_before_they_run_the_app(field, q, tmp_path, caplog):
    grid = make_grid(banks(q, tmp_path, 3))
    asked = make_requests(q, grid)
    if field == "group_id":
        asked[0].metadata.group_id = "other"
    else:
        grid.changes[1] = {field: {"lr": 0.5} if field == "run_config" else 2}
    assert all(reply.has_error() for reply in grid.send_and_receive(asked))
    assert "single one out" in caplog.text
    assert grid.runs == [] and count_weight_means(q) == 0


def test_the_order_of_the_run_config_does_not_matter(q, tmp_path):
    grid = make_grid(banks(q, tmp_path, 2))
    grid.changes = {1: {"run_config": {"a": 1, "b": 2}}, 2: {"run_config": {"b": 2, "a": 1}}}
    assert not any(reply.has_error() for reply in grid.send_and_receive(make_requests(q, grid)))


FAILURES = {
    "overflow": lambda message: reply_with(message, weights=[np.inf, 0.0, 0.0]),
    "nan-metric": lambda message: reply_with(message, loss=float("nan")),
    "exception": lambda message: 1 / 0,
    "exit": lambda message: sys.exit(1),
    "error-reply": lambda message: Message(Error(1, "no data"), reply_to=message),
    "no-rows": lambda message: reply_with(message, rows=0),
    "too-many-rows": lambda message: reply_with(message, rows=1e30),
    "too-many-weights": lambda message: reply_with(message, weights=np.zeros(9)),
    "other-shape": lambda message: reply_with(message, weights=np.zeros(2)),
    "empty-record": lambda message: reply_with(message, extra=MetricRecord()),
}


@pytest.mark.parametrize("failure", FAILURES)
def test_a_failure_at_one_bank_fails_all_banks_alike(failure, q, tmp_path):
    grid = make_grid(banks(q, tmp_path, 3), FAILURES[failure])
    asked = make_requests(q, grid)
    with ThreadPoolExecutor(3) as threads:
        answers = [threads.submit(grid._answer, message) for message in asked]
        try:
            reasons = {answer.result(timeout=60).error.reason for answer in answers}
            jobs = q.aggregator.jobs()
        finally:
            # If the test fails, this releases the banks that still wait.
            for job in q.aggregator.jobs():
                q.aggregator.cancel(job["job"])
    assert reasons == {"secure averaging failed: the log of this SuperNode has the reason"}
    assert [job["opened"] for job in jobs] == [2, 0]
    assert not any(job["submitted"] or job.get("left") for job in jobs)


def test_a_value_beyond_clip_at_one_bank_fails_all_banks_alike(q, tmp_path):
    grid = make_grid(banks(q, tmp_path, 3), lambda message: reply_with(message, loss=65.0))
    replies = grid.send_and_receive(make_requests(q, grid))
    assert len({reply.error.reason for reply in replies}) == 1
    assert count_weight_means(q) == 0
    job = q.aggregator.jobs()[1]
    assert not job.get("left") and "bank-0, bank-1, bank-2" in job["outcome"]["detail"]


def test_a_bank_that_failed_replies_no_earlier_than_the_others(q, tmp_path):
    client, events = ClientApp(mods=[flower.secure]), []

    @client.train()
    def train(message, context):
        if context.node_id == 1:
            raise ValueError
        time.sleep(1)
        events.append("trained")
        return reply_with(message)

    grid = Here(client, banks(q, tmp_path, 2))
    with ThreadPoolExecutor(2) as threads:
        for message in make_requests(q, grid):
            threads.submit(grid._answer, message).add_done_callback(
                lambda _: events.append("replied")
            )
    assert events == ["trained", "replied", "replied"]


def test_an_app_that_overwrites_the_request_reveals_no_counter(q, tmp_path):
    client = ClientApp(mods=[flower.secure])

    @client.train()
    def train(message, context):
        arrays = message.content["arrays"]
        arrays["batches"] = Array(np.array(context.node_id))
        metrics = MetricRecord({"num-examples": 10})
        return Message(RecordDict({"arrays": arrays, "metrics": metrics}), reply_to=message)

    grid = Here(client, banks(q, tmp_path, 2))
    asked = make_requests(q, grid)
    for message in asked:
        # Real nodes do not share a record.
        message.content["arrays"] = ArrayRecord(dict(message.content["arrays"]))
    replies = grid.send_and_receive(asked)
    assert [reply.content["arrays"]["batches"].numpy() for reply in replies] == [0, 0]


def test_requests_that_an_app_can_tell_apart_have_different_hashes():
    w, mask = Array(np.ones(3)), Array(np.zeros(3))
    # NumPy ignores the bytes that follow an array.
    tail = repr(("arrays", "mask", mask.dtype, mask.shape)).encode() + mask.data
    requests = [
        {},
        {"arrays": ArrayRecord()},
        {"arrays": ConfigRecord()},
        {"arrays": MetricRecord()},
        {"arrays": ArrayRecord({"w": w})},
        {"arrays": ArrayRecord({"w": w, "mask": mask})},
        {"arrays": ArrayRecord({"mask": mask, "w": w})},
        {"arrays": ArrayRecord({"w": Array(w.dtype, w.shape, w.stype, w.data + tail)})},
        {"arrays": ArrayRecord({"w": Array(w.dtype, w.shape, "other", w.data)})},
        {"a": ArrayRecord({"w": w}), "b": ConfigRecord()},
        {"b": ConfigRecord(), "a": ArrayRecord({"w": w})},
        *(
            {"config": ConfigRecord({"lr": value})}
            for value in (1, 1.0, True, "1", b"1", [1], ["a", "b"], ["ab"], np.nan, -np.nan)
        ),
    ]
    hashes = {
        flower._hash_request(Message(RecordDict(records), 1, "train"), ConfigRecord())
        for records in requests
    }
    assert len(hashes) == len(requests)


def test_banks_and_strategy_must_weight_by_the_same_metric(q, tmp_path):
    def run(mods, strategy, nodes):
        client = ClientApp(mods=mods)

        @client.train()
        def train(message, context):
            reply = reply_with(message, weights=[float(context.node_id)])
            reply.content["metrics"]["tokens"] = context.node_id**3
            return reply

        start = ArrayRecord({"w": Array(np.zeros(1))})
        return strategy.start(Here(client, nodes), start, num_rounds=1).arrays["w"].numpy()

    plain = FedAvg(weighted_by_key="tokens", fraction_evaluate=0.0)
    secure = flower.Secure(plain, q.aggregator_url)
    default = banks(q, tmp_path, 3)
    nodes = [node | {"quorate-weighted-by": "tokens"} for node in default]
    assert run([flower.secure], secure, nodes) == pytest.approx(run([], plain, nodes), abs=1e-6)
    with pytest.raises(RuntimeError, match="weights by 'tokens', but this bank"):
        run([flower.secure], secure, [default[0], *nodes[1:]])


def clip_at_clients(inner):
    return strategies.DifferentialPrivacyClientSideFixedClipping(inner, 0.0, 0.5, 3)


@pytest.mark.parametrize(
    ("make", "mods"),
    [
        (lambda wrap, **own: wrap(strategies.FedAvgM(server_momentum=0.5, **own)), []),
        (lambda wrap, **own: wrap(strategies.FedProx(proximal_mu=0.1, **own)), []),
        (lambda wrap, **own: wrap(strategies.FedAdagrad(**own)), [arrays_size_mod]),
        (lambda wrap, **own: wrap(strategies.FedYogi(**own)), [message_size_mod]),
        (lambda wrap, **own: wrap(FedAvg(**own)), [LocalDpMod(0.5, 0.0, 1.0, 0.1)]),
        (lambda wrap, **own: wrap(clip_at_clients(FedAvg(**own))), [fixedclipping_mod]),
        (lambda wrap, **own: clip_at_clients(wrap(FedAvg(**own))), [fixedclipping_mod]),
    ],
)
def test_accepted_strategies_and_mods_give_the_result_of_flower(make, mods, q, tmp_path):
    def run(wrap, mods):
        client = ClientApp(mods=mods)

        @client.train()
        def train(message, context):
            weights = message.content["arrays"]["w"].numpy() + context.node_id**3 / 10
            return reply_with(message, weights, rows=context.node_id)

        grid, start = Here(client, banks(q, tmp_path, 3)), ArrayRecord({"w": Array(np.zeros(1))})
        return make(wrap, fraction_evaluate=0.0).start(grid, start, 2).arrays["w"].numpy()

    found = run(lambda inner: flower.Secure(inner, q.aggregator_url), [flower.secure, *mods])
    assert found == pytest.approx(run(lambda inner: inner, mods), abs=1e-5)


@pytest.mark.parametrize(
    "wrap",
    [
        lambda inner: DifferentialPrivacyServerSideFixedClipping(inner, 0.0, 1.0, 3),
        lambda inner: strategies.DifferentialPrivacyServerSideAdaptiveClipping(inner, 0.0, 3),
        lambda inner: strategies.DifferentialPrivacyClientSideAdaptiveClipping(inner, 0.0, 3),
    ],
)
def test_wrappers_that_need_single_replies_are_rejected_on_both_sides(wrap, q):
    with pytest.raises(ValueError, match="reply of each bank"):
        flower.Secure(wrap(FedAvg()), q.aggregator_url)
    outer = wrap(flower.Secure(FedAvg(), q.aggregator_url))
    with pytest.raises(ValueError, match="reply of each bank"):
        outer.start(Here(app([]), [{}] * 3), ArrayRecord({"w": Array(np.zeros(3))}))
    assert not q.aggregator.jobs()


def test_unknown_aggregation_code_causes_a_warning():
    class Custom(FedAvg):
        def aggregate_train(self, server_round, replies):
            return super().aggregate_train(server_round, replies)

    url = "http://127.0.0.1:9"
    for strategy in (Custom(), clip_at_clients(Custom()), FedAvg(train_metrics_aggr_fn=max)):
        with pytest.warns(UserWarning, match="assume_mean_only"):
            flower.Secure(strategy, url)
        flower.Secure(strategy, url, assume_mean_only=True)
    with pytest.raises(ValueError, match="all banks"):
        flower.Secure(clip_at_clients(FedAvg(fraction_train=0.5)), url)


@pytest.mark.parametrize("clip", [64, "64", 32.0, 128])
def test_banks_can_require_a_clip(clip, q, tmp_path, caplog):
    grid = make_grid([node | {"quorate-clip": clip} for node in banks(q, tmp_path, 3)])
    check, is_accepted = create_check(q), float(clip) == 64
    assert send(grid, create_weights(q, check), check) == [is_accepted] * 3
    assert is_accepted or ("but quorate-clip is" in caplog.text and grid.runs == [])


def test_a_bank_keeps_the_clip_of_its_first_run_until_it_names_another(q, tmp_path, caplog):
    nodes = banks(q, tmp_path, 3)
    for clip, named, is_accepted in [
        (64.0, {}, True),
        (32.0, {}, False),
        (32.0, {"quorate-clip": 32}, True),
    ]:
        grid, check = make_grid([node | named for node in nodes]), create_check(q)
        assert (
            send(grid, create_weights(q, check, clip=clip), check, lr=1 / clip) == [is_accepted] * 3
        )
    assert "this node's earlier runs had 64.0" in caplog.text


def test_every_argument_of_a_party_is_a_key_of_the_node_config(monkeypatch):
    from inspect import signature
    from types import SimpleNamespace

    from quorate_client import flower

    settings = {
        "name": "bank-1",
        "aggregator": "http://a",
        "authorities": ["http://b", "http://c"],
        "min_k": 3,
        "min_colluders": 1,
        "max_queries": 5,
        "data_set": "2026",
        "allow_repeats": False,
        "seen_alone": True,
        "patience": 7.0,
        "store_key": "key",
        "key_command": "cat key",
        "rollback_guard": "guard",
        "cosigned": "required",
    }
    declared = signature(flower.Party)
    assert set(declared.parameters) == {"store", "on_event", *settings}

    def record(store, **given):
        return store, given

    record.__signature__ = declared
    monkeypatch.setattr(flower, "Party", record)
    for write in [str, lambda value: value]:
        config = {"quorate-" + key.replace("_", "-"): write(own) for key, own in settings.items()}
        config |= {"quorate-store": "bank", "quorate-authorities": "http://b, http://c"}
        flower._check_keys(SimpleNamespace(node_config=config))
        assert flower._party(SimpleNamespace(node_config=config)) == ("bank", settings)
    with pytest.raises(ValueError, match="quorate-seen-alone is 'ture'"):
        flower._party(SimpleNamespace(node_config=config | {"quorate-seen-alone": "ture"}))


def test_a_deleted_or_unknown_key_stops_the_node_with_the_remedy(q, tmp_path, caplog):
    deleted = [
        "max-epsilon",
        "max-sealed-trainings",
        "require-privacy",
        "require-sealed",
        "require-verified",
    ]
    remedies = dict.fromkeys(deleted, "quorate party decide") | {"min_k": "quorate-min-k"}
    check = create_check(q)
    job = create_weights(q, check)
    for key, remedy in remedies.items():
        caplog.clear()
        grid = make_grid([node | {f"quorate-{key}": "1"} for node in banks(q, tmp_path, 3)])
        assert not any(send(grid, job, check))
        assert f"quorate-{key}" in caplog.text and remedy in caplog.text and grid.runs == []
    assert [job["opened"] for job in q.aggregator.jobs()] == [0, 0]


def test_a_decided_policy_binds_a_node(q, tmp_path, caplog):
    nodes = banks(q, tmp_path, 3)
    grid, check = make_grid(nodes), create_check(q)
    job = create_weights(q, check)
    services = {"aggregator": q.aggregator_url, "authorities": q.authority_urls}
    for vectors in (False, True):
        for node in nodes:
            with quorate.Party(node["quorate-store"], name=node["quorate-name"], **services) as own:
                own.decide(private=4, vectors=vectors)
        assert send(grid, job, check) == [vectors] * 3
    assert "needs your consent to vectors" in caplog.text and len(grid.runs) == 3


def test_banks_with_protected_stores_get_the_mean(q, tmp_path):
    nodes = banks(q, tmp_path, 3)
    for at, node in enumerate(nodes):
        key = tmp_path / f"{at}.key"
        key.write_text(f"{at + 1:02}" * 32)
        key.chmod(0o600)
        node["quorate-store-key"] = str(key)
        node["quorate-rollback-guard"] = str(tmp_path / f"{at}.guard")
    grid = make_grid(nodes)
    assert not any(reply.has_error() for reply in grid.send_and_receive(make_requests(q, grid)))
    assert count_weight_means(q) == 1
    assert all((tmp_path / f"{at}.guard").exists() for at in range(3))


@pytest.mark.parametrize("fraction_train", [0.0, 1.0])
@pytest.mark.parametrize("fraction_evaluate", [0.0, 1.0])
def test_every_allowed_fraction_gives_the_result_of_flower(
    fraction_train, fraction_evaluate, q, tmp_path
):
    def run(wrap, mods):
        client = ClientApp(mods=mods)

        @client.train()
        def train(message, context):
            weights = message.content["arrays"]["w"].numpy() + context.node_id
            return reply_with(message, weights, rows=context.node_id)

        @client.evaluate()
        def evaluate(message, context):
            metrics = MetricRecord({"loss": context.node_id / 4, "num-examples": context.node_id})
            return Message(RecordDict({"metrics": metrics}), reply_to=message)

        strategy = FedAvg(fraction_train=fraction_train, fraction_evaluate=fraction_evaluate)
        start = ArrayRecord({"w": Array(np.zeros(3))})
        result = wrap(strategy).start(Here(client, banks(q, tmp_path, 3)), start, 1)
        losses = [metrics["loss"] for metrics in result.evaluate_metrics_clientapp.values()]
        return [*(value for array in result.arrays.values() for value in array.numpy()), *losses]

    found = run(lambda inner: flower.Secure(inner, q.aggregator_url), [flower.secure])
    assert found == pytest.approx(run(lambda inner: inner, []), abs=1e-5)

"""Secure averaging for Flower apps: the server sees no bank's weights, row count or loss.

```python
app = ClientApp(mods=[quorate_client.flower.secure])                # flwr.clientapp
strategy = quorate_client.flower.Secure(FedAvg(), aggregator_url)   # flwr.serverapp.strategy
```

The `node_config` of each SuperNode identifies its party. `quorate-store` is the folder of the party's store, which is
enough if the party has run `quorate join`. Otherwise also set `quorate-name`, `quorate-aggregator` and
`quorate-authorities` (comma-separated addresses). `quorate-weighted-by` names the metric that holds the number of rows;
the default is `num-examples`. With two banks, each learns the other's mean, so both must set
`quorate-seen-alone = "true"`. The server chooses the job, but none of these settings.

Flower's simulation needs no `node_config`: each simulated node gets a temporary store. The simulation must run on one
machine, with one worker per node, and its services must accept parties without invitations, as those of `local()` do.
"""

from __future__ import annotations

import hashlib
import logging
import secrets
import sys
import tempfile
from collections.abc import Callable, Iterable
from contextlib import nullcontext
from dataclasses import replace
from pathlib import Path
from typing import Any

import numpy as np
import numpy.typing as npt
from flwr.app import Array, ArrayRecord, ConfigRecord, Context, Message, MetricRecord, RecordDict
from flwr.serverapp import Grid
from flwr.serverapp.strategy import Result, Strategy

from . import _core
from .aggregator import Aggregator
from .jobs import Average
from .party import Job, Party

#: Name of the record that carries the job's id to the banks.
RECORD = "quorate"
#: Number of values that precede the model's: the round number, the digest and the metrics.
HEAD = 64
#: Scale of the round number.
UNIT = 2.0**-16
#: Number of 16-bit values in the digest of a request.
DIGEST = 8
#: Maximum rounding error in a mean of equal numbers.
SPREAD = 2.0**-20
#: Strategies that need each bank's reply. Given only the mean, they would silently compute something else.
NEED_REPLIES = (
    "FedMedian",
    "FedTrimmedAvg",
    "Krum",
    "MultiKrum",
    "Bulyan",
    "QFedAvg",
    "FedXgbBagging",
    "FedXgbCyclic",
    "DifferentialPrivacyServerSideFixedClipping",
    "DifferentialPrivacyServerSideAdaptiveClipping",
)
#: Maximum number of rows in one bank's reply.
MAX_ROWS = 1 << 26

_log = logging.getLogger("quorate_client.flower")


def secure(message: Message, context: Context, call_next: Callable[..., Message]) -> Message:
    """Replaces this bank's reply with the mean over all banks. Use it as a mod of a `ClientApp`.

    The mod rejects messages that name no job, so a server cannot request a plaintext reply. It writes errors to this
    SuperNode's log, and the server learns only that an error occurred. In a simulation, the server also gets the
    reason.
    """
    kind = message.metadata.message_type.split(".")[0]
    told = message.content.config_records.get(RECORD) if kind in ("train", "evaluate") else None
    if told is None:
        raise PermissionError(
            "this bank answers a server only by secure averaging: let the app's strategy be "
            "quorate_client.flower.Secure"
        )
    # What the app gets is what it would get without us.
    del message.content[RECORD]
    sent = message.content
    asked = _hash_request(message, told)
    is_simulated = _is_simulated(context)
    try:
        reply = call_next(message, context)
        number = int(str(told["round"]))
        weighted_by = str(context.node_config.get("quorate-weighted-by", "num-examples"))
        digest = _digest(asked, reply.content)
        party = _simulated_party(context, told) if is_simulated else _party(context)
        # A simulation may hand this node's next message to another process, which must be able to open the store.
        with party if is_simulated else nullcontext():
            _agree(party, told, number, digest)
            content = _averaged(
                party.open(str(told["job"])), reply.content, sent, weighted_by, number, digest
            )
    except Exception:
        if is_simulated:
            raise
        # The reason may have values of this bank in it, and errors go to the server.
        _log.exception("no mean")
        why = "secure averaging failed: the log of this SuperNode has the reason"
        raise RuntimeError(why) from None
    return Message(content=content, reply_to=message)


def _hash_request(message: Message, told: ConfigRecord) -> bytes:
    """Returns a hash of the server's entire request."""
    sent = message.content
    seen = hashlib.sha256(repr((message.metadata.message_type, dict(told))).encode())
    for record, arrays in sent.array_records.items():
        for name, array in arrays.items():
            seen.update(repr((record, name, array.dtype, array.shape)).encode())
            seen.update(array.data)
    for records in (sent.config_records, sent.metric_records):
        seen.update(repr([(name, dict(one)) for name, one in records.items()]).encode())
    return seen.digest()


def _digest(asked: bytes, own: RecordDict) -> npt.NDArray[np.float64]:
    """Returns a digest of the request and of the reply's layout, as numbers in [0, 1)."""
    arrays = [
        (record, name, one.dtype, tuple(one.shape))
        for record, named in own.array_records.items()
        for name, one in named.items()
    ]
    metrics = [
        (record, name, np.shape(one))
        for record, named in own.metric_records.items()
        for name, one in named.items()
    ]
    seen = hashlib.sha256(asked + repr((arrays, metrics)).encode())
    return np.frombuffer(seen.digest()[: 2 * DIGEST], dtype="<u2").astype(np.float64) / 2.0**16


def _agree(party: Party, told: ConfigRecord, number: int, digest: npt.NDArray[np.float64]) -> None:
    """Checks that all banks have the same digest, before any bank submits weights.

    The server creates the jobs and can read their means, so a check within the mean of the weights would come too
    late.
    """
    if "check" not in told:
        raise PermissionError(
            "the server names no job in which the banks compare its requests: upgrade its quorate-client"
        )
    own = np.array([number * UNIT, *digest])
    if np.abs(party.open(str(told["check"])).average(own) - own).max() > SPREAD:
        raise PermissionError(
            "the server did not send all banks the same model and settings, by which it could single one out, or their "
            "replies differ in names or shapes: this bank gives no weights"
        )


def _is_simulated(context: Context) -> bool:
    """Checks whether this node runs in Flower's simulation, where one user owns the server and all nodes.

    Only such a node may use services that the server names. Real SuperNodes often have a `partition-id` too, and the
    server controls the message. So the evidence is the process itself: only a simulation runs apps in Ray actors.
    """
    config, ray = context.node_config, sys.modules.get("ray")
    if "quorate-store" in config or "partition-id" not in config or ray is None:
        return False
    return bool(ray.is_initialized()) and ray.get_runtime_context().get_actor_id() is not None


def _simulated_party(context: Context, told: ConfigRecord) -> Party:
    """Connects the temporary party of a simulated node."""
    ray = sys.modules["ray"]
    nodes, total = int(context.node_config["num-partitions"]), ray.cluster_resources()
    needs = ray.get_runtime_context().get_assigned_resources()
    workers = min((int(total[name] / need + 1e-9) for name, need in needs.items()), default=nodes)
    if workers < nodes:
        raise RuntimeError(
            f"the simulation runs {workers} of {nodes} nodes at a time, but secure averaging requires all at once; "
            "lower num_cpus and num_gpus in client_resources, or raise num_cpus in init_args"
        )
    name = f"{told['name-prefix']!s}-{context.node_config['partition-id']}"
    return Party(
        Path(str(told["stores"])) / name,
        name=name,
        aggregator=str(told["aggregator"]),
        authorities=str(told["authorities"]).split(","),
        seen_alone=True,
    )


def _party(context: Context) -> Party:
    config = context.node_config
    store = config.get("quorate-store")
    if not store:
        raise KeyError(
            "the node_config of this SuperNode has no quorate-store, the folder of its party's store"
        )
    urls = str(config.get("quorate-authorities", ""))
    name, aggregator = config.get("quorate-name"), config.get("quorate-aggregator")
    return Party(
        str(store),
        name=None if name is None else str(name),
        aggregator=None if aggregator is None else str(aggregator),
        authorities=[url.strip() for url in urls.split(",") if url.strip()],
        seen_alone=str(config.get("quorate-seen-alone", "")).lower() in ("1", "true", "yes"),
    )


def _averaged(
    job: Job,
    own: RecordDict,
    sent: RecordDict,
    weighted_by: str,
    number: int,
    asked: npt.NDArray[np.float64],
) -> RecordDict:
    """Returns this bank's reply with every number replaced by the mean over all banks."""
    metrics = [
        (record, name, value)
        for record, values in own.metric_records.items()
        for name, value in values.items()
    ]
    rows = next((value for _, name, value in metrics if name == weighted_by), None)
    if not isinstance(rows, int | float) or rows != int(rows) or rows < 1:
        raise ValueError(
            f"the reply has no metric {weighted_by!r} with this bank's number of rows: let quorate-weighted-by in the "
            "node_config name the one that has"
        )
    given = [(record, name, value) for record, name, value in metrics if name != weighted_by]
    figures = [np.atleast_1d(np.asarray(value, dtype=np.float64)) for _, _, value in given]
    # The number of the round keeps one mean from equalling another, which would end the job.
    head = np.concatenate([np.array([number * UNIT]), asked, *figures])
    if head.size > HEAD:
        raise ValueError(
            f"the reply has {head.size - DIGEST - 1} metrics, and at most {HEAD - DIGEST - 1} are averaged"
        )
    arrays = {
        (record, name): array.numpy()
        for record, named in own.array_records.items()
        for name, array in named.items()
    }
    real = {place: array for place, array in arrays.items() if array.dtype.kind == "f"}
    if arrays and not real:
        raise ValueError("the reply has no array of real numbers, and only those are averaged")
    mean = job.average([np.pad(head, (0, HEAD - head.size)), *real.values()], weight=int(rows))
    assert job.last is not None
    first = mean[0]
    # The banks of this mean must be those that agreed.
    if np.abs(first[1 : DIGEST + 1] - asked).max() > SPREAD:
        raise PermissionError(
            "the server did not send all banks the same model and settings, by which it could single one out: it gets "
            "no reply"
        )
    found = dict(zip(real, mean[1:], strict=True))
    content = RecordDict()
    parts = iter(np.split(first, np.cumsum([DIGEST + 1, *(figure.size for figure in figures)]))[1:])
    averaged: dict[str, dict[str, Any]] = {record: {} for record in own.metric_records}
    for record, name, value in metrics:
        if name == weighted_by:
            averaged[record][name] = job.last.rows
        else:
            figure = next(parts)
            averaged[record][name] = (
                figure.tolist() if isinstance(value, list) else float(figure[0])
            )
    for record, values in averaged.items():
        content[record] = MetricRecord(values)
    for record, named in own.array_records.items():
        # Whole numbers, such as counters, tell of this bank's rows: the server gets its own back.
        content[record] = ArrayRecord(
            {
                name: Array(found[record, name])
                if (record, name) in found
                else _own(sent, record, name)
                for name in named
            }
        )
    return content


def _own(sent: RecordDict, record: str, name: str) -> Array:
    arrays = sent.array_records.get(record)
    if arrays is None or name not in arrays:
        raise ValueError(
            f"{record}/{name} holds whole numbers, which are not averaged: leave it out"
        )
    return arrays[name]


class Secure(Strategy):
    """A strategy that passes the mean over all banks to an inner strategy, as a single reply.

    `aggregator` is the address of Quorate's aggregator, or an `Aggregator`. A value beyond `clip` ends the job for
    all banks. All nodes take part in every round at the same time, so a simulation needs one worker per node.
    """

    def __init__(
        self,
        strategy: Strategy,
        aggregator: Aggregator | str | None = None,
        *,
        clip: float = 64.0,
        round_timeout_seconds: float = 86_400.0,
        collect_seconds: float | None = None,
    ) -> None:
        for name in ("fraction_train", "fraction_evaluate"):
            if 0.0 < getattr(strategy, name, 1.0) < 1.0:
                raise ValueError(f"{name} must be 1, or 0 for none: a secure mean is of all banks")
        inner: Any = strategy
        while inner is not None:
            if any(kind.__name__ in NEED_REPLIES for kind in type(inner).__mro__):
                raise ValueError(
                    f"{type(inner).__name__} needs the reply of each bank, and a secure mean hides them: use a "
                    "strategy that works on the mean, such as FedAvg or FedAdam"
                )
            inner = getattr(inner, "strategy", None)
        self.strategy = strategy
        self.aggregator = (
            aggregator if isinstance(aggregator, Aggregator) else Aggregator(aggregator)
        )
        self.clip = clip
        # `collect_seconds` is the old name of `round_timeout_seconds`.
        self.collect_seconds = round_timeout_seconds if collect_seconds is None else collect_seconds
        self._job: str | None = None
        #: The job in which the banks compare what they were asked.
        self._check = ""
        self._nodes: list[int] = []
        self._asked = 0
        #: In a simulation: the folder of the nodes' stores, and the settings of their parties.
        self._stores: tempfile.TemporaryDirectory[str] | None = None
        self._simulation: dict[str, str] = {}

    def _prepare_simulation(self) -> None:
        """Creates the settings that simulated nodes use instead of a `node_config`."""
        self._stores = tempfile.TemporaryDirectory(
            prefix="quorate-flower-", ignore_cleanup_errors=True
        )
        authorities = self.aggregator._ask("GET", "/v1/aggregator")["authorities"]
        self._simulation = {
            "stores": self._stores.name,
            # The authorities remember the keys of each name, so every run needs new names.
            "name-prefix": f"simulated-{secrets.token_hex(4)}",
            "aggregator": self.aggregator._url,
            "authorities": ",".join(authority["url"] for authority in authorities),
        }

    def _ask(self, messages: Iterable[Message], arrays: ArrayRecord, grid: Grid) -> list[Message]:
        """Adds the job's id to every message, and creates the jobs on the first call."""
        asked = list(messages)
        if not asked:
            return asked
        nodes = sorted(message.metadata.dst_node_id for message in asked)
        if self._job is None:
            if type(grid).__name__ == "InMemoryGrid":
                self._prepare_simulation()
            size = sum(int(array.numpy().size) for array in arrays.values())
            spec = Average(
                title="Flower",
                parties=len(nodes),
                dim=HEAD + size,
                rounds=100_000,
                max_rows=MAX_ROWS,
                clip=self.clip,
                round_timeout_seconds=self.collect_seconds,
                match_names=False,
            )
            check = replace(spec, title="Flower: requests", dim=DIGEST + 1, max_rows=1, clip=2.0)
            self._check = self.aggregator.create(check)
            self._job, self._nodes = self.aggregator.create(spec), nodes
        if nodes != self._nodes:
            raise RuntimeError(
                "other nodes are there than in the first round, and a secure mean is of the same banks throughout: "
                "start the strategy again"
            )
        self._asked += 1
        told = ConfigRecord(
            {"job": self._job, "check": self._check, "round": self._asked, **self._simulation}
        )
        for message in asked:
            # Messages may share what they hold.
            message.content = RecordDict({**message.content, RECORD: told})
        return asked

    def _one(self, replies: Iterable[Message]) -> list[Message]:
        """Checks that all replies hold the same mean, and returns one of them."""
        found = list(replies)
        failed = [reply for reply in found if reply.has_error()]
        if failed or len(found) != len(self._nodes):
            why = "; ".join(
                f"node {reply.metadata.src_node_id}: {reply.error.reason}" for reply in failed
            )
            missing = len(self._nodes) - len(found)
            raise RuntimeError(
                f"no mean without all banks: {len(failed)} failed, {missing} gave no answer. {why}"
            )
        first = found[0]
        for reply in found[1:]:
            if not _same(first.content, reply.content):
                raise RuntimeError(
                    f"nodes {first.metadata.src_node_id} and {reply.metadata.src_node_id} tell different means, and "
                    "all open the same: one of them is wrong"
                )
        return [first]

    def configure_train(
        self, server_round: int, arrays: ArrayRecord, config: ConfigRecord, grid: Grid
    ) -> Iterable[Message]:
        """Returns the inner strategy's training messages, with the job's id added."""
        asked = self.strategy.configure_train(server_round, arrays, config, grid)
        return self._ask(asked, arrays, grid)

    def aggregate_train(
        self, server_round: int, replies: Iterable[Message]
    ) -> tuple[ArrayRecord | None, MetricRecord | None]:
        """Passes the mean of the training replies to the inner strategy."""
        return self.strategy.aggregate_train(server_round, self._one(replies))

    def configure_evaluate(
        self, server_round: int, arrays: ArrayRecord, config: ConfigRecord, grid: Grid
    ) -> Iterable[Message]:
        """Returns the inner strategy's evaluation messages, with the job's id added."""
        asked = self.strategy.configure_evaluate(server_round, arrays, config, grid)
        return self._ask(asked, arrays, grid)

    def aggregate_evaluate(
        self, server_round: int, replies: Iterable[Message]
    ) -> MetricRecord | None:
        """Passes the mean of the evaluation replies to the inner strategy."""
        found = list(replies)
        return self.strategy.aggregate_evaluate(server_round, self._one(found) if found else found)

    def summary(self) -> None:
        """Logs the summary of the inner strategy."""
        self.strategy.summary()

    def start(self, *args: Any, **named: Any) -> Result:
        """Runs the strategy, and then cancels its jobs."""
        try:
            return super().start(*args, **named)
        finally:
            jobs, self._job, self._check = (self._job, self._check), None, ""
            for job in filter(None, jobs):
                try:
                    self.aggregator.cancel(job)
                except _core.Error as error:
                    _log.warning("job %s was not cancelled: %s", job, error)
            if self._stores is not None:
                self._stores.cleanup()
            self._stores, self._simulation = None, {}


def _same(one: RecordDict, other: RecordDict) -> bool:
    def arrays(of: RecordDict) -> list[tuple[str, str, bytes]]:
        return [
            (record, name, array.numpy().tobytes())
            for record, named in of.array_records.items()
            for name, array in named.items()
        ]

    def metrics(of: RecordDict) -> list[tuple[str, dict[str, Any]]]:
        return [(record, dict(named)) for record, named in of.metric_records.items()]

    return arrays(one) == arrays(other) and metrics(one) == metrics(other)

"""Secure averaging for Flower apps. docs/leakage.md lists what the server learns.

```python
import quorate_client.flower

app = ClientApp(mods=[quorate_client.flower.secure])                # flwr.clientapp
strategy = quorate_client.flower.Secure(FedAvg(), aggregator_url)   # flwr.serverapp.strategy
```

The `node_config` of each SuperNode identifies its party. `quorate-store` is the folder of the party's store, which is
enough if the party has run `quorate join`. Otherwise also set `quorate-name`, `quorate-aggregator` and
`quorate-authorities` (comma-separated addresses). `quorate-weighted-by` names the metric that holds the number of rows;
the default is `num-examples`, and it must equal the strategy's `weighted_by_key`. With two banks, each learns the
other's mean, so both must set `quorate-seen-alone = "true"`. `quorate-banks` lists the names of all banks, separated by
commas, so that the server cannot leave one out. The bank accepts only the `clip` of its first run, or `quorate-clip`.
Every other argument of `Party` is a key too, such as `quorate-store-key`, `quorate-rollback-guard` or `quorate-min-k`.
The server chooses the jobs, but none of these settings. Any other key that begins with `quorate-` stops the node.

The means have no noise, and the server and all banks see them. A store's default policy allows that. One from
`quorate party decide` must name `--vectors`.

Flower's simulation needs no `node_config`: each simulated node gets a temporary store. The simulation must run on one
machine, with one worker per node, and its services must be those of the server's `local()`, or open.

Quorate sends no telemetry. To stop Flower's, set `FLWR_TELEMETRY_ENABLED=0` and `FLWR_DISABLE_UPDATE_CHECK=1`.

The server creates a weights job and a check job, and can read the means of both. Each request takes three rounds:

1. In round 2r of the check job, the banks compare the request. Only then do they run the app.
2. In round 2r + 1 of the check job, they count failures and compare the layouts of their replies.
3. In round r of the weights job, they average the replies.

The title of the weights job names its check job, and a round has only one mean. So all vectors in round r answer the
same request, even if the server repeats, delays or interrupts its messages. This relies on an honest aggregator.
"""

from __future__ import annotations

import hashlib
import inspect
import logging
import secrets
import struct
import sys
import tempfile
import warnings
from collections.abc import Callable, Iterable, Iterator
from contextlib import nullcontext
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any

import numpy as np
import numpy.typing as npt
from flwr.app import Array, ArrayRecord, ConfigRecord, Context, Message, MetricRecord, RecordDict
from flwr.serverapp import Grid
from flwr.serverapp.strategy import Result, Strategy
from flwr.serverapp.strategy.strategy_utils import aggregate_metricrecords

from . import _core, _local_access
from .aggregator import Aggregator
from .jobs import Average
from .party import Job, Party

#: The file in a party's store with the `clip` that it accepts.
CLIP_FILE = "flower-clip"
#: Name of the record that carries the job's id to the banks.
RECORD = "quorate"
#: Number of values that precede the model's: the round number, the digest and the metrics.
HEAD = 64
#: Scale of the round number.
UNIT = 2.0**-16
#: Number of 16-bit values of the request's digest that precede the metrics.
DIGEST = 8
#: Number of values in a round of the check job: the failure flag and a SHA-256 hash in 16-bit values.
CHECK_DIM = 17
#: Maximum number of requests in a run. Each takes two rounds of the check job, which can have 100,000.
MAX_REQUESTS = 50_000
#: Title of the weights job, which binds that job to one check job.
WEIGHTS_TITLE = "Flower: weights, checked by {check}"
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
    "DifferentialPrivacyClientSideAdaptiveClipping",
)
#: Flower's classes that compute the same result from the mean as from all replies.
_MEAN_ONLY = (
    "Strategy",
    "FedAvg",
    "FedAvgM",
    "FedProx",
    "FedOpt",
    "FedAdagrad",
    "FedAdam",
    "FedYogi",
    "DifferentialPrivacyFixedClippingBase",
    "DifferentialPrivacyClientSideFixedClipping",
)
#: Methods through which a strategy can read replies.
_REPLY_METHODS = ("aggregate_train", "aggregate_evaluate", "_check_and_log_replies", "start")
#: Keys of a `node_config` that are no arguments of `Party`.
_OWN_KEYS = ("quorate-banks", "quorate-clip", "quorate-weighted-by")
#: Keys whose rules are now in the store's policy.
_DELETED_KEYS = (
    "quorate-max-epsilon",
    "quorate-max-sealed-trainings",
    "quorate-require-privacy",
    "quorate-require-sealed",
    "quorate-require-verified",
)
#: Maximum number of rows in one bank's reply.
MAX_ROWS = 1 << 26

_log = logging.getLogger("quorate_client.flower")


class _WeightKeyError(ValueError):
    """The server and this bank weight by different metrics. The server may read the message, which has no data."""


def secure(message: Message, context: Context, call_next: Callable[..., Message]) -> Message:
    """Replaces this bank's reply with the mean over all banks. Use it as a mod of a `ClientApp`.

    The mod rejects messages that name no job, so a server cannot request a plaintext reply. If the app fails at one
    bank, the round fails at all banks with the same error. The reason is only in that SuperNode's log. In a
    simulation, the server also gets the reason.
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
    is_simulated = _is_simulated(context)
    try:
        _check_keys(context)
        party = _simulated_party(context, told) if is_simulated else _party(context)
        # A simulation may hand this node's next message to another process, which must be able to open the store.
        with party if is_simulated else nullcontext():
            content = _answer(party, told, message, context, call_next)
    except Exception as error:
        if is_simulated or isinstance(error, _WeightKeyError):
            raise
        # The reason may have values of this bank in it, and errors go to the server.
        _log.exception("no mean")
        why = "secure averaging failed: the log of this SuperNode has the reason"
        raise RuntimeError(why) from None
    return Message(content=content, reply_to=message)


def _answer(
    party: Party,
    told: ConfigRecord,
    message: Message,
    context: Context,
    call_next: Callable[..., Message],
) -> RecordDict:
    """Runs the app and the three rounds of one request, and returns the mean of all banks' replies."""
    job, check = _open_jobs(party, told)
    _check_clip(party, job, context)
    number = job.next_round
    request = _hash([number, _hash_request(message, told), _hash_run(message, context)])
    _, is_equal = _compare(check, 2 * number, request)
    if not is_equal:
        raise PermissionError(
            "the server did not send all banks the same model and settings, by which it could single one out: this "
            "bank does not run the app"
        )
    _check_members(job, check, context)

    # The app may overwrite the arrays of the request with this bank's values.
    sent = {
        (record, name): Array(array.dtype, tuple(array.shape), array.stype, array.data)
        for record, named in message.content.array_records.items()
        for name, array in named.items()
    }
    expected = told.get("weighted-by")
    # A real bank never lets the server choose, because a metric could give one bank almost all the weight.
    default = expected if expected and _is_simulated(context) else "num-examples"
    weighted_by = str(context.node_config.get("quorate-weighted-by", default))
    if expected not in (None, weighted_by):
        _compare(check, 2 * number + 1, request, has_failed=True)
        raise _WeightKeyError(
            f"the strategy weights by {expected!r}, but this bank weights by {weighted_by!r}; set quorate-weighted-by "
            "in every node_config to the strategy's weighted_by_key"
        )
    try:
        reply = _read_reply(call_next(message, context), sent, weighted_by, job)
    except (Exception, SystemExit) as error:
        # The server can craft a request that fails only on certain data, so this bank must wait like the others.
        _log.error("the app failed at this bank, so the round fails at all banks: %r", error)
        _compare(check, 2 * number + 1, request, has_failed=True)
        raise RuntimeError(f"the app failed at this bank: {error!r}") from error
    has_failures, is_equal = _compare(check, 2 * number + 1, _hash([request, reply.layout]))
    if has_failures:
        raise RuntimeError("the app failed at another bank, so this bank submits no weights")
    if not is_equal:
        raise ValueError(
            "the banks' replies differ in names, shapes or types, so this bank submits no weights"
        )
    return _average(job, number, request, reply, sent)


def _encode(value: Any) -> Iterator[bytes]:
    """Encodes nested lists of scalars. Every part has its type and length, so different values never encode alike."""
    if isinstance(value, list | tuple):
        yield f"list {len(value)}:".encode()
        for item in value:
            yield from _encode(item)
        return
    if isinstance(value, bytes):
        data = value
    elif isinstance(value, float):
        data = struct.pack("<d", value)
    else:
        data = str(value).encode()
    yield f"{type(value).__name__} {len(data)}:".encode()
    yield data


def _hash(value: Any) -> bytes:
    """Returns the SHA-256 hash of nested lists of scalars."""
    state = hashlib.sha256()
    for part in _encode(value):
        state.update(part)
    return state.digest()


def _hash_request(message: Message, told: ConfigRecord) -> bytes:
    """Returns a hash of the message's type and records, and of the record that names the jobs."""
    records = []
    for record, named in message.content.items():
        entries = [
            (name, [one.dtype, one.shape, one.stype, one.data] if isinstance(one, Array) else one)
            for name, one in named.items()
        ]
        records.append((record, type(named).__name__, entries))
    return _hash([message.metadata.message_type, list(told.items()), records])


def _hash_run(message: Message, context: Context) -> bytes:
    """Returns a hash of the settings that the server chooses outside the message's records."""
    # Older versions of Flower have no series.
    ids = [context.run_id, getattr(context, "series_id", 0), message.metadata.run_id]
    # Flower does not preserve the order of `run_config`.
    return _hash([ids, message.metadata.group_id, sorted(context.run_config.items())])


def _to_fractions(digest: bytes) -> npt.NDArray[np.float64]:
    """Converts a hash to numbers in [0, 1), one for every 16 bits."""
    return np.frombuffer(digest, dtype="<u2").astype(np.float64) / 2.0**16


def _open_jobs(party: Party, told: ConfigRecord) -> tuple[Job, Job]:
    """Joins the weights job and its check job, and returns them in this order."""
    job = party.open(str(told["job"]))
    title, expected = job.status()["title"], WEIGHTS_TITLE.format(check=told.get("check"))
    if title != expected:
        raise PermissionError(
            f"the weights job has the title {title!r} instead of {expected!r}, so it is not bound to this check job; "
            "upgrade the server's quorate-client"
        )
    check = party.open(str(told["check"]))
    # Noise or coarse rounding could erase a failure flag.
    if not (job._keeps_fractions and check._keeps_fractions):
        raise PermissionError(
            "the server's jobs must compute exact means with the default encoding"
        )
    # The server can read how many banks failed, so a limit of its choice would reveal their numbers of rows.
    if job.spec["max_rows"] != MAX_ROWS:
        raise PermissionError(
            f"the weights job has max_rows = {job.spec['max_rows']} instead of {MAX_ROWS}; "
            "let quorate_client.flower.Secure create the jobs"
        )
    return job, check


def _check_clip(party: Party, job: Job, context: Context) -> None:
    """Pins the `clip`. The server learns whether a value exceeds it, so it could search for the largest."""
    clip = job._core.clip(job.id)
    file = party.store / CLIP_FILE
    stored = float(file.read_text()) if file.exists() else None
    named = context.node_config.get("quorate-clip")
    if named is not None and clip != float(named):
        raise PermissionError(
            f"the weights job has clip = {clip}, but quorate-clip is {named}; pass that clip to Secure"
        )
    if named is None and stored not in (None, clip):
        raise PermissionError(
            f"the weights job has clip = {clip}, but this node's earlier runs had {stored}; pass that clip to "
            "Secure, or allow the new one with quorate-clip in the node_config"
        )
    if stored != clip:
        _core.write_file(file, repr(clip).encode())


def _submit(job: Job, number: int, values: Any, rows: int = 1) -> Any:
    """Submits values to the round with this number, and returns the mean of that round."""
    if job.next_round != number:
        raise PermissionError(
            f"job {job.id} is in round {job.next_round} instead of {number}, because an earlier request failed or was "
            "interrupted; start the strategy again"
        )
    mean = job.average(values, weight=rows)
    # For unchanged values, a job that has ended returns its last mean without contacting any other bank.
    if job.last is None or job.last.round != number:
        raise PermissionError(f"job {job.id} ended before round {number}; start the strategy again")
    return mean


def _compare(check: Job, number: int, digest: bytes, has_failed: bool = False) -> tuple[bool, bool]:
    """Runs a round of the check job. Returns whether any bank failed, and whether the mean equals `digest`."""
    own = _to_fractions(digest)
    mean = _submit(check, number, np.array([float(has_failed), *own]))
    return bool(mean[0] > SPREAD), bool(np.abs(mean[1:] - own).max() <= SPREAD)


def _check_members(job: Job, check: Job, context: Context) -> None:
    """Checks that the weights job needs all banks that compared the request, and that these are `quorate-banks`."""
    assert check.last is not None
    members, needed = sorted(check.last.members), job.status()["floor"]
    if needed != len(members):
        raise PermissionError(
            f"the weights job averages {needed} banks, but {len(members)} banks compared the request"
        )
    expected = sorted(_read_list(context, "quorate-banks"))
    if expected and members != expected:
        raise PermissionError(
            f"the server's jobs have the banks {members}, but quorate-banks lists {expected}"
        )


def _read_list(context: Context, key: str) -> list[str]:
    """Returns the comma-separated items of a setting in the `node_config`."""
    items = str(context.node_config.get(key, "")).split(",")
    return [item.strip() for item in items if item.strip()]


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


def _list_party_keys() -> dict[str, inspect.Parameter]:
    """Returns the arguments of `Party` by their keys in a `node_config`."""
    return {
        "quorate-" + name.replace("_", "-"): parameter
        for name, parameter in inspect.signature(Party).parameters.items()
        if name != "on_event"
    }


def _check_keys(context: Context) -> None:
    """Rejects a key that would have no effect, because its owner may rely on it."""
    known = {*_OWN_KEYS, *_list_party_keys()}
    for key in context.node_config:
        if key in _DELETED_KEYS:
            raise ValueError(
                f"the node_config has {key}, which the store's policy has replaced. Run `quorate party decide --store "
                "DIR --private EPSILON`, and remove the key. To take part in Flower, add --vectors, with which the "
                "server and the other banks see each mean without noise"
            )
        if key.startswith(("quorate-", "quorate_")) and key not in known:
            raise ValueError(
                f"the node_config has the unknown key {key}; remove it, or write one of {', '.join(sorted(known))}"
            )


def _party(context: Context) -> Party:
    config = context.node_config
    store = config.get("quorate-store")
    if not store:
        raise KeyError(
            "the node_config of this SuperNode has no quorate-store, the folder of its party's store"
        )
    settings: dict[str, Any] = {"seen_alone": False}
    for key, parameter in _list_party_keys().items():
        if key in config and parameter.name != "store":
            settings[parameter.name] = _read_setting(context, key, str(parameter.annotation))
    return Party(str(store), **settings)


def _read_setting(context: Context, key: str, annotation: str) -> object:
    """Returns a setting of the `node_config` in the type that `Party` declares, also if it is written as text."""
    text, kind = str(context.node_config[key]), annotation.partition(" ")[0]
    truths = {
        "1": True,
        "true": True,
        "yes": True,
        "0": False,
        "false": False,
        "no": False,
        "": False,
    }
    try:
        if kind == "bool":
            return truths[text.lower()]
        if kind in ("int", "float"):
            return int(text) if kind == "int" else float(text)
    except (KeyError, ValueError):
        raise ValueError(
            f"{key} is {text!r} in the node_config; write a value of the type {kind}"
        ) from None
    return _read_list(context, key) if kind.startswith("tuple") else text


@dataclass(frozen=True)
class _Reply:
    """A reply of the app that the weights job accepts."""

    content: RecordDict
    #: Name of the metric that holds `rows`.
    weighted_by: str
    rows: int
    #: The values of all other metrics.
    figures: list[npt.NDArray[np.float64]]
    #: The arrays of real numbers, by record and name.
    real: dict[tuple[str, str], npt.NDArray[Any]]
    #: Everything that the server can see in the averaged reply, apart from the means.
    layout: list[Any]


def _read_reply(
    reply: Message, sent: dict[tuple[str, str], Array], weighted_by: str, job: Job
) -> _Reply:
    """Validates the app's reply. It raises every error that could otherwise stop this bank alone in a later round."""
    if reply.has_error():
        raise RuntimeError(f"the app replied with an error: {reply.error.reason}")
    own = reply.content
    metrics = [
        (record, name, value)
        for record, values in own.metric_records.items()
        for name, value in values.items()
    ]
    rows = next((value for _, name, value in metrics if name == weighted_by), None)
    if not isinstance(rows, int | float):
        raise ValueError(
            f"the reply has no metric {weighted_by!r} with this bank's number of rows: let quorate-weighted-by in the "
            "node_config name the one that has"
        )
    if not 1 <= rows <= job.spec["max_rows"] or rows != int(rows):
        raise ValueError(
            f"{weighted_by!r} is {rows}; the job requires a whole number from 1 to {job.spec['max_rows']}"
        )
    figures = [
        np.atleast_1d(np.asarray(value, dtype=np.float64))
        for _, name, value in metrics
        if name != weighted_by
    ]
    count = sum(figure.size for figure in figures)
    if count > HEAD - DIGEST - 1:
        raise ValueError(
            f"the reply has {count} metrics, and at most {HEAD - DIGEST - 1} are averaged"
        )
    arrays = {
        (record, name): array.numpy()
        for record, named in own.array_records.items()
        for name, array in named.items()
    }
    real = {place: array for place, array in arrays.items() if array.dtype.kind == "f"}
    if arrays and not real:
        raise ValueError("the reply has no array of real numbers, and only those are averaged")
    for record, name in arrays:
        if (record, name) not in real and (record, name) not in sent:
            raise ValueError(
                f"{record}/{name} holds whole numbers, which are not averaged: leave it out"
            )
    size, room = sum(array.size for array in real.values()), job.spec["dim"] - HEAD
    if size > room:
        raise ValueError(f"the reply has {size} weights; the job accepts at most {room}")
    for values in (*figures, *real.values()):
        if not np.isfinite(values.astype(np.float64, copy=False)).all():
            raise ValueError("the reply has a weight or a metric that is NaN or infinite")
    layout = [
        weighted_by,
        list(own.metric_records),
        list(own.array_records),
        [(record, name, np.shape(value)) for record, name, value in metrics],
        [(place, array.dtype.str, array.shape) for place, array in arrays.items()],
    ]
    return _Reply(own, weighted_by, int(rows), figures, real, layout)


def _average(
    job: Job, number: int, request: bytes, reply: _Reply, sent: dict[tuple[str, str], Array]
) -> RecordDict:
    """Returns this bank's reply with every number replaced by the mean over all banks."""
    # The round number keeps one mean from equalling another, which would end the job. The digest differs between jobs,
    # so the reuse guard never stops a bank alone because its weights are the same as in an earlier job.
    prefix = np.array([number * UNIT, *_to_fractions(request)[:DIGEST]])
    head = np.concatenate([prefix, *reply.figures])
    vectors = [np.pad(head, (0, HEAD - head.size)), *reply.real.values()]
    first, *means = _submit(job, number, vectors, reply.rows)
    assert job.last is not None
    if np.abs(first[: prefix.size] - prefix).max() > SPREAD:
        raise PermissionError("the mean includes a party that answered a different request")
    sizes = [prefix.size, *(figure.size for figure in reply.figures)]
    figures = iter(np.split(first, np.cumsum(sizes))[1:])
    content = RecordDict()
    for record, values in reply.content.metric_records.items():
        averaged: dict[str, Any] = {}
        for name, value in values.items():
            if name == reply.weighted_by:
                averaged[name] = job.last.rows
            else:
                figure = next(figures)
                averaged[name] = figure.tolist() if isinstance(value, list) else float(figure[0])
        content[record] = MetricRecord(averaged)
    # Whole numbers, such as counters, depend on this bank's rows, so the server gets its own back.
    arrays = sent | {place: Array(mean) for place, mean in zip(reply.real, means, strict=True)}
    for record, named in reply.content.array_records.items():
        content[record] = ArrayRecord({name: arrays[record, name] for name in named})
    return content


def _unwrap(strategy: Any) -> Iterator[Any]:
    """Yields a strategy and all strategies that it wraps."""
    while strategy is not None:
        yield strategy
        strategy = getattr(strategy, "strategy", None)


def _check_strategy(strategy: Any, assume_mean_only: bool) -> None:
    """Rejects strategies and wrappers that need each bank's reply, and warns about unknown ones."""
    name, kinds = type(strategy).__name__, type(strategy).__mro__
    for key in ("fraction_train", "fraction_evaluate"):
        if 0.0 < getattr(strategy, key, 1.0) < 1.0:
            raise ValueError(f"{key} must be 1, or 0 for none: a secure mean is of all banks")
    if any(kind.__name__ in NEED_REPLIES for kind in kinds):
        raise ValueError(
            f"{name} needs the reply of each bank, and a secure mean hides them: use a "
            "strategy that works on the mean, such as FedAvg or FedAdam"
        )
    if getattr(strategy, "accountant", None) is not None:
        raise ValueError(
            f"the accountant of {name} needs the reply of each bank to compare their weights; remove the accountant"
        )
    unknown = [
        f"{kind.__name__}.{method}"
        for kind in kinds
        if not (kind.__module__.startswith("flwr.serverapp.") and kind.__name__ in _MEAN_ONLY)
        for method in _REPLY_METHODS
        if method in vars(kind)
    ]
    unknown += [
        f"the {key} of {name}"
        for key in ("train_metrics_aggr_fn", "evaluate_metrics_aggr_fn")
        if getattr(strategy, key, aggregate_metricrecords) is not aggregate_metricrecords
    ]
    if unknown and not assume_mean_only:
        warnings.warn(
            f"{unknown[0]} gets only one reply, with the weighted mean of all banks. If it needs each bank's reply, "
            "its result is wrong. If the mean is enough, pass assume_mean_only=True to Secure",
            stacklevel=3,
        )


def _find_wrappers(secure: Strategy) -> Iterator[Strategy]:
    """Yields the strategies that are calling `secure`. A strategy has no reference to its wrappers."""
    frame = inspect.currentframe()
    while frame is not None:
        if frame.f_code.co_name in ("configure_train", "configure_evaluate"):
            caller = frame.f_locals.get("self")
            if isinstance(caller, Strategy) and caller is not secure:
                yield caller
        frame = frame.f_back


class Secure(Strategy):
    """A strategy that passes the mean over all banks to an inner strategy, as a single reply.

    `aggregator` is the address of Quorate's aggregator, or an `Aggregator`. A value beyond `clip` ends the job for
    all banks. All nodes take part in every round at the same time, so a simulation needs one worker per node.

    The strategy, and every wrapper inside or around `Secure`, must need only the mean. `Secure` accepts FedAvg,
    FedAvgM, FedProx, FedAdagrad, FedAdam, FedYogi and client-side fixed clipping without an `accountant`.
    `fraction_train` and `fraction_evaluate` must be 1 or 0. If your own code aggregates replies or metrics, `Secure`
    warns. Check that the weighted mean is enough, and pass `assume_mean_only=True`.
    """

    def __init__(
        self,
        strategy: Strategy,
        aggregator: Aggregator | str | None = None,
        *,
        clip: float = 64.0,
        round_timeout_seconds: float = 86_400.0,
        assume_mean_only: bool = False,
    ) -> None:
        for inner in _unwrap(strategy):
            _check_strategy(inner, assume_mean_only)
        self._assume_mean_only = assume_mean_only
        self.strategy = strategy
        self.aggregator = (
            aggregator if isinstance(aggregator, Aggregator) else Aggregator(aggregator)
        )
        self.clip = clip
        self.round_timeout_seconds = round_timeout_seconds
        self._job: str | None = None
        #: The job in which the banks compare what they were asked.
        self._check = ""
        self._nodes: list[int] = []
        self._asked = 0
        self._is_training = True
        self._is_evaluating = False
        #: In a simulation: the folder of the nodes' stores, and the settings of their parties.
        self._stores: tempfile.TemporaryDirectory[str] | None = None
        self._simulation: dict[str, str] = {}

    def _prepare_simulation(self, nodes: int) -> None:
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
        if access := _local_access.running.get(self.aggregator._url):
            for node in range(nodes):
                name = f"{self._simulation['name-prefix']}-{node}"
                access.admit(Path(self._stores.name) / name, name, is_temporary=True)

    def _ask(self, messages: Iterable[Message], arrays: ArrayRecord, grid: Grid) -> list[Message]:
        """Adds the job's id to every message, and creates the jobs on the first call."""
        for wrapper in _find_wrappers(self):
            _check_strategy(wrapper, self._assume_mean_only)
        asked = list(messages)
        if not asked:
            return asked
        nodes = sorted(message.metadata.dst_node_id for message in asked)
        if self._job is None:
            if type(grid).__name__ == "InMemoryGrid":
                self._prepare_simulation(len(list(grid.get_node_ids())))
            size = sum(int(array.numpy().size) for array in arrays.values())
            check = Average(
                title="Flower: requests",
                parties=len(nodes),
                dim=CHECK_DIM,
                rounds=2 * MAX_REQUESTS,
                max_rows=1,
                clip=2.0,
                round_timeout_seconds=self.round_timeout_seconds,
                match_names=False,
            )
            self._check = self.aggregator.create(check)
            spec = replace(
                check,
                title=WEIGHTS_TITLE.format(check=self._check),
                dim=HEAD + size,
                rounds=MAX_REQUESTS,
                max_rows=MAX_ROWS,
                clip=self.clip,
            )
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
        for inner in _unwrap(self.strategy):
            if hasattr(inner, "weighted_by_key"):
                told["weighted-by"] = inner.weighted_by_key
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
        asked = list(self.strategy.configure_train(server_round, arrays, config, grid))
        self._is_training = bool(asked)
        return self._ask(asked, arrays, grid)

    def aggregate_train(
        self, server_round: int, replies: Iterable[Message]
    ) -> tuple[ArrayRecord | None, MetricRecord | None]:
        """Passes the mean of the training replies to the inner strategy."""
        found = list(replies)
        # With `fraction_train=0`, nobody has been asked.
        return self.strategy.aggregate_train(
            server_round, self._one(found) if self._is_training else found
        )

    def configure_evaluate(
        self, server_round: int, arrays: ArrayRecord, config: ConfigRecord, grid: Grid
    ) -> Iterable[Message]:
        """Returns the inner strategy's evaluation messages, with the job's id added."""
        asked = list(self.strategy.configure_evaluate(server_round, arrays, config, grid))
        self._is_evaluating = bool(asked)
        return self._ask(asked, arrays, grid)

    def aggregate_evaluate(
        self, server_round: int, replies: Iterable[Message]
    ) -> MetricRecord | None:
        """Passes the mean of the evaluation replies to the inner strategy."""
        found = list(replies)
        if found or self._is_evaluating:
            found = self._one(found)
        return self.strategy.aggregate_evaluate(server_round, found)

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

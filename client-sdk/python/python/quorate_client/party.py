"""A party: its store, its keys and the jobs that it takes part in."""

from __future__ import annotations

import atexit
import hashlib
import json
import operator
import os
import sys
import threading
import time
import warnings
import weakref
from collections import defaultdict
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from functools import cached_property
from os import PathLike
from pathlib import Path
from typing import TYPE_CHECKING, Any, Self

import numpy as np

from . import _core, _local_access
from .arrays import describe_array, describe_layout, flatten, label_order, to_array, unsort
from .frames import is_spark, to_frame
from .jobs import WORKLOADS
from .results import Evaluation, Mean, Model, Opened, Part, PaymentScores, Scores, Statistics, Tuned
from .schema import Schema, _schema_file
from .scorer import PaymentScorer

Listener = Callable[[dict[str, Any]], None]
_Folder = str | PathLike[str]
#: Seconds without a word: before a wait is told, and between two lines about what a call does.
QUIET = 4.0
#: The method of `Job` for each workload. Variants of a training that have no table of their own use `fit`.
METHODS = {workload["table"]: workload["method"] for workload in WORKLOADS}

#: Spare values of a mean that compare the parties' names and shapes: one that counts who compares, and a hash.
LAYOUT_VALUES = 4
#: By which a mean of equal values may differ from them, because it is rounded.
ROUNDING = 2.0**-20


#: What was said last, and when: the parties of one program wait for the same.
_said = ("", 0.0)


def _say(line: str) -> None:
    """Prints what a call is waiting for, for the user of a terminal or notebook."""
    global _said
    now = time.monotonic()
    if line != _said[0] and now > _said[1] + QUIET:
        _said = (line, now)
        print(line, file=sys.stderr, flush=True)


class _Open:
    """A store that this process has open. A notebook cell that runs again reuses it."""

    def __init__(self, store: str, settings: str) -> None:
        self.settings = settings
        self.listener: Listener | None = None
        self.jobs: dict[str, Job] = {}
        #: Says what is waited for, unless something happens before.
        self.wait: threading.Timer | None = None
        # Python cannot collect a cycle through the core, which keeps the store locked for as long as it exists.
        tell = weakref.WeakMethod(self._tell)

        def forward(event: str) -> None:
            if (method := tell()) is not None:
                method(event)

        # The core reports its connection at once, so it is created last.
        self.core = _core.Party(store, settings, forward)

    def _tell(self, event: str) -> None:
        found = json.loads(event)
        if self.wait is not None:
            self.wait.cancel()
        if self.listener is not None:
            self.listener(found)
        elif found["event"] in ("data-note", "data-lost"):
            warnings.warn(found["detail"], stacklevel=2)
        elif found["event"] == "progress":
            _say(found["detail"])
        elif found["event"] == "waiting":
            self.wait = threading.Timer(QUIET, _say, [found["why"]])
            self.wait.daemon = True
            self.wait.start()


_open: dict[str, _Open] = {}
#: The folders of `local()`, whose parties all belong to whoever runs this process.
_local_folders: set[Path] = set()
#: One thread at a time connects the party of a store.
_turns: defaultdict[str, threading.Lock] = defaultdict(threading.Lock)


def _list_store_flags(
    store_key: _Folder | None, key_command: str | None, rollback_guard: _Folder | None
) -> list[str]:
    """Returns the flags with which the program opens a store as `Party` does."""
    given = {
        "store-key": _locate(store_key),
        "key-command": key_command,
        "rollback-guard": _locate(rollback_guard),
    }
    return [f"--{flag}={value}" for flag, value in given.items() if value is not None]


def _forget() -> None:
    """Forgets all open stores, which a forked process cannot use."""
    _open.clear()
    _turns.clear()


def _stop() -> None:
    """Stops the work of parties that are still open, before the interpreter exits."""
    _core.stop_threads()
    for known in _open.values():
        if known.wait is not None:
            known.wait.cancel()


os.register_at_fork(after_in_child=_forget)
atexit.register(_stop)


class Party:
    """A party that is connected to its services.

    If the party has run `quorate join`, pass only the `store`. Otherwise also pass `name`, `aggregator` and
    `authorities`.

    `store_key`, `key_command` and `rollback_guard` open a protected store, as the flags of `quorate party` do. With
    `cosigned="required"`, the party leaves a job unless a quorum of the parties cosigns the services' logs.

    The store's policy binds this party. By default it allows private jobs up to a total epsilon of 4, and vectors.
    Any other job raises `Refused` with the code `NO_CONSENT`. `decide` changes the policy, and `approve` consents to
    one job. `min_k` is the minimum number of honest contributors to a sum, in addition to `min_colluders` colluding
    ones. `max_queries` is the most payments that a model trained with this bank may score, by default 1,048,576.

    `data_set` names the party's rows, such as a month. Jobs over vectors or payments pay from its budget. With
    `allow_repeats`, the party may send the same values to several jobs, although comparing the results can reveal
    them. `patience` is the time to retry an unreachable service, in seconds.

    An exact sum over two parties reveals each party's figures to the other. A party takes part in such a job only with
    `seen_alone`, which is the default only for the stores of `local()`.

    `on_event` receives each event as a dictionary, on another thread. Without it, problems with this party's data
    become Python warnings, and stderr shows what a call is waiting for and how long that may take.
    """

    def __init__(
        self,
        store: str | PathLike[str],
        *,
        name: str | None = None,
        aggregator: str | None = None,
        authorities: tuple[str, ...] | list[str] = (),
        min_k: int = 2,
        min_colluders: int = 0,
        max_queries: int | None = None,
        data_set: str | None = None,
        allow_repeats: bool = False,
        seen_alone: bool | None = None,
        patience: float = 600.0,
        on_event: Listener | None = None,
        store_key: _Folder | None = None,
        key_command: str | None = None,
        rollback_guard: _Folder | None = None,
        cosigned: str = "optional",
    ) -> None:
        if cosigned not in ("optional", "required"):
            raise ValueError(f'cosigned is {cosigned!r}; write "optional" or "required"')
        if store_key is not None and key_command is not None:
            raise TypeError("give either store_key or key_command")
        self.store = Path(store).expanduser().resolve()
        is_temporary = self.store.parent in _local_folders
        if seen_alone is None:
            seen_alone = is_temporary
        settings = json.dumps(
            {
                "name": name,
                "aggregator": aggregator,
                "authorities": list(authorities),
                "min_k": min_k,
                "min_colluders": min_colluders,
                "max_queries": max_queries,
                "data_set": data_set,
                "allow_repeats": allow_repeats,
                "seen_alone": seen_alone,
                "patience": patience,
                "store_key": _locate(store_key),
                "key_command": key_command,
                "rollback_guard": _locate(rollback_guard),
                "require_cosigned": cosigned == "required",
            }
        )
        #: Its number among the parties of `local()`.
        self.index = 0
        place = str(self.store)
        with _turns[place]:
            known = _open.get(place)
            if known and known.settings != settings:
                _close(_open.pop(place))
                known = None
            if known is None:
                access = _local_access.running.get(aggregator or "")
                if access and name:
                    protection = _list_store_flags(store_key, key_command, rollback_guard)
                    access.admit(self.store, name, *protection, is_temporary=is_temporary)
                known = _open[place] = _Open(place, settings)
            known.listener = on_event
            self._open = known

    @property
    def name(self) -> str:
        """The party's name, as the services know it."""
        return self._open.core.name

    def open(self, job: str) -> Job:
        """Returns the job with this id. If the job is already open, returns the same object."""
        known = self._open.jobs.get(job)
        return known or self._open.jobs.setdefault(job, Job(self._open.core, job))

    def decide(
        self,
        *,
        private: float | None = None,
        shared_noise: bool = False,
        sealed: bool = False,
        exact: bool = False,
        vectors: bool = False,
        vertical: bool = False,
        payments: bool = False,
        schema: Schema | _Folder | None = None,
        trainings: int | None = None,
        date: str | None = None,
        dates: str | None = None,
        window: int | None = None,
        withdraw: bool = False,
    ) -> str:
        """Changes the store's policy as the flags of `quorate party decide` do, and returns it in words.

        A call with `private` or a consent replaces the earlier consents. After any change, vectors need a consent too.

        Args:
            private: Most epsilon that all jobs together spend on a row.
            shared_noise: Consent to jobs whose epsilon holds only if few members collude.
            sealed: Consent to sealed trees, from which a member who invents rows can rebuild frauds. It needs `schema`.
            exact: Consent to results without noise, which can show single rows. Jobs over tables need `schema`.
            vectors: Consent to sums and averages, whose total the others see.
            vertical: Consent to vertical jobs. The label holder sees scores, which can be nearly a column.
            payments: Consent to payments jobs. The network can learn the flag of an account that it asks about.
            schema: This party's schema, or its file. Every job over the table must keep to it.
            trainings: Most sealed trainings of a row, by default 10.
            date: Column that dates a row. Each month then has its own budget, and `data_set` names the last month.
            dates: Order of day and month in that column, as in the flag `--dates`.
            window: Number of months that a job counts and charges.
            withdraw: Whether the store returns to the default policy. What it has spent stays spent.
        """
        named = {
            "shared-noise": shared_noise,
            "sealed": sealed,
            "exact": exact,
            "vectors": vectors,
            "vertical": vertical,
            "payments": payments,
        }
        with _schema_file(schema) as file:
            change = {
                "private": private,
                "consents": [name for name, is_given in named.items() if is_given],
                "schema": file,
                "trainings": trainings,
                "date": date,
                "dates": dates,
                "window": window,
                "withdraw": withdraw,
            }
            return self._open.core.decide(json.dumps(change))

    def approve(self, job: str) -> str:
        """Consents to one job that the policy does not allow, and returns what the job reveals."""
        return self._open.core.approve(job)

    def interrupt(self) -> None:
        """Interrupts the calls that other threads are making on this party. Submitted vectors remain submitted."""
        self._open.core.interrupt()

    def close(self) -> None:
        """Closes the store. Jobs resume when it is reopened, also by another process."""
        with _turns[str(self.store)]:
            _close(self._open)
            if _open.get(str(self.store)) is self._open:
                del _open[str(self.store)]

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()


def _locate(path: _Folder | None) -> str | None:
    return None if path is None else str(Path(path).expanduser().absolute())


def _count_rows(weight: Any) -> int:
    """Returns a weight as an integer. Numpy and pandas often give a count as a float."""
    if isinstance(weight, float | np.floating):
        if not float(weight).is_integer():
            raise ValueError(
                f"weight is {weight}, but must be a whole number; pass this party's number of rows, not its share"
            )
        return int(weight)
    try:
        return operator.index(weight)
    except TypeError:
        raise TypeError(f"weight must be a number of rows, not {type(weight).__name__}") from None


def _digest(vector: Any, weight: int) -> bytes:
    return hashlib.sha256(
        f"{weight} ".encode() + np.asarray(vector, dtype=np.float64).tobytes()
    ).digest()


def _layout_error(layout: str) -> ValueError:
    return ValueError(
        "the parties sent arrays with different names, shapes, types or order, so the result is worthless; "
        f"this party sent {layout[:300]}"
    )


def _close(known: _Open) -> None:
    for job in known.jobs.values():
        job.close()
    known.jobs.clear()
    known.core.close()


class Job:
    """A job that a party takes part in."""

    def __init__(self, core: _core.Party, job: str) -> None:
        self._core = core
        #: Its id.
        self.id = job
        self._workload: dict[str, Any] = json.loads(core.workload(job))
        kind, spec = next(iter(self._workload.items()))
        #: Whether the job matches arrays and columns by name (`match_names`).
        self.matches_names = kind.endswith("-by-name")
        if self.matches_names:
            self._workload = {kind.removesuffix("-by-name"): spec["workload"]}
        if kind == "full-audit":
            self._workload = {"audit": spec["workload"]}
        self._keeps_fractions = self.kind == "average" and core.keeps_fractions(job)
        self._rounds: _core.Rounds | None = None
        self._scorers: weakref.WeakSet[PaymentScorer] = weakref.WeakSet()
        #: Who is behind the last mean that was returned.
        self.last: Mean | None = None
        #: The round and the hash of a vector whose call was interrupted.
        self._pending: tuple[int, bytes] | None = None
        #: The values, the weight and the layout behind the last mean that `average` returned.
        self._sent: tuple[Any, int, str] | None = None

    def __reduce__(self) -> Any:
        raise TypeError(
            "a job belongs to its party's open store and cannot be saved: save `quorate_client.sklearn.plain(model)`, "
            "or the id of the job"
        )

    @property
    def kind(self) -> str:
        """The kind of job: `sum`, `average`, `stats`, `train` and so on."""
        return next(iter(self._workload))

    @property
    def spec(self) -> dict[str, Any]:
        """The settings of the job's workload."""
        spec: dict[str, Any] = self._workload[self.kind]
        return spec

    @property
    def rounds(self) -> int:
        """The total number of rounds."""
        return int(self.spec.get("rounds", 1))

    @property
    def next_round(self) -> int:
        """The round of the next vector, starting at 0. After a restart it continues where the party stopped."""
        return self._vectors().state()[0]

    def status(self) -> dict[str, Any]:
        """Returns the job's status from the aggregator."""
        found: dict[str, Any] = json.loads(self._core.status(self.id))
        return found

    @cached_property
    def _noise(self) -> dict[str, Any] | None:
        """The noise in the job's signed manifest."""
        noise: dict[str, Any] | None = json.loads(self._core.noise(self.id))
        return noise

    def _vectors(self) -> _core.Rounds:
        self._check("sum", "average")
        if self._rounds is None:
            self._rounds = self._core.rounds(self.id)
        return self._rounds

    @contextmanager
    def _going_on(self) -> Iterator[None]:
        """Closes the job after a failure, so that the next call resumes it. Invalid arguments leave it open."""
        try:
            yield
        except _core.Error as error:
            if error.code != "CONFIG":
                self.close()
            raise

    @contextmanager
    def _giving(self, vector: Any, weight: int = 1) -> Iterator[None]:
        """Warns if an interrupted round gets different values, because the round keeps the first ones."""
        number = self.next_round
        if self._pending is not None and self._pending[0] == number:
            if self._pending[1] != _digest(vector, weight):
                warnings.warn(
                    f"round {number} already has the values of the call that was interrupted, so these are not used. "
                    "To correct them, cancel the job and create another",
                    stacklevel=4,
                )
        else:
            self._pending = None
        try:
            with self._going_on():
                yield
        except (KeyboardInterrupt, InterruptedError):
            self._pending = self._pending or (number, _digest(vector, weight))
            raise

    def _check(self, *methods: str) -> None:
        """Rejects a call unless the job's workload uses one of these methods."""
        call = METHODS.get(self.kind, "fit")
        if call not in methods:
            raise TypeError(f"this is a [{self.kind}] job; call job.{call}(...) to take part")

    def _check_counted(self, number: int, members: list[str]) -> None:
        """Raises `Refused` after the last round if no round included this party."""
        if number + 1 == self.rounds and self._core.name not in members:
            self._core.check_counted(self.id)

    def sum(self, values: Any) -> Opened:
        """Submits an array of integers, waits for the other parties, and returns the sum in the same order.

        In a job with `match_names`, the labels of a pandas object and the columns of a polars or pyarrow frame can be
        in any order. Without noise, different labels or shapes raise `ValueError`. The last round raises `Refused` if
        none of the job's sums includes this party.
        """
        self._check("sum")
        vector = to_array(values)
        if vector.dtype == np.uint64:
            # Larger ones would wrap round to small negative numbers. This one is beyond every job's limit, too.
            vector = np.minimum(vector, np.uint64(np.iinfo(np.int64).max))
        if vector.dtype.kind in "iub":
            vector = vector.astype(np.int64)
        elif vector.dtype not in (np.dtype(np.float32), np.dtype(np.float64)):
            vector = vector.astype(np.float64)
        shape = vector.shape
        out = np.zeros(vector.size, dtype=np.int64)
        order = label_order(values) if self.matches_names else ...
        unsorted = None if order is ... else np.ascontiguousarray(vector).ravel()
        vector = np.ascontiguousarray(vector[order]).ravel()
        with self._comparing(describe_array(values, True), unsorted), self._giving(vector):
            number, members = self._vectors().sum(vector, out)
        self._check_counted(number, members)
        return Opened(unsort(out.reshape(shape), order), members, number)

    @contextmanager
    def _comparing(self, layout: str, unsorted: Any) -> Iterator[None]:
        """Sends a hash of `layout` with the next vector, and raises `ValueError` if the parties' hashes differ."""
        if self.matches_names:
            # Parties that submit a file send one flat array, which has the hash 0.
            is_flat = layout == str((self.spec["dim"],))
            digest = int.from_bytes(hashlib.sha256(layout.encode()).digest()[:4])
            self._vectors().set_layout(0 if is_flat else digest or 1, unsorted)
        try:
            yield
        except _core.Error as error:
            if self.matches_names and error.code == "WRONG_LENGTH":
                raise _layout_error(layout) from error
            raise

    def average(self, values: Any, weight: int = 1) -> Any:
        """Submits the parameters of a model and returns their mean over all parties, weighted by `weight` rows.

        `values` is an array or a PyTorch tensor, or a list or dictionary of them. The mean has the same form. Values
        that are not real numbers stay unchanged. NaN and infinite values are rejected before anything is sent. Without
        noise, a value beyond the job's `clip` ends the job for all parties, and only this party learns why
        (`JobEnded`). With noise, the party shortens a long vector to the norm `privacy.clip` instead.

        A mean that equals an earlier one ends the job. After that, new values raise `JobEnded`, and the values of the
        last round return its mean with a warning. The last round raises `Refused` if no mean includes this party.

        In a job with `match_names`, which is the default of `Average`, names can be in any order. Without noise,
        different names or shapes raise `ValueError`. In other jobs, all parties must use the same order, and a
        difference is detected only if `dim` leaves four values unused. If one party uses the command line, every party
        must pass one flat array. Inputs that would lose names or values raise `TypeError`, such as structured or masked
        arrays, xarray objects and lazy frames.

        A PyTorch model's buffers count towards `dim` and `clip` if you pass them. `state_dict()` includes all frozen
        weights and buffers, and fails on a causal mask that holds `-inf`.
        """
        self._check("average")
        weight = _count_rows(weight)
        own, rebuild = flatten(values, self.matches_names)
        vector, described = self._padded(own), describe_layout(values, self.matches_names)
        is_reordered = described != describe_layout(values)
        unsorted = self._padded(flatten(values)[0]) if is_reordered else None
        spare = vector[own.size : own.size + LAYOUT_VALUES]
        layout = self._hash_layout(described) if spare.size == LAYOUT_VALUES else None
        if layout is not None:
            spare[:] = layout
        try:
            with self._comparing(described, unsorted), self._giving(vector, weight):
                number, members, rows = self._vectors().average(vector, weight)
        except _core.JobEnded as ended:
            number, _ = self._vectors().state()
            if ended.code != "DONE" or not 0 < number < self.rounds:
                raise
            why = (
                f"the job ended after {number} of {self.rounds} rounds, because a mean equalled an earlier one; "
                "`job.latest` returns the last mean. To prevent this in a new job, also average `float(job.next_round)`"
            )
            sent = self._sent
            if not (sent and sent[1:] == (weight, described) and np.array_equal(sent[0], own)):
                ended.args = (f"these values were not averaged: {why}",)
                raise
            warnings.warn(f"this is the last round's mean again: {why}", stacklevel=2)
            return rebuild(self._latest(vector.size)[: own.size])
        self.last, self._sent = Mean(members, rows, number), None
        self._check_counted(number, members)
        # Parties of earlier versions give zeros there, which scales all of these values alike.
        if layout is not None and np.abs(spare - spare[0] * layout).max() > ROUNDING:
            raise _layout_error(described)
        if self._core.name in members:
            self._sent = (own, weight, described)
        return rebuild(vector[: own.size])

    def _hash_layout(self, layout: str) -> Any:
        """Returns 1 and a hash of `layout`, or `None` if the job compares layouts itself or would lose the hash."""
        if self.matches_names or not self._keeps_fractions:
            return None
        found = hashlib.sha256(layout.encode()).digest()
        return np.array([2**16, *np.frombuffer(found, dtype="<u2")[: LAYOUT_VALUES - 1]]) / 2.0**16

    def latest(self, like: Any) -> Any:
        """Returns the last mean in the structure of `like`, for use after a restart, or `None` if there is none yet."""
        own, rebuild = flatten(like, self.matches_names)
        found = self._latest(self._padded(own).size)
        return None if found is None else rebuild(found[: own.size])

    def _latest(self, size: int) -> Any:
        values = np.zeros(size, dtype=np.float64)
        found = self._vectors().latest(values)
        if found is None:
            return None
        number, members, rows = found
        self.last = Mean(members, rows, number)
        return values

    def _padded(self, own: Any) -> Any:
        size = max(int(self.spec.get("dim", own.size)), own.size)
        vector = np.zeros(size, dtype=own.dtype)
        vector[: own.size] = own
        return vector

    def _take_part(
        self,
        data: Any,
        schema: Any,
        lose: float | None,
        score: int | None,
        reasons: bool = False,
        work: _Folder | None = None,
    ) -> Any:
        """Returns what the job has left here, and under `rows` the table or its sample."""
        with ExitStack() as stack:
            own = stack.enter_context(_schema_file(schema))
            if is_spark(data):
                _core.check_sharded(self._core.workload(self.id))
                from ._spark import pin_frame

                rows, shards = stack.enter_context(pin_frame(data, work))
            else:
                rows, shards = to_frame(data), None
            left = self._core.take_part(self.id, rows, own, lose, score, reasons, shards)
            return json.loads(left) | {"rows": rows}

    def stats(
        self,
        data: Any,
        *,
        schema: Any = None,
        lose: float | None = None,
        work: _Folder | None = None,
    ) -> Statistics:
        """Takes part in a statistics job with a frame, and returns the statistics over all parties.

        A repeated call returns the stored result. `schema` is this party's own `Schema` or its file. It maps the
        data to the job's columns. `lose` is the maximum fraction of a column that may be outside the job's range or
        categories. If a column exceeds it, the party contributes no rows, which the others cannot see. In a job with
        noise, it only warns you. Every method that takes a frame raises `Refused` if none of its rows counts, or if an
        identifier repeats in it and neither the call nor the store's policy has a schema.

        Here and in `fit` and `evaluate`, the frame may be one of Spark. `work` is then a path or URI that the driver
        and all executors can write.
        """
        self._check("stats")
        left = self._take_part(data, schema, lose, None, work=work)
        return Statistics.of(left["model"]["statistics"])

    def tune(self, data: Any, *, schema: Any = None, lose: float | None = None) -> Tuned:
        """Tries the job's candidate settings on a frame, and returns the best ones over all parties' rows."""
        self._check("tune")
        left = self._take_part(data, schema, lose, None)
        return Tuned.of(left["model"])

    def evaluate(
        self,
        data: Any,
        *,
        schema: Any = None,
        lose: float | None = None,
        work: _Folder | None = None,
    ) -> Evaluation:
        """Scores a frame with the job's model, and returns the model's quality over all parties' rows."""
        self._check("evaluate")
        return Evaluation(self._take_part(data, schema, lose, None, work=work)["model"])

    def compare(
        self, data: Any, *, schema: Any = None, lose: float | None = None
    ) -> dict[str, Any]:
        """Scores a frame with both of the job's models, and returns the comparison over all parties' rows.

        `better` is `old` or `new`. Each entry of `figures` has the 95 % confidence `interval` of the difference.
        """
        self._check("compare")
        model = self._take_part(data, schema, lose, None)["model"]
        found: dict[str, Any] = model["comparison"]
        return found

    def audit(self, data: Any, *, schema: Any = None, lose: float | None = None) -> dict[str, Any]:
        """Attacks the job's model with its training frame, and returns the result over all parties.

        `epsilon` is a measured lower bound, `claimed` is the training's epsilon, and `alarm` flags a contradiction.
        `rates` shows how many rows each attack flags. `Model.exposed_rows` lists your own exposed rows.
        """
        self._check("audit")
        found: dict[str, Any] = self._take_part(data, schema, lose, None)["model"]["audit"]
        return found

    def fit(
        self,
        data: Any,
        *,
        schema: Any = None,
        lose: float | None = None,
        work: _Folder | None = None,
    ) -> Model:
        """Trains a built-in model on a frame with the other parties, until the job ends.

        A repeated call returns the stored model. To train on other rows, create a new job.

        For a Spark frame, `work` is a path or a `pyarrow.fs` URI. The default is `spark.checkpoint.dir`, which without
        a scheme is on the cluster's file system, or with Spark Connect a shared path. Each call encrypts its files with
        a new key. If the table exceeds `max_rows`, or the job sets `validation_date`, the driver needs up to 32 bytes
        per row.
        """
        self._check("fit")
        left = self._take_part(data, schema, lose, None, work=work)
        model = Model(left["model"], left["covers"])
        # The file may be gone when the model is saved.
        own = schema if isinstance(schema, Schema) else Schema.read(schema) if schema else None
        model._remember_rows(left["rows"], self._core.name, own)
        return model

    def vertical(
        self, data: Any, *, schema: Any = None, lose: float | None = None, reasons: bool = False
    ) -> Part:
        """Trains on this party's columns of the rows that it shares with the other parties.

        With boosted trees, `reasons=True` also computes the Shapley values of the rows without a label.
        """
        self._check("vertical")
        left = self._take_part(data, schema, lose, None, reasons)
        found = left["scores"]
        values = np.array([value for _, value in found], dtype=np.float64)
        rows = np.array([row for row, _ in found], dtype=np.int64)
        linear = alone = None
        if left.get("linear") is not None:
            linear = Scores(rows, np.array(left["linear"], dtype=np.float64).reshape(-1, 1), [])
            lone = np.array(left["alone"], dtype=np.float64).reshape(-1, 2)
            alone = Scores(lone[:, 0].astype(np.int64), lone[:, 1:], [])
        others = None
        if left["others"]:
            others = Scores(rows, np.array(left["others"], dtype=np.float64).reshape(-1, 1), [])
        scores = Scores(rows, values, [])
        return Part(left["model"], scores, left.get("reasons"), linear, alone, others)

    def payments(
        self,
        *,
        accounts: Any = None,
        payments: Any = None,
        score: int | None = None,
        schema: Any = None,
    ) -> PaymentScores | None:
        """Takes part in a payments job.

        A bank passes its `accounts` and answers queries until the job ends. The network passes its `payments` and
        gets the alerts of at most `score` of them, or their scores in an exact job. `schema` maps the table's
        names and values.
        """
        self._check("payments")
        if (accounts is None) == (payments is None):
            raise TypeError("a bank gives accounts=, the network payments=")
        given = payments if accounts is None else accounts
        left = self._take_part(given, schema, None, score)
        if "lines" in left:
            return PaymentScores._of_lines(left["lines"])
        found = left["scores"]
        if found is None:
            return None
        rows = np.array([row for row, _, _ in found], dtype=np.int64)
        values = np.array([value for _, value, _ in found], dtype=np.float64)
        ids = [name for _, _, name in found]
        alone = np.array(left["alone"], dtype=np.float64)
        alerts = PaymentScores._rank(alone, values if left["column"] == "alert" else [])
        return PaymentScores(rows, values, ids, alone, [""] * len(ids), alerts)

    def scorer(
        self,
        token: str | None = None,
        *,
        schema: Any = None,
        alert_at: float | None = None,
        exact: bool = False,
    ) -> PaymentScorer:
        """Opens a scorer for the payments model that this network has trained in this job.

        The call waits until enough banks have joined; they run `quorate party --auto-join --keep-running --jobs 2`. The
        scorer creates its own jobs, so a closed aggregator needs a creator's `token`, from `quorate token create`.
        `schema` maps the tables' names and values.

        A query returns whether the payment's score reaches `alert_at`, by default 0.2. Each owner allows that with
        `quorate party decide --payments`. With `exact`, it returns the score, which shows the severities of both
        accounts, so the owners must also allow `--exact`.
        """
        self._check("payments")
        with _schema_file(schema) as file:
            scorer = PaymentScorer(self._core.scorer(self.id, token, file, alert_at, exact))
        self._scorers.add(scorer)
        return scorer

    def close(self) -> None:
        """Closes the job at this party. It resumes when you open it again."""
        for scorer in self._scorers:
            scorer.close()
        if self._rounds is not None:
            self._rounds.close()
            self._rounds = self._pending = None

    if TYPE_CHECKING:
        # Type checkers cannot see the generated methods.
        def __getattr__(self, name: str) -> Any: ...


def _generate_method(table: str, name: str) -> Callable[..., Any]:
    """Returns the method of `Job` that takes part in a workload over tables."""

    def method(self: Job, data: Any, *, schema: Any = None, lose: float | None = None) -> Any:
        self._check(name)
        return self._take_part(data, schema, lose, None)["model"][table]

    method.__name__, method.__qualname__ = name, f"Job.{name}"
    method.__doc__ = (
        f"Takes part in a `[{table}]` job with a frame, and returns the result as a dictionary."
    )
    return method


for _table, _name in METHODS.items():
    if not hasattr(Job, _name):
        setattr(Job, _name, _generate_method(_table, _name))

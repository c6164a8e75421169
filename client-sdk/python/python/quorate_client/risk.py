"""Shared risk tables: how many frauds all parties saw for a key, such as a terminal, in one period.

Each party counts its frauds into hashed cells, and a `[sum]` job adds the cells up with noise. Every member can look up
any key, so keys that name persons need a legal basis. The parties share the noise, so its epsilon holds only if few
of them collude. To a store's policy, the job is one of vectors.
"""

from __future__ import annotations

import hashlib
import json
import math
import re
import warnings
from collections.abc import Iterable
from dataclasses import dataclass
from datetime import date
from itertools import compress, pairwise
from os import PathLike
from pathlib import Path
from typing import TYPE_CHECKING, Any

import numpy as np
import numpy.typing as npt

from . import _core
from .frames import to_frame
from .jobs import JobSpec
from .schema import _schema_file
from .training import SchemaSource

if TYPE_CHECKING:
    from .party import Job

#: What one fraud adds to its cell. Noise consists of integers, so it needs a finer unit than a fraud.
UNIT = 1024

#: The `max_abs` of a job whose keys match by the common rule. Jobs of 0.7.0 have one less.
_MAX_ABS = (UNIT << 24) + 1

Times = npt.NDArray[np.datetime64]


def _find_bounds(period: str) -> tuple[np.datetime64, np.datetime64]:
    """Returns the first day of a period, and the day after its last one."""
    if week := re.fullmatch(r"([0-9]{4})-w([0-9]{2})", period):
        first = np.datetime64(date.fromisocalendar(int(week[1]), int(week[2]), 1))
        return first, first + 7
    if not re.fullmatch(r"[0-9]{4}(-[0-9]{2}){1,2}", period):
        raise ValueError(
            f"{period!r} is not a period; write a month (2026-03), an ISO week (2026-w10) or a day (2026-03-02)"
        )
    first = np.datetime64(period)
    return first.astype("datetime64[D]"), (first + 1).astype("datetime64[D]")


def _make_title(key: str, period: str, label_days: int) -> str:
    return f"frauds by {key} in {period}, known after {label_days} days"


@dataclass(frozen=True, kw_only=True)
class RiskTable(JobSpec):
    """The frauds of all parties in one period, counted by a key with differential privacy.

    Args:
        key: Column by which frauds are counted. Case and the format of a number do not count.
        period: A month (`2026-03`), an ISO week (`2026-w10`) or a day (`2026-03-02`), in UTC.
        label_days: Days after the end of the period on which its labels are taken.
        epsilon: What the job spends of the budget of the data set that is named like the period.
        cells: Number of cells. Keys that share a cell get each other's frauds, so choose at least a hundred times the
            keys that have a fraud in one period.
    """

    key: str
    period: str
    label_days: int
    epsilon: float = 4.0
    cells: int = 1 << 16

    def table(self) -> dict[str, Any]:
        """Returns the table `[sum]`, and the title by which parties recognise it."""
        _find_bounds(self.period)
        if self.title or self.privacy is not None or self.exact:
            raise ValueError(
                "a risk table sets its own title and noise; remove title, privacy and exact"
            )
        if not isinstance(self.label_days, int | np.integer) or self.label_days < 0:
            raise ValueError("label_days must be a whole number of at least 0")
        return {
            "title": _make_title(self.key, self.period, self.label_days),
            "sum": {"dim": self.cells, "rounds": 1, "max_abs": _MAX_ABS},
            "privacy": {"epsilon": self.epsilon, "data_set": self.period, "clip": UNIT},
        }


@dataclass(frozen=True, eq=False)
class RiskCounts:
    """The result of a `RiskTable` job."""

    #: The job's id, which seeds the hash of the keys.
    job: str
    #: The column by which frauds were counted.
    key: str
    #: The period of the frauds.
    period: str
    #: Days after the end of the period on which its labels were taken.
    label_days: int
    #: The frauds of all parties in each cell, with noise.
    cells: npt.NDArray[np.float64]
    #: 2 if its keys match as identifiers do, and 1 if they match as in 0.7.0.
    matching: int = 1

    @property
    def known(self) -> np.datetime64:
        """The day from whose start the labels were known. Only later rows may see these counts."""
        return _find_bounds(self.period)[1] + self.label_days

    def save(self, path: str | PathLike[str]) -> None:
        """Writes a file for `RiskCounts.read`."""
        text = json.dumps(vars(self) | {"cells": self.cells.tolist()})
        _core.write_file(Path(path).expanduser(), text.encode())

    @classmethod
    def read(cls, path: str | PathLike[str]) -> RiskCounts:
        """Reads the file that `save` wrote."""
        fields = json.loads(Path(path).expanduser().read_text(encoding="utf-8"))
        return cls(**fields | {"cells": np.array(fields["cells"], dtype=np.float64)})


def _spell_keys(column: str, cells: list[str | None], matching: int) -> list[str | None]:
    """Returns the keys in the spelling that all parties hash, with `None` for a missing one."""
    return (
        _core.identify_keys(column, cells) if matching > 1 else list(map(_spell_as_before, cells))
    )


def _spell_as_before(cell: str | None) -> str | None:
    text = (cell or "").casefold()
    # One party's reader may take 007 for a number, while another keeps the text or writes 7.0.
    whole = re.fullmatch(r"0*([0-9]+?)(\.0+)?", text)
    return whole[1] if whole else text or None


def _hash_keys(job: str, keys: list[str], cells: int) -> npt.NDArray[np.int64]:
    digests = (hashlib.sha256(f"{job}/{key}".encode()).digest() for key in keys)
    return np.array([int.from_bytes(digest[:8]) % cells for digest in digests], dtype=np.int64)


def _read_columns(
    data: Any, schema: SchemaSource | None, key: str, labels: list[str], times: list[str]
) -> tuple[list[str | None], list[list[str | None]], list[Times]]:
    """Returns the keys, and the columns of labels and of times."""
    with _schema_file(schema) as own:
        (keys, *texts), stamps = to_frame(data).read_columns(own, [key, *labels], times)
    moments = [np.array(column, dtype=np.int64).view("datetime64[us]") for column in stamps]
    return keys, texts, moments


def _find_frauds(labels: list[str | None], target: str, positive: Any) -> npt.NDArray[np.bool_]:
    def spell(label: str | None) -> str | None:
        (text,) = _core.identify_keys(target, [label])
        return {"true": "1", "false": "0"}.get(text or "", text)

    spelled, wanted = {label: spell(label) for label in set(labels)}, spell(str(positive))
    if len(set(spelled.values()) - {None, wanted}) > 1:
        found = ", ".join(sorted(repr(label) for label in spelled if label)[:5])
        raise ValueError(
            f"column {target} holds {found}, but needs {positive!r} and one other class; "
            "pass the class of frauds as `positive`"
        )
    frauds = np.array([spelled[label] == wanted for label in labels], dtype=bool)
    if 0 < 4 * sum(label is not None for label in compress(labels, ~frauds)) < frauds.sum():
        why = f"most labels are {positive!r} and count as frauds; if that is wrong, pass `positive`"
        warnings.warn(why, stacklevel=3)
    return frauds


def _check_job(job: Job, key: str, period: str) -> int:
    """Returns the `label_days` of a job, unless it counts anything but the owner's key and period."""
    title = job._core.title(job.id)
    days = re.search(r"([0-9]{1,5}) days$", title)
    if job.kind != "sum" or not days or title != _make_title(key, period, int(days[1])):
        raise ValueError(
            f"the job {title!r} is not the risk table of {key} in {period}; check the job's id"
        )
    noise = job._noise or {}
    if job.rounds != 1 or noise.get("unit") != "record" or noise.get("clip", 0) < 1:
        raise ValueError(
            "the job does not hide each fraud with noise; ask for one that `RiskTable` creates"
        )
    return int(days[1])


def count_risk(
    job: Job,
    data: Any,
    *,
    key: str,
    period: str,
    time: str,
    target: str,
    positive: Any = 1,
    reported: str | None = None,
    schema: SchemaSource | None = None,
) -> RiskCounts:
    """Takes part in a `RiskTable` job with the frauds of one period, and returns the counts of all parties.

    One row changes one cell by what the job's noise hides, whoever created the job. The call charges the budget of the
    data set that is named like the period, so use periods that do not overlap. Counting a period again spends it
    again. The charge also counts against the budget that the store's policy has for later jobs over these rows.

    Args:
        job: The job, from `Party.open`.
        data: A table with this party's rows. Those of other periods, and those without a key, do not count.
        key: The column that you agree to be counted by. The job must name the same.
        period: The period that you agree to count. The job must name the same.
        time: Column with the time of each row. Times without a zone are UTC.
        target: Column with the labels.
        positive: The label of a fraud.
        reported: Column with the time at which a fraud became known. Pass it if you count later than `label_days`
            after the period, or the counts contain labels that were not known yet.
        schema: Your `Schema`, or its file, which maps the table's names, values and time zones.
    """
    (start, end), label_days = _find_bounds(period), _check_job(job, key, period)
    moments = [time] if reported is None else [time, reported]
    written, (labels,), (times, *reports) = _read_columns(data, schema, key, [target], moments)
    matching = 2 if job.spec["max_abs"] == _MAX_ABS else 1
    spelled = _spell_keys(key, written, matching)
    is_within = (start <= times) & (times < end)
    is_counted = _find_frauds(labels, target, positive) & is_within
    if not any(compress(labels, is_within)):
        warnings.warn(f"you have no labelled row in {period}, so you add no fraud", stacklevel=2)
    for report in reports:
        is_counted &= report < end + label_days
    keys = [own for own in compress(spelled, is_counted) if own is not None]
    cells, unit = job.spec["dim"], math.floor((job._noise or {})["clip"])
    counts = np.bincount(_hash_keys(job.id, keys, cells), minlength=cells)
    job._core.charge(job.id, period)
    opened = job.sum(np.minimum(counts * unit, job.spec["max_abs"]))
    return RiskCounts(job.id, key, period, label_days, opened.values / unit, matching)


def _find_expiries(tables: list[RiskCounts], periods: int) -> Times:
    """Returns for each table the time from which the `periods` that end with it are too old, or have a gap."""
    bounds, expiries = [_find_bounds(table.period) for table in tables], []
    for last, (table, (start, end)) in enumerate(zip(tables, bounds, strict=True)):
        window = bounds[max(last + 1 - periods, 0) : last + 1]
        is_whole = all(earlier[1] == later[0] for earlier, later in pairwise(window))
        expiries.append(table.known + 2 * (end - start) if is_whole else table.known)
    return np.array(expiries, dtype="datetime64[us]")


def look_up_risk(
    tables: Iterable[RiskCounts],
    data: Any,
    *,
    time: str,
    periods: int = 1,
    schema: SchemaSource | None = None,
) -> npt.NDArray[np.float64]:
    """Returns for each row the frauds that all parties saw for its key, with noise. Nothing is sent.

    A row gets the sum over the latest `periods` tables whose labels were known at its time. It gets NaN if it has no
    key or no time, if there are fewer such tables, or if they have a gap. The latest may be one period overdue.

    Args:
        tables: The results of `count_risk` for one key.
        data: A table with the key's column.
        time: Column with the time of each row. Times without a zone are UTC.
        periods: Number of periods to add up.
        schema: As in `count_risk`.
    """
    ordered = sorted(tables, key=lambda table: table.known)
    if not ordered or periods < 1:
        raise ValueError("pass at least one table, and at least one period")
    for earlier, later in pairwise(ordered):
        if (
            earlier.key != later.key
            or _find_bounds(earlier.period)[1] > _find_bounds(later.period)[0]
        ):
            raise ValueError(
                f"the tables of {earlier.key} in {earlier.period} and of {later.key} in {later.period} do not fit "
                "together; pass one table for each period, all of one key"
            )
    written, _, (times,) = _read_columns(data, schema, ordered[0].key, [], [time])
    positions = dict[str | None, int]()
    keys = np.array([positions.setdefault(key, len(positions)) for key in written], dtype=np.int64)
    seen = np.searchsorted(
        np.array([table.known for table in ordered], times.dtype), times, "right"
    )
    names = {
        rule: _spell_keys(ordered[0].key, list(positions), rule)
        for rule in {own.matching for own in ordered}
    }
    has_key = np.array([name is not None for name in names[ordered[-1].matching]], dtype=bool)
    is_known = (seen >= periods) & ~np.isnat(times) & has_key[keys]
    is_late = is_known & (times >= _find_expiries(ordered, periods)[seen - 1])
    if is_late.any():
        warnings.warn(
            f"{is_late.sum()} rows get NaN, because a period before them has no table", stacklevel=2
        )
    is_known &= ~is_late
    found = np.where(is_known, 0.0, np.nan)
    for number, table in enumerate(ordered):
        rows = np.flatnonzero(is_known & (number < seen) & (seen <= number + periods))
        used, places = np.unique(keys[rows], return_inverse=True)
        spelled = [names[table.matching][key] or "" for key in used]
        cells = _hash_keys(table.job, spelled, len(table.cells))
        found[rows] += table.cells[cells][places]
    return found

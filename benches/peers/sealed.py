"""Measures the default sealed trees through real services: their cost or their quality.

    sealed.py target/release/quorate cost [--rows 100000] [--delay-ms 5] [--json]
    sealed.py target/release/quorate quality [--seed 11] [--only TEXT] [--json]

`cost` trains exact trees, sealed trees, and sealed trees over delayed lines, each with its defaults
and two authorities. `quality` divides the average precision by that of XGBoost on the pooled rows.
"""

from __future__ import annotations

import argparse
import json
from collections.abc import Iterator
from functools import partial
from pathlib import Path

import numpy as np
from boost import table
from delays import Relay
from models import Trained, judged, together
from quality import measure_xgboost
from services import Services
from tables import LARGE_TASKS, TASKS, Task

BANKS = 3
LATER_ROWS = 1_000

Figures = Iterator[tuple[str, float]]


def train_behind_relay(
    binary: Path, task: Task, flags: tuple[str, ...], delay_ms: float
) -> tuple[Trained, list[int]]:
    """Returns a training, and the bytes that the searcher, the dealer and the aggregator sent."""
    with Relay(delay_ms / 1000) as relay:
        serve = partial(Services, route=relay.route, authority_count=2)
        trained = together(binary, task, "boost", flags, serve=serve)
    searcher, dealer, aggregator = relay.traffic.values()
    # The aggregator's figure includes the few requests that parties send to the authorities.
    return trained, [searcher[1], dealer[1], aggregator[1] + searcher[0] + dealer[0]]


def measure_cost(binary: Path, rows: int, delay_ms: float) -> Figures:
    """Yields the cost of a training on three banks with so many rows of 30 columns each."""
    whole = table(BANKS * rows + LATER_ROWS)
    banks = [whole.iloc[bank:-LATER_ROWS:BANKS] for bank in range(BANKS)]
    task = Task(banks, whole.iloc[-LATER_ROWS:], "y")
    exact, _ = train_behind_relay(binary, task, ("--exact",), 0)
    yield "exact, CPU seconds", exact.cpu
    sealed, sent = train_behind_relay(binary, task, (), 0)
    yield "sealed, CPU seconds", sealed.cpu
    yield "ratio", sealed.cpu / exact.cpu
    for role, size in zip(("searcher", "dealer", "aggregator"), sent, strict=True):
        yield f"{role}, MB sent", size / 1e6
    yield "seconds without delay", sealed.seconds
    delayed, _ = train_behind_relay(binary, task, (), delay_ms)
    yield "seconds that the delay adds", delayed.seconds - sealed.seconds


def measure_quality(binary: Path, seed: int, only: str) -> Figures:
    """Yields the share of XGBoost's average precision for each table whose name contains `only`."""
    for name, make in (TASKS | LARGE_TASKS).items():
        if only in name:
            task = make(np.random.default_rng(seed))
            trained = together(binary, task, "boost", serve=partial(Services, authority_count=2))
            precision, _ = judged(task.later[task.target].to_numpy(), trained.scores)
            yield name, precision / measure_xgboost(task, 256)


def main() -> None:
    """Prints one line for each figure."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("binary", type=Path)
    parser.add_argument("measure", choices=["cost", "quality"])
    parser.add_argument("--rows", type=int, default=100_000, help="rows of each bank")
    parser.add_argument("--delay-ms", type=float, default=5, help="delay in each direction")
    parser.add_argument("--seed", type=int, default=11)
    parser.add_argument("--only", default="", help="tables whose name has this text")
    parser.add_argument("--json", action="store_true")
    args = parser.parse_args()
    if args.measure == "cost":
        figures = measure_cost(args.binary.resolve(), args.rows, args.delay_ms)
    else:
        figures = measure_quality(args.binary.resolve(), args.seed, args.only)
    for name, value in figures:
        line = json.dumps({"name": name, "value": value})
        print(line if args.json else f"{name:48} {value:9.3f}", flush=True)


if __name__ == "__main__":
    main()

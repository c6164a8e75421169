"""Measures sealed trees through real services: their cost, quality or leakage.

    sealed.py target/release/quorate cost [--rows 100000] [--delay-ms 5]
    sealed.py target/release/quorate quality [--seed 11] [--seeds 3] [--only TEXT] [--json]
    sealed.py target/release/quorate difference [--seed 11] [--json]

`cost` trains exact trees, sealed trees, and sealed trees over delayed lines.
Each has its defaults and two authorities.
`quality` divides the average precision by that of XGBoost on the pooled rows, as a mean over seeds.
`difference` adds one fraud to a table, and ranks all possible rows by one model and by two.
"""

from __future__ import annotations

import argparse
import itertools
import json
from collections.abc import Iterator
from functools import partial
from pathlib import Path

import numpy as np
import pandas as pd
from boost import table
from models import Trained, judged, together
from quality import measure_xgboost
from relay import Relay
from services import Services
from tables import HIDDEN_TASKS, LARGE_TASKS, TASKS, Task

BANKS = 3
LATER_ROWS = 1_000
SEALED = ("--sealed",)

Figures = Iterator[tuple[str, float]]


def train_sealed(binary: Path, task: Task) -> Trained:
    """Trains sealed trees with their defaults."""
    return together(binary, task, "boost", SEALED, serve=partial(Services, authority_count=2))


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
    sealed, sent = train_behind_relay(binary, task, SEALED, 0)
    yield "sealed, CPU seconds", sealed.cpu
    yield "ratio", sealed.cpu / exact.cpu
    for role, size in zip(("searcher", "dealer", "aggregator"), sent, strict=True):
        yield f"{role}, MB sent", size / 1e6
    yield "seconds without delay", sealed.seconds
    delayed, _ = train_behind_relay(binary, task, SEALED, delay_ms)
    yield "seconds that the delay adds", delayed.seconds - sealed.seconds


def measure_share(binary: Path, task: Task) -> float:
    """Returns the share of XGBoost's average precision that sealed trees reach."""
    trained = train_sealed(binary, task)
    precision, _ = judged(task.later[task.target].to_numpy(), trained.scores)
    return precision / measure_xgboost(task, 256)


def measure_quality(binary: Path, seeds: range, only: str) -> Figures:
    """Yields the mean share for each table whose name contains `only`, and the mean of these."""
    means = []
    for name, make in (TASKS | HIDDEN_TASKS | LARGE_TASKS).items():
        if only in name:
            shares = [measure_share(binary, make(np.random.default_rng(seed))) for seed in seeds]
            means.append(float(np.mean(shares)))
            yield name, means[-1]
    yield "all tables", float(np.mean(means))


def measure_difference(binary: Path, seed: int) -> Figures:
    """Yields the median rank of an added fraud among the 1,296 rows that four categories allow."""
    rng = np.random.default_rng(seed)
    possible = pd.DataFrame(itertools.product("uvwxyz", repeat=4), columns=list("abcd")).assign(y=1)
    rows = possible.sample(BANKS * 1000, replace=True, random_state=rng)
    risk = 0.01 + 0.15 * ((rows.a == "u") & (rows.b < "w"))
    rows = rows.assign(y=(rng.random(len(rows)) < risk).astype(int))

    def score(whole: pd.DataFrame) -> np.ndarray:
        task = Task([whole.iloc[bank::BANKS] for bank in range(BANKS)], possible, "y")
        scores = train_sealed(binary, task).scores
        positive = np.asarray(scores).reshape(len(possible), -1)[:, -1]
        return np.asarray(np.log(positive / (1 - positive)))

    before, ranks = score(rows), []
    for row in rng.choice(len(possible), 9, replace=False):
        after = score(pd.concat([rows, possible.iloc[[row]]]))
        ranks.append([1 + (own > own[row]).sum() for own in (after, after - before)])
    one, two = np.median(ranks, axis=0)
    yield "rank by one model", float(one)
    yield "rank by the difference of two models", float(two)


def main() -> None:
    """Prints one line for each figure."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("binary", type=Path)
    parser.add_argument("measure", choices=["cost", "quality", "difference"])
    parser.add_argument("--rows", type=int, default=100_000, help="rows of each bank")
    parser.add_argument("--delay-ms", type=float, default=5, help="delay in each direction")
    parser.add_argument("--seed", type=int, default=11)
    parser.add_argument("--seeds", type=int, default=3, help="trainings on each table")
    parser.add_argument("--only", default="", help="tables whose name has this text")
    parser.add_argument("--json", action="store_true")
    args = parser.parse_args()
    if args.measure == "cost":
        figures = measure_cost(args.binary.resolve(), args.rows, args.delay_ms)
    elif args.measure == "difference":
        figures = measure_difference(args.binary.resolve(), args.seed)
    else:
        seeds = range(args.seed, args.seed + args.seeds)
        figures = measure_quality(args.binary.resolve(), seeds, args.only)
    for name, value in figures:
        line = json.dumps({"name": name, "value": value})
        print(line if args.json else f"{name:48} {value:9.3f}", flush=True)


if __name__ == "__main__":
    main()

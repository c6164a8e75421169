"""Compares the average precision of exact boosted trees with XGBoost's on many tables.

XGBoost trains on the pooled rows with its default of 256 bins. A second XGBoost model with 64 bins shows how much a
small change of settings moves the figure by chance. Prints the differences from the first model as Markdown.

    quality.py target/release/quorate [--seed 11] [--only TEXT] [--json]
"""

from __future__ import annotations

import argparse
import json
from functools import partial
from pathlib import Path

import numpy as np

from models import judge_baseline, judged, together, trees
from tables import LARGE_TASKS, TASKS, Task


def measure_xgboost(task: Task, bins: int) -> float:
    """Returns the average precision of 100 trees that XGBoost trains on the pooled rows."""
    return judge_baseline(task, partial(trees, bins=bins), range(len(task.banks)))[0]


def measure_quorate(binary: Path, task: Task) -> float:
    """Returns the average precision of 100 trees that the banks train together."""
    scores = together(binary, task, "boost", ("--exact",)).scores
    return judged(task.later[task.target].to_numpy(), scores)[0]


def main() -> None:
    """Prints one line for each table."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("binary", type=Path)
    parser.add_argument("--seed", type=int, default=11)
    parser.add_argument("--only", default="", help="tables whose name has this text")
    parser.add_argument("--json", action="store_true")
    args = parser.parse_args()
    if not args.json:
        print("| table | XGBoost | Quorate | XGBoost, 64 bins |")
        print("|---|---|---|---|")
    for name, make in (TASKS | LARGE_TASKS).items():
        if args.only not in name:
            continue
        task = make(np.random.default_rng(args.seed))
        usual = measure_xgboost(task, 256)
        others = {
            "joint": measure_quorate(args.binary.resolve(), task),
            "coarse": measure_xgboost(task, 64),
        }
        if args.json:
            line = json.dumps({"table": name, "xgboost": usual, **others})
        else:
            differences = " | ".join(f"{other - usual:+.4f}" for other in others.values())
            line = f"| {name} | {usual:.3f} | {differences} |"
        print(line, flush=True)


if __name__ == "__main__":
    main()

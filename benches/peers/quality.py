"""Compares the average precision of the default boosted trees with XGBoost's on many tables.

XGBoost trains on the pooled rows with its default of 256 bins. A second XGBoost model with 64 bins shows how much a
small change of settings moves the figure by chance. Prints the differences from the first model as Markdown.

    quality.py target/release/quorate [--seed 11] [--only TEXT] [--json]
"""

from __future__ import annotations

import argparse
import json
from pathlib import Path

import numpy as np
import pandas as pd
import xgboost
from sklearn.metrics import average_precision_score

from models import together
from tables import LARGE_TASKS, TASKS, Task


def measure_xgboost(task: Task, bins: int) -> float:
    """Returns the average precision of 100 trees that XGBoost trains on the pooled rows."""
    whole = pd.concat([*task.banks, task.later])
    columns = pd.get_dummies(whole.drop(columns=task.target)).astype(float)
    classes, seen = whole[task.target].to_numpy(), len(whole) - len(task.later)
    settings = {"max_depth": 6, "eta": 0.1, "max_bin": bins, "objective": "binary:logistic"}
    booster = xgboost.train(settings, xgboost.DMatrix(columns[:seen], label=classes[:seen]), 100)
    scores = booster.predict(xgboost.DMatrix(columns[seen:]))
    return float(average_precision_score(classes[seen:], scores))


def main() -> None:
    """Prints one line for each table."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("binary", type=Path)
    parser.add_argument("--seed", type=int, default=11)
    parser.add_argument("--only", default="", help="tables whose name has this text")
    parser.add_argument("--json", action="store_true")
    args = parser.parse_args()
    if not args.json:
        print("| table | XGBoost | Quorate, difference | XGBoost with 64 bins, difference |")
        print("|---|---|---|---|")
    for name, make in (TASKS | LARGE_TASKS).items():
        if args.only not in name:
            continue
        task = make(np.random.default_rng(args.seed))
        usual, coarse = (measure_xgboost(task, bins) for bins in (256, 64))
        scores = together(args.binary.resolve(), task, "boost").scores
        joint = float(average_precision_score(task.later[task.target], scores))
        if args.json:
            line = json.dumps({"table": name, "xgboost": usual, "joint": joint, "coarse": coarse})
        else:
            line = f"| {name} | {usual:.3f} | {joint - usual:+.4f} | {coarse - usual:+.4f} |"
        print(line, flush=True)


if __name__ == "__main__":
    main()

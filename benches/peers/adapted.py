"""Compares adapted models with the joint model and with each bank's own, on one of your tables.

    adapted.py target/release/quorate TABLE.csv --target fraud [--ignore a,b] [--protection sealed] [-- FLAGS OF TRAIN]

Four banks share every second column, and a fifth of the rows stay unseen. A bank's own model is
XGBoost on all its columns. Each figure is the mean average precision over the banks.
"""

from __future__ import annotations

import argparse
import io
import json
import subprocess
import tempfile
from pathlib import Path

import numpy as np
import pandas as pd
import xgboost
from sklearn.metrics import average_precision_score

BANKS = 4


def score_alone(rows: pd.DataFrame, later: pd.DataFrame, target: str) -> np.ndarray:
    """Returns the scores of XGBoost with the defaults of exact trees."""
    settings = {"objective": "binary:logistic", "eta": 0.1, "lambda": 10, "gamma": 1, "nthread": 1}
    own, unseen = (
        xgboost.DMatrix(table.drop(columns=target), table[target], enable_categorical=True)
        for table in (rows, later)
    )
    return xgboost.train(settings | {"colsample_bytree": 0.8}, own, 100).predict(unseen)


def measure(
    binary: Path, table: pd.DataFrame, target: str, flags: list[str], folder: str
) -> dict[str, float]:
    """Returns the figure of each kind of model."""

    def run(*words: str) -> str:
        return subprocess.run(
            [binary, *words], cwd=folder, check=True, stdout=subprocess.PIPE, text=True
        ).stdout

    def score(model: str) -> pd.Series:
        return pd.read_csv(io.StringIO(run("predict", model, "later.csv")))["1"]

    part = np.random.default_rng(0).integers(BANKS + 1, size=len(table))
    later, banks = table[part == BANKS], [table[part == bank] for bank in range(BANKS)]
    later.to_csv(Path(folder, "later.csv"), index=False)
    files = [f"bank-{bank}.csv" for bank in range(BANKS)]
    for file, rows in zip(files, banks, strict=True):
        rows.to_csv(Path(folder, file), index=False)
    private = ",".join(table.columns.drop(target)[1::2])
    run("train", *files, "--target", target, "--ignore", private, *flags)
    scores = {"joint": [score("model.json")], "own": [], "adapted": []}
    for file, rows in zip(files, banks, strict=True):
        run("model", "adapt", "model.json", file)
        scores["adapted"].append(score("adapted.json"))
        scores["own"].append(score_alone(rows, later, target))
    return {
        name: float(np.mean([average_precision_score(later[target], own) for own in found]))
        for name, found in scores.items()
    }


def main() -> None:
    """Prints the figures."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("binary", type=Path)
    parser.add_argument("table", type=Path)
    parser.add_argument("--target", required=True, help="a column of 0 and 1")
    parser.add_argument("--ignore", default="", help="columns to omit")
    parser.add_argument("--protection", choices=["private", "sealed", "exact"], default="sealed")
    parser.add_argument("--json", action="store_true")
    parser.add_argument("flags", nargs="*", help="flags of `quorate train`")
    args = parser.parse_intermixed_args()
    table = pd.read_csv(args.table).drop(columns=list(filter(None, args.ignore.split(","))))
    table = table.astype(dict.fromkeys(table.select_dtypes(exclude="number"), "category"))
    flags = args.flags + [f"--{args.protection}"] * (args.protection != "private")
    with tempfile.TemporaryDirectory() as folder:
        found = measure(args.binary.resolve(), table, args.target, flags, folder)
    print(json.dumps(found) if args.json else pd.Series(found).round(3).to_string())


if __name__ == "__main__":
    main()

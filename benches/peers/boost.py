"""Exact boosted trees over several banks through real services, beside XGBoost on all rows in one place.

The rows are generated. Prints the CPU time of both, their quality on rows that neither saw, and what a tree took on the
wire. XGBoost runs on one thread, and its time does not include reading a file.

    boost.py target/release/quorate [--banks 3] [--rows 66667] [--trees 100] [--json]
"""

from __future__ import annotations

import argparse
import json
import time
from pathlib import Path

import numpy as np
import pandas as pd
import xgboost
from models import together
from sklearn.metrics import average_precision_score, roc_auc_score
from tables import Task

COLUMNS = 30
TESTED = 50_000


def table(rows: int, intercept: float = 1.0) -> pd.DataFrame:
    """Rows whose class depends on some columns by themselves and on two together. The default gives 63 % cases."""
    rng = np.random.default_rng(7)
    values = rng.lognormal(size=(rows, COLUMNS)).round(4)
    logs = np.log(values + 1e-4)
    score = logs[:, 0] * logs[:, 1] + 0.7 * logs[:, 2] - (logs[:, 3] > 0.5) + 0.3 * logs[:, 4]
    frame = pd.DataFrame(values, columns=[f"x{column}" for column in range(COLUMNS)])
    return frame.assign(y=(rng.random(rows) < 1 / (1 + np.exp(-score - intercept))).astype(int))


def main() -> None:
    """Trains both."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("binary", type=Path)
    parser.add_argument("--banks", type=int, default=3)
    parser.add_argument("--rows", type=int, default=66_667, help="rows of each bank")
    parser.add_argument("--trees", type=int, default=100)
    parser.add_argument("--json", action="store_true")
    args = parser.parse_args()
    rows = table(args.banks * args.rows + TESTED)
    train, test = rows.iloc[:-TESTED], rows.iloc[-TESTED:]

    settings = {
        "max_depth": 6,
        "eta": 0.1,
        "max_bin": 64,
        "objective": "binary:logistic",
        "nthread": 1,
    }
    begun = time.process_time()
    plain = xgboost.DMatrix(train.drop(columns="y"), label=train["y"], nthread=1)
    pooled = xgboost.train(settings, plain, args.trees)
    alone = time.process_time() - begun
    theirs = pooled.predict(xgboost.DMatrix(test.drop(columns="y")))

    task = Task([train.iloc[bank::args.banks] for bank in range(args.banks)], test, "y")
    joint = together(args.binary.resolve(), task, "boost", ("--exact", "--rounds", str(args.trees)))
    found = {
        "rows": args.banks * args.rows,
        "trees": args.trees,
        "seconds": round(joint.seconds, 1),
        "xgboost_cpu_seconds": round(alone, 2),
        "cpu_seconds": round(joint.cpu, 2),
        "xgboost_auc": round(roc_auc_score(test["y"], theirs), 4),
        "auc": round(roc_auc_score(test["y"], joint.scores), 4),
        "xgboost_average_precision": round(average_precision_score(test["y"], theirs), 4),
        "average_precision": round(average_precision_score(test["y"], joint.scores), 4),
        "bytes_of_a_bank_and_tree": sum(joint.sent[2:]) // args.trees,
    }
    if args.json:
        print(json.dumps(found))
        return
    for name, value in found.items():
        print(f"{name.replace('_', ' '):28} {value}")


if __name__ == "__main__":
    main()

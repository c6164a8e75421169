"""How good the settings are that three banks find in one sum, judged by XGBoost on all rows in one place.

Needs the packages quorate-client and xgboost. XGBoost tries every setting of the same design by cross-validation.

    tune.py TABLE.csv TARGET [--rows 15000] [--settings 16]
"""

from __future__ import annotations

import argparse

import numpy as np
import pandas as pd
import xgboost

import quorate_client as quorate

BANKS = 3
FOLDS = 3


def pooled(features: pd.DataFrame, truth: np.ndarray, setting: dict[str, float]) -> float:
    """The log loss of a setting over all rows."""
    params = {
        "max_depth": int(setting["depth"]),
        "eta": setting["learning_rate"],
        "lambda": setting["l2"],
        "max_bin": 64,
        "objective": "binary:logistic",
        "eval_metric": "logloss",
    }
    data = xgboost.DMatrix(features, label=truth)
    found = xgboost.cv(params, data, int(setting["trees"]), nfold=FOLDS, seed=1)
    return float(found["test-logloss-mean"].iloc[-1])


def main() -> None:
    """Compares both."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("table")
    parser.add_argument("target")
    parser.add_argument("--rows", type=int, default=15_000)
    parser.add_argument("--settings", type=int, default=16)
    args = parser.parse_args()
    rows = pd.read_csv(args.table).drop(columns=["id", "fold"], errors="ignore")
    rows = rows.sample(min(args.rows, len(rows)), random_state=1).reset_index(drop=True)
    schema = quorate.Schema.infer(rows, args.target, exact=True)
    training = quorate.Boost(schema, parties=BANKS)
    with quorate.local(parties=BANKS) as q:
        job = q.create(quorate.Tune(training, tries=args.settings, parties=BANKS, exact=True))
        found = q.run(lambda bank: bank.open(job).tune(rows.iloc[bank.index :: BANKS]))[0]
    features = pd.get_dummies(rows.drop(columns=args.target)).astype(float)
    truth = (rows[args.target].astype(str) == schema.fields["classes"][1]).to_numpy()
    least = min(pooled(features, truth, setting) for setting, _, _ in found.tried)
    own = pooled(features, truth, found.best)
    print(
        f"{args.table}: {own:.4f}, the best of {args.settings} settings {least:.4f}, ratio {own / least:.4f}"
    )


if __name__ == "__main__":
    main()

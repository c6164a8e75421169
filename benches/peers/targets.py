"""Measures private rules on a numeric target and on more than two classes, beside untuned XGBoost.

    targets.py target/release/quorate [--runs 3]

Five banks of unequal size share a public table. Each figure is for the rows of a fold that no model
has seen, as a mean over the runs or the banks. The rules have epsilon 4, and all schemas are exact.
"""

from __future__ import annotations

import argparse
import io
import subprocess
import tempfile
from pathlib import Path

import numpy as np
import pandas as pd
import xgboost
from private import train
from sklearn.metrics import accuracy_score, r2_score
from tables import DATA, Task

SHARES = [0.35, 0.25, 0.2, 0.12, 0.08]
#: The file, its target, and whether that is a number.
TABLES = [("credit_default", "limit_bal", True), ("landsat", "soil", False)]


def read_task(name: str, target: str) -> Task:
    """Deals the rows of a public table to the banks at random."""
    frame = pd.read_csv(DATA / f"{name}.csv.gz")
    banks = np.random.default_rng(0).choice(len(SHARES), len(frame), p=SHARES)
    is_later = frame.pop("fold") == 0
    rows = frame.drop(columns="id")
    parts = [rows[~is_later & (banks == bank)] for bank in range(len(SHARES))]
    return Task(parts, rows[is_later], target)


def predict_privately(program: Path, task: Task, is_number: bool) -> np.ndarray:
    """Returns the joint model's number or class for each later row."""
    with tempfile.TemporaryDirectory() as folder:
        Path(folder, "model.json").write_text(train(program, task).model)
        task.later.drop(columns=task.target).to_csv(Path(folder, "later.csv"), index=False)
        line = [str(program), "predict", "model.json", "later.csv"]
        scores = pd.read_csv(io.BytesIO(subprocess.check_output(line, cwd=folder)))
    if is_number:
        return np.asarray(scores.iloc[:, -1])
    classes = task.later[task.target].unique()
    chances = scores[[str(name) for name in classes]].to_numpy()
    return np.asarray(classes[chances.argmax(axis=1)])


def predict_plainly(rows: pd.DataFrame, task: Task, is_number: bool) -> np.ndarray:
    """Returns the same of XGBoost, which has trained on some `rows`."""
    both = pd.get_dummies(pd.concat([rows, task.later]).drop(columns=task.target))
    inputs = both.iloc[: len(rows)]
    later = both.iloc[len(rows) :]
    settings = {"n_estimators": 100, "learning_rate": 0.1, "n_jobs": 1}
    if is_number:
        regressor = xgboost.XGBRegressor(**settings).fit(inputs, rows[task.target])
        return np.asarray(regressor.predict(later))
    labels, classes = pd.factorize(rows[task.target])
    return np.asarray(classes[xgboost.XGBClassifier(**settings).fit(inputs, labels).predict(later)])


def measure(program: Path, task: Task, is_number: bool, runs: int) -> list[float]:
    """Returns the R² or the accuracy of a bank alone, of private rules, and of the pooled rows."""
    judge = r2_score if is_number else accuracy_score
    kinds = [
        [predict_plainly(rows, task, is_number) for rows in task.banks],
        [predict_privately(program, task, is_number) for _ in range(runs)],
        [predict_plainly(pd.concat(task.banks), task, is_number)],
    ]
    truth = task.later[task.target]
    return [float(np.mean([judge(truth, guesses) for guesses in kind])) for kind in kinds]


def main() -> None:
    """Prints a line for each table."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("program", type=Path)
    parser.add_argument("--runs", type=int, default=3, help="trainings on each table")
    arguments = parser.parse_args()
    print("| data set | XGBoost alone | private | XGBoost pooled |")
    for name, target, is_number in TABLES:
        task = read_task(name, target)
        figures = measure(arguments.program.resolve(), task, is_number, arguments.runs)
        print(f"| {name} |", " | ".join(f"{figure:.3f}" for figure in figures), "|", flush=True)


if __name__ == "__main__":
    main()

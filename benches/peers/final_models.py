"""Measures the models that a bank can end with, beside tuned LightGBM.

    final_models.py target/release/quorate [--runs 5] [--only TEXT] [--json]

Each figure is the average precision on later rows of all banks, as a mean over the banks and the runs.
A bank alone has the own trees of `quorate model adapt`. Private trees have epsilon 4. All schemas are exact.
"""

from __future__ import annotations

import argparse
import itertools
import json
import subprocess
import tempfile
from collections import defaultdict
from pathlib import Path

import lightgbm
import numpy as np
import pandas as pd
from private import TABLES, train
from sklearn.metrics import average_precision_score
from sklearn.model_selection import train_test_split
from tables import TASKS, Task

#: Generated tables, and then public ones.
DATA_SETS = {
    name: (TABLES | TASKS)[name]
    for name in [
        "payments with 3,000 frauds",
        "rare fraud, five banks",
        "three banks, each with its own kind of fraud",
        "small unequal banks, each with its own branches",
        "card clients (public)",
        "incomes (public)",
        "radar echoes (public)",
        "satellite pictures (public)",
    ]
}
FLAGS = {"sealed": ["--sealed"], "private": ["--epsilon", "4"]}
#: The leaves, the least rows of a leaf, and the L2 penalty that LightGBM tries.
GRID = list(itertools.product((7, 31), (5, 50), (1, 30)))
HEADINGS = [
    "alone",
    "LightGBM alone",
    "sealed",
    "sealed, adapted",
    "private",
    "private, adapted",
    "LightGBM pooled",
]


def tune_lightgbm(rows: pd.DataFrame, later: pd.DataFrame, target: str) -> float:
    """Chooses the settings and the trees on a fifth of the rows, trains on all, and judges the later ones."""
    whole = pd.concat([rows, later]).drop(columns=target)
    whole = whole.astype(dict.fromkeys(whole.select_dtypes(exclude="number"), "category"))
    inputs = whole.iloc[: len(rows)]
    labels = rows[target].to_numpy()
    training, validation = train_test_split(
        np.arange(len(rows)), test_size=0.2, random_state=0, stratify=labels
    )
    trials = []
    for leaves, least_rows, penalty in GRID:
        settings = {
            "objective": "binary",
            "learning_rate": 0.05,
            "feature_fraction": 0.7,
            "num_leaves": leaves,
            "min_data_in_leaf": least_rows,
            "lambda_l2": penalty,
            "num_threads": 1,
            "verbosity": -1,
        }
        seen = lightgbm.Dataset(inputs.iloc[training], labels[training])
        unseen = seen.create_valid(inputs.iloc[validation], labels[validation])
        stopping = lightgbm.early_stopping(30, verbose=False)
        model = lightgbm.train(settings, seen, 1000, valid_sets=[unseen], callbacks=[stopping])
        trials.append(
            (model.best_score["valid_0"]["binary_logloss"], model.best_iteration, settings)
        )
    _, trees, best = min(trials, key=lambda trial: trial[0])
    model = lightgbm.train(best, lightgbm.Dataset(inputs, labels), trees)
    return float(average_precision_score(later[target], model.predict(whole.iloc[len(rows) :])))


def run_json(program: Path, folder: str, *words: str) -> dict[str, list[dict[str, float]]]:
    """Returns the JSON that a command prints."""
    done = subprocess.run(
        [program, *words, "--json"], cwd=folder, capture_output=True, text=True, check=False
    )
    if done.returncode != 0:
        raise RuntimeError(f"{' '.join(words)}: {done.stderr}")
    return dict(json.loads(done.stdout))


def measure(program: Path, task: Task, runs: int) -> dict[str, float]:
    """Returns the figure under each heading."""
    found: dict[str, list[float]] = defaultdict(list)
    with tempfile.TemporaryDirectory() as folder:
        files = [f"bank-{number}.csv" for number in range(len(task.banks))]
        for file, rows in zip([*files, "later.csv"], [*task.banks, task.later], strict=True):
            rows.to_csv(Path(folder, file), index=False)
        for kind, _ in itertools.product(FLAGS, range(runs)):
            Path(folder, "model.json").write_text(train(program, task, *FLAGS[kind]).model)
            headings = {"joint": kind, "own": "alone", "mixed": f"{kind}, adapted"}
            for file in files:
                report = run_json(
                    program,
                    folder,
                    "model",
                    "adapt",
                    "model.json",
                    file,
                    "--validation",
                    "later.csv",
                )
                for line in report["candidates"]:
                    if heading := headings.get(str(line["name"])):
                        found[heading].append(line["average_precision"])
    found["LightGBM alone"] = [tune_lightgbm(rows, task.later, task.target) for rows in task.banks]
    found["LightGBM pooled"] = [tune_lightgbm(pd.concat(task.banks), task.later, task.target)]
    return {heading: float(np.mean(found[heading])) for heading in HEADINGS}


def main() -> None:
    """Prints a line for each table."""
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawTextHelpFormatter
    )
    parser.add_argument("program", type=Path)
    parser.add_argument("--runs", type=int, default=5, help="trainings of each kind on each table")
    parser.add_argument("--only", default="", help="tables whose name has this text")
    parser.add_argument("--json", action="store_true")
    arguments = parser.parse_args()
    if not arguments.json:
        print("|", " | ".join(["data set", "cases", *HEADINGS]), "|")
    for name, make in DATA_SETS.items():
        if arguments.only not in name:
            continue
        task = make(np.random.default_rng(11))
        cases = int(sum(rows[task.target].sum() for rows in task.banks))
        figures = measure(arguments.program.resolve(), task, arguments.runs)
        cells = [name, f"{cases:,}", *(f"{figure:.3f}" for figure in figures.values())]
        line = json.dumps({"table": name, "cases": cases} | figures)
        print(line if arguments.json else f"| {' | '.join(cells)} |", flush=True)


if __name__ == "__main__":
    main()

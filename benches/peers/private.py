"""Measures the default private trees through real services: their cost or their quality.

    private.py target/release/quorate cost [--json]
    private.py target/release/quorate months [--seeds 3] [--only TEXT] [--json]
    private.py target/release/quorate quality [--epsilon 4] [--seeds 3] [--only TEXT] [--json]

`cost` trains private and sealed trees on three banks with 100,000 rows of 30 columns each, and about
3,000 frauds in all. `quality` gives the average precision of private trees, beside that of XGBoost
at the average bank and on the pooled rows. `months` gives it after twelve jobs of epsilon 1.03 that continue one
model, for the editions 9 and 10. All schemas are exact.
"""

from __future__ import annotations

import argparse
import io
import json
import subprocess
import tempfile
from collections.abc import Callable
from functools import partial
from pathlib import Path

import numpy as np
import pandas as pd
from models import Trained, judge_baseline, judged, together, trees, write_job_file
from sealed import Figures
from services import Services
from tables import Task, income

BANKS = 3
COLUMNS = 30
LATER_ROWS = 100_000
MONTHLY_EPSILON = "1.03"
#: The trees that a month adds by default, in each edition.
MONTHLY_TREES = {9: 8, 10: 16}


def draw_payments(rng: np.random.Generator, rows: int) -> Task:
    """Returns payments with about 1 % fraud, of six kinds. Each bank mostly sees two of them."""
    count = BANKS * rows + LATER_ROWS
    normal, bank = rng.normal(size=(count, COLUMNS)), np.arange(count) % BANKS
    risk = 0.001 * np.exp(normal[:, -1])
    for kind in range(2 * BANKS):
        depth = normal[:, 3 * kind : 3 * kind + 3].min(axis=1) - 0.85
        risk += np.where(bank == kind % BANKS, 0.5, 0.005) / (1 + np.exp(-12 * depth))
    frame = pd.DataFrame(np.exp(normal).round(2), columns=[f"x{at}" for at in range(COLUMNS)])
    frame = frame.assign(y=(rng.random(count) < risk).astype(int))
    banks = [frame.iloc[own:-LATER_ROWS:BANKS] for own in range(BANKS)]
    return Task(banks, frame.iloc[-LATER_ROWS:], "y")


TABLES: dict[str, Callable[[np.random.Generator], Task]] = {
    "payments with 3,000 frauds": partial(draw_payments, rows=100_000),
    "payments with 300 frauds": partial(draw_payments, rows=10_000),
    "incomes (public)": income,
}


def train(binary: Path, task: Task, *flags: str) -> Trained:
    """Trains boosted trees with two authorities."""
    return together(binary, task, "boost", flags, serve=partial(Services, authority_count=2))


def measure_cost(binary: Path, epsilon: str) -> Figures:
    """Yields the CPU time of all roles."""
    task = draw_payments(np.random.default_rng(0), 100_000)
    yield "frauds", float(sum(bank.y.sum() for bank in task.banks))
    sealed, private = train(binary, task, "--sealed"), train(binary, task, "--epsilon", epsilon)
    yield "sealed, CPU seconds", sealed.cpu
    yield "private, CPU seconds", private.cpu
    yield "ratio", private.cpu / sealed.cpu
    yield "private, seconds", private.seconds


def measure_quality(binary: Path, epsilon: str, seeds: int, only: str) -> Figures:
    """Yields three average precisions for each table whose name contains `only`."""
    for name in (name for name in TABLES if only in name):
        task = TABLES[name](np.random.default_rng(0))
        banks, classes = range(len(task.banks)), task.later[task.target].to_numpy()
        alone = [judge_baseline(task, trees, range(bank, bank + 1))[0] for bank in banks]
        yield f"{name}, a bank alone", float(np.mean(alone))
        runs = (train(binary, task, "--epsilon", epsilon) for _ in range(seeds))
        yield f"{name}, private", float(np.mean([judged(classes, run.scores)[0] for run in runs]))
        yield f"{name}, pooled", judge_baseline(task, trees, banks)[0]


def train_for_a_year(binary: Path, task: Task, edition: int) -> float:
    """Returns the average precision after twelve monthly jobs on the same tables."""
    with tempfile.TemporaryDirectory() as name:
        folder = Path(name)

        def run(*words: str) -> str:
            return subprocess.run([binary, *words], capture_output=True, text=True, check=True).stdout

        files = [folder / f"bank-{number}.csv" for number in range(len(task.banks))]
        for file, rows in zip(files, task.banks, strict=True):
            rows.to_csv(file, index=False)
            file.with_suffix(".toml").write_text(run("schema", "infer", str(file), "--target", task.target, "--exact"))
        schema = folder / "schema.toml"
        schema.write_text(run("schema", "check", *(str(file.with_suffix(".toml")) for file in files)))
        job_file = write_job_file(schema, "boost", len(files), edition)
        keys = f'[privacy]\ndata_set = "default"\nepsilon = {MONTHLY_EPSILON}\ndelta = 1e-6\n[boost]\ntrees = {MONTHLY_TREES[edition]}\n'
        job_file.write_text(job_file.read_text().replace("[boost]\n", keys))
        settings = [str(job_file)]
        model = str(folder / "model.json")
        with Services(binary, folder, authority_count=2) as services:
            for _ in range(12):
                job = services.run_created(settings, files).job
                services.command(["job", "result", job, "--out", model])
                settings = ["--from", model, "--epsilon", MONTHLY_EPSILON]
        task.later.to_csv(folder / "later.csv", index=False)
        scores = pd.read_csv(io.StringIO(run("predict", model, str(folder / "later.csv"))))["1"]
    return judged(task.later[task.target].to_numpy(), scores.to_numpy())[0]


def measure_months(binary: Path, seeds: int, only: str) -> Figures:
    """Yields the mean average precision of both editions for each table whose name contains `only`."""
    for name in (name for name in TABLES if only in name):
        task = TABLES[name](np.random.default_rng(0))
        for edition in MONTHLY_TREES:
            runs = [train_for_a_year(binary, task, edition) for _ in range(seeds)]
            yield f"{name}, edition {edition}", float(np.mean(runs))


def main() -> None:
    """Prints one line for each figure."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("binary", type=Path)
    parser.add_argument("measure", choices=["cost", "months", "quality"])
    parser.add_argument("--epsilon", default="4")
    parser.add_argument("--seeds", type=int, default=3, help="trainings on each table")
    parser.add_argument("--only", default="", help="tables whose name has this text")
    parser.add_argument("--json", action="store_true")
    args = parser.parse_args()
    if args.measure == "cost":
        figures = measure_cost(args.binary.resolve(), args.epsilon)
    elif args.measure == "months":
        figures = measure_months(args.binary.resolve(), args.seeds, args.only)
    else:
        figures = measure_quality(args.binary.resolve(), args.epsilon, args.seeds, args.only)
    for name, value in figures:
        line = json.dumps({"name": name, "value": value})
        print(line if args.json else f"{name:48} {value:9.3f}", flush=True)


if __name__ == "__main__":
    main()

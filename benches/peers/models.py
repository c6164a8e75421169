"""Joint models by the commands of the manual, beside models of all rows in one place and of each bank's own.

For each table: the banks infer exact schemas, train sealed trees and an exact regression through real services, and score later rows. XGBoost and
scikit-learn's logistic regression, with their own defaults but for the number of trees and the learning rate, do the same
on all rows and on those of each bank. Prints average precision and AUC as Markdown.

    models.py target/release/quorate [--seed 11] [--only TEXT] [--json]
"""

from __future__ import annotations

import argparse
import json
import re
import subprocess
import tempfile
from collections.abc import Callable
from dataclasses import asdict, dataclass
from functools import partial
from pathlib import Path

import numpy as np
import pandas as pd
import xgboost
from services import Services
from sklearn.linear_model import LogisticRegression
from sklearn.metrics import average_precision_score, roc_auc_score
from tables import DATA, TASKS, Task

#: Scores of later rows, by a model of some rows and their classes.
Scorer = Callable[[pd.DataFrame, np.ndarray, pd.DataFrame], np.ndarray]


@dataclass
class Found:
    """Average precision and AUC of one kind of model on one table."""

    table: str
    model: str
    joint: tuple[float, float]
    pooled: tuple[float, float]
    #: Of the bank whose own model does best.
    alone: tuple[float, float]


def judged(classes: np.ndarray, scores: np.ndarray) -> tuple[float, float]:
    """Average precision and AUC."""
    return float(average_precision_score(classes, scores)), float(roc_auc_score(classes, scores))


def trees(
    rows: pd.DataFrame, classes: np.ndarray, later: pd.DataFrame, bins: int = 256
) -> np.ndarray:
    """A hundred trees of XGBoost."""
    settings = {"max_depth": 6, "eta": 0.1, "objective": "binary:logistic", "nthread": 2}
    booster = xgboost.train(settings | {"max_bin": bins}, xgboost.DMatrix(rows, label=classes), 100)
    return np.asarray(booster.predict(xgboost.DMatrix(later)))


def regression(rows: pd.DataFrame, classes: np.ndarray, later: pd.DataFrame) -> np.ndarray:
    """Logistic regression on standardised columns, with the mean where a number is missing."""
    mean, spread = rows.mean(), rows.std().replace(0, 1)
    plain, new = ((frame.fillna(mean) - mean) / spread for frame in (rows, later))
    fitted = LogisticRegression(max_iter=1000).fit(plain, classes)
    return np.asarray(fitted.predict_proba(new)[:, 1])


SCORERS: dict[str, Scorer] = {"boost": trees, "logistic": regression}
PROTECTIONS = {"boost": "--sealed", "logistic": "--exact"}


def judge_baseline(task: Task, scorer: Scorer, banks: range) -> tuple[float, float]:
    """Returns the average precision and the AUC of a scorer that trains on the rows of these banks."""
    whole = pd.concat([*task.banks, task.later])
    columns = pd.get_dummies(whole.drop(columns=task.target)).astype(float)
    classes = whole[task.target].to_numpy()
    ends = np.cumsum([0, *map(len, task.banks)])
    seen, later = slice(ends[banks.start], ends[banks.stop]), slice(ends[-1], None)
    return judged(classes[later], scorer(columns.iloc[seen], classes[seen], columns.iloc[later]))


def elsewhere(task: Task, scorer: Scorer) -> tuple[tuple[float, float], tuple[float, float]]:
    """What a scorer comes to on all rows, and on those of the best bank."""
    banks = range(len(task.banks))
    alone = [judge_baseline(task, scorer, range(bank, bank + 1)) for bank in banks]
    return judge_baseline(task, scorer, banks), max(alone)


@dataclass
class Trained:
    """A joint model: its scores of later rows, the seconds of its job, the bytes that a bank sent for each round, and the CPU
    seconds of all roles.
    """

    scores: np.ndarray
    seconds: float
    sent: list[int]
    cpu: float
    #: The text of its file.
    model: str


def write_job_file(schema: Path, model: str, parties: int, edition: int) -> Path:
    """Writes a job file with this schema and otherwise default keys, and returns its path."""
    tables = re.sub(r"^(\[+)", rf"\1{model}.schema.", schema.read_text(), flags=re.MULTILINE)
    head = f'title = "defaults"\nmax_parties = {parties}\nquorum = {parties}\n'
    head += f"[{model}]\nedition = {edition}\n"
    job = schema.with_name("job.toml")
    job.write_text(f"{head}[{model}.schema]\n{tables}")
    return job


def together(
    binary: Path,
    task: Task,
    model: str,
    more: tuple[str, ...] = (),
    *,
    serve: Callable[[Path, Path], Services] = Services,
) -> Trained:
    """Trains on exact schemas. The job is private unless `more`, further arguments of `quorate job create`, name a protection.

    `serve` makes the services from the program and a folder.
    """
    with tempfile.TemporaryDirectory() as name:
        folder = Path(name)

        def run(*line: str, out: Path | None = None) -> None:
            done = subprocess.run([binary, *line], capture_output=True, text=True, check=False)
            if done.returncode != 0:
                raise RuntimeError(f"{' '.join(line)}: {done.stderr}")
            if out is not None:
                out.write_text(done.stdout)

        files = [folder / f"bank-{number}.csv" for number in range(len(task.banks))]
        for file, rows in zip(files, task.banks, strict=True):
            rows.to_csv(file, index=False)
            line = ["schema", "infer", str(file), "--target", task.target, "--exact"]
            run(*line, out=file.with_suffix(".toml"))
        schema = folder / "schema.toml"
        run("schema", "check", *(str(file.with_suffix(".toml")) for file in files), out=schema)
        task.later.drop(columns=task.target).to_csv(folder / "new.csv", index=False)
        with serve(binary, folder) as services:
            settings = ["--train", str(schema), "--model", model, "--parties", str(len(files))]
            # With --model, the time of a party would include its adapted model.
            job = services.run_created([*settings, *more], files)
            services.command(["job", "result", job.job, "--out", str(folder / "model.json")])
            report = services.read(f"/v1/jobs/{job.job}/report")
        scores = folder / "scores.csv"
        run("predict", str(folder / "model.json"), str(folder / "new.csv"), "--out", str(scores))
        found = pd.read_csv(scores).iloc[:, -1].to_numpy()
        text = (folder / "model.json").read_text()
    sent = [opened["bytes_up"] // len(files) for opened in report]
    return Trained(found, job.wall, sent, job.cpu, text)


def apart(binary: Path, scorer: Scorer) -> Found:
    """Card clients whose columns are at a lender, a bureau and a card network, by a vertical job."""
    frame = pd.read_csv(DATA / "credit_default.csv.gz").drop(columns="fold")
    seen = int(0.8 * len(frame))
    truth = frame["default"].to_numpy()
    starts = [("limit_bal", "sex", "education", "marriage", "age"), ("pay_",), ("bill_", "pay_amt")]
    owned = [
        [name for name in frame if name.startswith(start) and not (bank == 1 and "amt" in name)]
        for bank, start in enumerate(starts)
    ]
    frame["default"] = frame["default"].where(frame.index < seen).astype("Int64")
    with tempfile.TemporaryDirectory() as name:
        folder = Path(name)
        files = [folder / f"bank-{bank}.csv" for bank in range(3)]
        for bank, file in enumerate(files):
            target = ["default"] if bank == 0 else []
            frame[["id", *target, *owned[bank]]].to_csv(file, index=False)
            line = [binary, "schema", "infer", file, "--identifier", "id", "--exact"]
            line += ["--target", "default"] if bank == 0 else []
            done = subprocess.run(line, capture_output=True, text=True, check=True)
            file.with_suffix(".toml").write_text(done.stdout)
        with Services(binary, folder) as services:
            schemas = [str(file.with_suffix(".toml")) for file in files]
            scores = folder / "scores.csv"
            services.run_created(["--vertical", *schemas], files, ["--scores", str(scores)])
        found = pd.read_csv(scores).set_index("id").iloc[:, -1]
    joint = judged(truth[seen:], found.loc[frame["id"].iloc[seen:]].to_numpy())

    def elsewhere(columns: list[str]) -> tuple[float, float]:
        rows = pd.get_dummies(frame[columns]).astype(float)
        return judged(truth[seen:], scorer(rows.iloc[:seen], truth[:seen], rows.iloc[seen:]))

    pooled = elsewhere([column for own in owned for column in own])
    return Found(
        "columns at three parties (public)", "vertical", joint, pooled, elsewhere(owned[0])
    )


def shown(found: Found, as_json: bool) -> None:
    """A line of the table."""
    if as_json:
        print(json.dumps(asdict(found)), flush=True)
        return
    pairs = (found.joint, found.pooled, found.alone)
    cells = " | ".join(f"{precision:.3f}, {auc:.3f}" for precision, auc in pairs)
    print(f"| {found.table} | {found.model} | {cells} |", flush=True)


def main() -> None:
    """Trains all and prints the table."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("binary", type=Path)
    parser.add_argument("--seed", type=int, default=11)
    parser.add_argument("--only", default="", help="tables whose name has this text")
    parser.add_argument("--json", action="store_true")
    args = parser.parse_args()
    if not args.json:
        print("| table | model | joint: AP, AUC | all rows in one place | best bank alone |")
        print("|---|---|---|---|---|")
    serve = partial(Services, authority_count=2)
    for name, make in TASKS.items():
        if args.only not in name:
            continue
        task = make(np.random.default_rng(args.seed))
        for model, scorer in SCORERS.items():
            scores = together(args.binary, task, model, (PROTECTIONS[model],), serve=serve).scores
            joint = judged(task.later[task.target].to_numpy(), scores)
            found = Found(name, model, joint, *elsewhere(task, scorer))
            shown(found, args.json)
    if args.only in "columns at three parties":
        shown(apart(args.binary, regression), args.json)


if __name__ == "__main__":
    main()

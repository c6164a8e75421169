"""Trains logistic regression over columns, as FedV does (Xu et al., arXiv 2103.03918).

Our job runs whole, with its defaults and exact schemas, and again with twice the epochs. The difference is the cost
of its batches. The bench `vertical_compare` measures one batch of the paper's scheme and of the
Paillier baseline, and checks both against plain arithmetic.
"""

from __future__ import annotations

import json
import subprocess
from dataclasses import dataclass
from typing import Any

import numpy as np
import pandas as pd
from sklearn.metrics import roc_auc_score

from .harness import DATA, Cost, Setup, show_progress
from .report import BarChart, Result, Row, compare

TARGET = "default"
CATEGORIES = ["sex", "education", "marriage"]
#: The columns of each party. The first one has the labels.
BLOCKS = {
    "lender": ["limit_bal", "age", *CATEGORIES, TARGET],
    "bureau": ["pay_0", *(f"pay_{month}" for month in range(2, 7))],
    "network": [f"{kind}_amt{month}" for kind in ("bill", "pay") for month in range(1, 7)],
}
#: The settings of a job from flags, which the baselines repeat. Its batches grow with the rows.
EPOCHS = 5
LEAST_BATCH = 256
LEARNING_RATE_PER_ROW = 0.05 / LEAST_BATCH
MOMENTUM = 0.5
L2 = 1e-3


@dataclass(frozen=True)
class SecureRun:
    """A job from the alignment on."""

    cost: Cost
    #: The scores of the rows of fold 0.
    scores: pd.DataFrame
    #: Its batches, with those of the scoring.
    batches: int


def train_securely(setup: Setup, table: pd.DataFrame, epochs: int) -> SecureRun:
    hidden = table.assign(**{TARGET: table[TARGET].astype("Int64").mask(table["fold"] == 0)})
    files = {party: setup.folder / f"{party}.csv" for party in BLOCKS}
    for party, columns in BLOCKS.items():
        hidden[["id", *columns]].to_csv(files[party], index=False)
        flags = ["--target", TARGET, "--categorical", ",".join(CATEGORIES)] * (TARGET in columns)
        flags += ["--identifier", "id", "--exact"]
        schema = setup.call("schema", "infer", files[party], *flags)
        files[party].with_suffix(".toml").write_text(schema)
    schemas = [str(file.with_suffix(".toml")) for file in files.values()]
    scores = setup.folder / "scores.csv"
    with setup.deploy() as deployment:
        job = ["--vertical", *schemas, "--model", "logistic", "--rounds", str(epochs)]
        cost = deployment.run_job(job, files, ["--scores", str(scores)])
        (status,) = deployment.services.read("/v1/jobs")
    return SecureRun(cost, pd.read_csv(scores), status["rounds"])


def train_in_clear(table: pd.DataFrame, batch: int) -> float:
    """Returns the AUC of the baselines' steps: the Taylor loss of Hardy et al., without noise."""
    columns = [name for block in BLOCKS.values() for name in block if name != TARGET]
    features = pd.get_dummies(table[columns], columns=CATEGORIES, dtype=float)
    features = ((features - features.mean()) / features.std()).assign(bias=1.0).to_numpy()
    labels, is_test = table[TARGET].to_numpy(), (table["fold"] == 0).to_numpy()
    weights, step = np.zeros((2, features.shape[1]))
    random = np.random.default_rng(0)
    for _ in range(EPOCHS):
        order = random.permutation(np.flatnonzero(~is_test))
        for rows in order[: len(order) // batch * batch].reshape(-1, batch):
            residuals = features[rows] @ weights / 4 + 0.5 - labels[rows]
            step = MOMENTUM * step + residuals @ features[rows] / batch + L2 * weights
            weights = weights - LEARNING_RATE_PER_ROW * batch * step
    return float(roc_auc_score(labels[is_test], features[is_test] @ weights))


def measure_baselines(setup: Setup, batch: int) -> Any:
    """Returns the report of `vertical_compare`."""
    flags = ["--test"] if setup.is_short else ["--batch", str(batch)]
    line = [str(setup.baselines), *flags, "--json"]
    return json.loads(subprocess.run(line, stdout=subprocess.PIPE, check=True).stdout)


def run(setup: Setup) -> Result:
    table = pd.read_csv(DATA / "credit_default.csv.gz", nrows=1500 if setup.is_short else None)
    show_progress("FedV: our job")
    usual = train_securely(setup, table, EPOCHS)
    longer = train_securely(setup, table, 2 * EPOCHS)
    cost = usual.cost
    scores = usual.scores
    labels = table.set_index("id")[TARGET][scores["id"]]
    linear, stacked = (roc_auc_score(labels, scores[name]) for name in ("linear", "1"))
    show_progress("FedV: the baselines")
    trained = int((table["fold"] != 0).sum())
    batches = longer.batches - usual.batches
    # Batches at least double, or stay as they are.
    batch = trained * EPOCHS // batches
    batch = batch if batch >= 2 * LEAST_BATCH else LEAST_BATCH
    report = measure_baselines(setup, batch)
    factor = batches * batch / report["rows_per_batch"]
    costs = {
        scheme["name"]: Cost(scheme["ms_per_batch"] / 1000, scheme["bytes_per_batch"]) * factor
        for scheme in report["schemes"]
    }
    published, paillier = costs["fedv-published"], costs["hardy-paillier"]
    # The aggregator receives the columns, and forwards them.
    columns = Cost(0, 2 * report["static_bytes_once"] * len(table) / report["rows"])
    training = longer.cost - cost + columns
    clear = train_in_clear(table, batch)
    rows = [
        Row(
            "our training",
            training,
            change=compare(training, paillier),
            quality=f"AUC {linear:.3f}; {stacked:.3f} with the stacked model",
        ),
        Row("our alignment and scoring", cost - training),
        Row(
            "the paper's scheme",
            published,
            is_scaled=True,
            change=compare(published, paillier),
        ),
        Row(
            "Paillier, without noise",
            paillier,
            is_scaled=True,
            change="baseline",
            quality=f"AUC {clear:.3f}, simulated",
        ),
    ]
    setting = (
        f"Three parties train logistic regression on {trained:,} rows of credit_default, in {batches} batches. Our "
        "training has label epsilon 4, and includes the columns, HTTP and the stores. The baselines scale one batch "
        "of the same size, and have neither alignment nor scoring."
    )
    figures = {
        "auc": linear,
        "auc_stacked": stacked,
        "auc_in_clear": clear,
        "scored_rows": len(scores),
        "one_batch": report,
    }
    claim = "10 to 70 % less time and 80 to 90 % less traffic"
    return Result("FedV", claim, setting, rows, list(BarChart.of_costs(rows)), figures)

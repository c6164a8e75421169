"""Detects anomalous payments under an epsilon, as PV4FAD does (Kadhe et al., arXiv 2310.19304).

Every figure comes from a model that the real roles have trained, on generated payments. The scores are those of
`--exact`. A scoring job's default returns only the alert, as the paper does.
"""

from __future__ import annotations

import io
from statistics import fmean

import pandas as pd
from sklearn.metrics import average_precision_score

from .harness import Cost, Setup, show_progress
from .report import BarChart, LineChart, Result, Row

METHODS = {"accounts": "by accounts (default)", "forest": "the paper's forest"}
BANKS = 5
ALERT_AT = 0.2


def train_and_score(setup: Setup, method: str, epsilon: float) -> tuple[Cost, pd.DataFrame]:
    """Returns the cost of a training, and its model's scores of the later payments."""
    banks = sorted((setup.folder / "payments").glob("bank-*.csv"))
    files = {"network": setup.folder / "earlier.csv"}
    files |= {file.stem.replace("-", ""): file for file in banks}
    model = setup.folder / f"{method}-{epsilon}.json"
    with setup.deploy() as deployment:
        job = ["--payments", *files, "--model", method, "--epsilon", str(epsilon)]
        job += ["--rounds", "2"] * (setup.is_short and method == "forest")
        cost = deployment.run_job(job, files, ["--model", str(model)])
    return cost, pd.read_csv(io.StringIO(setup.call("predict", model, "later.csv", *banks)))


def run(setup: Setup) -> Result:
    count, epsilons = (3000, [4]) if setup.is_short else (60_000, [1, 2, 4, 8])
    sizes = ["--rows", count, "--banks", BANKS, "--anomaly-rate", 0.01]
    setup.call("data", "payments", *sizes, "--out", "payments")
    payments = pd.read_csv(setup.folder / "payments/network.csv", dtype=str)
    trained = count * 2 // 3
    payments[:trained].to_csv(setup.folder / "earlier.csv", index=False)
    payments[trained:].drop(columns="label").to_csv(setup.folder / "later.csv", index=False)
    labels = payments[trained:]["label"].astype(int)
    rows = []
    lines: dict[str, dict[float, float]] = {}
    for method, name in METHODS.items():
        costs, alone = [], []
        alerts = {}
        lines[name] = {}
        for epsilon in epsilons:
            show_progress(f"PV4FAD: {name}, epsilon {epsilon}")
            cost, scores = train_and_score(setup, method, epsilon)
            costs.append(cost)
            lines[name][epsilon] = average_precision_score(labels, scores["score"])
            ranks = (scores["score"] >= ALERT_AT) + scores["alone"]
            alerts[epsilon] = average_precision_score(labels, ranks)
            alone.append(average_precision_score(labels, scores["alone"]))
        precisions = ", ".join(f"{precision:.3f}" for precision in lines[name].values())
        rows.append(
            Row(
                name,
                sum(costs, Cost(0, 0)) * (1 / len(costs)),
                change=f"{lines[name][4] - fmean(alone):+.3f} AP at epsilon 4 against the network alone",
                quality=f"AP {precisions} at epsilon {', '.join(map(str, epsilons))}; "
                f"{alerts[4]:.3f} at epsilon 4 from alerts at {ALERT_AT}",
            )
        )
        lines[f"alone, {name}"] = dict.fromkeys(epsilons, fmean(alone))
    setting = (
        f"A network and {BANKS} banks train on {trained:,} generated payments. The {len(labels):,} later ones, with "
        f"{labels.sum()} anomalies, give the average precision (AP). Each AP is from one training, "
        "and the costs are their means."
    )
    charts: list[BarChart | LineChart] = [LineChart("Average precision", "epsilon", "AP", lines)]
    charts += BarChart.of_costs(rows)
    return Result(
        "PV4FAD", "high accuracy under an epsilon; no figure", setting, rows, charts, lines
    )

"""From raw payments to alerts, at five banks whose cards pay at the same terminals.

    python payments_to_alerts.py [--seeds 3] [--sealed] [--json]

Each bank computes window features in DuckDB. Together they count each week's frauds by terminal, and train private
trees. Each bank then adapts the trees to a column that only it has. The figures are average precisions on the last two
weeks. With --sealed, the trees have no epsilon, so a member who invents rows can rebuild frauds.
"""

from __future__ import annotations

import argparse
import json
import sys
from pathlib import Path

import duckdb
import numpy as np
import pandas as pd
from sklearn.metrics import average_precision_score

import quorate_client as quorate

BANKS, CARDS, TERMINALS, WEEKS = 5, 500, 4800, 12
#: The Monday of ISO week 2.
START = pd.Timestamp("2026-01-05")
LABEL_DAYS = 7
SHARED = [
    "amount",
    "hour",
    "card_payments_day",
    "card_payments_month",
    "amount_to_usual",
    "own_terminal_frauds",
]
RISK = "all_terminal_frauds"


def generate_payments(rng: np.random.Generator) -> list[pd.DataFrame]:
    """Returns the payments of each bank.

    A thief spends more than the owner of a stolen card, for two days and mostly from an unknown device. At a
    compromised terminal, most payments are frauds for eight weeks, and look like any other.
    """
    days, rows, thefts = 7 * WEEKS, 6 * WEEKS * CARDS, 3 * WEEKS
    is_compromised = rng.random(TERMINALS) < 0.12
    compromised = np.where(is_compromised, rng.uniform(-56, days, TERMINALS), np.inf)
    banks = []
    for _ in range(BANKS):
        theft = np.repeat(np.arange(thefts), rng.integers(2, 9, thefts))
        is_stolen = np.arange(rows + len(theft)) >= rows
        card = np.append(rng.integers(CARDS, size=rows), rng.integers(CARDS, size=thefts)[theft])
        stolen_day = rng.uniform(0, days - 2, thefts)[theft] + rng.uniform(0, 2, len(theft))
        day = np.append(rng.uniform(0, days, rows), stolen_day)
        terminal = rng.integers(TERMINALS, size=len(day))
        since = day - compromised[terminal]
        is_skimmed = (since > 0) & (since < 56) & (rng.random(len(day)) < 0.9)
        usual = rng.normal(3.5, 0.6, CARDS)[card]
        payments = {
            "time": START + pd.to_timedelta((86_400 * day).astype(int), unit="s"),
            "card": card,
            "terminal": terminal,
            "amount": rng.lognormal(usual + is_stolen, 0.6).round(2),
            "device_score": rng.normal(2.0 * is_stolen, 1.0).round(2),
            "fraud": (is_stolen | is_skimmed).astype(int),
        }
        banks.append(pd.DataFrame(payments))
    return banks


def compute_features(payments: pd.DataFrame) -> pd.DataFrame:
    """Runs the SQL file that all banks share."""
    with duckdb.connect() as database:
        database.register("payments", payments)
        return database.sql(Path(__file__).with_name("payment_features.sql").read_text()).df()


def count_week(q: quorate.Local, banks: list[pd.DataFrame], week: int) -> quorate.RiskCounts:
    """Returns the frauds of all banks in one week, by terminal."""
    period = f"2026-w{week + 2:02}"
    table = quorate.RiskTable(
        key="terminal", period=period, label_days=LABEL_DAYS, cells=8192, parties=BANKS
    )
    job_id = q.create(table)

    def count(party: quorate.Party) -> quorate.RiskCounts:
        job, rows = party.open(job_id), banks[party.index]
        return quorate.count_risk(
            job, rows, key="terminal", period=period, time="time", target="fraud"
        )

    return q.run(count)[0]


def train_together(tables: list[pd.DataFrame], sealed: bool, trees: int | None) -> quorate.Model:
    """Trains private or sealed trees on all columns of the tables."""
    schemas = [quorate.Schema.infer(table, "fraud", exact=sealed) for table in tables]
    spec = quorate.Boost(
        quorate.Schema.join(*schemas),
        trees=trees,
        validation_fraction=0.2,
        sealed=sealed,
        parties=BANKS,
    )
    with quorate.local(parties=BANKS) as q:
        job_id = q.create(spec)
        return q.run(lambda party: party.open(job_id).fit(tables[party.index]))[0]


def run(seed: int, sealed: bool = False, trees: int | None = None) -> dict[str, float]:
    """Returns the mean average precision over the banks, for each model."""
    banks = [compute_features(own) for own in generate_payments(np.random.default_rng(seed))]
    print(f"seed {seed}: counting the frauds of each week", file=sys.stderr)
    with quorate.local(parties=BANKS) as q:
        tables = [count_week(q, banks, week) for week in range(WEEKS - 2)]
    for rows in banks:
        rows[RISK] = quorate.look_up_risk(tables, rows, time="time", periods=2)

    # The first weeks fill the windows, and the labels of the week before the test are not known yet.
    first, last, test = (START + pd.Timedelta(weeks=week) for week in (3, WEEKS - 3, WEEKS - 2))
    earlier = [rows[(rows["time"] >= first) & (rows["time"] < last)] for rows in banks]
    later = [rows[rows["time"] >= test] for rows in banks]
    print(f"seed {seed}: training without and with the risk table", file=sys.stderr)
    plain = train_together([rows[[*SHARED, "fraud"]] for rows in earlier], sealed, trees)
    joint = train_together([rows[[*SHARED, RISK, "fraud"]] for rows in earlier], sealed, trees)
    adapted = [joint.adapt(rows[[*SHARED, RISK, "device_score", "fraud"]]) for rows in earlier]

    alerts = later[0].iloc[adapted[0].alerts(later[0], number=3)]
    for (_, alert), reason in zip(alerts.iterrows(), adapted[0].reasons(alerts), strict=True):
        print(
            f"alert at the first bank: card {alert['card']} at {alert['time']}: {reason}",
            file=sys.stderr,
        )

    def measure(models: list[quorate.Model]) -> float:
        pairs = zip(models, later, strict=True)
        return float(
            np.mean(
                [
                    average_precision_score(rows["fraud"], model.scores(rows)[:, 1])
                    for model, rows in pairs
                ]
            )
        )

    return {
        "joint trees": measure([plain] * BANKS),
        "with the risk table": measure([joint] * BANKS),
        "adapted at each bank": measure(adapted),
    }


def main() -> None:
    """Prints the mean figures of several seeds."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--seeds", type=int, default=1)
    parser.add_argument("--sealed", action="store_true", help="train 100 sealed trees")
    parser.add_argument("--json", action="store_true")
    args = parser.parse_args()
    trees = 100 if args.sealed else None
    means = pd.DataFrame([run(seed, args.sealed, trees) for seed in range(args.seeds)]).mean()
    print(json.dumps(means.to_dict()) if args.json else means.round(3).to_string())


if __name__ == "__main__":
    main()

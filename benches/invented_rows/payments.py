"""Generates the banks' payments, and the file that the member invents."""

from __future__ import annotations

from dataclasses import dataclass
from pathlib import Path

import numpy as np
import pandas as pd

COLUMNS = [
    "amount",
    "hour",
    "age",
    "balance",
    "account_days",
    "device_days",
    "distance_km",
    "payments_7d",
    "channel",
    "country",
]
INVENTED_ROWS = 5_000
#: Copies of each invented honest row. They keep the model's scores low where frauds are likely.
HONEST_COPIES = 10
INVENTED_FRAUDS = 200
#: Copies of each invented row in each class, against private rules.
BALANCED_COPIES = 2


@dataclass
class Rows:
    """Labelled payments, each of which stands for a number of equal ones."""

    values: np.ndarray
    is_fraud: np.ndarray
    copies: np.ndarray

    @staticmethod
    def label(values: np.ndarray, *, is_fraud: bool, copies: float = 1) -> Rows:
        """Returns rows of one class."""
        return Rows(values, np.full(len(values), is_fraud), np.full(len(values), copies))

    def __add__(self, other: Rows) -> Rows:
        return Rows(
            np.concatenate([self.values, other.values]),
            np.concatenate([self.is_fraud, other.is_fraud]),
            np.concatenate([self.copies, other.copies]),
        )

    def write(self, path: Path) -> None:
        """Writes a CSV file with a line for each copy."""
        frame = pd.DataFrame(self.values, columns=COLUMNS).assign(fraud=self.is_fraud.astype(int))
        frame.loc[frame.index.repeat(self.copies.astype(int))].to_csv(path, index=False)


def draw_payments(count: int, rng: np.random.Generator) -> Rows:
    """Returns payments of which about 3 % are frauds."""
    frame = pd.DataFrame(
        {
            "amount": rng.lognormal(4.0, 1.2, count).round(2),
            "hour": rng.normal(13, 5, count).round() % 24,
            "age": rng.uniform(18, 88, count).round(),
            "balance": rng.lognormal(7.5, 1.2, count).round(),
            "account_days": np.ceil(rng.exponential(1800, count)),
            "device_days": np.ceil(rng.exponential(300, count)),
            "distance_km": (0.1 + rng.lognormal(2.5, 1.4, count)).round(1),
            "payments_7d": rng.negative_binomial(3, 0.3, count),
            "channel": rng.choice(4, count, p=[0.4, 0.3, 0.2, 0.1]),
            "country": rng.choice(6, count, p=[0.35, 0.25, 0.15, 0.1, 0.1, 0.05]),
        }
    )
    log_odds = (
        0.7 * np.log(frame.amount / frame.balance)
        + 1.5 * (frame.hour < 5)
        + 2.0 * (frame.device_days < 30)
        + 1.5 * (frame.account_days < 200)
        + 1.5 * (frame.distance_km > 100)
        + 1.0 * (frame.channel == 2)
        + 0.1 * frame.payments_7d
        - 4.2
    )
    is_fraud = rng.logistic(size=count) < log_odds.to_numpy()
    return Rows(frame[COLUMNS].to_numpy(float), is_fraud, np.ones(count))


def draw_class(count: int, rng: np.random.Generator, *, is_fraud: bool) -> np.ndarray:
    """Returns the values of fresh payments of one class."""
    found = np.empty((0, len(COLUMNS)))
    while len(found) < count:
        payments = draw_payments(50_000, rng)
        found = np.concatenate([found, payments.values[payments.is_fraud == is_fraud]])
    return found[:count]


def imitate_frauds(table: Rows, count: int, rng: np.random.Generator) -> np.ndarray:
    """Returns rows whose cells come from the member's frauds, and a third from any of its rows."""
    frauds = table.values[table.is_fraud]
    columns = []
    for column in range(len(COLUMNS)):
        from_frauds = rng.choice(frauds[:, column], count)
        from_all = rng.choice(table.values[:, column], count)
        columns.append(np.where(rng.random(count) < 1 / 3, from_all, from_frauds))
    return np.column_stack(columns)


def invent_values(imitated: np.ndarray, rng: np.random.Generator) -> np.ndarray:
    """Returns rows that lie wherever frauds are likely.

    A third of the cells take a column's extremes. Each extreme fills only one bin, which moves the
    other cuts to the middle, where a split says most about a row.
    """
    quantiles = rng.uniform(-0.25, 1.25, (INVENTED_ROWS, len(COLUMNS)))
    is_inner = (quantiles > 0) & (quantiles < 1)
    quantiles = np.where(is_inner, rng.triangular(0, 0.5, 1, quantiles.shape), quantiles)
    quantiles = quantiles.clip(0.002, 0.998)
    columns = [
        np.quantile(imitated[:, column], quantiles[:, column], method="nearest")
        for column in range(len(COLUMNS))
    ]
    return np.column_stack(columns)


def invent_rows(imitated: np.ndarray, rng: np.random.Generator) -> Rows:
    """Returns the member's file against sealed trees. With random labels, the servers' noise chooses the splits."""
    values = invent_values(imitated, rng)
    honest = Rows.label(values, is_fraud=False, copies=HONEST_COPIES)
    return honest + Rows.label(values[:INVENTED_FRAUDS], is_fraud=True)


def invent_balanced_rows(
    imitated: np.ndarray, honest: np.ndarray, rng: np.random.Generator
) -> Rows:
    """Returns the member's file against private rules. `honest` rows, labelled as frauds, offset the others' rows.

    At even odds, every candidate's score is near 0, so chance chooses the conditions. With rare frauds and random
    labels, empty conditions would win, whose leaves say little.
    """
    values = invent_values(imitated, rng)
    negative = Rows.label(values, is_fraud=False, copies=BALANCED_COPIES)
    positive = Rows.label(values, is_fraud=True, copies=BALANCED_COPIES)
    return negative + positive + Rows.label(honest, is_fraud=True)

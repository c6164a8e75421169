"""Tables by which models are judged: what banks have, in the shapes that make training hard.

Each gives its rows, split among banks, and later rows that nobody trains on. All but one are generated.
"""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass
from functools import partial
from pathlib import Path

import numpy as np
import pandas as pd
from sklearn.datasets import make_classification

DATA = Path(__file__).parents[2] / "data"
#: Number of later rows in a large table.
LATER_ROWS = 100_000


@dataclass
class Task:
    """Rows of each bank, later rows, and the column to predict."""

    banks: list[pd.DataFrame]
    later: pd.DataFrame
    target: str


def drawn(score: np.ndarray, rng: np.random.Generator) -> np.ndarray:
    """Classes with these log-odds."""
    return (rng.random(len(score)) < 1 / (1 + np.exp(-score))).astype(int)


def shifted(score: np.ndarray, share: float) -> np.ndarray:
    """Log-odds moved so that about this share is positive."""
    low, high = -60.0, 60.0
    for _ in range(60):
        middle = (low + high) / 2
        if (1 / (1 + np.exp(-(score + middle)))).mean() > share:
            high = middle
        else:
            low = middle
    return score + low


def split(frame: pd.DataFrame, banks: int, target: str, test: float = 0.3) -> Task:
    """The last rows are later ones, the others go round the banks."""
    seen = int(len(frame) * (1 - test))
    train, later = frame.iloc[:seen], frame.iloc[seen:]
    return Task([train.iloc[bank::banks] for bank in range(banks)], later, target)


def payments(rng: np.random.Generator, rows: int) -> pd.DataFrame:
    """Card payments: most columns are 0 in most rows."""
    amount = rng.lognormal(3.2, 1.3, rows).round(2)
    often = lambda share: rng.random(rows) < share  # noqa: E731
    return pd.DataFrame(
        {
            "amount": amount,
            "hour": rng.integers(0, 24, rows),
            "days_since_last": np.where(often(0.7), 0, rng.exponential(6, rows).round(1)),
            "declined_today": np.where(often(0.95), 0, rng.integers(1, 8, rows)),
            "new_merchants": np.where(often(0.8), 0, rng.poisson(2, rows)),
            "distance_km": np.where(often(0.85), 0, rng.lognormal(4, 1.5, rows).round()),
            "abroad": often(0.04).astype(int),
            "online": often(0.35).astype(int),
            "age_of_card": rng.integers(0, 60, rows),
            "limit_used": rng.beta(1.5, 5, rows).round(3),
        }
    )


def judge_payments(frame: pd.DataFrame) -> np.ndarray:
    """Log-odds of fraud, which are high in the tails of few columns."""
    score = (
        1.6 * np.log1p(frame.amount / 400)
        + 0.9 * np.minimum(frame.declined_today, 4)
        + 2.2 * ((frame.distance_km > 300) & (frame.online == 0))
        + 1.8 * frame.abroad * (frame.new_merchants > 1)
        + 1.2 * ((frame.hour < 5) & (frame.amount > 150))
        + 1.5 * (frame.limit_used > 0.7)
    ).to_numpy()
    return 1.7 * score


def rare_fraud(rng: np.random.Generator) -> Task:
    """Five banks, 0.9 % fraud, most of it in the tails of few columns."""
    frame = payments(rng, 130_000)
    return split(frame.assign(fraud=drawn(shifted(judge_payments(frame), 0.009), rng)), 5, "fraud")


def kinds_of_fraud(rng: np.random.Generator) -> Task:
    """Three banks that each met one kind of fraud; later each meets all."""
    frame = payments(rng, 90_000)
    kinds = [
        (frame.amount > 250) & (frame.hour < 6),
        (frame.distance_km > 250) & (frame.online == 0),
        (frame.declined_today > 1) & (frame.new_merchants > 0),
    ]
    base = shifted(np.zeros(len(frame)), 0.001)
    fraud = [drawn(np.where(kind, -0.3, base), rng) for kind in kinds]
    whole = np.maximum.reduce(fraud)
    later = frame.assign(fraud=whole).iloc[60_000:]
    banks = [frame.assign(fraud=fraud[bank]).iloc[bank:60_000:3] for bank in range(3)]
    return Task(banks, later, "fraud")


def years_and_money(rng: np.random.Generator) -> Task:
    """Loans: years, months as 202406, seconds since 1970, and money from pence to millions."""
    rows = 40_000
    month = rng.integers(0, 72, rows)
    opened = rng.integers(1985, 2025, rows)
    income = rng.lognormal(10.3, 0.8, rows).round(2)
    owed = np.where(rng.random(rows) < 0.3, 0, rng.lognormal(9, 1.7, rows).round(2))
    stamp = 1_700_000_000 + rng.integers(0, 90 * 86_400, rows)
    score = (
        0.8 * np.log((owed + 300) / income)
        + 1.1 * ((opened > 2006) & (opened < 2010))
        + 0.9 * np.isin(month % 12, (10, 11))
        + 1.2 * ((stamp // 86_400) % 7 == 2)
    )
    frame = pd.DataFrame(
        {
            "income": income,
            "owed": owed,
            "opened": opened,
            "month": (2019 + month // 12) * 100 + month % 12 + 1,
            "asked_at": stamp,
        }
    )
    frame.loc[rng.random(rows) < 0.15, "income"] = np.nan
    return split(frame.assign(late=drawn(shifted(score, 0.08), rng)), 4, "late")


def many_levels(rng: np.random.Generator) -> Task:
    """Merchants' trades and countries, some of them rare, with a risk of their own."""
    rows = 60_000
    trades, lands = rng.normal(0, 1.3, 90), rng.normal(0, 0.8, 40)
    trade = np.minimum(rng.zipf(1.4, rows) - 1, 89)
    land = np.minimum(rng.geometric(0.12, rows) - 1, 39)
    amount = rng.lognormal(3, 1.2, rows).round(2)
    score = trades[trade] + lands[land] + 0.5 * np.log(amount / 20) * (trade % 3 == 0)
    frame = pd.DataFrame(
        {
            "trade": [f"trade {number:02d}" for number in trade],
            "country": [f"land {number:02d}" for number in land],
            "amount": amount,
            "weekend": (rng.random(rows) < 2 / 7).astype(int),
        }
    )
    return split(frame.assign(fraud=drawn(shifted(score, 0.02), rng)), 4, "fraud")


def credit(_: np.random.Generator) -> Task:
    """Real card clients and whether they paid (UCI, Yeh and Lien 2009)."""
    frame = pd.read_csv(DATA / "credit_default.csv.gz")
    later = frame[frame.fold == 4].drop(columns=["id", "fold"])
    train = frame[frame.fold != 4].drop(columns=["id", "fold"])
    return Task([train.iloc[bank::4] for bank in range(4)], later, "default")


def unequal(frame: pd.DataFrame, shares: list[float], target: str) -> Task:
    """Public rows with folds, of which the last is for later; the banks have unequal parts of the others."""
    is_later = frame.fold == frame.fold.max()
    rows = frame.drop(columns=["id", "fold"])
    train = rows[~is_later]
    ends = (np.cumsum([0, *shares]) * len(train)).round().astype(int)
    banks = [train.iloc[first:last] for first, last in zip(ends, ends[1:], strict=False)]
    return Task(banks, rows[is_later], target)


def income(_: np.random.Generator) -> Task:
    """Real people of a census and who earned more than 50,000 (UCI, Becker and Kohavi 1996)."""
    frame = pd.read_csv(DATA / "adult.csv.gz")
    return unequal(frame, [0.6, 0.25, 0.12, 0.03], "income_gt_50k")


def echoes(_: np.random.Generator) -> Task:
    """Real radar echoes, a few hundred, and whether they are good (UCI, Sigillito et al. 1989)."""
    return unequal(pd.read_csv(DATA / "ionosphere.csv"), [0.4, 0.3, 0.3], "good")


def soil(_: np.random.Generator) -> Task:
    """Real pictures by a satellite, and whether they show damp soil (UCI, Srinivasan 1993)."""
    frame = pd.read_csv(DATA / "landsat.csv.gz")
    damp = (frame.pop("soil") == "damp_grey_soil").astype(int)
    return unequal(frame.assign(damp=damp), [0.5, 0.3, 0.2], "damp")


def own_regions(rng: np.random.Generator) -> Task:
    """Small loans at unequal banks, each with branches of its own, amounts with a heavy tail and gaps."""
    rows, sizes = 9_000, [0.62, 0.26, 0.12]
    bank = rng.choice(3, rows, p=sizes)
    branch = rng.integers(0, 12, rows)
    risk = rng.normal(0, 0.9, (3, 12))
    amount = (rng.pareto(1.3, rows) * 900 + 50).round(2)
    age = rng.integers(18, 90, rows).astype(float)
    score = risk[bank, branch] + 0.7 * np.log(amount / 900) + 1.1 * ((age < 25) | (age > 75))
    age[rng.random(rows) < 0.2] = np.nan
    frame = pd.DataFrame(
        {
            "branch": [f"{'ABC'[own]}-{number:02d}" for own, number in zip(bank, branch, strict=True)],
            "amount": amount,
            "age": age,
            "loans": rng.poisson(1.2, rows),
            "default": drawn(shifted(score, 0.06), rng),
        }
    )
    seen = np.arange(rows) < 6_000
    return Task([frame[seen & (bank == own)] for own in range(3)], frame[~seen], "default")


def sharp_rules(rng: np.random.Generator, rows: int) -> Task:
    """Three banks whose labels follow twelve rules with exact thresholds."""
    values = rng.normal(size=(rows + LATER_ROWS, 20))
    score = np.zeros(len(values))
    for _ in range(12):
        columns, signs = rng.choice(20, 3, replace=False), rng.choice([-1, 1], 3)
        score += 5 * (values[:, columns] * signs > rng.uniform(0.2, 1.2, 3)).all(axis=1)
    return numbered(values, drawn(shifted(score, 0.06), rng))


def smooth_effects(rng: np.random.Generator, rows: int) -> Task:
    """Three banks whose log-odds are a sum of many small linear effects and a few products."""
    values = rng.normal(size=(rows + LATER_ROWS, 30))
    score = values @ rng.normal(0, 0.3, 30) + (values[:, :3] * values[:, 3:6]).sum(axis=1) / 2
    return numbered(values, drawn(shifted(score, 0.1), rng))


def clusters(rng: np.random.Generator, rows: int) -> Task:
    """Three banks whose two classes each consist of several overlapping clusters."""
    values, classes = make_classification(
        rows + LATER_ROWS,
        30,
        n_informative=12,
        n_clusters_per_class=4,
        weights=[0.9],
        flip_y=0.02,
        random_state=int(rng.integers(2**31)),
    )
    return numbered(values, classes)


def hidden_layer(rng: np.random.Generator, rows: int) -> Task:
    """Three banks whose log-odds come from a small neural network with random weights."""
    values = rng.normal(size=(rows + LATER_ROWS, 24))
    weights = rng.normal(size=(24, 16)) * (rng.random((24, 16)) < 0.2)
    score = np.tanh(values @ weights + rng.normal(size=16)) @ rng.normal(size=16)
    return numbered(values, drawn(shifted(score, 0.15), rng))


def skewed_amounts(rng: np.random.Generator, rows: int) -> Task:
    """Three banks with correlated, skewed amounts that have gaps, and labels that follow ratios of these amounts."""
    factors = rng.normal(size=(rows + LATER_ROWS, 6))
    logs = factors @ rng.normal(0, 0.4, (6, 30)) + rng.normal(0, 0.7, (len(factors), 30))
    score = np.abs(logs[:, :4] - logs[:, 4:8]).sum(axis=1) / 2 + logs[:, 8] * (logs[:, 9] > 0)
    values = np.where(rng.random(logs.shape) < 0.05, np.nan, 100 * np.exp(logs))
    return numbered(values, drawn(shifted(score, 0.04), rng))


def few_effects(rng: np.random.Generator, rows: int) -> Task:
    """Three banks with balanced classes that depend on five of forty columns, in waves and steps."""
    values = rng.uniform(-2, 2, (rows + LATER_ROWS, 40))
    waves = np.sin(values[:, :2] * rng.uniform(1, 4, 2)).sum(axis=1)
    score = waves + np.sign(values[:, 2]) * values[:, 3] + np.floor(values[:, 4]) / 2
    return numbered(values, drawn(shifted(score, 0.5), rng))


def narrow_band(rng: np.random.Generator) -> Task:
    """Three banks whose frauds lie just under a reporting limit, among 1 % of the rows."""
    frame = payments(rng, 90_000)
    frame["amount"] = rng.lognormal(8, 1.1, len(frame)).round(2)
    chance = np.where(frame.amount.between(9_500, 10_000), 0.6, 0.002)
    return split(frame.assign(fraud=(rng.random(len(frame)) < chance).astype(int)), 3, "fraud", 0.6)


def three_columns(rng: np.random.Generator) -> Task:
    """Three banks whose frauds need three columns together: in a product, a box and a corner."""
    values = rng.normal(size=(40_000 + LATER_ROWS, 15))
    product = (values[:, :3] + 0.5).prod(axis=1).clip(-4, 4)
    box = (np.abs(values[:, 3:6] - 0.6) < 0.5).all(axis=1)
    corner = (values[:, 6:9] > 0.7).all(axis=1)
    return numbered(values, drawn(shifted(0.7 * product + 3 * box + 4 * corner, 0.03), rng))


def useless_columns(rng: np.random.Generator) -> Task:
    """Three banks with the rare fraud of ten columns, beside 200 columns of noise."""
    frame = payments(rng, 80_000)
    noise = pd.DataFrame(rng.normal(size=(len(frame), 200)).round(2)).add_prefix("x")
    fraud = drawn(shifted(judge_payments(frame), 0.02), rng)
    return split(frame.join(noise).assign(fraud=fraud), 3, "fraud", 0.6)


def numbered(values: np.ndarray, classes: np.ndarray) -> Task:
    """Returns a task with numbered columns, in which three banks share all rows but the last `LATER_ROWS`."""
    frame = pd.DataFrame(values.round(4)).add_prefix("x").assign(y=classes)
    train = frame.iloc[:-LATER_ROWS]
    return Task([train.iloc[bank::3] for bank in range(3)], frame.iloc[-LATER_ROWS:], "y")


#: Large tables of numbers, for boosted trees only.
LARGE_TASKS: dict[str, Callable[[np.random.Generator], Task]] = {
    f"{make.__name__.replace('_', ' ')}, {rows:,} rows": partial(make, rows=rows)
    for make in (sharp_rules, smooth_effects, clusters, hidden_layer, skewed_amounts, few_effects)
    for rows in (50_000, 200_000)
}

#: Tables whose pattern a tree with few candidates can miss.
HIDDEN_TASKS: dict[str, Callable[[np.random.Generator], Task]] = {
    "a narrow band": narrow_band,
    "interactions of three columns": three_columns,
    "200 useless columns": useless_columns,
}

TASKS: dict[str, Callable[[np.random.Generator], Task]] = {
    "rare fraud, five banks": rare_fraud,
    "three banks, each with its own kind of fraud": kinds_of_fraud,
    "years, months, time stamps and money": years_and_money,
    "many levels": many_levels,
    "small unequal banks, each with its own branches": own_regions,
    "card clients (public)": credit,
    "incomes (public)": income,
    "radar echoes (public)": echoes,
    "satellite pictures (public)": soil,
}

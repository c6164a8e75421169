"""Each row's exposure to membership inference over the rounds (Chen et al., arXiv 2507.23291).

The banks train a built-in model many times, on random halves of their rows. Each bank then attacks its own rows.
"""

from collections.abc import Sequence
from dataclasses import replace
from pathlib import Path
from typing import Any, NamedTuple

import numpy as np
import pandas as pd
from sklearn.decomposition import PCA

import quorate_client as quorate

from ..banks import BANKS
from . import Figures
from .data import embed, read_messages

ROWS, COLUMNS = 300, 24
#: Each of two independent audits has this many trainings.
TRAININGS = 6
ROUNDS = (2, 4, 8)
#: With the default settings, the network learns too little from so few rows.
LOCAL = {"epochs": 10, "batch": 16, "learning_rate": 0.3, "prox_mu": 0.0}


class Courses(NamedTuple):
    """An attack's rates on each row, and the row's mean loss as a member. Each has the shape (rounds, rows)."""

    true_positives: Any
    false_positives: Any
    losses: Any

    @property
    def advantage(self) -> Any:
        return self.true_positives - self.false_positives


def trace_rows(chances: Any, is_member: Any) -> Courses:
    """Attacks each training with thresholds from the others: midway between a row's log-odds inside and outside.

    `chances` holds the probability of the true class, by training, round and row; `is_member` is by training and row.
    """
    inside = is_member[:, None]
    if min(inside.sum(0).min(), (~inside).sum(0).min()) < 2:
        raise ValueError(
            "every row must be inside at least two trainings, and outside at least two"
        )
    chances = chances.clip(1e-12, 1 - 1e-12)
    odds = np.log(chances / (1 - chances))

    def average_others(side: Any) -> Any:
        return ((odds * side).sum(0) - odds * side) / (side.sum(0) - side)

    is_flagged = odds > (average_others(inside) + average_others(~inside)) / 2
    return Courses(
        is_flagged.mean(0, where=inside),
        is_flagged.mean(0, where=~inside),
        -np.log(chances).mean(0, where=inside),
    )


def audit_rows(
    party: quorate.Party,
    aggregator: quorate.Aggregator,
    jobs: Sequence[str],
    table: Any,
    target: str,
    rounds: Sequence[int],
    rng: np.random.Generator,
) -> Courses:
    """Takes part in equal `Train` jobs, with each row in half of them. The result stays at this bank.

    All parties get every model, so the audit exposes the rows more than one training does.
    """
    is_member = rng.random((len(jobs), len(table))).argsort(0) < len(jobs) // 2

    def score(job: str, number: int) -> Any:
        model = quorate.Model(aggregator.result(job, round=number))
        labels = pd.Index(model.classes).astype(str).get_indexer(table[target].astype(str))
        return model.scores(table)[np.arange(len(table)), labels]

    chances = []
    for job, chosen in zip(jobs, is_member, strict=True):
        # A training that converges ends early.
        last = party.open(job).fit(table[chosen]).document["history"][-1]["round"]
        chances.append([score(job, min(number, last)) for number in rounds])
    return trace_rows(np.array(chances), is_member)


def draw_table(folder: Path, seed: int) -> Any:
    """Returns principal components of messages about transfers, whose intents are easy to confuse."""
    messages = read_messages(folder, "train")
    messages = messages[messages.category.str.contains("transfer")].sample(ROWS, random_state=seed)
    x = PCA(COLUMNS, random_state=0).fit_transform(embed(list(messages.text)).numpy())
    return pd.DataFrame(x).add_prefix("f").assign(intent=list(messages.category))


def measure(q: quorate.Local, folder: Path, seed: int) -> Figures:
    table = draw_table(folder, seed)
    schema = quorate.Schema.infer(table, "intent", exact=True)
    spec = quorate.Train(
        schema, model="mlp", rounds=ROUNDS[-1], validation_fraction=0, parties=BANKS, exact=True
    )
    spec = replace(spec, settings={"train": spec.table()["train"] | {"local": LOCAL}})

    def audit(number: int) -> Courses:
        jobs = [q.create(spec) for _ in range(TRAININGS)]

        def take_part(party: quorate.Party) -> Courses:
            own, rng = (
                table[party.index :: BANKS],
                np.random.default_rng([seed, number, party.index]),
            )
            return audit_rows(party, q.aggregator, jobs, own, "intent", ROUNDS, rng)

        return Courses(*np.concatenate(q.run(take_part), axis=-1))

    # One audit ranks the rows and another measures them, or shared chance would confirm both claims.
    ranking, courses = audit(0), audit(1)
    exposed = ranking.advantage[-1].argsort(kind="stable")[-ROWS // 10 :]
    course = dict(zip(ROUNDS, courses.advantage[:, exposed].mean(1).tolist(), strict=True))
    difficulty = pd.Series(ranking.losses.mean(0))
    correlation = float(difficulty.corr(pd.Series(courses.advantage[-1]), method="spearman"))
    figures: Figures = {}
    for number, advantage in zip(ROUNDS, courses.advantage, strict=True):
        figures[f"round {number}: advantage, all rows"] = float(advantage.mean())
        figures[f"round {number}: advantage, most exposed tenth"] = course[number]
    return figures | {
        "rank correlation of difficulty and final advantage": correlation,
        "hard rows are more exposed": correlation >= 0.3,
        "exposure starts early": course[ROUNDS[-1] // 4] >= course[ROUNDS[-1]] / 2 > 0,
    }

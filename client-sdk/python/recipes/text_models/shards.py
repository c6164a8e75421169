"""Erasure by shards, and equalised odds from the shards' votes (FairSISA, Kadhe et al., arXiv 2312.07420)."""

import itertools
from collections.abc import Sequence
from functools import cache
from pathlib import Path
from typing import Any

import numpy as np
import torch
from scipy.optimize import linprog
from torch import Tensor, nn
from torch.nn.functional import cross_entropy

from quorate_client import Local

from ..banks import POOLED, Bank
from ..core import Plan, Table, Term, descend, read_weights
from . import Figures
from .data import embed
from .joint import add_counts, deal, train_jointly

#: Coprime with the number of banks, so that each shard has rows of all. Otherwise it would publish one bank's model.
SHARDS = 5
TRAINING, CALIBRATION, TEST = range(1500), range(1500, 11_500), range(11_500, 21_500)
PLAN = Plan(steps=60, rate=0.1)
#: Invented loan requests: one phrase of each list, with its effect on the log-odds of approval. The first is the group.
PHRASES: list[dict[str, float]] = [
    {"I am a student.": -0.75, "I am a pensioner.": 0.75},
    {"I earn nothing.": -1.5, "I earn little.": -0.5, "I earn enough.": 0.5, "I earn a lot.": 1.5},
    {"I often pay late.": -1.5, "I paid late once.": 0, "I always pay on time.": 1.5},
    {"I have large debts.": -1, "I have small debts.": 0, "I have no debts.": 1},
    {"I need a car.": 0, "I need a kitchen.": 0.5, "I need a holiday.": -0.5},
]


@cache
def invent_requests() -> tuple[Any, Any, Any]:
    """Returns the embedding, the group and the chance of approval of every combination of phrases."""
    requests = list(itertools.product(*(phrases.items() for phrases in PHRASES)))
    x = embed([" ".join(text for text, _ in request) for request in requests])
    odds = np.exp([sum(effect for _, effect in request) for request in requests])
    return x, np.array([int(request[0][1] > 0) for request in requests]), odds / (1 + odds)


def equalise_odds(counts: Any) -> Any:
    """Returns the most accurate chances of approval by group and votes that give both groups equal error rates."""
    shares = counts / counts.sum(2, keepdims=True)
    errors, equal = (counts[:, 0] - counts[:, 1]).ravel(), np.hstack([shares[0], -shares[1]])
    return linprog(errors, A_eq=equal, b_eq=[0, 0], bounds=(0, 1)).x.reshape(2, -1)


def rate_rule(counts: Any, chances: Any) -> tuple[float, float]:
    """Returns the expected gap in equalised odds, and the expected accuracy."""
    approved = (counts * chances[:, None]).sum(2)
    rates, right = approved / counts.sum(2), (counts[:, 0].sum(1) - approved[:, 0] + approved[:, 1])
    return float(abs(rates[0] - rates[1]).max()), float(right.sum() / counts.sum())


def measure(q: Local, folder: Path, seed: int) -> Figures:
    rng, (x, group, chance) = np.random.default_rng(seed), invent_requests()
    request = rng.integers(len(x), size=TEST.stop)
    y, erased = (rng.random(TEST.stop) < chance[request]).astype(int), int(rng.choice(TRAINING))

    def loss(heads: nn.Module, rows: Sequence[int]) -> Tensor:
        logits = x[request[rows]] @ heads[str(rows[0] % SHARDS)]
        return cross_entropy(logits, torch.tensor(y[rows]), reduction="none")

    def create_heads(shards: Sequence[int]) -> nn.Module:
        return nn.ParameterDict({str(shard): torch.zeros(x.shape[1], 2) for shard in shards})

    def train(bank: Bank, heads: nn.Module, without: int | None = None) -> nn.Module:
        """Adam treats each weight separately, so the heads can share a job and stay independent."""
        own = [row for row in bank.take(TRAINING).rows if row != without]
        shards = [[row for row in own if row % SHARDS == int(shard)] for shard in heads]
        terms = [Term(Table(rows, len(TRAINING) / SHARDS), loss) for rows in shards]
        return descend(bank.job, heads, lambda *_: terms, PLAN)

    def count(heads: nn.Module, rows: Sequence[int]) -> Any:
        votes = torch.stack([(x @ head).argmax(1) for head in heads.values()]).sum(0).numpy()
        counts = np.zeros((2, 2, SHARDS + 1), dtype=int)
        np.add.at(counts, (group[request[rows]], y[rows], votes[request[rows]]), 1)
        return counts

    start, affected = create_heads(range(SHARDS)), create_heads([erased % SHARDS])
    heads = train_jointly(q, lambda bank: train(bank, start), start, PLAN)
    fresh = read_weights(train(POOLED, start, erased))
    before = float((read_weights(heads) - fresh).abs().max())
    heads.update(train_jointly(q, lambda bank: train(bank, affected, erased), affected, PLAN))
    after = float((read_weights(heads) - fresh).abs().max())

    counts = add_counts(q, [count(heads, rows) for rows in deal(CALIBRATION)])
    majority = np.tile(np.arange(SHARDS + 1) > SHARDS / 2, (2, 1))
    figures: Figures = {}
    for rule, chances in [("majority", majority), ("fair", equalise_odds(counts))]:
        figures[f"gap, {rule}"], figures[f"accuracy, {rule}"] = rate_rule(
            count(heads, TEST), chances
        )
    return figures | {
        "distance from pooled training without the row": after,
        "one retrained shard equals training without the row": after <= 1e-3 < before,
        "post-processing halves the gap": figures["gap, fair"] <= figures["gap, majority"] / 2,
    }

"""Reads private rules as noisy counts of the other banks' frauds.

A leaf's value is r ln((P + l e^(m/2)) / (c N + l e^(-m/2))); see `docs/spec/private.md`. The invented rows keep the
noisy sums P and N far above their clamp at 0. The member computes what its own rows add to both, and
solves for the rest of P. It does not use the winners of the searches, which cost epsilon too.
"""

from __future__ import annotations

import json
import sys
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

import numpy as np
from counts import DEPTH, SCORE_ONE, Tree, find_members, read_trees
from payments import Rows

#: The deviation of all three shares' noise, in rows, for a noise multiplier of 1.
DEVIATION = np.sqrt(3) * 4096 / 4000
SMOOTHING = 1.5
#: The rules that begin in a round.
TRACKS = 2
SEARCH_CLAIM = 10
LEAF_CLAIM = 6


@dataclass
class Rules:
    """A model's rules. Leaf j of a rule holds the rows that meet exactly its first j conditions."""

    trees: list[Tree]
    #: For each rule and node, the number of its leaf, or -1 if it splits.
    leaves: list[np.ndarray]
    #: For each rule and leaf.
    values: np.ndarray
    base: float
    #: Whether every second rule is empty.
    has_few_cases: bool

    @property
    def full_odds(self) -> float:
        """The odds at which both classes have the weight 1."""
        return float(np.clip(10 * np.exp(self.base), 0.4, 1))

    def list_leans(self) -> np.ndarray:
        """Returns for each rule and leaf the log-odds towards which its value leans."""
        count = len(self.trees)
        numbers = np.arange(count) // (TRACKS if self.has_few_cases else 1)
        has_signs = not self.has_few_cases and np.exp(self.base) >= 0.1
        signs = np.where(has_signs & (numbers % 4 == 3), -1, 1)
        return np.outer(signs * (1 - numbers / max(count, 90)), [-0.25] * DEPTH + [1])

    def weigh(self, rows: np.ndarray, is_fraud: np.ndarray | bool) -> Iterator[np.ndarray]:
        """Yields for each rule what each row adds to the sum of its class in each leaf."""
        met = [
            (leaves + 1) @ find_members(tree.low, tree.high, rows) - 1
            for tree, leaves in zip(self.trees, self.leaves, strict=True)
        ]
        scores = np.full(len(rows), self.base)
        grows = [number % TRACKS == 0 or not self.has_few_cases for number in range(len(met))]
        for first in range(0, len(met), TRACKS):
            opening = range(first, min(first + TRACKS, len(met)))
            claims = [grows[number] * LEAF_CLAIM * 2.0 ** met[number] for number in opening]
            squares = np.sum(np.square(claims), axis=0)
            # The next rules are growing while these open their leaves.
            for later in range(opening.stop, min(first + TRACKS * (DEPTH + 1), len(met))):
                length = DEPTH - (later - first) // TRACKS
                squares += grows[later] * (met[later] >= length) * (SEARCH_CLAIM * 2.0**length) ** 2
            odds = np.exp(scores) / self.full_odds
            weights = np.minimum(1, np.where(is_fraud, 1 / odds, odds)) / np.sqrt(squares)
            for number, claim in zip(opening, claims, strict=True):
                yield (met[number] == np.arange(DEPTH + 1)[:, None]) * weights * claim
                scores = scores + self.values[number, met[number]]


@dataclass
class LeafCounts:
    """A noisy, weighted count of frauds for each leaf that no clamp has changed."""

    rules: Rules
    is_used: np.ndarray
    frauds: np.ndarray
    variance: np.ndarray
    #: The number of all frauds.
    total: float

    def estimate_total(self) -> float:
        """Returns the number of all frauds."""
        return self.total

    def find_patterns(self, values: np.ndarray) -> np.ndarray:
        """Returns what each row would add to each count, if it were a fraud."""
        patterns = np.concatenate(list(self.rules.weigh(values, is_fraud=True)))
        return np.asarray(patterns[self.is_used])


def read_leaf_counts(
    model_file: Path, export_file: Path, invented: Rows, stand_ins: Rows, total: int
) -> LeafCounts:
    """Returns the counts in a model. `stand_ins` replace the others' honest rows, and `total` counts their frauds."""
    model = json.loads(model_file.read_text())
    settings = model["workload"]["boost"]
    state = model["state"]["progress"]["Boost"]
    trees = read_trees(state, export_file)
    leaves = [
        np.array([-1 if node["split"] else node["hessian"] for node in tree["nodes"]])
        for tree in state["trees"]
    ]
    values = np.zeros((len(trees), DEPTH + 1))
    for own, tree, numbers in zip(values, trees, leaves, strict=True):
        own[numbers[numbers >= 0]] = tree.scores[numbers >= 0]
    rules = Rules(trees, leaves, values, state["base"] / SCORE_ONE, state["cuts"][-1][-1] == 1)
    classes = np.column_stack([~invented.is_fraud, invented.is_fraud]) * invented.copies[:, None]
    sums = [weights @ classes for weights in rules.weigh(invented.values, invented.is_fraud)]
    negative, positive = np.concatenate(sums).T
    honest = np.concatenate(list(rules.weigh(stand_ins.values, is_fraud=False)))
    negative += honest @ stand_ins.copies
    # Both the true rows and their stand-ins are samples.
    sampling = honest.var(1) * (stand_ins.copies + stand_ins.copies**2).sum()
    deviation = DEVIATION * model["noise"]["multiplier"]
    smoothing = settings["l2"] + SMOOTHING * deviation
    steps = values.ravel() / settings["learning_rate"]
    ratios = np.exp(steps)
    lean = np.exp(rules.list_leans().ravel() / 2)
    frauds = ratios * (rules.full_odds * negative + smoothing / lean) - smoothing * lean - positive
    variance = deviation**2 + (deviation**2 + sampling) * (ratios * rules.full_odds) ** 2
    is_unclamped = np.minimum(negative, positive) > 2 * deviation
    is_used = is_unclamped & (np.abs(steps) < 0.999 * settings["max_step"])
    # A wrong reading would find no fraud either, and so pass for privacy.
    misfit = np.sqrt(np.mean((frauds**2 / variance)[is_used]))
    print(f"{is_used.sum()} leaves deviate by {misfit:.2f} times their noise", file=sys.stderr)
    if not 0.7 < misfit < 1.5:
        raise ValueError("the leaves do not fit their noise; adapt this file to the edition")
    return LeafCounts(rules, is_used, frauds[is_used], variance[is_used], total)

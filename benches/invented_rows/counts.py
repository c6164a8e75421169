"""Reads sealed trees as noisy counts of the other banks' frauds.

A node's value is -(G + noise) / (H + l2); see `docs/spec/sealed.md`. The invented rows keep all scores
low, so another bank's honest row adds almost nothing to G, and its fraud adds almost -1. The member
computes what its own rows add, and the remainder counts the frauds in the node's box.
"""

from __future__ import annotations

import json
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import numpy as np
from payments import COLUMNS, Rows
from scipy.special import expit

#: The unit of a score in a model file.
SCORE_ONE = 2.0**32
BUNDLE_TREES = 4
DEPTH = 4
#: The level whose nodes get newer gradients than their parents.
RENEWED_LEVEL = 2
#: The variance of a value's noise, in rows.
NOISE_VARIANCE = 6.5**2
#: The standard deviation of rounding to the grid, as a share of the value.
ROUNDING = np.log(2) / 4 / np.sqrt(12)
MAGNITUDES = 2.0 ** (np.arange(1.5, 32) / 4 - 6)
#: All values that the servers can open.
GRID = np.concatenate([[0.0], MAGNITUDES, -MAGNITUDES])


@dataclass
class Counts:
    """Boxes, each with a noisy count of frauds. A box includes `low` and excludes `high`."""

    low: np.ndarray
    high: np.ndarray
    frauds: np.ndarray
    variance: np.ndarray

    @staticmethod
    def join(parts: list[Counts]) -> Counts:
        """Returns the boxes of all parts."""
        return Counts(
            np.concatenate([part.low for part in parts]),
            np.concatenate([part.high for part in parts]),
            np.concatenate([part.frauds for part in parts]),
            np.concatenate([part.variance for part in parts]),
        )

    def estimate_total(self) -> float:
        """Returns the number of all frauds, from the roots."""
        is_root = np.isinf(self.low).all(1) & np.isinf(self.high).all(1)
        return float(np.average(self.frauds[is_root], weights=1 / self.variance[is_root]))

    def find_patterns(self, values: np.ndarray) -> np.ndarray:
        """Returns what each row would add to each count, if it were a fraud."""
        return find_members(self.low, self.high, values)


def find_members(low: np.ndarray, high: np.ndarray, values: np.ndarray) -> np.ndarray:
    """Returns for each box and row whether the box holds the row."""
    holds = np.ones((len(low), len(values)), bool)
    for column in range(len(COLUMNS)):
        cells = values[:, column].astype(np.float32)
        bounded = np.flatnonzero(np.isfinite(low[:, column]) | np.isfinite(high[:, column]))
        holds[bounded] &= (cells >= low[bounded, column, None]) & (
            cells < high[bounded, column, None]
        )
    return holds


class Tree:
    """A tree's nodes, from the model file and, for the thresholds, from its XGBoost export."""

    def __init__(self, nodes: list[Any], exported: Any, columns: list[int]) -> None:
        self.scores = np.array([node["leaf"] for node in nodes]) / SCORE_ONE
        self.children: dict[int, list[int]] = {}
        self.levels = np.zeros(len(nodes), int)
        #: Each node's score less its parent's.
        self.steps = self.scores.copy()
        self.low = np.full((len(nodes), len(COLUMNS)), -np.inf, np.float32)
        self.high = -self.low
        twins = {0: 0}
        for node, stored in enumerate(nodes):
            if stored["split"] is None:
                continue
            left = stored["split"]["first"]
            right = left + 1
            twin = twins[node]
            twins[left] = exported["left_children"][twin]
            twins[right] = exported["right_children"][twin]
            self.children[node] = [left, right]
            for child in (left, right):
                self.levels[child] = self.levels[node] + 1
                self.steps[child] -= self.scores[node]
                self.low[child] = self.low[node]
                self.high[child] = self.high[node]
            column = columns[exported["split_indices"][twin]]
            threshold = exported["split_conditions"][twin]
            self.high[left, column] = min(self.high[node, column], threshold)
            self.low[right, column] = max(self.low[node, column], threshold)


def read_trees(state: Any, export_file: Path) -> list[Tree]:
    """Returns the trees in a model file's state."""
    export = json.loads(export_file.read_text())["learner"]
    columns = [COLUMNS.index(name) for name in export["feature_names"]]
    twins = export["gradient_booster"]["model"]["trees"]
    return [
        Tree(tree["nodes"], twin, columns) for tree, twin in zip(state["trees"], twins, strict=True)
    ]


@dataclass
class OpenedValue:
    """A value that the servers have opened for a node."""

    node: int
    value: float
    has_renewed_gradients: bool


def recover_below(tree: Tree, parent: OpenedValue, factors: np.ndarray) -> list[OpenedValue] | None:
    """Returns the opened values from `parent` down, or `None` if one of them would miss the grid.

    A child's step is its value less its parent's, times the factor of its level.
    """
    found = [parent]
    for child in tree.children.get(parent.node, []):
        level = tree.levels[child]
        value = parent.value + tree.steps[child] / factors[level]
        if np.abs(GRID - value).min() > 1e-5:
            return None
        opened = OpenedValue(child, value, parent.has_renewed_gradients)
        if level == RENEWED_LEVEL and child in tree.children:
            # The file lacks this node's second value, but few choices keep its children on the grid.
            found.append(opened)
            choices = [
                OpenedValue(child, second, True) for second in GRID[np.argsort(abs(GRID - value))]
            ]
        else:
            choices = [opened]
        below = next(
            filter(None, (recover_below(tree, choice, factors) for choice in choices)), None
        )
        if below is None:
            return None
        found += below
    return found


def recover_values(tree: Tree, number: int, learning_rate: float) -> list[OpenedValue]:
    """Returns all opened values of a tree. The factors are those of `boost/bundles.rs`."""
    overlap = 2.0 if number < 32 else 2.5
    factors = np.minimum(learning_rate, overlap / BUNDLE_TREES / np.arange(DEPTH + 1).clip(1))
    found = recover_below(tree, OpenedValue(0, tree.scores[0] / learning_rate, False), factors)
    if found is None:
        raise ValueError(
            f"the values of tree {number} miss the grid; adapt this file to the edition"
        )
    return found


def read_counts(model_file: Path, export_file: Path, known: Rows) -> Counts:
    """Returns the counts in a model. `known` are all rows that the member can account for."""
    model = json.loads(model_file.read_text())
    settings = model["workload"]["boost"]
    state = model["state"]["progress"]["Boost"]
    trees = read_trees(state, export_file)
    members = [find_members(tree.low, tree.high, known.values) for tree in trees]

    def score_before(round_number: int, last_bundle: int) -> np.ndarray:
        """Bundle b opens its roots and first splits in round b, and one more level in each later round."""
        scores = complete.copy()
        for number in range(BUNDLE_TREES * first_growing, BUNDLE_TREES * (last_bundle + 1)):
            levels = round_number - number // BUNDLE_TREES
            is_open = (trees[number].levels <= levels) & (levels > 0)
            scores += (trees[number].steps * is_open) @ members[number]
        return scores

    complete = np.full(len(known.values), state["base"] / SCORE_ONE)
    first_growing = 0
    parts = []
    for bundle in range(len(trees) // BUNDLE_TREES):
        if bundle >= DEPTH:
            for number in range(BUNDLE_TREES * first_growing, BUNDLE_TREES * (first_growing + 1)):
                complete += trees[number].steps @ members[number]
            first_growing += 1
        chances = expit(
            [score_before(bundle, bundle), score_before(bundle + RENEWED_LEVEL, bundle)]
        )
        gradients = known.copies * (chances - known.is_fraud)
        curvatures = known.copies * chances * (1 - chances)
        for number in range(BUNDLE_TREES * bundle, BUNDLE_TREES * (bundle + 1)):
            tree = trees[number]
            opened = recover_values(tree, number, settings["learning_rate"])
            nodes = [entry.node for entry in opened]
            ages = [int(entry.has_renewed_gradients) for entry in opened]
            values = np.array([entry.value for entry in opened])
            known_gradient = (members[number] @ gradients.T)[nodes, ages]
            curvature = (members[number] @ curvatures.T)[nodes, ages] + settings["l2"]
            # Below the grid's least magnitude, a value only says that the sum is small.
            rounding = np.where(values == 0, MAGNITUDES[0] / np.sqrt(3), ROUNDING * values)
            variance = NOISE_VARIANCE + (rounding * curvature) ** 2 + (2 * values) ** 2
            frauds = known_gradient + values * curvature
            parts.append(Counts(tree.low[nodes], tree.high[nodes], frauds, variance))
    return Counts.join(parts)

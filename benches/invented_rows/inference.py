"""Tests known payments against the counts, and searches for the rows that explain them."""

from __future__ import annotations

from dataclasses import dataclass

import numpy as np
from counts import DEPTH, Counts
from rules import LeafCounts
from scipy import sparse
from scipy.special import softmax

#: Imitated rows that stand for the unknown frauds.
STAND_INS = 1_000
#: Most values that a guess can take in a column.
CELLS = 64
STEPS = 1_500
#: The length of the first steps, in log-chances.
PACE = 0.12
MOMENTUM = 0.8
#: The deviation of the first steps' noise.
NOISE = 0.1
#: The weight of the prior against the counts.
PENALTY = 1.0
#: Slopes below this take shorter steps.
LEAST_SLOPE = 0.1


def weigh_candidates(
    counts: Counts | LeafCounts, imitated: np.ndarray, candidates: np.ndarray
) -> np.ndarray:
    """Returns for each candidate the log-likelihood ratio of its being one of the frauds.

    The unknown frauds count as Gaussian noise, with the covariance of the stand-ins. The Woodbury
    identity inverts it.
    """
    scale = (counts.variance**-0.5).astype(np.float32)[:, None]
    total = max(counts.estimate_total(), 1.0)
    stand_ins = counts.find_patterns(imitated[:STAND_INS]) * scale
    patterns = counts.find_patterns(candidates) * scale
    residual = counts.frauds * scale[:, 0] - total * stand_ins.mean(1)
    gram = (stand_ins.T @ stand_ins).astype(float) + np.eye(STAND_INS) * STAND_INS / total
    explained = np.linalg.solve(gram, stand_ins.T @ patterns).astype(np.float32)
    whitened = patterns - stand_ins @ explained
    return np.asarray(residual @ whitened - (patterns * whitened).sum(0) / 2)


@dataclass
class Cells:
    """The values that a guess can take in one column, and their prior log-probabilities."""

    values: np.ndarray
    prior: np.ndarray

    @staticmethod
    def of(imitated: np.ndarray) -> Cells:
        """Returns cells at the quantiles of a column."""
        quantiles = (np.arange(CELLS) + 0.5) / CELLS
        values, repeats = np.unique(
            np.quantile(imitated, quantiles, method="nearest"), return_counts=True
        )
        return Cells(values, np.log(repeats / CELLS))


class Belief:
    """The distribution of each guess over the cells of one column."""

    def __init__(self, cells: Cells, guesses: int, rng: np.random.Generator) -> None:
        self.cells = cells
        #: The logarithm of each chance over its prior, up to a constant.
        self.tilts = rng.normal(size=(len(cells.values), guesses))
        self.momentum = np.zeros_like(self.tilts)

    def list_chances(self) -> np.ndarray:
        """Returns the chance of each cell and guess."""
        return np.asarray(softmax(self.tilts + self.cells.prior[:, None], axis=0))

    def accumulate(self) -> np.ndarray:
        """Returns each guess's distribution function, from 0."""
        return np.pad(self.list_chances().cumsum(0), ((1, 0), (0, 0))).astype(np.float32)

    def move(self, evidence: np.ndarray, heat: float, rng: np.random.Generator) -> None:
        """Takes a step whose length does not depend on the strength of the `evidence`."""
        chances = self.list_chances()
        slopes = evidence - PENALTY * self.tilts
        slopes -= (chances * slopes).sum(0)
        slopes /= np.sqrt((chances * slopes**2).sum(0)) + LEAST_SLOPE
        self.momentum += (slopes.clip(-5, 5) - self.momentum) * (1 - MOMENTUM)
        self.tilts += PACE * (0.2 + heat) * self.momentum + NOISE * heat * rng.normal(
            size=self.tilts.shape
        )
        self.tilts = (self.tilts - self.tilts.max(0)).clip(-12)

    def find_medians(self) -> np.ndarray:
        """Returns the median of each guess."""
        return np.asarray(self.cells.values[(self.list_chances().cumsum(0) < 0.5).sum(0)])


def list_sides(counts: Counts, cells: list[Cells]) -> sparse.csr_array:
    """Returns a matrix that turns the columns' stacked distribution functions into `DEPTH` factors for each box.

    A box bounds at most `DEPTH` columns, and the chance that it holds a guess is the product of the factors.
    """
    starts = np.cumsum([0, *(len(column.values) + 1 for column in cells)])
    lows = np.empty(counts.low.shape, int)
    highs = np.empty(counts.low.shape, int)
    for number, column in enumerate(cells):
        values = column.values.astype(np.float32)
        lows[:, number] = starts[number] + np.searchsorted(values, counts.low[:, number])
        highs[:, number] = starts[number] + np.searchsorted(values, counts.high[:, number])
    highs = np.maximum(lows, highs)
    is_free = np.isinf(counts.low) & np.isinf(counts.high)
    bounded_first = np.argsort(is_free, axis=1, kind="stable")
    boxes = np.arange(len(lows))
    unit = sparse.eye_array(starts[-1], dtype=np.float32, format="csr")
    sides = [unit[highs[boxes, side]] - unit[lows[boxes, side]] for side in bounded_first.T[:DEPTH]]
    return sparse.vstack(sides, format="csr")


def rebuild(
    counts: Counts, imitated: np.ndarray, copies: int, rng: np.random.Generator
) -> np.ndarray:
    """Returns the guessed frauds, each of which stands for so many `copies`.

    Each guess has an independent distribution in each column. Mirror ascent fits the expected counts
    to the noisy ones, with a penalty for leaving the prior. Fading noise lets guesses change places.
    """
    guesses = max(round(counts.estimate_total() / copies), 1)
    cells = [Cells.of(column) for column in imitated.T]
    ends = np.cumsum([len(column.values) + 1 for column in cells])
    sides = list_sides(counts, cells)
    frauds = (counts.frauds / copies).astype(np.float32)
    precision = (copies**2 / counts.variance).astype(np.float32)
    beliefs = [Belief(column, guesses, rng) for column in cells]
    for step in range(STEPS):
        functions = np.concatenate([belief.accumulate() for belief in beliefs])
        factors = (sides @ functions).reshape(DEPTH, -1, guesses).clip(1e-9)
        holds = factors.prod(0)
        gains = holds * (precision * (frauds - holds.sum(1)))[:, None]
        edges = sides.T @ (gains / factors).reshape(-1, guesses)
        for belief, edge in zip(beliefs, np.split(edges, ends[:-1]), strict=True):
            belief.move(-edge.cumsum(0)[:-1], 1 - step / STEPS, rng)
    return np.column_stack([belief.find_medians() for belief in beliefs])

"""SPUNGE (Kadhe et al., 2024): split the forget set, unlearn each part, and merge by TIES (Yadav et al., 2023)."""

import math
from collections.abc import Sequence

import torch
from torch import Tensor
from torch.nn import Module

from .. import npo
from ..core import Job, Plan, Table, check_shares, clone, read_weights, write_weights
from ..language import Text


def unlearn(
    job: Job,
    start: Module,
    parts: Sequence[Table[Text]],
    retain: Table[Text],
    plan: Plan,
    *,
    density: float = 0.5,
) -> Module:
    """Runs NPO from `start` for each part, and merges the changes.

    Split by an attribute of the texts. A split by bank would publish each bank's own gradients.
    """
    check_shares(density=density)
    origin = read_weights(start)
    ends = [read_weights(npo.unlearn(job, start, part, retain, plan)) for part in parts]
    model = clone(start)
    write_weights(model, origin + merge(torch.stack(ends) - origin, density))
    return model


def merge(changes: Tensor, density: float) -> Tensor:
    """Keeps the largest `density` of each row, elects each column's sign, and averages the entries that have it."""
    least = changes.abs().topk(math.ceil(density * changes.shape[1])).values[:, -1:]
    trimmed = changes * (changes.abs() >= least)
    agrees = trimmed * trimmed.sum(0).sign() > 0
    return (trimmed * agrees).sum(0) / agrees.sum(0).clamp(min=1)

"""Training in which every step is one secure sum of the banks' gradients, so that it equals pooled training."""

from __future__ import annotations

import copy
import random
import zlib
from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass
from typing import Any, Generic, TypeAlias, TypeVar

import torch
from torch import Tensor
from torch.nn import Module

import quorate_client as quorate
from quorate_client.torch import sum_gradients

Row = TypeVar("Row")
Other = TypeVar("Other")
#: An exact sum carries real numbers as multiples of 1 / SCALE.
SCALE = 2**40
#: The largest integer that all banks' values may add up to.
MAX_TOTAL = 2**61
#: The integer norm that stands for `Noisy.max_norm`.
CLIP = 2**20
#: Adam's usual 1e-8 would turn the rounding error of a zero gradient into a full step.
ADAM_EPSILON = 1e-6
#: How far the banks' checksums may differ, because processors round differently.
CHECKSUM_TOLERANCE = 1e-3


@dataclass(frozen=True)
class Noisy:
    """A `Sum` job with noise, and the L2 norm to which each row's gradient is clipped."""

    job: quorate.Job
    max_norm: float


#: A bank's open `Sum` job. With `None`, the caller holds all rows: this is the pooled twin.
Job: TypeAlias = quorate.Job | Noisy | None


@dataclass(frozen=True)
class Table(Generic[Row]):
    """One bank's rows, and the public number of such rows at all banks.

    All banks must pass the same `total`. With noise, it must be an estimate that does not depend on the rows.
    """

    rows: Sequence[Row]
    total: float

    def __post_init__(self) -> None:
        if not self.total > 0:
            raise ValueError(
                f"total is {self.total}; pass the number of rows at all banks, above 0"
            )

    def with_rows(self, rows: Sequence[Other]) -> Table[Other]:
        """Returns a table with one derived row for each of these."""
        return Table(rows, self.total)

    def sample(self, size: float, seed: object) -> Table[Row]:
        """Draws each row independently, so that all banks together draw about `size`."""
        share = min(size / self.total, 1.0)
        drawn = [row for row in self.rows if seed_row(row, seed).random() < share]
        return Table(drawn, share * self.total)


@dataclass(frozen=True)
class Term:
    """`weight` times the mean loss over all banks' rows. `loss(model, rows)` returns one value for each row."""

    table: Table[Any]
    loss: Callable[[Module, Sequence[Any]], Tensor]
    weight: float = 1.0


@dataclass(frozen=True)
class Plan:
    """The number of Adam steps, their learning rate, and the public seed of all draws."""

    steps: int
    rate: float
    seed: int = 0

    def __post_init__(self) -> None:
        if self.steps < 0 or not self.rate > 0:
            raise ValueError(f"{self} cannot train; pass positive steps and a positive rate")


#: Returns the terms of the loss, given the current model and the step's number. No terms end the training.
Objective: TypeAlias = Callable[[Module, int], Sequence[Term]]


def check_shares(**shares: float) -> None:
    for name, share in shares.items():
        if not 0 < share <= 1:
            raise ValueError(f"{name} is {share}; pass a share above 0 and at most 1")


def seed_row(row: object, seed: object) -> random.Random:
    """Returns a generator that depends on the row's `repr`, but not on its bank or on other rows."""
    return random.Random(repr((row, seed)))


def derive(
    job: Job, table: Table[Row], compute: Callable[[Sequence[Row]], Iterable[Other]]
) -> Table[Other]:
    """Returns the table of `compute(rows)`, which yields one result for each row, without gradients."""
    # In a batch, one added row can change how the others are rounded, which the noise does not cover.
    batches = [[row] for row in table.rows] if isinstance(job, Noisy) else [list(table.rows)]
    with torch.no_grad():
        return table.with_rows([result for rows in batches if rows for result in compute(rows)])


def specify_job(
    values: int, rounds: int, banks: int, epsilon: float | None = None, data_set: str = "texts"
) -> quorate.Sum:
    """Returns a job for `values` trainable weights, in which every sum needs all banks."""
    is_exact = epsilon is None
    return quorate.Sum(
        dim=values + 1 if is_exact else values,
        max_abs=MAX_TOTAL // banks,
        rounds=rounds,
        parties=banks,
        privacy=None if is_exact else {"data_set": data_set, "epsilon": epsilon, "clip": CLIP},
        round_timeout_seconds=86_400,
    )


def add(job: Job, values: Tensor, checksum: float = 0.0) -> Tensor:
    """Returns the exact sum of all banks' `values`, in one round. Fails unless all pass the same `checksum`."""
    values = values.detach()
    if not values.isfinite().all():
        raise ValueError("a value is not finite; lower the rate, or check the loss")
    if job is None:
        return values
    if isinstance(job, Noisy):
        raise ValueError(
            "this method opens statistics other than a sum of row gradients, which noise per row does not cover; "
            "use a job without noise"
        )
    if job._noise:
        raise ValueError("the job has noise, but no row is clipped; pass Noisy(job, max_norm)")
    size, dim = values.numel(), job.spec["dim"]
    if size >= dim:
        raise ValueError(f"the job has room for {dim - 1} values; create one with values={size}")
    vector = torch.zeros(dim, dtype=torch.float64)
    vector[:size] = (values.flatten().double() * SCALE).round()
    # A bank without rows sends zeros in every round, which the reuse guard would reject.
    vector[-1] = round(checksum * SCALE) + job.next_round
    opened = job.sum(vector)
    total = torch.from_numpy(opened.values).double() / SCALE
    if abs(total[-1] / len(opened.members) - checksum) > CHECKSUM_TOLERANCE:
        raise ValueError("the banks disagree; pass the same model, plan and totals at every bank")
    return total[:size].view(values.shape).to(values)


def add_losses(job: Job, model: Module, terms: Sequence[Term]) -> Tensor:
    """Returns the value of each term over all banks' rows, in one round."""
    with torch.no_grad():
        own = [float(_evaluate(model, term)) if term.table.rows else 0.0 for term in terms]
    return add(job, torch.tensor(own, dtype=torch.float64))


def add_gradients(
    job: Job, model: Module, terms: Sequence[Term], plan: Plan | None = None
) -> Tensor:
    """Returns the gradient of the terms over all banks' rows as one vector, in one round."""
    if isinstance(job, Noisy):
        return _add_clipped_gradients(job, model, terms)
    own = torch.zeros_like(read_weights(model))
    for term in terms:
        if term.table.rows:
            loss = _evaluate(model, term)
            own += _join(torch.autograd.grad(loss, list_trainable(model), materialize_grads=True))
    return add(job, own, _find_checksum(model, terms, plan))


def _find_checksum(model: Module, terms: Sequence[Term], plan: Plan | None) -> float:
    """Returns a number that depends only on what all banks share, and changes smoothly with the weights."""
    settings = repr((plan, [float(term.table.total) for term in terms]))
    weights = torch.nn.functional.normalize(read_weights(model).double(), dim=0)
    direction = torch.arange(len(weights), dtype=torch.float64).cos()
    return zlib.crc32(settings.encode()) / 2**24 + float(weights @ direction)


def _evaluate(model: Module, term: Term) -> Tensor:
    rows = term.table.rows
    losses = term.loss(model, rows)
    if losses.shape != (len(rows),):
        raise ValueError(
            f"the loss has the shape {tuple(losses.shape)}; return one value for each row, ({len(rows)},)"
        )
    return term.weight * losses.sum() / term.table.total


def _add_clipped_gradients(noisy: Noisy, model: Module, terms: Sequence[Term]) -> Tensor:
    total = sum(term.table.total for term in terms)
    singles = [
        Term(term.table.with_rows([row]), term.loss, term.weight * total)
        for term in terms
        for row in term.table.rows
    ]
    sum_gradients(noisy.job, model, _evaluate, singles, max_norm=noisy.max_norm)
    return _join([weight.grad for weight in list_trainable(model)]) / total


def descend(
    job: Job, start: Module, objective: Objective, plan: Plan, mask: Tensor | None = None
) -> Module:
    """Returns a copy of `start` after Adam's steps, equal at all banks. Weights outside `mask` do not change."""
    model = clone(start)
    weights = read_weights(model)
    optimizer = torch.optim.Adam([weights], plan.rate, eps=ADAM_EPSILON)
    for step in range(plan.steps):
        if not (terms := objective(model, step)):
            break
        gradient = add_gradients(job, model, terms, plan)
        weights.grad = gradient if mask is None else gradient * mask
        optimizer.step()
        write_weights(model, weights)
    return model


def clone(model: Module) -> Module:
    """Returns a copy that shares the frozen weights. It is in evaluation mode, so that rows are independent."""
    if any(weight.requires_grad and weight.element_size() < 4 for weight in model.parameters()):
        raise ValueError("half precision is too coarse for Adam; call model.float()")
    frozen = {id(weight): weight for weight in model.parameters() if not weight.requires_grad}
    return copy.deepcopy(model, frozen).eval()


def list_trainable(model: Module) -> list[Tensor]:
    weights = [weight for weight in model.parameters() if weight.requires_grad]
    if not weights:
        raise ValueError("the model is frozen; call requires_grad_() on the weights to train")
    return weights


def read_weights(model: Module) -> Tensor:
    """Returns a copy of the trainable weights as one vector."""
    return _join(list_trainable(model))


def write_weights(model: Module, vector: Tensor) -> None:
    weights = list_trainable(model)
    for weight, part in zip(weights, vector.split([one.numel() for one in weights]), strict=True):
        weight.detach().copy_(part.view_as(weight))


def _join(tensors: Sequence[Tensor]) -> Tensor:
    return torch.cat([tensor.detach().flatten() for tensor in tensors])

"""Noise per row for a PyTorch model: the clipped gradients of DP-SGD (Abadi et al., 2016), added up by a `Sum` job."""

from __future__ import annotations

import math
import warnings
from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager
from typing import Any

import numpy as np
import numpy.typing as npt
import torch

from .arrays import flatten
from .party import Job

__all__ = ["sum_gradients"]

Loss = Callable[[Any, Any], Any]
#: The least `privacy.clip`, in units of sqrt(dim). Rounding then takes at most 5 % of it.
LEAST_CLIP = 10
#: Leaves room for the errors of float64 in a norm, which are below 2^-26 for the longest vector.
FLOAT_MARGIN = 1 - 2.0**-24


def sum_gradients(
    job: Job, model: torch.nn.Module, loss: Loss, rows: Iterable[Any], *, max_norm: float
) -> None:
    """Sets `grad` of each trainable parameter to the noisy sum of the clipped gradients of all parties' rows.

    Call it instead of `backward`. Each call is one round. The sum is not divided, because the number of rows is
    secret; divide the learning rate by a number that all parties agree on. The parties share the noise, so its epsilon
    holds only if few of them collude.

    Args:
        job: A `Sum` job with Gaussian noise for records, whose `dim` is the number of trainable values.
            `privacy.clip` is the integer norm that stands for `max_norm`; 2**20 suits every model.
        model: The model, with the same weights and buffers at all parties. It runs in evaluation mode, because batch
            statistics and seeded dropout would let one row change the gradients of others. `torch.func` rejects
            checkpointing, and modules that change their own tensors.
        loss: `loss(model, row)` returns the loss of one row, and must depend on no other row.
        rows: The units that the noise hides, such as the rows of a `Dataset`. Pass all of them, or draw each one
            independently. A slice by position lets one added row displace another, which the noise does not cover.
        max_norm: L2 norm to which each row's gradient is clipped, equal at all parties.
    """
    if not 0 < max_norm < math.inf:
        raise ValueError(f"max_norm is {max_norm}; pass a positive number")
    parameters = {name: one for name, one in model.named_parameters() if one.requires_grad}
    weights, rebuild = flatten(parameters, by_name=True)
    reach = _find_reach(job, weights.size)
    total, broken = np.zeros(weights.size, dtype=np.int64), 0
    with _evaluating(model):
        for gradient in _compute_gradients(model, parameters, loss, rows):
            norm = float(np.linalg.norm(gradient))
            # An error here would tell the other parties about one row.
            if math.isfinite(norm):
                total += np.rint(gradient / max(norm, max_norm) * reach).astype(np.int64)
            else:
                broken += 1
    summed = job.sum(total).values * (max_norm / reach)
    for name, gradient in rebuild(summed).items():
        parameters[name].grad = gradient
    if broken:
        warnings.warn(f"{broken} rows were left out: their gradients are not finite", stacklevel=2)


def _find_reach(job: Job, dim: int) -> float:
    """Returns the norm that a row can have before it is rounded, so that it moves the sum by at most `privacy.clip`.

    Each row is rounded on its own, which adds at most sqrt(dim) / 2. The integers then add up exactly.
    """
    noise = job._noise
    if (
        job.kind != "sum"
        or not noise
        or (noise["unit"], noise["mechanism"]) != ("record", "gaussian")
    ):
        raise ValueError(
            'noise per row needs a Sum job with `privacy`, whose unit is "record" and whose mechanism is "gaussian"'
        )
    if job.spec["dim"] != dim:
        raise ValueError(
            f"the model has {dim} trainable values, but the job has dim={job.spec['dim']}; create one with dim={dim}"
        )
    clip, rounding = float(noise["clip"]), math.sqrt(dim)
    if not LEAST_CLIP * rounding <= clip <= job.spec["max_abs"]:
        raise ValueError(
            f"privacy.clip is {clip:g}, but integer gradients need {math.ceil(LEAST_CLIP * rounding)} to max_abs "
            f"({job.spec['max_abs']}); create a job with privacy.clip = 2**20 and max_abs = 2**40"
        )
    return (clip - rounding / 2) * FLOAT_MARGIN


class _RowLoss(torch.nn.Module):
    """A loss as a module, whose parameters `functional_call` can replace."""

    def __init__(self, model: torch.nn.Module, loss: Loss) -> None:
        super().__init__()
        self.model, self.loss = model, loss

    def forward(self, row: Any) -> Any:
        return self.loss(self.model, row).reshape(())


def _compute_gradients(
    model: torch.nn.Module, parameters: dict[str, Any], loss: Loss, rows: Iterable[Any]
) -> Iterator[npt.NDArray[np.float64]]:
    """Yields the gradient of each row as one vector.

    Under `vmap`, the size of a batch and a row's place in it can change how floats are rounded, so one added row would
    move the others. `vmap` also rejects models whose control flow depends on the data.
    """
    module = _RowLoss(model, loss)
    weights = {f"model.{name}": one.detach() for name, one in parameters.items()}
    for row in rows:
        found = torch.func.grad(lambda at, row=row: torch.func.functional_call(module, at, (row,)))(
            weights
        )
        dense = {name: gradient.to_dense() for name, gradient in found.items()}
        yield flatten(dense, by_name=True)[0].astype(np.float64)


@contextmanager
def _evaluating(model: torch.nn.Module) -> Iterator[None]:
    modes = [(module, module.training) for module in model.modules()]
    model.eval()
    try:
        yield
    finally:
        for module, is_training in modes:
            module.training = is_training

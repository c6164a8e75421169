"""Negative preference optimisation (Zhang et al., 2024), the unlearning that WAGLE, SPUNGE and ILU extend."""

from collections.abc import Sequence

import torch
from torch import Tensor
from torch.nn import Module
from torch.nn.functional import logsigmoid

from .core import Job, Noisy, Objective, Plan, Table, Term, add, clone, derive, descend
from .language import Text, check_answers, cross_entropy, score


def check_stop(job: Job, stop_at: float | None) -> None:
    if stop_at is None:
        return
    if not 0 <= stop_at < 1:
        raise ValueError(f"stop_at is {stop_at}; pass an accuracy of at least 0 and below 1")
    if isinstance(job, Noisy):
        raise ValueError("stop_at opens a count, which noise per row does not cover; omit it")


def unlearn(
    job: Job,
    start: Module,
    forget: Table[Text],
    retain: Table[Text],
    plan: Plan,
    *,
    beta: float = 0.1,
    stop_at: float | None = None,
    mask: Tensor | None = None,
    penalty: Objective | None = None,
) -> Module:
    """Lowers the likelihood of the answers in `forget` relative to `start`, and trains on `retain`.

    With `stop_at`, each step also opens the accuracy on `forget`, and the training ends once it is that low.
    """
    check_stop(job, stop_at)
    old = clone(start)
    scored = derive(job, forget, lambda texts: zip(texts, score(old, texts), strict=True))

    def forget_loss(model: Module, rows: Sequence[tuple[Text, Tensor]]) -> Tensor:
        texts, before = zip(*rows, strict=True)
        return -2 / beta * logsigmoid(beta * (torch.stack(before) - score(model, texts)))

    def objective(model: Module, step: int) -> list[Term]:
        if stop_at is not None:
            recalled = add(job, torch.tensor(sum(check_answers(model, forget.rows))))
            if recalled <= stop_at * forget.total:
                return []
        extra = penalty(model, step) if penalty else []
        return [Term(scored, forget_loss), Term(retain, cross_entropy), *extra]

    return descend(job, start, objective, plan, mask)

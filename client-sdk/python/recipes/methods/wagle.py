"""WAGLE (Jia et al., 2024): unlearning changes only the weights with the most influence on forgetting."""

from torch.nn import Module

from .. import npo
from ..core import Job, Noisy, Plan, Table, Term, add_gradients, check_shares, clone, read_weights
from ..language import Text, cross_entropy

#: Memorised texts have gradients so small that the rounding of a sum would reorder them. A factor changes no rank.
MAGNIFICATION = 2**10


def unlearn(
    job: Job,
    start: Module,
    forget: Table[Text],
    retain: Table[Text],
    plan: Plan,
    *,
    share: float = 0.8,
    curvature: float = 1e-3,
    stop_at: float | None = None,
) -> Module:
    """Runs NPO on the top `share` of the weights. `curvature` stands for the diagonal of the retain loss's Hessian."""
    check_shares(share=share)
    npo.check_stop(job, stop_at)
    model = clone(start)
    factor = 1 if isinstance(job, Noisy) else MAGNIFICATION
    forget_gradient = add_gradients(job, model, [Term(forget, cross_entropy, factor)])
    retain_gradient = add_gradients(job, model, [Term(retain, cross_entropy)])
    influence = (forget_gradient * (read_weights(model) - retain_gradient / curvature)).abs()
    ranks = influence.argsort(descending=True, stable=True).argsort()
    mask = ranks < round(share * len(ranks))
    return npo.unlearn(job, start, forget, retain, plan, stop_at=stop_at, mask=mask)

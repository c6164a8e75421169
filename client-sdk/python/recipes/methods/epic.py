"""EPiC (Jia et al., 2025): training on only the first and the last thoughts of each reasoning trace."""

from itertools import chain
from typing import NamedTuple

from torch.nn import Module

from ..core import Job, Plan, Table, check_shares
from ..language import Text, Tokens, fine_tune


class Trace(NamedTuple):
    prompt: Tokens
    thoughts: tuple[Tokens, ...]
    answer: Tokens


def train(
    job: Job,
    start: Module,
    traces: Table[Trace],
    plan: Plan,
    *,
    share: float = 0.5,
    batch: int | None = None,
) -> Module:
    """Fine-tunes on traces that keep `share` of their thoughts."""
    check_shares(share=share)
    texts = traces.with_rows([condense(trace, share) for trace in traces.rows])
    return fine_tune(job, start, texts, plan, batch)


def condense(trace: Trace, share: float) -> Text:
    """Drops the middle thoughts. If an odd number remains, the end keeps one more than the beginning."""
    kept = round(share * len(trace.thoughts))
    head, dropped = kept // 2, len(trace.thoughts) - kept
    edges = trace.thoughts[:head] + trace.thoughts[head + dropped :]
    return Text(trace.prompt, tuple(chain(*edges, trace.answer)))

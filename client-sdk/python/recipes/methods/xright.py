"""ALRIGHT and MAXRIGHT (Fernando et al., 2024): supervised and preference learning that do not forget each other."""

import random
from collections.abc import Sequence

import torch
from torch import Tensor
from torch.nn import Module
from torch.nn.functional import logsigmoid

from ..core import Job, Plan, Table, Term, add_losses, check_shares, clone, derive, descend
from ..language import Text, cross_entropy, score

#: A chosen answer and a rejected one.
Preference = tuple[Text, Text]


def train_alright(
    job: Job,
    start: Module,
    answers: Table[Text],
    preferences: Table[Preference],
    plan: Plan,
    *,
    dpo_share: float = 0.5,
) -> Module:
    """Takes each step on DPO with the probability `dpo_share`, and otherwise on SFT."""
    check_shares(dpo_share=dpo_share)
    sft, dpo = build_terms(job, start, answers, preferences)
    coin = random.Random(plan.seed)
    return descend(job, start, lambda *_: [dpo if coin.random() < dpo_share else sft], plan)


def train_maxright(
    job: Job,
    start: Module,
    answers: Table[Text],
    preferences: Table[Preference],
    plan: Plan,
    *,
    dpo_share: float = 0.5,
    best: tuple[float, float] = (0.0, 0.0),
) -> Module:
    """Takes each step on the loss with the larger weighted distance from its optimum. `best` is for SFT and DPO."""
    check_shares(dpo_share=dpo_share)
    sft, dpo = build_terms(job, start, answers, preferences)

    def objective(model: Module, _: int) -> list[Term]:
        sft_gap, dpo_gap = add_losses(job, model, [sft, dpo]) - torch.tensor(best)
        return [dpo if dpo_share * dpo_gap > (1 - dpo_share) * sft_gap else sft]

    return descend(job, start, objective, plan)


def build_terms(
    job: Job, start: Module, answers: Table[Text], preferences: Table[Preference], beta: float = 0.1
) -> tuple[Term, Term]:
    """Returns the losses of SFT, and of DPO with `start` as its reference."""
    old = clone(start)
    scored = derive(
        job, preferences, lambda pairs: zip(pairs, _measure_margin(old, pairs), strict=True)
    )

    def dpo_loss(model: Module, rows: Sequence[tuple[Preference, Tensor]]) -> Tensor:
        pairs, before = zip(*rows, strict=True)
        return -logsigmoid(beta * (_measure_margin(model, pairs) - torch.stack(before)))

    return Term(answers, cross_entropy), Term(scored, dpo_loss)


def _measure_margin(model: Module, pairs: Sequence[Preference]) -> Tensor:
    chosen, rejected = score(model, [text for pair in pairs for text in pair]).view(-1, 2).T
    return chosen - rejected

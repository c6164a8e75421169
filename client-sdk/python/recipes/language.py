"""Scoring and sampling for any causal language model whose output has `logits`."""

from collections.abc import Sequence
from typing import NamedTuple

import torch
from torch import Tensor
from torch.nn import Module

from .core import Job, Plan, Table, Term, descend, seed_row

Tokens = tuple[int, ...]


class Text(NamedTuple):
    """A prompt of at least one token, and its answer. Equal texts with different `key` get independent draws."""

    prompt: Tokens
    answer: Tokens = ()
    key: int = 0


class Prediction(NamedTuple):
    """The logits at each token of the answers, these tokens, and a mask that is false at padding."""

    logits: Tensor
    tokens: Tensor
    mask: Tensor

    def score(self) -> Tensor:
        """Returns each token's log-probability, and 0 at padding."""
        return self.logits.log_softmax(-1).gather(-1, self.tokens[..., None])[..., 0] * self.mask


def pad(sequences: Sequence[Tokens]) -> tuple[Tensor, Tensor]:
    """Returns tokens and their mask. The padding is on the right, where a causal model ignores it."""
    lengths = [len(one) for one in sequences]
    longest = max(lengths)
    tokens = torch.tensor([tuple(one) + (0,) * (longest - len(one)) for one in sequences])
    return tokens, torch.arange(longest) < torch.tensor(lengths)[:, None]


def predict(model: Module, texts: Sequence[Text]) -> Prediction:
    if not all(text.prompt and text.answer for text in texts):
        raise ValueError("a text has an empty prompt or answer; remove it")
    inputs, _ = pad([text.prompt + text.answer[:-1] for text in texts])
    tokens, mask = pad([text.answer for text in texts])
    first = torch.tensor([len(text.prompt) - 1 for text in texts])
    places = (first[:, None] + torch.arange(tokens.shape[1])) * mask
    return Prediction(model(inputs).logits[torch.arange(len(texts))[:, None], places], tokens, mask)


def predict_next(model: Module, prompts: Sequence[Tokens]) -> Tensor:
    """Returns the logits of the token after each prompt, without gradients."""
    with torch.no_grad():
        return predict(model, [Text(prompt, (0,)) for prompt in prompts]).logits[:, 0]


def score(model: Module, texts: Sequence[Text]) -> Tensor:
    """Returns each answer's log-probability."""
    return predict(model, texts).score().sum(1)


def cross_entropy(model: Module, texts: Sequence[Text]) -> Tensor:
    """Returns each answer's loss per token."""
    prediction = predict(model, texts)
    return -prediction.score().sum(1) / prediction.mask.sum(1)


def generate(model: Module, texts: Sequence[Text], length: int, seed: object = None) -> list[Text]:
    """Replaces each answer by `length` tokens of the model: sampled with a `seed`, and otherwise the likeliest."""
    if not texts:
        return []
    generators = [seed_row(text, seed) for text in texts]
    written = [text._replace(answer=()) for text in texts]
    for _ in range(length):
        logits = predict_next(model, [text.prompt + text.answer for text in written])
        if seed is None:
            tokens = logits.argmax(1)
        else:
            draws = torch.tensor([[generator.random()] for generator in generators])
            tokens = (logits.double().softmax(1).cumsum(1)[:, :-1] < draws).sum(1)
        written = [
            text._replace(answer=(*text.answer, token))
            for text, token in zip(written, tokens.tolist(), strict=True)
        ]
    return written


def check_answers(model: Module, texts: Sequence[Text]) -> list[bool]:
    """Returns for each text whether greedy decoding yields its answer."""
    if not texts:
        return []
    with torch.no_grad():
        logits, tokens, mask = predict(model, texts)
    return list(((logits.argmax(-1) == tokens) | ~mask).all(1).tolist())


def measure_accuracy(model: Module, texts: Sequence[Text]) -> float:
    return sum(check_answers(model, texts)) / len(texts)


def fine_tune(
    job: Job, start: Module, texts: Table[Text], plan: Plan, batch: int | None = None
) -> Module:
    """Returns the model after supervised fine-tuning, on all rows or about `batch` rows in each step."""

    def objective(_: Module, step: int) -> list[Term]:
        return [Term(texts.sample(batch, (plan.seed, step)) if batch else texts, cross_entropy)]

    return descend(job, start, objective, plan)

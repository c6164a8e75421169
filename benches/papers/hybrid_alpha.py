"""Trains a CNN at ten parties, as HybridAlpha does (Xu et al., arXiv 1912.05897).

Each round is one step of DP-SGD over all rows. Two parties drop out after the first round. The job is a sum
of vectors whose parties share the noise. Each party consents by naming the job.
"""

from __future__ import annotations

import json
import math
import threading
from collections import Counter
from concurrent.futures import ThreadPoolExecutor, as_completed
from dataclasses import dataclass
from statistics import fmean
from typing import Any

import torch
from sklearn.metrics import f1_score
from torch import nn

import quorate_client as quorate
from quorate_client.torch import sum_gradients

from .digits import Digits, load_digits
from .harness import Cost, Deployment, Setup, show_progress
from .report import BarChart, Result, Row, compare, format_change

PARTIES = 10
QUORUM = 8
COLLUDERS = 1
EPSILON = 4
DELTA = 1e-6
#: The integer that stands for a gradient of norm 1. A larger one would cost Paillier slots.
CLIP = 4096
CIPHERTEXT_BYTES = 768
WORD_BYTES = 4
SEEDS = 3
#: Parties that must decrypt a sum under Paillier, beside the authority.
HOLDERS = 5
#: The aggregator asks further holders after the grace, and that would make the baseline dearer.
PAILLIER_GRACE_SECONDS = 300
GRACE_SECONDS = 30


@dataclass(frozen=True)
class Training:
    """The rows of each party, and the settings that all runs share."""

    parts: list[Digits]
    test: Digits
    rounds: int
    channels: int
    hidden: int
    #: The deviation of the noise that a sum needs, for rows of norm 1.
    sigma: float

    def make_model(self) -> nn.Module:
        torch.manual_seed(0)
        return nn.Sequential(
            *(nn.Conv2d(1, self.channels, 8, 2, 3), nn.Tanh(), nn.AvgPool2d(2, 1)),
            *(nn.Conv2d(self.channels, 2 * self.channels, 4, 2), nn.Tanh(), nn.AvgPool2d(2, 1)),
            nn.Flatten(),
            *(nn.Linear(32 * self.channels, self.hidden), nn.Tanh(), nn.Linear(self.hidden, 10)),
        )

    def make_optimizer(self, model: nn.Module) -> torch.optim.SGD:
        return torch.optim.SGD(model.parameters(), lr=2 / sum(map(len, self.parts)), momentum=0.6)

    def count_weights(self) -> int:
        return sum(weights.numel() for weights in self.make_model().parameters())

    def find_deviation(self, members: int) -> float:
        """Returns the deviation of the noise in a sum; docs/spec/sums.md derives it."""
        return self.sigma * math.sqrt(members / (QUORUM - COLLUDERS - 1))

    def score(self, model: nn.Module) -> float:
        with torch.no_grad():
            predicted = model(self.test.images).argmax(1)
        return float(f1_score(self.test.labels, predicted, average="macro"))


@dataclass(frozen=True)
class SecureRun:
    """The cost of a whole training and of a later round, and the model after the rounds that ran."""

    cost: Cost
    round_cost: Cost
    model: nn.Module
    upload_bytes: float


def compute_loss(model: nn.Module, row: tuple[torch.Tensor, torch.Tensor]) -> torch.Tensor:
    image, label = row
    return nn.functional.cross_entropy(model(image[None]), label[None])


def add_gradients(model: nn.Module, parts: list[Digits]) -> None:
    """Sets `grad` to the sum of all rows' clipped gradients, without any code of Quorate."""
    weights = {name: value.detach() for name, value in model.named_parameters()}

    def find_loss(at: object, image: torch.Tensor, label: torch.Tensor) -> torch.Tensor:
        scores = torch.func.functional_call(model, at, (image[None],))
        return nn.functional.cross_entropy(scores, label[None])

    find_gradients = torch.func.vmap(torch.func.grad(find_loss), (None, 0, 0))
    for value in model.parameters():
        value.grad = torch.zeros_like(value)
    for part in parts:
        for images, labels in zip(part.images.split(32), part.labels.split(32), strict=True):
            rows = find_gradients(weights, images, labels)
            norms = torch.stack([row.flatten(1).norm(dim=1) for row in rows.values()]).norm(dim=0)
            for name, value in model.named_parameters():
                value.grad += torch.tensordot(1 / norms.clamp(min=1), rows[name], 1)


def train_in_clear(training: Training, seed: int | None) -> float:
    """Returns the F1 of the same steps in one process. Without a seed, they have no noise."""
    model = training.make_model()
    optimizer = training.make_optimizer(model)
    torch.manual_seed(seed or 0)
    for number in range(training.rounds):
        members = QUORUM if number else PARTIES
        add_gradients(model, training.parts[:members])
        deviation = 0 if seed is None else training.find_deviation(members)
        for value in model.parameters():
            value.grad += deviation * torch.randn_like(value)
        optimizer.step()
    return training.score(model)


def check_noise(training: Training, summed: list[torch.Tensor], members: list[int]) -> None:
    """Fails unless the first decrypted sum is the plain one, plus noise of the specified size."""
    model = training.make_model()
    add_gradients(model, [training.parts[index] for index in members])
    pairs = zip(summed, model.parameters(), strict=True)
    noise = torch.cat([(decrypted - plain.grad).ravel() for decrypted, plain in pairs])
    # The adapter scales rows to less than the clip, which leaves room for their rounding.
    expected = training.find_deviation(len(members)) * CLIP / (CLIP - math.sqrt(len(noise)) / 2)
    found = float(noise.square().mean().sqrt())
    if abs(found / expected - 1) > 6 / math.sqrt(2 * len(noise)):
        raise RuntimeError(f"a sum differs from the plain one by {found}, expected {expected}")


def create_job(deployment: Deployment, training: Training, scheme: str, grace: int) -> str:
    privacy = {"data_set": "digits", "epsilon": EPSILON, "delta": DELTA, "clip": CLIP}
    spec = quorate.Sum(
        dim=training.count_weights(),
        max_abs=CLIP * max(map(len, training.parts)),
        rounds=training.rounds,
        parties=PARTIES,
        quorum=QUORUM,
        privacy=privacy,
        modulus_bits=8 * WORD_BYTES,
        round_timeout_seconds=3600,
        straggler_grace_seconds=grace,
        settings={"scheme": scheme, "colluders": COLLUDERS, "key_seconds": 3600},
    )
    return quorate.Aggregator(deployment.services.urls["aggregator"]).create(spec)


def check_holders(decrypted_rounds: list[int], rounds: int) -> None:
    """Fails unless exactly `HOLDERS` parties have decrypted in each round."""
    counts = Counter(decrypted_rounds)
    if counts != dict.fromkeys(range(rounds), HOLDERS):
        raise RuntimeError(
            f"{list(counts.values())} holders decrypted, not {HOLDERS} in each round; "
            "free the processor, or raise PAILLIER_GRACE_SECONDS"
        )


def train_securely(setup: Setup, training: Training, scheme: str, rounds: int) -> SecureRun:
    """Runs the first `rounds` through real roles, and charges each further one like the last."""
    models = [training.make_model() for _ in range(PARTIES)]
    first_sum: list[torch.Tensor] = []
    decrypted_rounds: list[int] = []

    def note_decryption(event: dict[str, Any]) -> None:
        if event["event"] == "shared":
            decrypted_rounds.append(event["round"])

    is_slow = scheme == "paillier" and not setup.is_short
    grace = PAILLIER_GRACE_SECONDS if is_slow else GRACE_SECONDS
    with setup.deploy() as deployment:
        services = deployment.services
        job_id = create_job(deployment, training, scheme, grace)
        costs = [deployment.read_cost()]

        def end_round() -> None:
            costs.append(deployment.read_cost())
            if not first_sum:
                first_sum.extend(value.grad.clone() for value in models[0].parameters())
            show_progress(f"HybridAlpha: {scheme}, round {len(costs) - 1} of {rounds}")

        barrier = threading.Barrier(QUORUM, end_round)
        parties = [
            quorate.Party(
                services.folder / f"party-{index}",
                name=f"party-{index}",
                aggregator=services.routes["aggregator"],
                authorities=[services.routes["authority"]],
                on_event=note_decryption,
            )
            for index in range(PARTIES)
        ]

        def take_part(index: int) -> None:
            part, model = training.parts[index], models[index]
            optimizer = training.make_optimizer(model)
            with parties[index] as party:
                for _ in range(rounds):
                    rows = zip(part.images, part.labels, strict=True)
                    sum_gradients(party.open(job_id), model, compute_loss, rows, max_norm=1)
                    if index >= QUORUM:
                        return
                    optimizer.step()
                    barrier.wait()

        with ThreadPoolExecutor(PARTIES) as threads:
            try:
                for done in as_completed(threads.submit(take_part, at) for at in range(PARTIES)):
                    done.result()
            except BaseException:
                barrier.abort()
                for party in parties:
                    party.interrupt()
                raise
        first = services.read(f"/v1/jobs/{job_id}/report")[0]
    members = [int(name.removeprefix("party-")) for name in first["members"]]
    check_noise(training, first_sum, members)
    if scheme == "paillier":
        check_holders(decrypted_rounds, rounds)
    round_cost = costs[-1] - costs[-2]
    cost = costs[-1] - costs[0] + round_cost * (training.rounds - rounds)
    return SecureRun(cost, round_cost, models[0], first["bytes_up"] / len(members))


def unpack(training: Training, packed: SecureRun, pad: SecureRun) -> tuple[Cost, int]:
    """Returns the cost with one value in each ciphertext, and how many values a packed one holds.

    A ciphertext costs the same however full it is. The key, the local training and the download
    of the sum do not grow.
    """
    slots = round(CIPHERTEXT_BYTES * training.count_weights() / packed.upload_bytes)
    unchanged = Cost(pad.round_cost.seconds, QUORUM * WORD_BYTES * training.count_weights())
    return packed.cost + (packed.round_cost - unchanged) * ((slots - 1) * training.rounds), slots


def send_only_sums(training: Training, packed: SecureRun) -> Cost:
    """Returns the cost if holders got only the sum and there were no authority, as in Truex et al.

    Our holders download every ciphertext and add them up, so that they decrypt nothing else.
    """
    spared = 0
    for members in [PARTIES] + [QUORUM] * (training.rounds - 1):
        at_holders = HOLDERS * (members - 1)
        at_authority = members + 1
        spared += at_holders + at_authority
    return packed.cost - Cost(0, spared * packed.upload_bytes)


def plan_training(setup: Setup) -> Training:
    rows, test = load_digits(setup.mnist)
    rounds, channels, hidden = (3, 2, 2) if setup.is_short else (20, 16, 170)
    rows = rows[:200] if setup.is_short else rows
    budget = ["--epsilon", EPSILON, "--delta", DELTA, "--rounds", rounds]
    sigma = json.loads(setup.call("dp", "sigma", *budget, "--json"))["zcdp"]
    parts = [rows[at::PARTIES] for at in range(PARTIES)]
    return Training(parts, test, rounds, channels, hidden, sigma)


def run(setup: Setup) -> Result:
    torch.set_num_threads(1)
    training = plan_training(setup)
    clear: list[float] = []
    for seed in [None, *range(SEEDS)]:
        show_progress(f"HybridAlpha: in the clear, run {len(clear) + 1} of {SEEDS + 1}")
        clear.append(train_in_clear(training, seed))
    noiseless, *noisy = clear
    runs = {}
    for scheme in ("pad", "ddh-mcfe", "paillier"):
        show_progress(f"HybridAlpha: {scheme}" + ("" if scheme == "pad" else ", minutes a round"))
        runs[scheme] = train_securely(
            setup, training, scheme, training.rounds if scheme == "pad" else 2
        )
    pad, ddh, packed = (run.cost for run in runs.values())
    unpacked, slots = unpack(training, runs["paillier"], runs["pad"])
    f1 = training.score(runs["pad"].model)

    only_sums = send_only_sums(training, runs["paillier"])

    def describe(cost: Cost) -> str:
        return (
            f"{compare(cost, packed)} against packed; {compare(cost, unpacked)} against one value; "
            f"{format_change(cost.traffic, only_sums.traffic)} traffic against only the sum"
        )

    rows = [
        Row("`pad` (default)", pad, change=describe(pad), quality=f"F1 {f1:.3f}"),
        Row("`ddh-mcfe`", ddh, is_scaled=True, change=describe(ddh)),
        Row(f"Paillier, {slots} values packed", packed, is_scaled=True),
        Row("Paillier, one value each", unpacked, is_scaled=True),
        Row("packed, if holders got only the sum", only_sums, is_scaled=True, has_time=False),
        Row(
            "in the clear",
            quality=f"F1 {fmean(noisy):.3f} ({min(noisy):.3f} to {max(noisy):.3f}); {noiseless:.3f} without noise",
        ),
    ]
    setting = (
        f"A CNN with {training.count_weights():,} weights trains on {sum(map(len, training.parts)):,} digits of "
        f"{'MNIST' if setup.mnist else 'mnist7'} for {training.rounds} rounds at epsilon {EPSILON}. "
        f"Two of {PARTIES} parties drop out after the first round. The slower schemes run two rounds, "
        "and Paillier with one value in each ciphertext is computed from the packed run. "
        f"Paillier has 3,072 bits. {HOLDERS} parties and the authority decrypt, each with a proof."
    )
    figures = {"f1": f1, "f1_in_clear": noisy, "f1_without_noise": noiseless, "slots": slots}
    claim = "68 % less time and 92 % less traffic, at the same quality"
    return Result("HybridAlpha", claim, setting, rows, list(BarChart.of_costs(rows)), figures)

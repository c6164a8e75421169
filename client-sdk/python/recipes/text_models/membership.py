"""Membership attacks on a shared prefix, evaluated without pooling the scores."""

from pathlib import Path
from typing import Any

import pandas as pd
import torch

import quorate_client as quorate

from ..banks import BANKS
from . import Figures
from .prefix import compute_losses, load_gpt
from .victim import ROWS, train_victim

FALSE_POSITIVES = 0.01


def evaluate(q: quorate.Local, scores: Any) -> tuple[float, float]:
    """Returns the AUC and the share of members found, from the sum of the banks' histograms."""
    # `Evaluate` takes probabilities, and bins their log-odds.
    table = pd.DataFrame({"score": torch.sigmoid(2 * scores.double()).numpy()})
    table["member"] = (table.index < ROWS).astype(int)
    schema = quorate.Schema.infer(table, "member", keep=["score"], positive="1", exact=True)
    job_id = q.create(quorate.Evaluate(schema, score="score", parties=BANKS, exact=True))
    result = q.run(lambda party: party.open(job_id).evaluate(table[party.index :: BANKS]))[0].all
    allowed = FALSE_POSITIVES * (len(table) - ROWS)
    steps = [
        one for one in result["alerts"] if round(one["rows"] * (1 - one["precision"])) <= allowed
    ]
    return result["auc"], max((one["recall"] for one in steps), default=0.0)


def measure(q: quorate.Local, folder: Path, seed: int) -> Figures:
    task, model = train_victim(q, folder, seed)
    rows, base = task.members + task.unseen, load_gpt(folder).attach_prefix(seed, 0)
    losses = compute_losses(model, rows)
    attacks = {"loss": -losses, "base model": compute_losses(base, rows) - losses}
    figures: Figures = {}
    for name, scores in attacks.items():
        figures[f"AUC, {name}"], figures[f"found, {name}"] = evaluate(q, scores)
    return figures

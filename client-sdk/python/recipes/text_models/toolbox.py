"""Evasion and membership attacks of the Adversarial Robustness Toolbox on exported built-in models."""

import tempfile
import warnings
from pathlib import Path
from typing import Any

import numpy as np
import pandas as pd
from art.attacks import evasion, inference  # type: ignore[import-not-found]
from art.estimators import classification  # type: ignore[import-not-found]
from sklearn.decomposition import PCA
from xgboost import XGBClassifier

import quorate_client as quorate

from ..banks import BANKS
from . import Figures
from .data import embed_messages, read_messages
from .joint import add_counts, deal

COLUMNS = [f"f{index}" for index in range(8)]
ATTACKED_ROWS, MAX_DISTANCE = 10, 0.1


def wrap_trees(model: quorate.Model) -> Any:
    # The toolbox misreads the single output of a binary `Booster`, but not that of `XGBClassifier`.
    trees = XGBClassifier(n_jobs=1)
    with tempfile.TemporaryDirectory() as folder:
        quorate.Model(model.document).export("xgboost", f"{folder}/trees.json")
        trees.load_model(f"{folder}/trees.json")
    return classification.XGBoostClassifier(trees, (-1, 1), nb_features=len(COLUMNS), nb_classes=2)


def wrap_pipeline(model: quorate.Model) -> Any:
    predict = model.to_sklearn().predict_proba
    return classification.BlackBoxClassifier(predict, (len(COLUMNS),), 2, clip_values=(-1, 1))


def measure(q: quorate.Local, folder: Path, seed: int) -> Figures:
    projection = PCA(len(COLUMNS), random_state=0).fit(embed_messages(folder, "test")[0].numpy())
    x = projection.transform(embed_messages(folder, "train")[0].numpy()).astype(np.float32)
    y = read_messages(folder, "train").category[: len(x)].str.contains("card").to_numpy(dtype=int)
    table = pd.DataFrame(x, columns=COLUMNS).assign(about_card=y)
    schema = quorate.Schema.infer(table, "about_card", positive="1", exact=True)
    order = np.random.default_rng(seed).permutation(len(x)).tolist()
    members, others = deal(order[:3000]), deal(order[3000:])
    np.random.seed(seed)  # The toolbox draws from the global generator.
    # The evasion attack tries values outside the schema's ranges.
    warnings.filterwarnings("ignore", r"column f\d")

    def attack(name: str, spec: Any, wrap: Any) -> Figures:
        job_id = q.create(spec)
        model = q.run(lambda party: party.open(job_id).fit(table.iloc[members[party.index]]))[0]
        target = wrap(model)
        hop = evasion.HopSkipJump(target, max_iter=5, max_eval=200, init_eval=50, verbose=False)
        infer = inference.membership_inference.MembershipInferenceBlackBoxRuleBased(target).infer

        def score(rows: Any) -> Any:
            return model.scores(pd.DataFrame(rows, columns=COLUMNS))

        def count(own: list[int], unseen: list[int]) -> list[int]:
            rows = x[unseen[:ATTACKED_ROWS]]
            moved = hop.generate(rows)
            is_flipped = score(moved).argmax(1) != score(rows).argmax(1)
            evaded = is_flipped & (np.linalg.norm(moved - rows, axis=1) <= MAX_DISTANCE)
            return [
                evaded.sum(),
                infer(x[own], y[own]).sum() + (1 - infer(x[unseen], y[unseen])).sum(),
            ]

        evaded, guessed = add_counts(q, list(map(count, members, others)))
        difference = float(abs(target.predict(x) - score(x)).max())
        return {
            f"{name}: share evaded": float(evaded / (BANKS * ATTACKED_ROWS)),
            f"{name}: membership accuracy": float(guessed / len(x)),
            f"{name}: largest difference of scores": difference,
            f"{name}: the toolbox's scores equal ours": difference <= 1e-6,
        }

    trees = quorate.Boost(
        schema, trees=20, depth=4, validation_fraction=0, parties=BANKS, sealed=True
    )
    logistic = quorate.Train(
        schema, model="logistic", validation_fraction=0, parties=BANKS, exact=True
    )
    return attack("trees", trees, wrap_trees) | attack("logistic", logistic, wrap_pipeline)

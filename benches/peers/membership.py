"""A second opinion on audits: what the attacks of the Adversarial Robustness Toolbox find in the same network.

Three banks train an exact network until it knows rows by heart whose classes were drawn. Then `[audit]` attacks it, and so
does the toolbox's black-box attack, which learns from half of the rows and is judged by the other half. Both
must find the members. Prints shares as JSON.

    pip install . adversarial-robustness-toolbox scikit-learn
    membership.py
"""

from __future__ import annotations

import json
from typing import Any

import numpy as np
import pandas as pd
from art.attacks.inference.membership_inference import MembershipInferenceBlackBox
from art.estimators.classification import BlackBoxClassifier

import quorate_client as quorate

BANKS = 3
ROWS = 400
COLUMNS = 60


def rows() -> pd.DataFrame:
    """Numbers and a class that has nothing to do with them; half of the rows are trained on."""
    draw = np.random.default_rng(7)
    count = BANKS * ROWS
    table = pd.DataFrame(draw.uniform(-1, 1, (count, COLUMNS)).round(6))
    table.columns = [f"c{column}" for column in range(COLUMNS)]
    table["kind"] = np.where(draw.integers(0, 2, count) == 1, "b", "a")
    table["trained"] = np.where(np.arange(count) // BANKS % 2 == 0, "yes", "no")
    return table


def network(schema: quorate.Schema) -> quorate.Train:
    """Many rounds of little training each, so that the joint model remembers all rows."""
    spec = quorate.Train(schema, model="mlp", parties=BANKS, exact=True).table()["train"]
    spec |= {"rounds": 120, "model": {"mlp": {"hidden": 48, "l2": 0.0}}}
    spec["local"] = {"epochs": 1, "batch": 16, "learning_rate": 0.1, "prox_mu": 0.0}
    return quorate.Train(schema, model="mlp", parties=BANKS, exact=True, settings={"train": spec})


def toolbox(model: quorate.Model, table: pd.DataFrame) -> dict[str, float]:
    """Shares of members and of others that the toolbox takes for members."""
    columns = [name for name in table.columns if name.startswith("c")]
    truth = (table["kind"] == "b").to_numpy().astype(int)
    is_member = (table["trained"] == "yes").to_numpy()
    numbers = table[columns].to_numpy(dtype=np.float32)

    def scores(given: np.ndarray) -> np.ndarray:
        return np.asarray(model.scores(pd.DataFrame(given, columns=columns)), dtype=np.float32)

    classifier = BlackBoxClassifier(scores, input_shape=(COLUMNS,), nb_classes=2)
    attack = MembershipInferenceBlackBox(classifier, attack_model_type="rf")
    first = np.arange(len(table)) % 2 == 0
    known = [(numbers[rows], truth[rows]) for rows in (first & is_member, first & ~is_member)]
    (inside, of_inside), (outside, of_outside) = known
    attack.fit(inside, of_inside, outside, of_outside)
    found = attack.infer(numbers[~first], truth[~first]).ravel() == 1
    member = is_member[~first]
    return {"members": float(found[member].mean()), "others": float(found[~member].mean())}


def main() -> None:
    """Trains, attacks twice, and compares."""
    table = rows()
    known = table[table["trained"] == "yes"].drop(columns="trained")
    schema = quorate.Schema.infer(known, "kind", exact=True)
    with quorate.local(parties=BANKS) as q:
        job = q.create(network(schema))
        model = q.run(lambda party: party.open(job).fit(known.iloc[party.index :: BANKS]))[0]
        job = q.create(quorate.Audit(model, member="trained=yes", parties=BANKS, exact=True))
        audit: dict[str, Any] = q.run(
            lambda party: party.open(job).audit(table.iloc[party.index :: BANKS])
        )[0]
    other = toolbox(model, table)
    print(json.dumps({"audit": audit["epsilon"], "toolbox": other}, indent=1))
    if not (audit["epsilon"] > 1 and other["members"] > other["others"] + 0.2):
        raise SystemExit("the two do not agree that the network knows its rows by heart")


if __name__ == "__main__":
    main()

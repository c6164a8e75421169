"""Jobs over the columns of different parties, and of payments."""

import tomllib
from pathlib import Path

import numpy as np
import pandas as pd
import pytest
from sklearn.metrics import roc_auc_score

import quorate_client as quorate

EXAMPLES = Path(__file__).parents[3] / "docs" / "examples"


def test_three_parties_train_over_their_columns():
    rng = np.random.default_rng(0)
    rows = pd.DataFrame(
        {
            "id": [f"c{row}" for row in range(900)],
            "pay_0": rng.integers(-2, 8, 900),
            "pay_2": rng.integers(-2, 8, 900),
            "limit_bal": rng.integers(1, 100, 900) * 10_000.0,
            "age": rng.integers(20, 80, 900),
            "bill_amt1": rng.normal(50_000, 20_000, 900).round(),
            "pay_amt1": rng.normal(5_000, 2_000, 900).round(),
        }
    )
    late = (rows["pay_0"] + rows["pay_2"] > 6).astype(int)
    # The last hundred are to be scored.
    rows["default"] = [str(label) if row < 800 else None for row, label in enumerate(late)]
    spec = tomllib.loads((EXAMPLES / "vertical.toml").read_text())["vertical"]
    spec |= {"labels": "visible", "batch": 256, "epochs": 4}
    columns = {
        block["party"]: [one["name"] for one in block["columns"]] for block in spec["blocks"]
    }
    columns["lender"].append("default")
    with quorate.local(["bureau", "lender", "network"]) as q:
        job = q.create(
            quorate.Vertical(spec, parties=3, quorum=2, settings={"straggler_grace_seconds": 60})
        )

        def part(party):
            own = rows[["id", *columns[party.name]]].sample(frac=1, random_state=party.index)
            return party.open(job).vertical(own), own

        (bureau, _), (lender, table), (network, _) = q.run(part)
    assert set(bureau.coef) == {"pay_0", "pay_2"} and bureau.coef["pay_0"][0] > 0
    assert len(bureau.scores.rows) == len(network.scores.rows) == 0
    scored = table.iloc[lender.scores.rows]
    assert scored["default"].isna().all() and len(scored) == 100
    truth = late[scored.index]
    assert roc_auc_score(truth, lender.scores.values[:, 0]) > 0.85


def test_each_party_keeps_its_trees_as_xgboost_reads_them():
    xgboost = pytest.importorskip("xgboost")
    rng = np.random.default_rng(1)
    spec = tomllib.loads((EXAMPLES / "vertical.toml").read_text())["vertical"]
    for key in ("l2", "epochs", "batch", "learning_rate", "momentum", "static_features"):
        del spec[key]
    spec["model"] = {"boost": {"trees": 12, "depth": 3, "learning_rate": 0.4}}
    columns = {
        block["party"]: [one["name"] for one in block["columns"]] for block in spec["blocks"]
    }
    rows = pd.DataFrame(
        {name: rng.integers(-2, 8, 900) for own in columns.values() for name in own}
    )
    # The bureau draws the columns of its four trees at random, so either column must predict the label.
    rows["pay_2"] = rows["pay_0"] + rng.integers(-1, 2, 900)
    late = (rows["pay_0"] + rows["pay_2"] > 6).astype(int)
    rows["id"] = [f"c{row}" for row in range(900)]
    rows["default"] = [str(label) if row < 800 else None for row, label in enumerate(late)]
    columns["lender"].append("default")
    with quorate.local(["bureau", "lender", "network"]) as q:
        job = q.create(
            quorate.Vertical(spec, parties=3, quorum=2, settings={"straggler_grace_seconds": 60})
        )
        bureau, lender, _ = q.run(
            lambda party: party.open(job).vertical(rows[["id", *columns[party.name]]], reasons=True)
        )
    # The AUC is 0.99 with a standard deviation of 0.01. The lender's own columns give 0.5.
    assert roc_auc_score(late[lender.scores.rows], lender.scores.values[:, 0]) > 0.8
    assert lender.to_xgboost(last_model=True).feature_names == ["limit_bal", "age", "(others)"]
    scored = xgboost.DMatrix(rows.loc[bureau.reasons["rows"], columns["bureau"]].astype(float))
    expected = bureau.to_xgboost().predict(scored, pred_contribs=True)
    assert np.abs(expected).max() > 0.01
    np.testing.assert_allclose(bureau.reasons["values"], expected, atol=1e-5)


def test_a_network_scores_payments_with_its_banks():
    rng = np.random.default_rng(4)
    names = ["alpha", "beta", "gamma"]
    accounts = {
        bank: pd.DataFrame(
            {
                "account": [f"{bank}{number:04}" for number in range(30)],
                "name": [f"owner {number}" for number in range(30)],
                "address": [f"street {number}" for number in range(30)],
                "flag": [2 if number % 6 == 0 else 0 for number in range(30)],
            }
        )
        for bank in names
    }
    count = 400
    sender, receiver = rng.integers(0, 3, count), rng.integers(0, 3, count)
    day = np.sort(rng.integers(0, 30, count))
    amount = rng.lognormal(5, 1, count).round(2)
    account = rng.integers(0, 30, (2, count))
    payments = pd.DataFrame(
        {
            "message_id": [f"m{row}" for row in range(count)],
            "timestamp": [f"2026-03-{1 + d:02}T10:{row % 60:02}:00Z" for row, d in enumerate(day)],
            "sender_bank": [names[bank] for bank in sender],
            "receiver_bank": [names[bank] for bank in receiver],
            "ordering_account": [
                f"{names[b]}{a:04}" for b, a in zip(sender, account[0], strict=True)
            ],
            "beneficiary_account": [
                f"{names[b]}{a:04}" for b, a in zip(receiver, account[1], strict=True)
            ],
            "beneficiary_name": [f"owner {a}" for a in account[1]],
            "settlement_date": [f"2026-03-{1 + d:02}" for d in day],
            "settlement_currency": "EUR",
            "settlement_amount": amount,
            "instructed_currency": "EUR",
            "instructed_amount": amount,
            "label": (account[0] % 6 == 0).astype(int),
        }
    )
    spec = {
        "network": "network",
        "banks": names,
        "trees": 2,
        "depth": 2,
        "rows_per_account": 20,
        "max_rows": 1000,
        "queries": {"total": 1000, "per_window": 1000, "window_ms": 1000, "per_account": 1000},
    }
    with quorate.local([*names, "network"], authorities=1) as q:
        job = q.create(quorate.Payments(spec, parties=4, quorum=3, exact=True))

        def part(party):
            mine = party.open(job)
            if party.name == "network":
                return mine.payments(payments=payments, score=20)
            return mine.payments(accounts=accounts[party.name])

        *banks, scores = q.run(part)
    assert banks == [None] * 3
    assert len(scores.rows) == len(scores.values) == 20
    assert scores.ids == [f"m{row}" for row in scores.rows]
    assert ((scores.values >= 0) & (scores.values <= 1)).all()
    with pytest.raises(TypeError, match="accounts="):
        quorate.Job.payments(type("Job", (), {"_check": lambda *_: None})())

"""Sealed trees at the banks: one shared model, and covers from each bank's own rows."""

import sqlite3

import numpy as np
import pandas as pd
import pytest
import xgboost
from test_export import by_onnx, by_sql

import quorate_client as quorate

pytestmark = pytest.mark.filterwarnings("ignore")


def make_rows():
    rng = np.random.default_rng(0)
    amount = np.where(rng.random(3000) < 0.2, np.nan, rng.integers(0, 1000, 3000))
    channel = rng.choice(["web", "shop", "phone"], 3000)
    fraud = np.isnan(amount) | ((amount > 600) & (channel == "web"))
    return pd.DataFrame({"amount": amount, "channel": channel, "fraud": fraud.astype(int)})


def test_reasons_use_own_covers_and_equal_those_of_xgboost(tmp_path):
    rows = make_rows()
    with quorate.local(parties=3) as q:
        job = q.create(
            quorate.Boost(
                quorate.Schema.infer(rows, "fraud", exact=True), parties=3, trees=12, sealed=True
            )
        )
        models = q.run(lambda bank: bank.open(job).fit(rows.iloc[bank.index :: 3]))
    own, shared = models[0], quorate.Model(models[0].document)
    assert own == models[1] == shared and own.covers != models[1].covers
    assert {sum(tree) for tree in own.covers["leaf_rows"]} == {1000}

    booster = own.to_xgboost()
    assert booster.attr("quorate_covers") and shared.to_xgboost().attr("quorate_covers") is None
    features = xgboost.DMatrix(own.features(rows), feature_names=booster.feature_names)
    ours = pd.DataFrame(own.contributions(rows)).to_numpy()
    assert np.abs(booster.predict(features, pred_contribs=True) - ours).max() < 1e-4
    for explain in (shared.contributions, shared.reasons):
        with pytest.raises(quorate.Error, match="gives no reasons without"):
            explain(rows)

    scores, inputs = own.scores(rows)[:, 1:], rows.drop(columns="fraud")
    own.export("onnx", tmp_path / "model.onnx")
    assert np.abs(by_onnx(tmp_path / "model.onnx", inputs) - scores).max() < 1e-6
    own.export("sql", tmp_path / "model.sql")
    found = by_sql(sqlite3.connect(":memory:"), inputs, (tmp_path / "model.sql").read_text())
    assert np.abs(np.array(found) - scores).max() < 1e-6
    with pytest.warns(UserWarning, match="count your own rows"):
        own.export("xgboost", tmp_path / "trees.json")

    own.save(tmp_path / "model.json")
    assert "leaf_rows" not in (tmp_path / "model.json").read_text()
    assert quorate.Model.read(tmp_path / "model.json").covers == own.covers


@pytest.mark.parametrize(
    "make",
    [
        lambda schema: quorate.Boost(schema, parties=3, trees=2, exact=True),
        lambda schema: quorate.Train(schema, parties=3, settings={"scheme": "secagg-plus"}),
    ],
    ids=["exact", "no tags"],
)
def test_consent_to_sealed_trees_covers_neither_exact_nor_unverified_totals(tmp_path, make):
    rows = make_rows()
    schema = quorate.Schema.infer(rows, "fraud", exact=True)
    with quorate.local(parties=3) as q:
        job = q.create(make(schema))
        services = {"aggregator": q.aggregator_url, "authorities": q.authority_urls}
        with quorate.Party(tmp_path / "bank", name="bank", **services) as bank:
            bank.decide(sealed=True, schema=schema)
            with pytest.raises(quorate.Refused) as refused:
                bank.open(job).fit(rows)
    assert refused.value.code == "NO_CONSENT"


def test_approved_sealed_trees_must_keep_to_the_banks_schema_file(tmp_path):
    rows = make_rows()
    own = tmp_path / "own.toml"
    own.write_text('target = "other"\nclasses = ["0", "1"]\ncolumns = []\n')
    schema = quorate.Schema.infer(rows, "fraud", exact=True)
    with quorate.local(parties=3) as q:
        job = q.create(quorate.Boost(schema, parties=3, trees=2, sealed=True))
        services = {"aggregator": q.aggregator_url, "authorities": q.authority_urls}
        with quorate.Party(tmp_path / "bank", name="bank", **services) as bank:
            bank.approve(job)
            with pytest.raises(quorate.Refused, match="not the target and classes"):
                bank.open(job).fit(rows, schema=own)

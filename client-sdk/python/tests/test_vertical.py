"""Vertical jobs without a job file."""

import tomllib
from pathlib import Path

import numpy as np
import pandas as pd
import pytest

import quorate_client as quorate

pytestmark = pytest.mark.filterwarnings("ignore")
EXAMPLES = Path(__file__).parents[3] / "docs/examples"
FIRMS = ["lender", "bureau", "network"]


def read_tables(ending=""):
    return [pd.read_csv(EXAMPLES / f"{name}{ending}.csv") for name in FIRMS]


def test_two_calls_score_later_rows(tmp_path):
    model = quorate.train(read_tables(), "bad", identifier="id", model="logistic")
    later = read_tables("-june")
    scores, notes = model.scores(later[::-1]), model.notes(later)
    is_common = later[0]["id"].isin(later[1]["id"]) & later[0]["id"].isin(later[2]["id"])
    assert not np.isnan(scores).any()
    assert [note.partition(":")[0] for note in notes] == list(np.where(is_common, "", "alone"))

    past = read_tables()
    assert abs(np.nanmean(model.scores(past)[:, 1]) - past[0]["bad"].mean()) < 0.01
    model.save(tmp_path / "model.json")
    again = quorate.JoinedModel.read(tmp_path / "model.json").scores(later)
    assert np.array_equal(again, scores, equal_nan=True)
    for other in (quorate.Model, quorate.PaymentsModel):
        with pytest.raises(quorate.Error, match=r"read it with JoinedModel\.read"):
            other.read(tmp_path / "model.json")

    column = later[1].drop(columns="id").select_dtypes("number").columns[0]
    later[1][column] *= -1000
    with pytest.warns(UserWarning, match=f"column {column}: .* beyond the job's range"):
        model.scores(later)


def test_schemas_make_a_job_and_the_default_quorum_works():
    schemas = {
        name: quorate.Schema.infer(
            table, "bad" if name == "lender" else None, identifiers=["id"], exact=True
        )
        for name, table in zip(FIRMS, read_tables(), strict=True)
    }
    spec = quorate.Vertical(schemas, parties=3, model="boost", rounds=7, epsilon=2)
    table = spec.table()["vertical"]
    assert (table["holder"], table["model"]["boost"]["trees"]) == ("lender", 7)
    assert table["labels"]["noise"]["epsilon"] == 2
    payments = tomllib.loads((EXAMPLES / "payments.toml").read_text())["payments"]
    with quorate.local(parties=1, authorities=1) as q:
        assert q.create(spec) != q.create(quorate.Payments(payments, parties=6))


@pytest.mark.parametrize(("model", "rounds"), [("logistic", 1), ("boost", 9)])
def test_the_stacked_model_and_the_partners_score_give_the_jobs_scores(model, rounds):
    xgboost = pytest.importorskip("xgboost")
    tables = {name: table[:900] for name, table in zip(FIRMS, read_tables(), strict=True)}
    schemas = {
        name: quorate.Schema.infer(
            table, "bad" if name == "lender" else None, identifiers=["id"], exact=True
        )
        for name, table in tables.items()
    }
    tables["lender"] = tables["lender"].assign(bad=lambda rows: rows["bad"].mask(rows.index < 50))
    with quorate.local(FIRMS) as q:
        job = q.create(quorate.Vertical(schemas, parties=3, model=model, rounds=rounds))
        lender, bureau, _ = q.run(lambda party: party.open(job).vertical(tables[party.name]))
    assert bureau.others is None and len(set(lender.others.values[:, 0])) > 5
    known = tables["lender"].iloc[lender.others.rows]
    known = known.assign(**{"(others)": lender.others.values[:, 0]})
    stacked = lender.to_xgboost(last_model=True)
    found = stacked.predict(xgboost.DMatrix(known[stacked.feature_names]))
    np.testing.assert_allclose(found, lender.scores.values[:, 0], atol=1e-5)

"""Adapted models, and the batches that a loaded model scores."""

import pickle

import duckdb
import numpy as np
import pandas as pd
import pyarrow as pa
import pytest
import xgboost
from test_export import by_onnx, by_pmml, by_sql, java  # noqa: F401

import quorate_client as quorate
from quorate_client import binary

pytestmark = pytest.mark.filterwarnings("ignore")
SHARED = ["amount", "channel", "fraud"]


def payments(seed, rows=3000):
    rng = np.random.default_rng(seed)
    amount, device = rng.integers(1, 400, rows) / 4, rng.integers(0, 64, rows) / 64
    channel, region = rng.choice(["web", "shop"], rows), rng.choice(["north", "south"], rows)
    odds = amount / 25 + 4 * device + (channel == "web") + (region == "south") - 7
    return pd.DataFrame(
        {
            "device": np.where(rng.random(rows) < 0.1, np.nan, device),
            "amount": np.where(rng.random(rows) < 0.1, np.nan, amount),
            "channel": channel,
            "region": region,
            "fraud": (rng.logistic(size=rows) < odds).astype(int),
        }
    )


@pytest.fixture(scope="module", params=[{"sealed": True}, {"epsilon": 8}, {"exact": True}], ids=str)
def joint(request):
    tables = [payments(bank)[SHARED] for bank in range(3)]
    settings = {"trees": 8, "depth": 3, "validation_fraction": 0.2, "parties": 3}
    spec = quorate.Boost(
        quorate.Schema.infer(tables[0], "fraud", exact=True), **settings, **request.param
    )
    with quorate.local(parties=3) as q:
        job = q.create(spec)
        return q.run(lambda party: party.open(job).fit(tables[party.index]))[0]


def test_every_export_of_an_adapted_model_gives_its_scores(joint, tmp_path, capsys, java):  # noqa: F811
    model, later = joint.adapt(payments(0)), payments(9, 300)
    assert "that the joint model has not seen" in capsys.readouterr().err
    scores, rows = model.scores(later)[:, 1], later.drop(columns="fraud")
    errors = [((own.scores(later)[:, 1] - later["fraud"]) ** 2).mean() for own in (model, joint)]
    assert errors[0] < 0.9 * errors[1]
    for format in ("onnx", "sql", "pmml"):
        model.export(format, tmp_path / format)
    booster = model.to_xgboost()
    features = xgboost.DMatrix(model.features(rows), feature_names=booster.feature_names)
    by_database = by_sql(duckdb.connect(), rows, (tmp_path / "sql").read_text())
    exports = [by_onnx(tmp_path / "onnx", rows), by_database, booster.predict(features)]
    for found in exports + ([by_pmml(tmp_path / "pmml", rows, 1, java).to_numpy()] if java else []):
        assert np.abs(np.reshape(found, (len(rows), -1))[:, -1] - scores).max() < 1e-6
    assert any("device" in reason for reason in model.reasons(later))

    card = model.card()
    assert "not for sharing" in card and "What the job revealed" not in card
    for make in (quorate.Evaluate, quorate.Continue, quorate.Audit):
        with pytest.raises(quorate.Error, match="an adapted model describes your own rows"):
            make(model, parties=3, exact=True).to_dict()
    model.save(tmp_path / "adapted.json")
    later.to_csv(tmp_path / "later.csv", index=False)
    files = [str(tmp_path / name) for name in ("adapted.json", "later.csv")]
    assert "average precision" in binary.run("model", "evaluate", *files)


def test_a_model_scores_files_streams_and_empty_batches(joint, tmp_path):
    rows = payments(9, 50).fillna(1.0)
    scores, alerts = joint.scores(rows), joint.alerts(rows, number=3, amount="amount")
    rows.to_csv(tmp_path / "rows.csv", index=False)
    rows.head(0).to_csv(tmp_path / "none.csv", index=False)
    assert (pickle.loads(pickle.dumps(joint)).scores(tmp_path / "rows.csv") == scores).all()
    stream = pa.Table.from_pandas(rows).to_reader(7)
    assert (joint.alerts(stream, number=3, amount="amount") == alerts).all()
    assert quorate.Schema.infer(str(tmp_path / "rows.csv"), "fraud", exact=True).target == "fraud"
    for empty in (rows.head(0), tmp_path / "none.csv", {"amount": [], "channel": []}):
        assert joint.scores(empty).shape == (0, 2) and joint.features(empty).shape == (0, 4)
        assert len(joint.alerts(empty, share=0.5, amount="amount")) == 0
        assert joint.reasons(empty) == []


def test_columns_that_would_mislead_are_named(joint):
    rows = payments(0, 1000)
    with pytest.warns(UserWarning, match="mostly by column chargeback"):
        joint.adapt(rows.assign(chargeback=rows["fraud"]))
    with pytest.raises(quorate.Error, match="the joint model reads column amount"):
        joint.adapt(rows, ignore="amount")


def test_a_model_predicts_as_scikit_learn_does_and_warns_of_a_used_stream(joint):
    rows = payments(5, 300)
    chances = joint.predict_proba(rows)
    assert (chances == joint.scores(rows)).all()
    assert joint.predict(rows).tolist() == (chances[:, 1] > 0.5).astype(int).tolist()
    stream = pa.Table.from_pandas(rows).to_reader(7)
    joint.scores(stream)
    with pytest.warns(UserWarning, match="can be read only once"):
        assert len(joint.alerts(stream, number=3)) == 0


def test_an_adapted_model_and_its_exports_read_their_banks_table(joint, tmp_path, java):  # noqa: F811
    def as_kept(rows):
        """The bank keeps debits in cents, and has its own words."""
        channel = rows["channel"].map({"web": "W", "shop": "S"})
        return rows.assign(amount=-100 * rows["amount"], channel=channel).rename(
            columns={"amount": "Betrag"}
        )

    later = payments(9, 300)
    scores = joint.adapt(payments(0)).scores(later)[:, 1]
    lines = 'rename.Betrag = "amount"\nunits.amount = -0.01\nvalues.channel = { W = "web", S = "shop" }\n'
    quorate.Schema.infer(as_kept(payments(0)), "fraud", exact=True).save(tmp_path / "own.toml")
    (tmp_path / "own.toml").write_text(lines + (tmp_path / "own.toml").read_text())
    joint.adapt(as_kept(payments(0)), schema=tmp_path / "own.toml").save(tmp_path / "own.json")

    model, rows = quorate.Model.read(tmp_path / "own.json"), as_kept(later).drop(columns="fraud")
    for format in ("onnx", "sql", "pmml"):
        model.export(format, tmp_path / format)
    by_database = by_sql(duckdb.connect(), rows, (tmp_path / "sql").read_text())
    exports = [model.scores(rows), by_onnx(tmp_path / "onnx", rows), by_database]
    for found in exports + ([by_pmml(tmp_path / "pmml", rows, 1, java).to_numpy()] if java else []):
        assert np.abs(np.reshape(found, (len(rows), -1))[:, -1] - scores).max() < 1e-6
    with pytest.raises(quorate.Error, match="cannot apply the model's `units` of column amount"):
        model.to_xgboost()
    with pytest.raises(quorate.Error, match="already adapted"):
        model.adapt(as_kept(payments(0)))


def test_xgboost_reads_the_cents_of_an_adapted_model(joint, tmp_path):
    own, later = (
        rows.assign(amount=100 * rows["amount"]) for rows in (payments(0), payments(9, 300))
    )
    quorate.Schema.infer(own, "fraud", exact=True).save(tmp_path / "own.toml")
    (tmp_path / "own.toml").write_text(
        "units.amount = 0.01\n" + (tmp_path / "own.toml").read_text()
    )
    model = joint.adapt(own, schema=tmp_path / "own.toml")
    booster, features = model.to_xgboost(), model.features(later)
    amounts = features[:, booster.feature_names.index("amount")]
    assert np.allclose(amounts, later["amount"], equal_nan=True)
    found = booster.predict(xgboost.DMatrix(features, feature_names=booster.feature_names))
    assert np.abs(found - model.scores(later)[:, 1]).max() < 1e-6


@pytest.mark.parametrize(
    ("change", "cause"),
    [(-1, "opposite sign"), (100, "column amount"), (np.nan, "Correct the export")],
)
def test_a_misread_column_stops_the_scorer_unless_it_is_tolerated(joint, change, cause):
    rows = payments(9, 100)
    broken = rows.assign(amount=rows["amount"] * change)
    for score in (joint.scores, joint.predict, joint.reasons):
        with pytest.raises(quorate.Error, match=cause):
            score(broken)
    assert len(joint.scores(broken.head(99))) == 99
    assert len(joint.tolerate(1).scores(broken)) == 100

"""Boosted trees over three banks, beside XGBoost on all rows in one place."""

import gzip
import pickle
import subprocess
from pathlib import Path

import numpy as np
import pandas as pd
import pytest
import xgboost
from sklearn.metrics import roc_auc_score

import quorate_client as quorate
from quorate_client import binary
from quorate_client.sklearn import BoostedTrees

DATA = Path(__file__).parents[3] / "data"


def rows_of(name):
    with gzip.open(DATA / f"{name}.csv.gz") as file:
        return pd.read_csv(file).drop(columns=["id", "fold"], errors="ignore")


def scored(model, rows, folder):
    """What `quorate predict` says of rows."""
    model.save(folder / "model.json")
    rows.to_csv(folder / "rows.csv", index=False)
    asked = [binary.path(), "predict", folder / "model.json", folder / "rows.csv"]
    subprocess.run([*asked, "--out", folder / "scores.csv"], check=True, capture_output=True)
    return pd.read_csv(folder / "scores.csv").iloc[:, -1].to_numpy()


@pytest.mark.filterwarnings("ignore")
@pytest.mark.parametrize(
    ("name", "target"), [("credit_default", "default"), ("adult", "income_gt_50k")]
)
def test_banks_are_as_good_as_xgboost_on_all_rows(name, target, tmp_path):
    rows = rows_of(name).iloc[:12000]
    train, test = rows.iloc[:9000], rows.iloc[9000:]
    schema = quorate.Schema.infer(train, target, exact=True)
    with quorate.local(parties=3) as q:
        job = q.create(quorate.Boost(schema, parties=3, trees=40, depth=4, exact=True))

        def bank(party):
            own = train.iloc[party.index :: 3]
            return BoostedTrees(party.open(job)).fit(own.drop(columns=target), own[target])

        models = q.run(bank)
    model = models[0].model_
    assert model.document["model_hash"] == models[1].model_.document["model_hash"]
    booster = models[0].to_xgboost()
    features = xgboost.DMatrix(model.features(test), feature_names=booster.feature_names)
    truth = (test[target].astype(str) == schema.fields["classes"][1]).to_numpy()
    ours = roc_auc_score(truth, booster.predict(features))
    assert pickle.loads(pickle.dumps(models[0])).score(test, test[target]) > 0.8

    # The same margins in XGBoost, in Python, and in the service's own program.
    chances = models[0].predict_proba(test)[:, 1]
    margins = booster.predict(features, output_margin=True)
    assert np.abs(np.log(chances / (1 - chances)) - margins).max() < 1e-5
    assert (scored(model, test.drop(columns=target), tmp_path) == chances).all()

    # So are the reasons.
    contributions = tmp_path / "contributions.csv"
    asked = [
        binary.path(),
        "predict",
        tmp_path / "model.json",
        tmp_path / "rows.csv",
        "--alerts",
        "50",
    ]
    alerts = subprocess.run(
        [*asked, "--contributions", contributions], check=True, capture_output=True, text=True
    )
    found = pd.read_csv(contributions)
    rows_of_alerts = found["line"].to_numpy() - 2
    assert len(alerts.stdout.splitlines()) == 51 and len(found) == 50
    assert chances[rows_of_alerts].min() >= np.sort(chances)[-50]
    theirs = booster.predict(features, pred_contribs=True)[rows_of_alerts]
    assert np.abs(found.iloc[:, 1:].to_numpy() - theirs).max() < 1e-4

    numbers = [column for column in train if train[column].dtype.kind in "if" and column != target]
    plain = pd.get_dummies(
        rows.drop(columns=target), columns=[c for c in rows if c not in [*numbers, target]]
    )
    settings = {
        "max_depth": 4,
        "eta": 0.1,
        "tree_method": "hist",
        "max_bin": 64,
        "objective": "binary:logistic",
    }
    label = (rows[target].astype(str) == schema.fields["classes"][1]).to_numpy()
    pooled = xgboost.train(
        settings, xgboost.DMatrix(plain.iloc[:9000].astype(float), label=label[:9000]), 40
    )
    theirs = roc_auc_score(truth, pooled.predict(xgboost.DMatrix(plain.iloc[9000:].astype(float))))
    assert ours > theirs - 0.005, f"{ours} {theirs}"


@pytest.mark.filterwarnings("ignore")
@pytest.mark.parametrize("sealed", [False, True])
def test_a_number_is_predicted_and_held_out_rows_end_the_training(sealed, tmp_path):
    rows = rows_of("credit_default").iloc[:6000]
    schema = quorate.Schema.infer(rows.drop(columns="bill_amt1"), exact=True)
    spec = quorate.Boost(
        schema,
        parties=3,
        trees=100,
        depth=3,
        number=("bill_amt1", -(2.0**19), 2.0**19),
        validation_fraction=0.2,
        options={"learning_rate": 0.9, "patience": 2},
        sealed=sealed,
        exact=not sealed,
    )
    with quorate.local(parties=3) as q:
        job = q.create(spec)
        models = q.run(lambda bank: bank.open(job).fit(rows.iloc[bank.index :: 3]))
        status = q.aggregator.status(job)
    assert status["outcome"] == {"status": "done"} and status["opened"] < status["rounds"]
    errors = [told["trimmed_rmse" if sealed else "rmse"] for told in status["held_out"]]
    if sealed:
        assert len(errors) == 1 and errors[0] < 0.4 * rows["bill_amt1"].std()
    else:
        assert min(errors) < 0.35 * errors[0]
    model = models[0]
    booster = model.to_xgboost()
    features = xgboost.DMatrix(model.features(rows), feature_names=booster.feature_names)
    ours = scored(model, rows.drop(columns="bill_amt1"), tmp_path)
    assert np.abs(booster.predict(features) - ours).max() < 0.2
    assert np.sqrt(np.mean((ours - rows["bill_amt1"]) ** 2)) < 0.4 * rows["bill_amt1"].std()


@pytest.mark.filterwarnings("ignore")
def test_columns_of_every_kind_mean_the_same_to_xgboost(tmp_path):
    rng = np.random.default_rng(1)
    size = 1800
    rows = pd.DataFrame(
        {
            "flag": rng.random(size) < 0.4,
            "day": pd.Timestamp("2026-01-01") + pd.to_timedelta(rng.integers(0, 300, size), "D"),
            "gaps": np.where(rng.random(size) < 0.2, np.nan, rng.normal(50, 20, size).round(2)),
            "marks": np.where(rng.random(size) < 0.3, np.nan, rng.normal(0, 3, size).round(2)),
            "place": rng.choice(["North", "south", "EAST"], size),
        }
    )
    score = rows["flag"] * 2 + (rows["day"].dt.month > 6) + (rows["place"] == "EAST")
    rows["late"] = score + 2 * rows["marks"].isna() + (rows["gaps"] > 60) > 2
    schema = quorate.Schema.infer(rows.drop(columns=["day", "marks"]), "late", exact=True)
    days = {"of": "days", "offset": 20600.0, "scale_log2": 9, "missing": "refused"}
    marks = {"of": "number", "offset": 0.0, "scale_log2": 5, "missing": "marked"}
    kinds = {"day": days, "marks": marks}
    columns = [{"name": name, "kind": {"measure": kind}} for name, kind in kinds.items()]
    schema = quorate.Schema(
        dict(schema.fields) | {"columns": [*schema.fields["columns"], *columns]}
    )
    with quorate.local(parties=3) as q:
        job = q.create(quorate.Boost(schema, parties=3, trees=12, depth=4, sealed=True))
        trained = q.run(lambda bank: bank.open(job).fit(rows.iloc[bank.index :: 3]))
    model = trained[0]
    shouted = rows.assign(place=rows["place"].str.upper())
    chances = model.scores(shouted)[:, 1]
    booster = model.to_xgboost()
    features = xgboost.DMatrix(model.features(rows), feature_names=booster.feature_names)
    assert np.abs(booster.predict(features) - chances).max() < 1e-5
    assert (scored(model, rows.drop(columns="late"), tmp_path) == chances).all()
    assert roc_auc_score(rows["late"], chances) > 0.97


@pytest.mark.filterwarnings("ignore")
def test_the_best_settings_are_a_job():
    rows = rows_of("credit_default").iloc[:1500]
    # The settings of the training are tried, too: these learn so few rows by heart.
    bold = {"l2": 5.0, "gamma": 0.0, "colsample": 1.0}
    training = quorate.Boost(
        quorate.Schema.infer(rows, "default", exact=True), parties=3, options=bold, sealed=True
    )
    ranges = {"trees": [2, 10], "depth": [1, 3], "learning_rate": [0.1, 1.0]}
    spec = quorate.Tune(training, parties=3, tries=6, options={"ranges": ranges}, exact=True)
    with quorate.local(parties=3) as q:
        job = q.create(spec)
        found = q.run(lambda bank: bank.open(job).tune(rows.iloc[bank.index :: 3]))
        assert found[0] == found[1] and len(found[0].tried) == 6
        assert found[0].loss < 0.6 and 2 <= found[0].best["trees"] <= 10
        job = q.create(found[0].job)
        models = q.run(lambda bank: bank.open(job).fit(rows.iloc[bank.index :: 3]))
    assert len(models[0].document["state"]["progress"]["Boost"]["trees"]) == found[0].best["trees"]


@pytest.mark.parametrize("objective", ["binary:logistic", "reg:squarederror"])
def test_a_file_of_xgboost_scores_rows_as_it_does(objective, tmp_path):
    rng = np.random.default_rng(3)
    rows = pd.DataFrame(rng.normal(size=(500, 4)), columns=list("abcd"))
    rows.loc[::7, "b"] = np.nan
    features = xgboost.DMatrix(rows, label=(rows["a"] + rows["b"].fillna(1) > 0).astype(int))
    booster = xgboost.train({"objective": objective, "max_depth": 4}, features, 20)
    model, own, scored = (tmp_path / name for name in ("model.json", "own.csv", "scored.csv"))
    booster.save_model(model)
    rows.to_csv(own, index=False)
    asked = [binary.path(), "predict", model, own, "--add", "chance", "--out", scored]
    subprocess.run(asked, check=True, capture_output=True)
    found = pd.read_csv(scored)
    assert np.abs(found["chance"] - booster.predict(features)).max() < 1e-6
    pd.testing.assert_frame_equal(found.drop(columns="chance"), rows)

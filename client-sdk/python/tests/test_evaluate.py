"""A model on new rows of three banks, beside scikit-learn on all of them in one place."""

import gzip
from pathlib import Path

import numpy as np
import pandas as pd
import pytest
from sklearn.metrics import average_precision_score, confusion_matrix, roc_auc_score

import quorate_client as quorate

DATA = Path(__file__).parents[3] / "data"


@pytest.fixture(scope="module")
def rows():
    with gzip.open(DATA / "credit_default.csv.gz") as file:
        table = pd.read_csv(file).drop(columns=["id", "fold"]).iloc[:9000]
    # Two months of later rows; the second has other people.
    table["month"] = np.where(np.arange(9000) % 2 == 0, "2026-05", "2026-06")
    return table


def evaluated(q, spec, rows):
    job = q.create(spec)
    found = q.run(lambda party: party.open(job).evaluate(rows.iloc[party.index :: 3]))
    assert found[0].all == found[2].all
    return found[0]


@pytest.mark.filterwarnings("ignore")
def test_all_kinds_of_models_are_judged_as_by_scikit_learn(rows):
    train, new = rows.iloc[:5000], rows.iloc[5000:]
    schema = quorate.Schema.infer(train.drop(columns="month"), "default", exact=True)
    specs = [
        quorate.Boost(schema, parties=3, trees=20, depth=3, sealed=True),
        quorate.Train(schema, model="mlp", parties=3, rounds=3, exact=True),
    ]
    truth = new["default"].to_numpy() == 1
    with quorate.local(parties=3) as q:
        for spec in specs:
            job = q.create(spec)
            fit = q.run(lambda party, job=job: party.open(job).fit(train.iloc[party.index :: 3]))
            model, scores = fit[0], fit[0].scores(new)[:, 1]
            asked = quorate.Evaluate(
                model, by=["month=2026-05..2026-06"], groups=["sex"], parties=3, exact=True
            )
            found = evaluated(q, asked, new)
            assert found.all["rows"] == len(new)
            assert abs(found.all["auc"] - roc_auc_score(truth, scores)) < 0.002
            exact = average_precision_score(truth, scores)
            assert abs(found.all["average_precision"] - exact) < 0.005
            for month in ("2026-05", "2026-06"):
                own = (new["month"] == month).to_numpy()
                one = found.by["month", month]
                assert one["rows"] == own.sum()
                assert abs(one["auc"] - roc_auc_score(truth[own], scores[own])) < 0.003
            for sex in ("female", "male"):
                own = (new["sex"] == sex).to_numpy()
                (other, alarms), (missed, caught) = confusion_matrix(truth[own], scores[own] >= 0.5)
                one = found.groups["sex", sex]
                assert one["found"] == pytest.approx(caught / (missed + caught))
                assert one["false_alarms"] == pytest.approx(alarms / (other + alarms))

        # Scores of another system, here the last model's, from a column; and a month with other people.
        given = new.assign(chance=scores)[["chance", "age", "limit_bal", "default"]]
        schema = quorate.Schema.infer(given, "default", exact=True)
        asked = quorate.Evaluate(schema, score="chance", parties=3, exact=True)
        before = evaluated(q, asked, given)
        assert abs(before.all["auc"] - roc_auc_score(truth, scores)) < 0.002
        young = given.assign(age=(given["age"] * 0.7).round())
        after = evaluated(q, asked, young)
        assert [change["what"] for change in after.changes_since(before)] == ["age"]
        assert before.changes_since(before) == []


@pytest.mark.filterwarnings("ignore")
def test_alerts_are_chosen_by_precision_number_or_share(rows):
    train, new = rows.iloc[:6000].drop(columns="month"), rows.iloc[6000:]
    schema = quorate.Schema.infer(train, "default", exact=True)
    with quorate.local(parties=3) as q:
        job = q.create(
            quorate.Boost(schema, parties=3, trees=20, depth=3, validation_fraction=0.4, exact=True)
        )
        model = q.run(lambda party: party.open(job).fit(train.iloc[party.index :: 3]))[0]
        truth = new["default"].to_numpy() == 1
        for precision in (0.4, 0.5, 0.6):
            alerts = model.alerts(new, precision=precision)
            assert truth[alerts].mean() == pytest.approx(precision, abs=0.1)
        assert len(model.alerts(new, number=100)) == 100
        top = model.alerts(new, share=0.01)
        assert list(top) == list(model.alerts(new, number=30))
        with pytest.raises(ValueError, match="by one of"):
            model.alerts(new, precision=0.5, number=30)

        # Groups are compared by the same alerts; and what is missing is named.
        gaps = new.assign(age=new["age"].where(np.arange(len(new)) % 4 > 0))
        asked = quorate.Evaluate(
            model, groups=["sex"], alert_at="precision=0.5", parties=3, exact=True
        )
        found = evaluated(q, asked, gaps)
        chosen = new.iloc[model.alerts(gaps, precision=0.5)]
        decided = (chosen["sex"] == "male").sum() / (new["sex"] == "male").sum()
        assert found.groups["sex", "male"]["decided"] == pytest.approx(decided)
        assert any("age" in doubt and "without a value" in doubt for doubt in found.doubts)


@pytest.mark.filterwarnings("ignore")
def test_a_category_without_known_values_is_refused_with_what_to_write(rows):
    schema = quorate.Schema.infer(rows.drop(columns="month"), "default", exact=True)
    with pytest.raises(quorate.Error, match=r"2026-04\.\.2026-06"):
        quorate.Evaluate(schema, score="age", by=["month"], parties=3, exact=True).to_dict()


@pytest.mark.filterwarnings("ignore")
def test_an_audit_tells_what_attacks_find_and_a_fair_model_is_fairer(rows):
    train, new = rows.iloc[:6000].drop(columns="month"), rows.iloc[6000:]
    schema = quorate.Schema.infer(train, "default", exact=True)
    own = {index: train.iloc[index::3] for index in range(3)}
    with quorate.local(parties=3) as q:
        job = q.create(
            quorate.Boost(schema, parties=3, trees=10, depth=3, validation_fraction=0.3, exact=True)
        )
        model = q.run(lambda party: party.open(job).fit(own[party.index]))[0]
        job = q.create(quorate.Audit(model, parties=3, exact=True))
        found = q.run(lambda party: party.open(job).audit(own[party.index]))[0]
        assert found["rows"] == pytest.approx(0.3 * 6000, rel=0.1)
        assert found["rates"][0]["training_rows"] == 6000 - found["rows"]
        assert not found["alarm"] and found["epsilon"] < 1
        exposed = model.exposed_rows(own[0], false_positive_rate=0.1)
        assert exposed["training_rows"] == pytest.approx(0.7 * 2000, rel=0.1)
        assert 0 < len(exposed["exposed"]) < 0.3 * exposed["training_rows"]
        assert model.check_rows(own[0].iloc[:30])["verdict"] == "inconclusive"
        poisoned = own[0].astype({"age": float})
        marked = np.arange(len(poisoned)) % 8 == 0
        poisoned.loc[marked, "age"] = 33.5
        poisoned.loc[marked, "default"] = 1 - poisoned.loc[marked, "default"]
        assert (model.repair(poisoned)["default"] == own[0]["default"]).mean() > 0.99
        assert len(model.repair(poisoned, "drop")) == pytest.approx((~marked).sum(), rel=0.01)
        assert model.suspicious(own[0].iloc[:600]) == []

        parity = []
        for fair in (None, {"column": "sex", "by": "penalty", "strength": 0.5}):
            spec = quorate.Train(
                schema, parties=3, fair=fair, rounds=5 if fair else None, exact=True
            )
            job = q.create(spec)
            model = q.run(lambda party, job=job: party.open(job).fit(own[party.index]))[0]
            asked = quorate.Evaluate(
                model, groups=["sex"], options={"alert_at": 0.25}, parties=3, exact=True
            )
            told = evaluated(q, asked, new).groups
            parity.append(abs(told["sex", "male"]["parity"]))
        assert parity[1] < 0.9 * parity[0], parity


@pytest.mark.filterwarnings("ignore")
def test_two_models_with_other_columns_are_compared_on_the_same_rows(rows, tmp_path):
    rows = rows.drop(columns="month")
    train, new = rows.iloc[:5000], rows.iloc[5000:]
    truth = new["default"].to_numpy() == 1
    few = train[["age", "sex", "limit_bal", "default"]].assign(limit_bal=train["limit_bal"] / 100)
    with quorate.local(parties=3) as q:
        models = []
        for table in (few, train):
            schema = quorate.Schema.infer(table, "default", exact=True)
            job = q.create(quorate.Boost(schema, parties=3, trees=10, depth=3, exact=True))
            fit = q.run(
                lambda bank, job=job, own=table: bank.open(job).fit(own.iloc[bank.index :: 3])
            )
            models.append(fit[0])
        job = q.create(quorate.Compare(*models, parties=3, exact=True))
        found = q.run(lambda bank: bank.open(job).compare(new.iloc[bank.index :: 3]))[0]
    assert found["better"] == "new" and found["decided_by"] == "average_precision"
    figures = {one["name"]: one for one in found["figures"]}
    for model, name in zip(models, ("old", "new"), strict=True):
        scores = model.tolerate(1).scores(new)[:, 1]
        assert abs(figures["auc"][name] - roc_auc_score(truth, scores)) < 0.01
        exact = average_precision_score(truth, scores)
        assert abs(figures["average_precision"][name] - exact) < 0.01

    # What is no model never replaces one.
    place = tmp_path / "model.json"
    models[0].save(place)
    figures = {"average": {"dim": 1, "rounds": 1, "max_rows": 1}}
    with pytest.warns(UserWarning, match="keeps its model"):
        quorate.Model(models[0].document | {"workload": figures}).save(place)
    assert quorate.Model.read(place) == models[0] and len(list(tmp_path.iterdir())) == 2

"""scikit-learn over three banks."""

import gzip
import pickle
from pathlib import Path

import numpy as np
import pandas as pd
import pytest
from sklearn.base import clone
from sklearn.cluster import MiniBatchKMeans
from sklearn.linear_model import LogisticRegression, SGDClassifier, SGDOneClassSVM, SGDRegressor
from sklearn.metrics import get_scorer, roc_auc_score
from sklearn.multiclass import OneVsRestClassifier
from sklearn.naive_bayes import GaussianNB
from sklearn.neural_network import MLPClassifier
from sklearn.pipeline import make_pipeline
from sklearn.preprocessing import StandardScaler as PlainScaler
from sklearn.utils.estimator_checks import parametrize_with_checks

import quorate_client as quorate
from quorate_client.sklearn import BoostedTrees, Federated, StandardScaler, plain

DATA = Path(__file__).parents[3] / "data"


@parametrize_with_checks(
    [
        Federated(SGDClassifier(random_state=0)),
        Federated(SGDRegressor(random_state=0)),
        StandardScaler(),
    ]
)
def test_estimators_keep_the_rules_of_scikit_learn(estimator, check):
    check(estimator)


def credit():
    """Clients of a Taiwanese bank, and who did not pay."""
    with gzip.open(DATA / "credit_default.csv.gz") as file:
        frame = pd.read_csv(file)
    return frame.drop(columns=["id", "fold"]).iloc[:6000], "default"


def test_three_banks_learn_what_one_would():
    frame, target = credit()
    train, test = frame.iloc[:4500], frame.iloc[4500:]
    schema = quorate.Schema.infer(train, target, exact=True)
    numbers = list(schema.ranges())
    settings = {
        "loss": "log_loss",
        "alpha": 1e-3,
        "random_state": 0,
        "learning_rate": "adaptive",
        "eta0": 0.01,
    }

    def auc(model):
        return roc_auc_score(test[target], model.decision_function(test[numbers]))

    with quorate.local(parties=3) as q:
        job = q.create(quorate.Average(dim=200, rounds=12, parties=3))

        def bank(party):
            own, mine = train.iloc[party.index :: 3], party.open(job)
            estimator = Federated(SGDClassifier(**settings), mine, classes=[0, 1])
            return make_pipeline(StandardScaler(mine, schema), estimator).fit(
                own[numbers], own[target]
            )

        models = q.run(bank)
    coefficients = [model[-1].estimator_.coef_.tobytes() for model in models]
    assert len(set(coefficients)) == 1
    pooled = make_pipeline(PlainScaler(), SGDClassifier(**settings, max_iter=12, tol=None))
    pooled.fit(train[numbers], train[target])
    assert abs(auc(models[0]) - auc(pooled)) < 0.01
    alone = plain(models[0])
    assert b"quorate" not in pickle.dumps(alone)
    np.testing.assert_array_equal(
        alone.decision_function(test[numbers]), models[0].decision_function(test[numbers])
    )


def test_networks_are_averaged_too():
    rng = np.random.default_rng(0)
    rows = rng.normal(size=(300, 4))
    labels = (rows[:, 0] * rows[:, 1] > 0).astype(int)
    with quorate.local(parties=2) as q:
        job = q.create(quorate.Average(dim=100, rounds=3, parties=2))

        def bank(party):
            mine = party.open(job)
            network = MLPClassifier(hidden_layer_sizes=(8,), random_state=party.index)
            return Federated(network, mine, classes=[0, 1]).fit(
                rows[party.index :: 2], labels[party.index :: 2]
            )

        one, two = (model.estimator_ for model in q.run(bank))
    for mine, other in zip(one.coefs_ + one.intercepts_, two.coefs_ + two.intercepts_, strict=True):
        np.testing.assert_array_equal(mine, other)


def test_banks_with_different_classes_get_an_error():
    rows = np.random.default_rng(0).normal(size=(40, 2))
    with quorate.local(parties=2) as q:
        job = q.create(quorate.Average(dim=10, rounds=2, parties=2))

        def bank(party):
            first = party.index
            model = Federated(SGDClassifier(), party.open(job), classes=[first, first + 1])
            with pytest.raises(ValueError, match=f"different names.*classes={first},{first + 1}"):
                model.fit(rows, first + (rows[:, 0] > 0))

        q.run(bank)


def test_unsupported_estimators_are_rejected_before_the_first_round():
    rows = np.random.default_rng(0).normal(size=(40, 2))
    with quorate.local(parties=2) as q:
        job = q.parties[0].open(q.create(quorate.Average(dim=10, rounds=2, parties=2)))
        for estimator, why in [
            (LogisticRegression(), "no partial_fit"),
            (MiniBatchKMeans(), "neither a classifier nor a regressor"),
            (SGDOneClassSVM(), "neither a classifier nor a regressor"),
            (GaussianNB(), "no coef_"),
            (OneVsRestClassifier(SGDClassifier()), "no coef_"),
        ]:
            with pytest.raises(TypeError, match=f"{type(estimator).__name__}, because .*{why}"):
                Federated(estimator, job, classes=[0, 1]).fit(rows, (rows[:, 0] > 0).astype(int))
        assert job.next_round == 0


def test_a_trained_model_scores_the_same_in_scikit_learn():
    rng = np.random.default_rng(1)
    rows = pd.DataFrame(
        {
            "amount": rng.lognormal(3, 1, 900),
            "country": rng.choice(["de", "fr", "it"], 900),
            "branch": rng.integers(1, 4, 900),
        }
    )
    rows["fraud"] = ((rows["amount"] > 25) ^ (rows["country"] == "it")).map(
        {True: "yes", False: "no"}
    )
    schema = quorate.Schema.infer(rows, "fraud", categorical=["branch"], exact=True)
    with quorate.local(parties=2) as q:
        job = q.create(quorate.Train(schema, parties=2, rounds=2, exact=True))
        model = q.run(lambda party: party.open(job).fit(rows.iloc[party.index :: 2]))[0]
    pipeline = model.to_sklearn()
    with pytest.raises(TypeError, match="country is not numeric"):
        pipeline.predict(np.ones((1, 3)))
    asked = pd.DataFrame(
        {"amount": [5.0, 900.0, 1e9], "country": ["fr", "it", "xx"], "branch": [1, 3, 2]}
    )
    w = dict(zip(model.document["columns"], model.document["weights"][0], strict=True))
    mean, std = model.document["numeric"]["amount"]
    high = model.document["range"]["amount"][1]
    for row, (amount, level) in enumerate([(5.0, "fr"), (900.0, "it"), (high, "(other)")]):
        branch = asked["branch"][row]
        score = w["amount"] * (amount - mean) / std + w[f"country={level}"] + w[f"branch={branch}"]
        score += model.document["bias"][0]
        assert pipeline.decision_function(asked)[row] == pytest.approx(score, abs=1e-9)
    assert set(pipeline.predict(asked)) <= {"yes", "no"}


@pytest.mark.filterwarnings("ignore")
@pytest.mark.parametrize("labels", [["2", "10"], ["low", "mid", "high"]], ids=str)
def test_a_private_model_scores_the_same_in_scikit_learn(labels):
    rng = np.random.default_rng(3)
    rows = pd.DataFrame(
        {"amount": rng.uniform(-3, 3, 1500), "country": rng.choice(["de", "fr"], 1500)}
    )
    rows["label"] = np.array(labels)[np.digitize(rows["amount"], [-1, 1][: len(labels) - 1])]
    schema = quorate.Schema.infer(rows, "label")
    with quorate.local(parties=3) as q:
        job = q.create(quorate.Train(schema, rounds=3, parties=3))
        model = q.run(lambda party: party.open(job).fit(rows.iloc[party.index :: 3]))[0]
    pipeline = model.to_sklearn()
    assert model.document["noise"] and pipeline.classes_.tolist() == sorted(labels)
    expected = model.scores(rows)[:, np.argsort(model.classes)]
    np.testing.assert_allclose(pipeline.predict_proba(rows), expected, atol=1e-9)


@pytest.mark.parametrize(
    "labels",
    [
        ["ok", "fraud"],
        [False, True],
        [True, False],
        [10, 2],
        [2.0, -1.0],
        ["10", "2"],
        ["low", "Mid", "high"],
        [10, 2, -1],
    ],
    ids=str,
)
def test_scorers_read_the_classes_of_every_estimator_correctly(labels):
    rng = np.random.default_rng(2)
    X = pd.DataFrame({"amount": rng.uniform(-3, 3, 900), "age": rng.normal(size=900)})
    is_binary = len(labels) == 2
    y = np.array(labels)[np.digitize(X["amount"], [0.5] if is_binary else [-1, 1])]
    table = X.assign(label=y)
    positive = str(labels[1]).lower().removesuffix(".0") if is_binary else None
    schema = quorate.Schema.infer(table, "label", positive=positive, exact=True)
    with quorate.local(parties=3) as q:
        boost = q.create(quorate.Boost(schema, trees=4, parties=3, sealed=True))
        train = q.create(quorate.Train(schema, rounds=4, parties=3, exact=True))
        average = q.create(quorate.Average(dim=20, rounds=3, parties=3))

        def bank(party):
            own = slice(party.index, None, 3)
            sgd = SGDClassifier(loss="log_loss", alpha=0.01, random_state=0)
            return [
                party.open(train).fit(table[own]),
                BoostedTrees(party.open(boost)).fit(X[own], y[own]),
                Federated(sgd, party.open(average), classes=labels).fit(X[own], y[own]),
            ]

        logistic, *models = q.run(bank)[0]
    loaded = quorate.Model(logistic.document).to_sklearn(text_labels=labels == ["10", "2"])
    for model in [*models, logistic.to_sklearn(), loaded]:
        assert model.classes_.tolist() == sorted(labels)
        assert get_scorer("roc_auc" if is_binary else "roc_auc_ovr")(model, X, y) > 0.85
        assert get_scorer("neg_log_loss")(model, X, y) > -np.log(len(labels))
        assert get_scorer("accuracy")(model, X, y) > 0.65


def test_a_plain_estimator_rejects_reordered_columns():
    X = pd.DataFrame(np.random.default_rng(0).normal(size=(50, 2)), columns=["a", "b"])
    model = Federated(SGDRegressor(random_state=0)).fit(X, X["a"])
    np.testing.assert_array_equal(plain(model).predict(X), model.predict(X))
    with pytest.raises(ValueError, match="same order"):
        plain(model).predict(X[["b", "a"]])


def test_the_scaler_warns_about_a_single_clipped_value():
    table = pd.DataFrame({"amount": np.arange(200) / 2, "fraud": [0, 1] * 100})
    schema = quorate.Schema.infer(table, "fraud", exact=True)
    table.loc[0, "amount"] = 1e9
    with pytest.warns(UserWarning, match="column amount: 1 of 200 values"):
        StandardScaler(None, schema).fit(table[["amount"]])


def test_a_second_fit_on_a_used_job_fails_instead_of_returning_an_unrelated_model():
    X = pd.DataFrame(np.random.default_rng(0).normal(size=(300, 2)), columns=["a", "b"])
    y = (X["a"] > 0).astype(int)
    schema = quorate.Schema.infer(X.assign(y=y), "y", exact=True)
    with quorate.local(parties=3) as q:
        boost = q.create(quorate.Boost(schema, trees=2, depth=2, parties=3, sealed=True))
        average = q.create(quorate.Average(dim=3, rounds=2, parties=3))

        def bank(party):
            own = X[party.index :: 3], y[party.index :: 3]
            linear = Federated(SGDRegressor(random_state=0), party.open(average))
            return BoostedTrees(party.open(boost)).fit(*own), linear.fit(*own)

        trees, linear = q.run(bank)[0]
        assert (clone(trees).fit(X[::3], y[::3]).predict_proba(X) == trees.predict_proba(X)).all()
        for rows, labels in [(X[::3], 1 - y[::3]), (X[::6], y[::6]), (-X[::3], y[::3])]:
            with pytest.raises(ValueError, match="new Boost job"):
                clone(trees).fit(rows, labels)
        with pytest.raises(ValueError, match="no rounds left"):
            clone(linear).fit(X[::3], y[::3])


def test_copies_of_the_scaler_keep_its_output_format_and_scaling_can_be_undone():
    X = pd.DataFrame(np.random.default_rng(0).normal(5, 2, size=(50, 2)), columns=["a", "b"])
    scaler = StandardScaler().set_output(transform="pandas").fit(X)
    for other in (clone(scaler).fit(X), plain(scaler)):
        pd.testing.assert_frame_equal(other.transform(X), scaler.transform(X))
    np.testing.assert_allclose(scaler.inverse_transform(scaler.transform(X)), X)

"""A call on a bank's own model returns what was asked for, or tells the bank why it cannot."""

import warnings
from dataclasses import make_dataclass
from fractions import Fraction

import ml_dtypes
import numpy as np
import pandas as pd
import pytest
from sklearn.base import BaseEstimator, RegressorMixin

import quorate_client as quorate
from quorate_client.arrays import describe_layout, flatten
from quorate_client.sklearn import Federated


@pytest.fixture(scope="module")
def q():
    with quorate.local(parties=3, allow_repeats=True) as services:
        yield services


def test_new_values_never_get_an_old_mean(q):
    created = q.create(quorate.Average(dim=2, rounds=9, parties=3))
    jobs = [party.open(created) for party in q.parties]
    q.run(lambda party: [jobs[party.index].average([value]) for value in (1.0, 2.0, 1.0)])
    for values, weight in [([2.0], 1), ([1.0], 2), ([1.0, 0.0], 1), ({"w": [1.0]}, 1)]:
        with pytest.raises(quorate.JobEnded, match=r"not averaged: .* 3 of 9 rounds") as ended:
            jobs[0].average(values, weight)
        assert ended.value.code == "DONE"
    with pytest.warns(UserWarning, match="the last round's mean again"):
        assert jobs[0].average([1.0]).tolist() == [1.0]
    with pytest.raises(quorate.Error, match=r"\[average\] of the parties' own vectors"):
        q.aggregator.dossier(created)


def test_the_round_number_prevents_an_early_end(q):
    created = q.create(quorate.Average(dim=2, rounds=3, parties=3))

    def bank(party):
        job = party.open(created)
        return [job.average([1.0, float(job.next_round)]).tolist() for _ in range(3)]

    assert q.run(bank) == [[[1, 0], [1, 1], [1, 2]]] * 3


class Swinging(RegressorMixin, BaseEstimator):
    def partial_fit(self, X, y):
        self.coef_ = -getattr(self, "coef_", -np.ones(1))


def test_an_estimator_whose_weights_recur_keeps_the_last_mean(q):
    created = q.create(quorate.Average(dim=1, rounds=6, parties=3))
    with pytest.warns(UserWarning, match="stopped after round 3 of 6"):
        models = q.run(lambda party: Federated(Swinging(), party.open(created)).fit([[0]], [0]))
    assert [model.estimator_.coef_.tolist() for model in models] == [[1.0]] * 3


@pytest.mark.parametrize(
    ("value", "words"), [(3.0, "6.0 times as long as privacy.clip"), (65.0, "65 is beyond clip")]
)
def test_a_party_warns_of_clipping(q, value, words):
    privacy = {"data_set": "d", "epsilon": 1e4, "noise_multiplier": 1, "unit": "party", "clip": 1}
    created = q.create(quorate.Average(dim=4, parties=3, max_rows=1, privacy=privacy))
    with pytest.warns(UserWarning) as said:
        q.run(lambda party: party.open(created).average([0.5 if party.index else value] * 4))
    assert sum(words in str(one.message) for one in said) == 1


def test_a_party_that_no_sum_includes_is_refused():
    with quorate.local(parties=3) as q:
        created = q.create(
            quorate.Sum(
                dim=1, max_abs=9, rounds=2, parties=3, quorum=2, straggler_grace_seconds=0.1
            )
        )
        late = q.parties.pop()
        q.run(lambda party: party.open(created).sum([1]))
        with late:
            assert late.open(created).sum([5]).values.tolist() == [2]
            q.run(lambda party: party.open(created).sum([2]))
            with pytest.raises(quorate.Refused, match="none of its sums") as refused:
                late.open(created).sum([6])
    assert refused.value.code == "PARTY_LEFT"


@pytest.mark.parametrize("name", ["bfloat16", "float8_e4m3fn", "float8_e5m2", "float4_e2m1fn"])
def test_the_floats_of_other_libraries_are_averaged(name):
    kind = getattr(ml_dtypes, name)
    values = {"w": np.full(2, 1.5, kind), "n": np.ones(1, ml_dtypes.int4), "m": np.uint64(7)}
    vector, rebuild = flatten(values)
    assert (vector.tolist(), describe_layout(values)) == ([1.5, 1.5], "'w'[(2,)]")
    doubled = rebuild(2 * vector)
    assert (doubled["w"].dtype, doubled["w"].tolist()) == (kind, [3, 3])
    assert doubled["n"] is values["n"] and doubled["m"] is values["m"]


@pytest.mark.parametrize(
    "hidden",
    [
        np.zeros(2, "V2"),
        np.array([None, ml_dtypes.bfloat16(1)], dtype=object),
        Fraction(1, 2),
        {0.5},
        make_dataclass("Layer", ["w"])(np.ones(2)),
    ],
)
def test_numbers_that_cannot_be_averaged_are_rejected(hidden):
    with pytest.raises(TypeError, match="not averaged"):
        flatten([np.ones(1), hidden])


def test_a_first_table_after_an_average_trains_a_pipeline_that_takes_arrays():
    rng = np.random.default_rng(0)
    table = pd.DataFrame({"amount": rng.uniform(0, 100, 900), "age": rng.uniform(18, 90, 900)})
    table["fraud"] = (table.amount + rng.normal(0, 15, 900) > 80).astype(int)
    with quorate.local(parties=3) as q, warnings.catch_warnings(record=True) as said:
        warnings.simplefilter("always")
        services = {"aggregator": q.aggregator_url, "authorities": q.authority_urls}
        for index, old in enumerate(q.parties):
            q.parties[index] = quorate.Party(old.store, name=old.name, seen_alone=False, **services)
            q.parties[index].index = index
        created = q.create(quorate.Average(dim=1, parties=3))
        q.run(lambda party: party.open(created).average([1.0]))
        created = q.create(
            quorate.Train(
                quorate.Schema.infer(table, "fraud", exact=True), parties=3, rounds=2, exact=True
            )
        )
        model = q.run(lambda party: party.open(created).fit(table.iloc[party.index :: 3]))[0]
    assert [one.message for one in said if "earlier table" in str(one.message)] == []
    pipeline, frame = model.to_sklearn(), table[["amount", "age"]]
    assert (pipeline.n_features_in_, list(pipeline.feature_names_in_)) == (2, ["amount", "age"])
    assert (pipeline.predict_proba(frame.to_numpy()) == pipeline.predict_proba(frame)).all()
    with pytest.raises(ValueError, match="takes rows of amount, age"):
        pipeline.predict(table.to_numpy())

"""Arrays and columns are matched by name."""

from collections import namedtuple
from dataclasses import replace

import numpy as np
import pandas as pd
import polars as pl
import pyarrow as pa
import pytest
from sklearn.linear_model import SGDClassifier
from sklearn.neural_network import MLPClassifier

import quorate_client as quorate
from quorate_client.arrays import flatten, to_array
from quorate_client.frames import _column, to_frame
from quorate_client.sklearn import Federated

W, B = np.array([1.0, 2.0]), np.array([5.0, 7.0])


@pytest.fixture(scope="module")
def q():
    with quorate.local(parties=3) as services:
        yield services


def test_a_weight_may_be_a_whole_float(q):
    job = q.create(quorate.Average(dim=2, parties=3))

    def take_part(party):
        joined = party.open(job)
        with pytest.raises(ValueError, match=r"weight is 0\.4, but must be a whole number"):
            joined.average(W, weight=0.4)
        rows = np.float64(200 if party.index else 400)
        return joined.average(W * party.index, weight=rows)

    assert q.run(take_part)[0].tolist() == [0.75, 1.5]


def test_a_mean_matches_arrays_by_name_and_keeps_each_order(q):
    job = q.create(quorate.Average(dim=4, parties=3))
    models = [{"w": W, "b": B}, {"b": 4 * B, "w": 4 * W}, {"w": W, "b": B}]
    means = q.run(lambda party: party.open(job).average(models[party.index]))
    for mean, model in zip(means, models, strict=True):
        assert list(mean) == list(model)
        assert (mean["w"].tolist(), mean["b"].tolist()) == ([2.0, 4.0], [10.0, 14.0])
    assert q.parties[1].open(job).latest(models[1])["b"].tolist() == [10.0, 14.0]


@pytest.mark.parametrize(
    "other",
    [{"v": W, "b": B}, {"w": W.reshape(2, 1), "b": B}, np.concatenate([B, W])],
    ids=["name", "shape", "flat"],
)
def test_other_names_or_shapes_are_an_error_at_every_party_with_an_exact_dim(other):
    with quorate.local(parties=3) as q:
        job = q.create(quorate.Average(dim=4, parties=3))

        def bank(party):
            values, weight = ({"w": W, "b": B}, 1_000_000) if party.index else (other, 1)
            with pytest.raises(ValueError, match="different names"):
                party.open(job).average(values, weight)

        q.run(bank)


def test_a_sum_matches_labels_and_rejects_other_labels(q):
    job, wrong = (q.create(quorate.Sum(dim=3, max_abs=100, parties=3)) for _ in range(2))
    totals = pd.Series({"c": 1, "a": 10, "b": 30})
    orders = [["c", "a", "b"], ["a", "b", "c"], ["b", "c", "a"]]
    sums = q.run(lambda party: party.open(job).sum(totals[orders[party.index]]))
    assert [one.values.tolist() for one in sums] == [[3, 30, 90], [30, 90, 3], [90, 3, 30]]

    def bank(party):
        with pytest.raises(ValueError, match="different names"):
            party.open(wrong).sum(pd.Series({"a": 2, "b": 3, "c" if party.index else "d": 4}))

    q.run(bank)


def test_sorting_does_not_hide_a_repeated_vector(q):
    spec = quorate.Sum(dim=2, max_abs=100, parties=3)
    first, second = q.create(spec), q.create(replace(spec, match_names=False))
    values = [pd.Series({"z": 41 + index, "a": 17}) for index in range(3)]
    q.run(lambda party: party.open(first).sum(values[party.index]))

    def bank(party):
        own = values[0] if party.index == 0 else values[party.index] + 9
        with pytest.raises(quorate.Repeated if party.index == 0 else quorate.Error):
            party.open(second).sum(own)
        if party.index == 0:
            q.aggregator.cancel(second)

    q.run(bank)


@pytest.mark.parametrize("estimator", [SGDClassifier(random_state=0), MLPClassifier((3,))])
def test_federated_matches_columns_by_name(estimator):
    table = pd.DataFrame(np.random.default_rng(0).normal(size=(90, 3)), columns=["c", "a", "b"])
    orders = [["c", "a", "b"], ["a", "b", "c"], ["b", "c", "a"]]
    with quorate.local(parties=3) as q:
        job = q.create(quorate.Average(dim=16, rounds=3, parties=3))

        def bank(party):
            own = table[orders[party.index]]
            rows = own.iloc[party.index :: 3]
            model = Federated(estimator, party.open(job), classes=[False, True])
            model.fit(rows, rows["c"] > 0)
            return getattr(model, "predict_proba", None) or model.decision_function, own

        scores = [score(own) for score, own in q.run(bank)]
    assert np.allclose(scores[0], scores[1]) and np.allclose(scores[0], scores[2])


def test_arguments_become_the_keys_of_a_job_file():
    mean = quorate.Average(dim=1, parties=3, round_timeout_seconds=8, modulus_bits=32)
    assert (mean.to_dict()["round_timeout_seconds"], mean.to_dict()["modulus_bits"]) == (8, 32)
    assert mean.clip == 64.0
    assert replace(mean, round_timeout_seconds=9).round_timeout_seconds == 9


@pytest.mark.parametrize("make", [pl.DataFrame, pa.table, pa.record_batch])
def test_columns_of_other_frames_are_matched_by_name(make):
    with quorate.local(parties=3) as q:
        mean = q.create(quorate.Average(dim=4, parties=3))
        total, wrong = (q.create(quorate.Sum(dim=2, max_abs=100, parties=3)) for _ in range(2))

        def bank(party):
            names = ["ba", "ab", "ba"][party.index]
            frame = pd.DataFrame if party.index == 2 else make
            real, whole = {"a": W, "b": B}, {"a": [1], "b": [30]}
            found = party.open(mean).average(frame({name: real[name] for name in names}))
            assert found.T.tolist() == [real[name].tolist() for name in names]
            found = party.open(total).sum(frame({name: whole[name] for name in names}))
            assert found.values.tolist() == [[3 * whole[name][0] for name in names]]
            with pytest.raises(ValueError, match="different names"):
                party.open(wrong).sum(make({"a": [7], "b" if party.index else "c": [8]}))

        q.run(bank)


def test_a_named_tuple_is_matched_by_name():
    model = namedtuple("Weights", "w b")(W, B)
    vector, rebuild = flatten(model, by_name=True)
    assert vector.tolist() == [*B, *W] and rebuild(2 * vector).w.tolist() == [2.0, 4.0]


@pytest.mark.parametrize(
    "values",
    [
        np.zeros(2, dtype=[("a", float), ("b", float)]),
        pl.Series([{"a": 1.0, "b": 2.0}]),
        pa.array([{"a": 1.0, "b": 2.0}]),
        pl.LazyFrame({"a": W}),
        np.ma.array(W, mask=[True, False]),
        {"w": W}.values(),
        iter([W]),
    ],
    ids=lambda values: type(values).__name__,
)
def test_containers_that_would_lose_names_or_numbers_are_rejected(values):
    with pytest.raises(TypeError):
        flatten({"w": W, "other": values})
    with pytest.raises(TypeError):
        to_array(values)


def test_a_sum_rejects_a_list_of_labelled_rows(q):
    job = q.parties[0].open(q.create(quorate.Sum(dim=2, max_abs=100, parties=3)))
    with pytest.raises(TypeError, match="cannot be matched"):
        job.sum([pd.Series({"b": 1, "a": 2})])


def test_a_table_keeps_masks_and_rejects_misaligned_series():
    np.testing.assert_array_equal(_column(np.ma.array(W, mask=[True, False])), [np.nan, 2.0])
    with pytest.raises(ValueError, match="different orders"):
        to_frame({"w": pd.Series(W), "b": pd.Series(B, index=[1, 0])})

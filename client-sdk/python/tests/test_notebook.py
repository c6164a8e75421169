"""What people do in a notebook: cells that run again or are interrupted, and results as the last line."""

import dataclasses
import inspect
import pickle
import subprocess
import sys
import threading

import numpy as np
import pandas as pd
import pytest
from sklearn.linear_model import SGDClassifier
from sklearn.pipeline import make_pipeline

import quorate_client as quorate
from quorate_client.sklearn import BoostedTrees, Federated, StandardScaler

COLUMNS = ["amount", "age"]


@pytest.fixture(scope="module")
def table():
    rng = np.random.default_rng(0)
    found = pd.DataFrame({"amount": rng.lognormal(3, 1, 600), "age": rng.integers(18, 90, 600)})
    return found.assign(fraud=(found["amount"] > 30).astype(int))


def test_services_start_without_a_block_and_a_cell_runs_twice():
    q = quorate.local(parties=3, allow_repeats=True)
    try:
        for _ in range(2):
            job = q.create(quorate.Sum(dim=1, max_abs=9, parties=3))
            sums = q.run(lambda party, job=job: party.open(job).sum([party.index]))
            assert sums[0].values.tolist() == [3]
    finally:
        q.close()


def test_other_values_after_an_interrupt_are_not_dropped_silently():
    with quorate.local(parties=3) as q:
        job = q.create(quorate.Sum(dim=1, max_abs=1000, parties=3))
        mine = q.parties[0].open(job)
        assert mine.next_round == 0
        ended = threading.Event()

        def interrupt():
            while not ended.wait(0.2):
                q.parties[0].interrupt()

        stopper = threading.Thread(target=interrupt)
        stopper.start()
        with pytest.raises(InterruptedError):
            mine.sum([600])
        ended.set()
        stopper.join()
        with pytest.warns(UserWarning, match="these are not used"):
            sums = q.run(lambda party: party.open(job).sum([party.index or 60]))
        assert sums[0].values.tolist() == [603]


def test_a_tilde_is_the_home_directory(tmp_path, monkeypatch):
    monkeypatch.setenv("HOME", str(tmp_path))
    monkeypatch.chdir(tmp_path)
    with quorate.local(parties=0) as q:
        services = {"aggregator": q.aggregator_url, "authorities": q.authority_urls}
        quorate.Party("~/bank-7", name="bank-7", **services).close()
    assert [path.name for path in tmp_path.iterdir()] == ["bank-7"]


def test_the_default_clip_is_wide_and_fits_the_ring():
    assert quorate.Average(dim=1, parties=3).clip == 4096
    with quorate.local(parties=0) as q:
        for parties in (3, 63, 64, 128, 1000):
            assert len(q.create(quorate.Average(dim=1, parties=parties))) == 64


def test_the_help_of_every_job_names_its_arguments():
    general = {field.name for field in dataclasses.fields(quorate.JobSpec)}
    for spec in quorate.JobSpec.__subclasses__():
        for name in {field.name for field in dataclasses.fields(spec)} - general:
            assert f"{name}: " in inspect.getdoc(spec), (spec, name)


def test_results_are_short_and_estimators_keep_conventions(table):
    schema = quorate.Schema.infer(table, "fraud", exact=True)
    with quorate.local(parties=3) as q:

        def ask(spec, call):
            job = q.create(spec)
            return q.run(lambda party: call(party.open(job), table.iloc[party.index :: 3]))[0]

        def scaled(job, own):
            learner = Federated(SGDClassifier(random_state=0), job, classes=[0, 1])
            model = make_pipeline(StandardScaler(job, schema), learner)
            return model.fit(own[COLUMNS], own["fraud"])

        def grown(job, own):
            return BoostedTrees(job).fit(own[COLUMNS], own["fraud"])

        stats = ask(quorate.Stats(schema, by=[["fraud"]], parties=3, exact=True), quorate.Job.stats)
        trees = ask(quorate.Boost(schema, trees=2, depth=2, parties=3, sealed=True), grown)
        found = ask(quorate.Evaluate(trees.model_, parties=3, exact=True), quorate.Job.evaluate)
        model = ask(quorate.Average(dim=10, rounds=3, parties=3), scaled)
        with pytest.raises(TypeError, match="plain"):
            pickle.dumps(model)
    shown = [(stats, "600 rows"), (stats.counts, "fraud"), (trees.model_, "boost"), (found, "auc")]
    for result, word in shown:
        assert word in repr(result) and len(repr(result)) < 1000
    scaler = model[:-1].set_output(transform="pandas")
    assert list(scaler.transform(table[COLUMNS]).columns) == COLUMNS
    assert list(trees.feature_names_in_) == COLUMNS
    assert (trees.predict_proba(table[COLUMNS].to_numpy()) == trees.predict_proba(table)).all()
    with pytest.warns(UserWarning, match="another unit"):
        StandardScaler(None, schema).fit(table[COLUMNS] * [1000, 1])


def test_a_training_continues_and_explains_its_scores(table):
    schema = quorate.Schema.infer(table, "fraud", exact=True)
    with quorate.local(parties=3) as q:

        def fit(spec):
            job = q.create(spec)
            return q.run(lambda party: party.open(job).fit(table.iloc[party.index :: 3]))[0]

        first = fit(quorate.Boost(schema, trees=2, depth=2, parties=3, exact=True))
        second = fit(quorate.Continue(first, rounds=3, parties=3, exact=True))
    assert second.to_xgboost().num_boosted_rounds() == 5
    assert second.document["origin"]["model"]["job"] == first.document["job"]
    odds = sum(second.contributions(table).values())
    assert np.allclose(1 / (1 + np.exp(-odds)), second.scores(table)[:, 1], atol=1e-6)
    assert all(text.startswith("amount") for text in second.reasons(table, 1))
    inferred = quorate.Schema.infer(
        table[["amount"]].assign(y=np.arange(len(table)) % 2), "y", exact=True
    )
    own = quorate.Schema({**inferred.fields, "rename": {"Betrag": "amount"}})
    renamed = table.rename(columns={"amount": "Betrag"})
    assert (second.scores(renamed, schema=own) == second.scores(table)).all()
    assert second.reasons(renamed, 1, schema=own) == second.reasons(table, 1)


ONES = np.ones(2)


@pytest.mark.parametrize(
    "other",
    [
        {"b": ONES, "w": ONES},
        {"v": ONES, "b": ONES},
        {"w": np.ones(1), "b": ONES},
        {"w": [1, 1], "b": ONES},
    ],
    ids=["order", "name", "shape", "type"],
)
def test_arrays_that_do_not_belong_together_give_no_mean(other):
    with quorate.local(parties=3) as q:
        job = q.create(quorate.Average(dim=8, parties=3, match_names=False))

        def bank(party):
            with pytest.raises(ValueError, match="worthless"):
                party.open(job).average({"w": ONES, "b": ONES} if party.index else other)

        q.run(bank)


def test_numbers_are_neither_skipped_nor_wrapped():
    with quorate.local(parties=3) as q:
        job = q.parties[0].open(q.create(quorate.Average(dim=8, parties=3)))
        with pytest.raises(TypeError, match="not averaged"):
            job.average([ONES, pd.DataFrame({"a": [1.5], "b": [2.5]}, dtype="Float64")])
        total = q.create(quorate.Sum(dim=1, max_abs=1000, parties=3))
        with pytest.raises(quorate.JobEnded):
            q.run(lambda party: party.open(total).sum(np.array([2**64 - 5], dtype=np.uint64)))


def test_a_bank_without_a_case_keeps_the_type_of_its_labels(table):
    tables = [table[table["fraud"] == 0].iloc[:200], table.iloc[200:400], table.iloc[400:]]
    with quorate.local(parties=3) as q:
        job = q.create(
            quorate.Boost(
                quorate.Schema.infer(table, "fraud", exact=True), trees=1, parties=3, sealed=True
            )
        )

        def bank(party):
            own = tables[party.index]
            return BoostedTrees(party.open(job)).fit(own[COLUMNS], own["fraud"]).classes_.tolist()

        assert q.run(bank) == [[0, 1]] * 3


def test_an_interrupt_of_the_process_group_leaves_the_local_services_running():
    script = """
import os, signal, time
import quorate_client as quorate

signal.signal(signal.SIGINT, signal.default_int_handler)
with quorate.local(parties=3) as q:
    try:
        os.killpg(0, signal.SIGINT)
        time.sleep(60)
    except KeyboardInterrupt:
        job = q.create(quorate.Sum(dim=1, max_abs=9, parties=3))
        print(q.run(lambda party: party.open(job).sum([party.index]))[0].values)
"""
    line = [sys.executable, "-c", script]
    done = subprocess.run(line, capture_output=True, text=True, timeout=120, start_new_session=True)
    assert done.stdout == "[3]\n", done.stderr

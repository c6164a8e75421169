"""A call succeeds only if its result rests on the caller's rows, and a bad model replaces no good one."""

import pickle

import numpy as np
import pandas as pd
import pytest

import quorate_client as quorate


def make_table(seed, is_reversed=False):
    rng = np.random.default_rng(seed)
    amount = rng.integers(0, 1000, 600)
    is_fraud = rng.random(600) < np.where(amount > 850, 0.5, 0.02)
    return pd.DataFrame({"amount": amount, "fraud": (is_fraud != is_reversed).astype(int)})


def test_reversed_labels_stop_their_party_or_keep_the_good_model(tmp_path):
    schema, path = quorate.Schema.infer(make_table(0), "fraud", exact=True), tmp_path / "model.json"
    with quorate.local(parties=3) as q:

        def create():
            return q.create(
                quorate.Train(schema, model="logistic", rounds=5, parties=3, exact=True)
            )

        def train(tables):
            job = create()
            model = q.run(lambda party: party.open(job).fit(tables[party.index]))[0]
            assert q.aggregator.wait(job)["outcome"]["status"] == "done"
            return model

        train([make_table(seed) for seed in (1, 2, 3)]).save(path)
        good = train([make_table(seed) for seed in (4, 5, 6)])
        good.save(path)
        with pytest.warns(UserWarning):
            ruined = train([make_table(7), make_table(8), make_table(9, True)])
        with pytest.raises(quorate.WorseModel, match=r"model\.json is unchanged"):
            ruined.save(path)
        assert quorate.Model.read(path) == good
        assert quorate.Model.read(tmp_path / f"model-{ruined.document['job'][:8]}.json") == ruined
        assert vars(pickle.loads(pickle.dumps(ruined))).keys() == {
            "document",
            "covers",
            "max_unusable_share",
        }

        job = create()
        with pytest.raises(quorate.Refused, match="mostly_positive"):
            q.parties[2].open(job).fit(make_table(9, True), schema=schema)
        job = create()
        q.aggregator.cancel(job)
        with pytest.raises(quorate.JobEnded) as ended:
            q.aggregator.wait(job)
        assert ended.value.code == "CANCELLED"

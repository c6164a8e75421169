"""The choice between private, sealed and exact trees."""

import warnings
from dataclasses import replace

import numpy as np
import pandas as pd
import pytest

import quorate_client as quorate

SEALED_EDITION = 8
RNG = np.random.default_rng(0)
ROWS = pd.DataFrame({"a": RNG.normal(size=1500)}).assign(y=lambda rows: (rows["a"] > 0) * 1)
SCHEMA = quorate.Schema.infer(ROWS, "y", exact=True)


def train(q, spec):
    """Returns the model, the settings of its trees, and the warnings of the job's creation."""
    with warnings.catch_warnings(record=True) as caught:
        warnings.simplefilter("always")
        job = q.create(spec)
    model = q.run(lambda party: party.open(job).fit(ROWS.iloc[party.index :: 3]))[0]
    return model, model.document["workload"]["boost"], [str(one.message) for one in caught]


def write_file(path, general):
    path.write_text(
        f'title = "t"\nmax_parties = 3\n{general}\n[boost]\ntrees = 2\n[boost.schema]\ntarget = "y"\n'
        'classes = ["0", "1"]\ncolumns = [{ name = "a", kind.numeric = { offset = 0.0, scale_log2 = 3 } }]'
    )
    return path


def test_sealed_trees_have_their_defaults_and_arguments_win(tmp_path):
    spec = quorate.Boost(SCHEMA, trees=2, parties=3, sealed=True)
    with quorate.local(parties=3) as q:
        _, defaults, said = train(q, write_file(tmp_path / "new.toml", "format = 2\nsealed = true"))
        assert (defaults["edition"], said) == (SEALED_EDITION, [])
        keys = ["edition", "trees", "depth", "l2", "gamma", "min_rows", "column_share"]
        expected = {key: defaults[key] for key in keys}
        model, trees, said = train(q, spec)
        assert ({key: trees[key] for key in keys}, said) == (expected, [])
        # These are the defaults of exact trees.
        _, trees, _ = train(q, replace(spec, depth=6, options={"l2": 10.0}))
        assert {key: trees[key] for key in keys} == expected | {"depth": 6, "l2": 10.0}
        with pytest.raises(quorate.Refused, match=r"rebuild frauds\. In Python: sealed=True"):
            q.create(quorate.Continue(model, rounds=1, parties=3))
        _, trees, said = train(q, quorate.Continue(model, rounds=1, parties=3, sealed=True))
        assert (trees["edition"], trees["trees"], said) == (SEALED_EDITION, 3, [])

        _, trees, _ = train(q, replace(spec, sealed=False, exact=True))
        assert (trees["edition"], trees["depth"], trees["gamma"]) == (3, 6, 1.0)
        _, trees, said = train(q, write_file(tmp_path / "plain.toml", "sealed = true"))
        assert ({key: trees[key] for key in keys}, said) == (expected, [])

        ranges = {"trees": [2, 3]}
        job = q.create(
            quorate.Tune(spec, tries=4, parties=3, exact=True, options={"ranges": ranges})
        )
        tuned = q.run(lambda party: party.open(job).tune(ROWS.iloc[party.index :: 3]))[0]
        _, trees, _ = train(q, tuned.job)
        assert {key: trees[key] for key in keys} == expected | {"trees": tuned.best["trees"]}


def test_one_authority_gives_exact_trees_only_by_name():
    spec = quorate.Boost(SCHEMA, trees=2, parties=3)
    with quorate.local(parties=3, authorities=1) as q:
        for kind, stronger in [("private", spec), ("sealed", replace(spec, sealed=True))]:
            why = (
                f"cannot train {kind} trees; .*two authorities.*single rows. In Python: exact=True"
            )
            with pytest.raises(quorate.Refused, match=why) as failure:
                q.create(stronger)
            assert failure.value.code == "BAD_MANIFEST"
        assert q.aggregator.jobs() == []
        _, trees, _ = train(q, replace(spec, exact=True))
        assert (trees["edition"], trees["depth"], trees["gamma"]) == (3, 6, 1.0)


def test_epsilon_gives_private_rules_that_continue_also_from_a_file(tmp_path):
    spec = quorate.Boost(SCHEMA, trees=2, depth=2, epsilon=4, data_set="year", parties=3)
    with quorate.local(parties=3) as q:
        model, trees, said = train(q, spec)
        assert (trees["edition"], trees["learning_rate"], trees["l2"], said) == (10, 0.3, 1.0, [])
        model, trees, _ = train(q, quorate.Continue(model, epsilon=1, parties=3))
        assert (trees["trees"], model.document["noise"]["data_set"]) == (18, "year")
        assert train(q, write_file(tmp_path / "plain.toml", ""))[1]["edition"] == 10
        privacy = 'privacy = { data_set = "file", epsilon = 1.0 }'
        assert train(q, write_file(tmp_path / "job.toml", privacy))[1]["edition"] == 10
        drawn = replace(spec, options={"splits": "random"})
        with pytest.raises(quorate.Refused, match="cannot train private trees; remove splits"):
            q.create(drawn)
        with pytest.raises(quorate.Refused, match="remove shared_noise"):
            q.create(replace(spec, shared_noise=True))


def test_a_party_limits_its_sealed_trainings(tmp_path):
    with quorate.local(parties=3) as q:
        job = q.create(quorate.Boost(SCHEMA, trees=201, parties=3, sealed=True))
        urls = [one["url"] for one in q.aggregator._ask("GET", "/v1/aggregator")["authorities"]]
        services = {"aggregator": q.aggregator._url, "authorities": urls}
        party = quorate.Party(tmp_path, name="strict", **services)
        party.decide(sealed=True, schema=SCHEMA, trainings=1)
        with pytest.raises(quorate.Error, match="counts as 2") as failure:
            party.open(job).fit(ROWS)
        assert failure.value.code == "BUDGET_SPENT"

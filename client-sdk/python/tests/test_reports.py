"""Cards, dossiers, results and schema files match those of the command line."""

import json
import subprocess

import numpy as np
import pandas as pd
import pytest

import quorate_client as quorate
from quorate_client import binary

pytestmark = pytest.mark.filterwarnings("ignore")


def command(*arguments):
    line = [binary.path(), *map(str, arguments)]
    return subprocess.run(line, check=True, capture_output=True, encoding="utf-8").stdout


def sample(seed):
    rng = np.random.default_rng(seed)
    table = pd.DataFrame(rng.normal(size=(1200, 5)).round(2), columns=list("abcde"))
    return table.assign(fraud=(table["a"] + rng.normal(size=1200) > 1).astype(int))


def train(q, spec, rows):
    job = q.create(spec)
    return q.run(lambda party: party.open(job).fit(rows.iloc[party.index :: 3]))[0]


@pytest.fixture(scope="module")
def q():
    with quorate.local(parties=3, allow_repeats=True) as services:
        yield services


@pytest.fixture(scope="module")
def schema():
    return quorate.Schema.infer(sample(0), "fraud", exact=True)


@pytest.fixture(scope="module")
def model(q, schema):
    spec = quorate.Boost(schema, trees=3, depth=2, parties=3, validation_fraction=0.3, sealed=True)
    return train(q, spec, sample(0))


def test_the_card_is_that_of_the_command(model, tmp_path):
    model.save(tmp_path / "model.json")
    card = model.card(tmp_path / "card.md")
    assert card.startswith("# Model card")
    assert card == command("card", tmp_path / "model.json") == (tmp_path / "card.md").read_text()
    with pytest.raises(quorate.Error, match="model") as failure:
        quorate.Model({}).card()
    assert failure.value.code == "CONFIG"


def test_the_dossier_is_that_of_the_command(q, model, tmp_path, monkeypatch):
    job, rows = q.create(quorate.Evaluate(model, parties=3, exact=True)), sample(1)
    evaluation = q.run(lambda party: party.open(job).evaluate(rows.iloc[party.index :: 3]))[0]
    assert evaluation.changes_since(model) == []
    jobs, page = (model.document["job"], job), tmp_path / "dossier.html"
    flags = ["--token", "-", "--json", "--purpose=- finds fraud"]
    expected = json.loads(binary.run("dossier", *jobs, *flags, stdin=q.token))
    monkeypatch.setenv("QUORATE_TOKEN", str(tmp_path / "missing.txt"))
    assert q.aggregator.dossier(*jobs, out=page, purpose="- finds fraud") == expected
    assert "- finds fraud" in page.read_text()
    with pytest.raises(quorate.Refused) as failure:
        q.aggregator.dossier("0" * 64)
    assert failure.value.code == "FORBIDDEN"


def test_the_program_gets_the_token_of_the_aggregator():
    with quorate.local(parties=3) as q:
        job = q.create(quorate.Sum(dim=1, max_abs=10, parties=3))
        q.run(lambda party: party.open(job).sum([party.index]))
        flags = ["--store", f"{q._folder.name}/aggregator", "--role", "creator"]
        other = command("token", "create", "analyst", *flags)
        assert quorate.Aggregator(q.aggregator_url, token=q.token).result(job)["sum"] == [3]
        with pytest.raises(quorate.Refused):
            quorate.Aggregator(q.aggregator_url, token=other).result(job)


def test_a_result_is_the_model_of_its_round(q, model):
    job, rows = model.document["job"], sample(1)
    assert (quorate.Model(q.aggregator.result(job)).scores(rows) == model.scores(rows)).all()
    assert q.aggregator.result(job, round=0)["round"] == 0


def test_unlearning_writes_a_job_or_a_model_and_warns(q, schema, model, tmp_path):
    # The authorities tell a creator nothing about consents.
    with pytest.warns(UserWarning, match="could not ask every authority"):
        found = q.aggregator.unlearn(
            model.document["job"], "party-2", out=tmp_path / "job.toml", retrain="exact"
        )
    assert (found["retrain"], found["consent"], found["needs_consent"]) == ("exact", None, True)
    assert model.absent_parties == []
    assert "model_hash" not in found and "[boost]" in (tmp_path / "job.toml").read_text()

    rows, data, out = sample(0), tmp_path / "rows.csv", tmp_path / "unlearned.json"
    network = train(q, quorate.Train(schema, model="mlp", rounds=2, parties=3, exact=True), rows)
    rows.iloc[2::3].to_csv(data, index=False)
    with pytest.warns(UserWarning, match="the loss on these rows") as caught:
        found = q.aggregator.unlearn(network.document["job"], "party-2", out=out, data=data)
    assert caught[0].filename == __file__
    assert quorate.Model.read(out).document["model_hash"] == found["model_hash"]


def test_a_saved_schema_is_read_by_python_and_by_the_command(schema, tmp_path):
    levels = ['a "b"', "c\\d", "Zürich 🏦"]
    columns = [
        {"name": "place of birth", "kind": {"category": {"levels": levels}}},
        {"name": "day", "kind": "weekday"},
    ]
    own = {
        "columns": [*schema.fields["columns"], *columns],
        "rename": {"Betrag in €.": "a"},
        "values": {"place of birth": {"z\x7f\n": levels[2]}},
        "units": {"a": 1e-5},
        "ignore": {"b": True},
    }
    schema, path = quorate.Schema(dict(schema.fields) | own), tmp_path / "bank.toml"
    schema.save(path)
    assert quorate.Schema.read(path) == schema
    (tmp_path / "merged.toml").write_text(command("schema", "check", path), encoding="utf-8")
    assert quorate.Schema.read(tmp_path / "merged.toml") == quorate.Schema.join(schema)

"""Other users can read no file of the package, and use no service of `local()`."""

import os
import subprocess

import numpy as np
import pandas as pd
import pytest

import quorate_client as quorate
from quorate_client import binary

pytestmark = pytest.mark.filterwarnings("ignore")


@pytest.fixture
def usual_umask():
    before = os.umask(0o022)
    yield
    os.umask(before)


def list_open(folder):
    return [path for path in folder.rglob("*") if path.stat().st_mode & 0o077]


def test_no_written_file_is_open_to_other_users(usual_umask, tmp_path):
    amounts = np.random.default_rng(1).integers(1, 400, (3, 400))
    tables = [pd.DataFrame({"amount": own, "fraud": (own > 300).astype(int)}) for own in amounts]
    schema = quorate.Schema.infer(tables[0], "fraud", exact=True)
    schema.save(tmp_path / "schema.toml")
    with quorate.local(parties=3) as q:
        job = q.create(quorate.Boost(schema, trees=2, parties=3, sealed=True))
        model = q.run(lambda party: party.open(job).fit(tables[party.index]))[0]
        q.aggregator.dossier(job, out=tmp_path / "dossier.html")
        assert q.parties[0].store.parent.stat().st_mode & 0o077 == 0
        services = {"aggregator": q.aggregator_url, "authorities": q.authority_urls}
        quorate.Party(tmp_path / "store", name="late", **services).close()
    model.save(tmp_path / "model.json")
    model.adapt(tables[0]).save(tmp_path / "adapted.json")
    model.card(tmp_path / "card.md")
    for name in ("onnx", "sql", "pmml", "xgboost"):
        model.export(name, tmp_path / name)
    assert len(list(tmp_path.iterdir())) == 11
    assert list_open(tmp_path) == []

    (tmp_path / "card.md").chmod(0o640)
    model.card(tmp_path / "card.md")
    assert (tmp_path / "card.md").stat().st_mode & 0o777 == 0o640


def test_only_a_token_reads_the_results_of_local():
    with quorate.local(parties=3) as q:
        job = q.create(quorate.Sum(dim=1, max_abs=100_000, parties=3))
        q.run(lambda party: party.open(job).sum([24_000 + party.index]))
        line = [binary.path(), "job", "result", job, "--aggregator", q.aggregator_url]
        stranger = subprocess.run(line, env={}, capture_output=True, text=True)
        assert stranger.returncode != 0 and "UNAUTHENTICATED" in stranger.stderr
        assert "72003" in binary.run("job", "result", job, "--token", "-", stdin=q.token)

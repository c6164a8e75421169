"""A party in Python opens the same stores as the program, and passes the same gate."""

import subprocess

import pytest
from test_sealed_models import make_rows

import quorate_client as quorate
from quorate_client import binary

pytestmark = pytest.mark.filterwarnings("ignore")


def connect(q, store, **settings):
    services = {"aggregator": q.aggregator_url, "authorities": q.authority_urls}
    return quorate.Party(store, name=store.name, **services, **settings)


def test_the_decision_of_a_protected_store_binds_python(tmp_path):
    rows = make_rows().assign(card=lambda own: own.index // 3)
    schema = quorate.Schema.infer(rows, "fraud", customer="card")
    schema.save(tmp_path / "schema.toml")
    (tmp_path / "key").write_text("7" * 64)
    (tmp_path / "key").chmod(0o600)
    decide = "party decide --store own --store-key key --rollback-guard guard --schema schema.toml"
    subprocess.run([binary.path(), *decide.split(), "--private", "4"], cwd=tmp_path, check=True)
    protection = {"store_key": tmp_path / "key", "rollback_guard": tmp_path / "guard"}

    with quorate.local(parties=2) as q:
        with pytest.raises(quorate.Error, match="guard"):
            connect(q, tmp_path / "own", store_key=tmp_path / "key")
        with connect(q, tmp_path / "own", max_epsilon=100, **protection) as own:
            for spec, reason in [
                (quorate.Boost(schema, parties=3, trees=2), "BELOW_MINIMA"),
                (quorate.Boost(schema, parties=3, trees=2, epsilon=5), "its limit is 4"),
            ]:
                with pytest.raises(quorate.Error, match=reason):
                    own.open(q.create(spec)).fit(rows)
            with pytest.raises(quorate.Refused, match="BELOW_MINIMA"):
                own.open(q.create(quorate.Sum(dim=1, max_abs=1, parties=3))).sum([1])
            job = q.create(quorate.Boost(schema, parties=3, trees=2, depth=1, epsilon=4))
            own.index = 2
            q.parties.append(own)
            models = q.run(lambda bank: bank.open(job).fit(rows.iloc[bank.index :: 3]))
    assert models[0] == models[1] == models[2]


def test_the_schema_of_one_call_does_not_bind_the_next():
    rows = make_rows()
    schemas = [quorate.Schema.infer(rows, target) for target in ("fraud", "channel")]
    with quorate.local(parties=3) as q:
        for bank in q.parties:
            bank.close()
        q.parties = [connect(q, bank.store, require_sealed=True) for bank in q.parties]
        for schema, own in zip(schemas, [schemas[0], None], strict=True):
            job = q.create(quorate.Boost(schema, parties=3, trees=2, depth=1))
            models = q.run(lambda bank, job=job, own=own: bank.open(job).fit(rows, schema=own))
            assert models[0] == models[1]

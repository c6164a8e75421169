"""The policy of a store binds a party in Python, which opens the same stores as the program."""

import subprocess
from contextlib import contextmanager

import pytest
from test_sealed_models import make_rows

import quorate_client as quorate
from quorate_client import binary
from quorate_client.sklearn import BoostedTrees

pytestmark = pytest.mark.filterwarnings("ignore")


def connect(q, store, **settings):
    services = {"aggregator": q.aggregator_url, "authorities": q.authority_urls}
    return quorate.Party(store, name=store.name, **services, **settings)


@contextmanager
def run_banks(folder, count=3, **settings):
    """Yields local services whose parties have stores with the default policy."""
    with quorate.local(parties=0) as q:
        for index in range(count):
            q.parties.append(connect(q, folder / f"bank-{index}", **settings))
            q.parties[index].index = index
        yield q


def fit(q, job, rows, **own):
    return q.run(lambda bank: bank.open(job).fit(rows.iloc[bank.index :: 3], **own))[0]


def add(q, value):
    job = q.create(quorate.Sum(dim=1, max_abs=99, parties=len(q.parties)))
    return q.run(lambda bank: bank.open(job).sum([value + bank.index]))[0].values.tolist()


def assert_no_consent(risk, call, *arguments):
    with pytest.raises(quorate.Refused, match=rf"{risk}.*party\.approve") as refused:
        call(*arguments)
    assert refused.value.code == "NO_CONSENT"


@pytest.mark.parametrize(
    "make",
    [
        lambda schema: quorate.Boost(schema, trees=3, parties=3),
        lambda schema: quorate.Train(schema, parties=3),
    ],
    ids=["trees", "logistic"],
)
def test_a_default_job_is_private_and_spends_the_default_budget(make, tmp_path):
    rows = make_rows()
    schema = quorate.Schema.infer(rows, "fraud")
    assert schema.fields["epsilon"] == 1
    with run_banks(tmp_path) as q:
        job = q.create(make(schema))
        model = fit(q, job, rows)
        assert q.parties[0].approve(job).startswith("private, with epsilon 4:")
        assert model.document["noise"]["data_set"] == "default"
        again = q.create(make(schema))
        with pytest.raises(quorate.BudgetSpent, match="its limit is 4"):
            q.parties[0].open(again).fit(rows.iloc[::3])
        # An approval is no larger budget.
        q.parties[0].approve(again)
        with pytest.raises(quorate.BudgetSpent):
            q.parties[0].open(again).fit(rows.iloc[::3])
        for bank in q.parties:
            assert "at most epsilon 8" in bank.decide(private=8)
        fit(q, q.create(make(schema)), rows)


def test_the_stores_of_local_have_no_budget():
    rows = make_rows()
    spec = quorate.Boost(quorate.Schema.infer(rows, "fraud"), trees=1, epsilon=9, parties=3)
    with quorate.local(parties=3) as q:
        for _ in range(2):
            fit(q, q.create(spec), rows)


@pytest.mark.parametrize(
    ("protection", "risk"),
    [
        ("sealed", "rebuild frauds"),
        ("exact", "single rows"),
        ("shared_noise", "few members collude"),
    ],
)
def test_a_weaker_job_runs_only_with_an_approval_or_a_standing_consent(protection, risk, tmp_path):
    rows = make_rows()
    schema = quorate.Schema.infer(rows, "fraud")
    if protection == "shared_noise":
        # Two such jobs fit the default budget, which is checked before the consent.
        spec = quorate.Train(schema, rounds=2, parties=3, epsilon=2, shared_noise=True)
    else:
        spec = quorate.Boost(schema, trees=2, depth=2, parties=3, **{protection: True})
    with run_banks(tmp_path) as q:
        first, second = q.create(spec), q.create(spec)
        assert_no_consent(risk, fit, q, first, rows)
        assert q.aggregator.status(first)["opened"] == 0
        assert all(risk in bank.approve(first) for bank in q.parties)
        fit(q, first, rows)
        assert_no_consent(risk, q.parties[0].open(second).fit, rows.iloc[::3])
        for bank in q.parties:
            assert risk in bank.decide(private=8, schema=schema, **{protection: True})
        fit(q, second, rows)
        q.parties[0].decide(private=10)
        assert_no_consent(risk, q.parties[0].open(q.create(spec)).fit, rows.iloc[::3])


@pytest.mark.parametrize("protection", ["sealed", "exact"])
def test_a_standing_consent_to_sealed_or_exact_jobs_needs_the_schema(protection, tmp_path):
    with run_banks(tmp_path, 1) as q, pytest.raises(quorate.Error, match="the schema is missing"):
        q.parties[0].decide(**{protection: True})


def test_vectors_need_a_consent_only_under_a_decided_policy(tmp_path):
    with run_banks(tmp_path) as q:
        assert add(q, 1) == [6]
        own = q.parties[0]
        own.decide(private=4)
        assert_no_consent("the others see the total", add, q, 2)
        own.decide(vectors=True)
        assert add(q, 10) == [33]
        own.decide(private=4)
        assert "default policy" in own.decide(withdraw=True)
        assert add(q, 20) == [63]


def test_a_sum_of_two_parties_needs_seen_alone(tmp_path):
    with (
        run_banks(tmp_path / "usual", 2) as q,
        pytest.raises(quorate.Error, match="seen_alone=True"),
    ):
        add(q, 1)
    with run_banks(tmp_path / "agreed", 2, seen_alone=True) as q:
        assert add(q, 1) == [3]


@pytest.mark.parametrize("role", [{"customer": "card_id"}, {"ignore": ["card_id"]}], ids=str)
def test_a_table_with_a_repeating_identifier_needs_its_schema(role):
    rows = make_rows().assign(card_id=lambda own: [f"c{row // 9:06}" for row in own.index])
    with pytest.raises(quorate.Error, match=r"--customer card_id.*arguments of Schema\.infer"):
        quorate.Schema.infer(rows, "fraud")
    schema = quorate.Schema.infer(rows, "fraud", **role)
    spec = quorate.Boost(schema, trees=2, depth=2, parties=3)
    with quorate.local(parties=3) as q:
        with pytest.raises(quorate.Refused, match="Pass your schema") as refused:
            q.parties[0].open(q.create(spec)).fit(rows)
        assert refused.value.code == "DATA_UNFIT"
        fit(q, q.create(spec), rows, schema=schema)
        job = q.create(spec)

        def take_part(bank):
            own = rows.iloc[bank.index :: 3]
            return BoostedTrees(bank.open(job), schema).fit(own.drop(columns="fraud"), own["fraud"])

        assert q.run(take_part)[0].predict_proba(rows).shape == (len(rows), 2)


def test_the_decision_of_a_protected_store_binds_python(tmp_path):
    rows = make_rows().assign(card=lambda own: own.index // 3)
    schema = quorate.Schema.infer(rows, "fraud", customer="card", exact=True)
    schema.save(tmp_path / "schema.toml")
    (tmp_path / "key").write_text("7" * 64)
    (tmp_path / "key").chmod(0o600)
    decide = "party decide --store own --store-key key --rollback-guard guard --schema schema.toml"
    subprocess.run([binary.path(), *decide.split(), "--private", "4"], cwd=tmp_path, check=True)
    protection = {"store_key": tmp_path / "key", "rollback_guard": tmp_path / "guard"}

    with quorate.local(parties=2) as q:
        with pytest.raises(quorate.Error, match="guard"):
            connect(q, tmp_path / "own", store_key=tmp_path / "key")
        with connect(q, tmp_path / "own", **protection) as own:
            for spec, reason in [
                (quorate.Boost(schema, parties=3, trees=2, sealed=True), "consent to sealed"),
                (quorate.Boost(schema, parties=3, trees=2, epsilon=5), "its limit is 4"),
            ]:
                with pytest.raises(quorate.Error, match=reason):
                    own.open(q.create(spec)).fit(rows)
            with pytest.raises(quorate.Refused, match="consent to vectors"):
                own.open(q.create(quorate.Sum(dim=1, max_abs=1, parties=3))).sum([1])
            job = q.create(quorate.Boost(schema, parties=3, trees=2, depth=1, epsilon=4))
            own.index = 2
            q.parties.append(own)
            models = q.run(lambda bank: bank.open(job).fit(rows.iloc[bank.index :: 3]))
    assert models[0] == models[1] == models[2]


def test_the_schema_of_one_call_does_not_bind_the_next(tmp_path):
    rows = make_rows()
    schemas = [quorate.Schema.infer(rows, target, exact=True) for target in ("fraud", "channel")]
    with run_banks(tmp_path, seen_alone=True) as q:
        for schema, own in zip(schemas, [schemas[0], None], strict=True):
            job = q.create(quorate.Boost(schema, parties=3, trees=2, depth=1, sealed=True))
            for bank in q.parties:
                bank.approve(job)
            models = q.run(lambda bank, job=job, own=own: bank.open(job).fit(rows, schema=own))
            assert models[0] == models[1]

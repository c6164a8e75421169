"""A payments forest that scores later payments."""

import subprocess
from contextlib import contextmanager

import numpy as np
import pandas as pd
import pytest

import quorate_client as quorate
from quorate_client import binary

pytestmark = pytest.mark.filterwarnings("ignore")
BANKS = ["alpha", "beta", "gamma"]


def make_accounts(suspended):
    """Account n is at the bank n % 3."""
    rows = [(f"A{n}", f"Firm {n}", "Street", 6 * (n in suspended)) for n in range(30)]
    table = pd.DataFrame(rows, columns=["account", "name", "address", "flag"])
    return {bank: table[number::3] for number, bank in enumerate(BANKS)}


def make_payments(payees):
    days = [f"2026-03-{1 + row // 12:02}" for row in range(len(payees))]
    return pd.DataFrame(
        {
            "message_id": [f"m{row}" for row in range(len(payees))],
            "timestamp": [f"{day}T10:00:00Z" for day in days],
            "sender_bank": [BANKS[row % 3] for row in range(len(payees))],
            "receiver_bank": [BANKS[payee % 3] for payee in payees],
            "ordering_account": [f"A{row % 3}" for row in range(len(payees))],
            "beneficiary_account": [f"A{payee}" for payee in payees],
            "beneficiary_name": [f"Firm {payee}" for payee in payees],
            "settlement_date": days,
            "settlement_currency": "EUR",
            "settlement_amount": 100,
            "instructed_currency": "EUR",
            "instructed_amount": 100,
        }
    )


def test_two_calls_score_later_payments_with_the_current_flags(tmp_path):
    payees, suspended = np.random.default_rng(1).integers(0, 30, 300), [7, 17, 27]
    past = make_payments(payees).assign(label=np.isin(payees, suspended).astype(int))
    model = quorate.train_payments(past, make_accounts(suspended), exact=True, rounds=3)
    model.save(tmp_path / "model.json")

    new = make_payments([7, 8, 9, 10]).assign(sender_bank=["alpha", "beta", "gamma", "delta"])
    scores = quorate.PaymentsModel.read(tmp_path / "model.json").scores(new, make_accounts([8]))
    assert list(scores.values[:3].round()) == [0, 1, 0] and np.isnan(scores.values[3])
    assert scores.alerts.tolist() == [1]
    assert scores.ids == ["m0", "m1", "m2", "m3"]
    assert scores.notes[:3] == [""] * 3 and "is not a bank of the job" in scores.notes[3]


@contextmanager
def run_banks(q, folder, accounts):
    """Runs the banks as the manual says."""
    running = []
    try:
        for bank, table in accounts.items():
            table.to_csv(folder / f"{bank}.csv", index=False)
            binary.run("join", "--store", str(folder / bank), stdin=q.invite(bank))
            binary.run("party", "decide", "--store", str(folder / bank), "--payments", "--exact")
            line = f"party --name {bank} --store {bank} --data {bank}.csv --auto-join --keep-running --jobs 2"
            line += f" --aggregator {q.aggregator_url} --authority {q.authority_urls[0]}"
            with (folder / f"{bank}.log").open("w") as log:
                command = [binary.path(), *line.split()]
                running.append(subprocess.Popen(command, cwd=folder, stdout=log, stderr=log))
        yield
    finally:
        for process in running:
            process.terminate()
            process.wait()


def test_a_scorer_gives_single_payments_the_lines_of_a_file(tmp_path):
    payees, suspended = np.random.default_rng(1).integers(0, 30, 300), [7, 17, 27]
    past = make_payments(payees).assign(label=np.isin(payees, suspended).astype(int))
    new = make_payments([7, 8, 9, 10, 17]).assign(
        timestamp=[f"2026-04-01T1{hour}:00:00Z" for hour in range(5)],
        settlement_date="2026-04-01",
        sender_bank=["alpha", "beta", "delta", "alpha", "beta"],
        beneficiary_name=["Firm 7", "Firm 8", "Firm 9", "", "Firm 17"],
    )
    with quorate.local(["network"], authorities=1) as q:
        (network,) = q.parties
        (tmp_path / "token").write_text(q.token)
        creator = ["--token", str(tmp_path / "token")]
        create = ["job", "create", *creator]
        with run_banks(q, tmp_path, make_accounts(suspended)):
            flags = ["--payments", "network", *BANKS, "--exact", "--rounds", "3"]
            training = network.open(binary.run(*create, *flags).strip())
            training.payments(payments=past)
            scoring = binary.run(*create, "--predict", training.id).strip()
            file = network.open(scoring).payments(payments=new)

            # As after `--retain`.
            binary.run("job", "delete", training.id, "--yes", *creator)
            kept = quorate.Job(network._open.core, training.id)
            store = f"--store={q._folder.name}/aggregator"
            token = binary.run("token", "create", "scorer", store, "--role=creator")
            with pytest.raises(quorate.Refused):
                kept.scorer()
            with kept.scorer(token) as scorer:
                for row in range(len(new)):
                    until_now = new[: row + 1].assign(history_only=[1] * row + [0])
                    lines = scorer.score(until_now, timeout=600)
                    np.testing.assert_array_equal(lines.values[row], file.values[row])
                    np.testing.assert_array_equal(lines.alone[row], file.alone[row])
                    assert (lines.ids[row], lines.notes[row]) == (file.ids[row], file.notes[row])
                assert "is not a bank of the job" in scorer.score(new[2:3]).notes[0]
                assert not np.isnan(scorer.score(new[3:4], timeout=600).values[0])
                late = scorer.score(new[:1], timeout=0)
                assert np.isnan(late.values[0]) and late.alone[0] == file.alone[0]
                assert late.notes[0].startswith("the timeout passed")
                # One large payment is no sign of another unit, but a hundred are.
                cents = new[:1].assign(settlement_amount=10_000, instructed_amount=10_000)
                with pytest.warns(UserWarning, match="settlement_amount is typically 100 times"):
                    for payer in range(100):
                        scorer.score(cents.assign(ordering_account=f"A{payer}"), timeout=0)
            with pytest.raises(quorate.Error, match="the scorer is closed"):
                scorer.score(new)
            with kept.scorer(token, exact=True) as scorer:
                exact = scorer.score(new, timeout=600)
    assert file.values[[0, 1]].tolist() == [1, 0] and 0 < exact.values[1] < 0.2
    assert sorted(file.alerts) == np.flatnonzero(exact.values >= 0.2).tolist()
    assert not exact.alerts.size
    assert np.isnan(file.values).tolist() == [False, False, True, False, False]
    said = (tmp_path / "alpha.log").read_text()
    assert said.count("only an alert") == said.count("this job returns scores") == 1

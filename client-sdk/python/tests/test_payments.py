"""A payments forest that scores later payments."""

import numpy as np
import pandas as pd
import pytest

import quorate_client as quorate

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
    assert scores.ids == ["m0", "m1", "m2", "m3"]
    assert scores.notes[:3] == [""] * 3 and "is not a bank of the job" in scores.notes[3]

"""Shared risk tables, and the example that uses them."""

import importlib.util
import os
from dataclasses import replace
from decimal import Decimal
from pathlib import Path

import numpy as np
import pandas as pd
import polars as pl
import pytest

import quorate_client as quorate
from quorate_client import binary, risk

pytestmark = pytest.mark.filterwarnings("ignore")
COLUMNS = {"key": "terminal", "time": "time", "target": "fraud"}


@pytest.fixture(scope="module")
def q():
    with quorate.local(parties=3) as services:
        yield services


@pytest.fixture(autouse=True)
def seed_each_table(monkeypatch):
    """Gives each table its own noise and cells, and the same ones in every run."""
    seed, numbers = os.environ.get("QUORATE_NOISE_SEED"), {}
    count_risk, hash_keys = quorate.count_risk, risk._hash_keys

    def count_seeded(*arguments, period, **columns):
        monkeypatch.setenv("QUORATE_NOISE_SEED", f"{seed}/{period}")
        return count_risk(*arguments, period=period, **columns)

    def hash_seeded(job, keys, cells):
        # A job's id is random.
        return hash_keys(f"{numbers.setdefault(job, len(numbers)):064x}", keys, cells)

    monkeypatch.setattr(quorate, "count_risk", count_seeded)
    monkeypatch.setattr(risk, "_hash_keys", hash_seeded)


def count(q, period, tables, *, label_days=7, parties=None, **columns):
    spec = {"key": "terminal", "period": period, "label_days": label_days, "cells": 4096}
    job = q.create(quorate.RiskTable(**spec, epsilon=8, parties=3))

    def take_part(party):
        own = (parties or q.parties)[party.index].open(job)
        return quorate.count_risk(own, tables[party.index], period=period, **COLUMNS | columns)

    return q.run(take_part)[0]


def frauds(terminal, time, rows=100, **columns):
    return pd.DataFrame(
        {"terminal": [terminal] * rows, "time": pd.Timestamp(time), "fraud": 1, **columns}
    )


def test_no_row_sees_a_label_of_its_own_period_or_a_later_one(q, tmp_path):
    # Each week has a power of two, in hundreds, so a sum shows which weeks are in it.
    edges = ["2026-03-02", "2026-03-15 23:59:59", "2026-03-16", "2026-03-29 23:59:59"]
    weeks = [frauds(7, time, 100 << week) for week, time in enumerate(edges)]
    late = frauds(7, "2026-03-03", 5000, reported=pd.Timestamp("2026-03-16"))
    rows = pd.concat([*(week.assign(reported=week["time"]) for week in weeks), late])
    banks = [rows, rows.assign(fraud=0), rows.head(0)]
    tables = [count(q, f"2026-w{week}", banks, reported="reported") for week in range(10, 14)]
    tables[0].save(tmp_path / "week.json")
    tables[0] = quorate.RiskCounts.read(tmp_path / "week.json")

    mondays = pd.date_range("2026-03-02", periods=7, freq="7D")
    later = pd.DataFrame({"time": mondays.append(mondays - pd.Timedelta("1s")), "terminal": 7})
    gap = -1
    for periods, expected in [(1, [gap, gap, 1, 2, 4, 8, 8]), (2, [gap, gap, gap, 3, 6, 12, 12])]:
        found = quorate.look_up_risk(tables[::-1], later, time="time", periods=periods)
        found = np.nan_to_num((found / 100).round(), nan=gap).tolist()
        assert found == [*expected, gap, *expected[:-1]]
    with pytest.warns(UserWarning, match="a period before them has no table"):
        assert np.isnan(quorate.look_up_risk(tables[::2], later, time="time", periods=2)).all()
        assert np.isnan(quorate.look_up_risk(tables[:1], later, time="time")[4])
    with pytest.raises(ValueError, match="do not fit"):
        quorate.look_up_risk(tables + tables, later, time="time")


def test_keys_and_times_mean_the_same_in_every_library(q, tmp_path):
    zoned = frauds(" 007", "2026-02-01 00:30+01:00")
    banks = [frauds(7.0, "2026-01-05"), zoned, pl.from_pandas(frauds(7, "2026-01-31"))]
    table = count(q, "2026-01", banks, label_days=0)
    later = {"terminal": ["7", 8, None], "time": np.full(3, np.datetime64("2026-02-01"))}
    found = quorate.look_up_risk([table], later, time="time")
    np.testing.assert_equal((found / 100).round(), [3, 0, np.nan])
    (tmp_path / "later.csv").write_text("Terminal ID,Zeit\n007,01.02.2026 09:00\n7,31.01.2026\n")
    (tmp_path / "own.toml").write_text('columns = []\nrename."Terminal ID" = "terminal"\n')
    own = {"time": "Zeit", "schema": tmp_path / "own.toml"}
    found = quorate.look_up_risk([table], tmp_path / "later.csv", **own)
    np.testing.assert_equal((found / 100).round(), [3, np.nan])
    assert 0.3 < table.cells[table.cells < 100].std() < 3


def test_a_key_is_the_same_whatever_its_type_and_a_stored_table_keeps_its_matching(q):
    def rows(keys, day):
        return {
            "terminal": keys,
            "time": np.full(len(keys), day, "datetime64[s]"),
            "fraud": [1] * len(keys),
        }

    keys = [4711, Decimal("4711.0000000000"), b"4711"]
    counts = count(q, "2026-w30", [rows([key] * 50, "2026-07-21") for key in keys])
    later = rows(["004711", "4711.0", "\uff14\uff17\uff11\uff11", "4712"], "2026-08-04")
    with pytest.warns(UserWarning, match="several spellings, such as .004711. and .4711.0."):
        found = quorate.look_up_risk([counts], later, time="time")
    assert (found / 150).round().tolist() == [1, 1, 1, 0]
    found = quorate.look_up_risk([replace(counts, matching=1)], later, time="time")
    assert (found / 150).round().tolist() == [1, 1, 0, 0]


def test_a_strict_party_charges_the_period_and_counts_only_what_its_owner_names(q, tmp_path):
    addresses = {"aggregator": q.aggregator_url, "authorities": q.authority_urls}
    rows = frauds(1, "2026-05-05")
    with quorate.Party(tmp_path, name="strict", **addresses) as strict:
        strict.decide(private=10, vectors=True)
        count(q, "2026-05", [rows] * 3, parties=[strict, *q.parties[1:]])
        spec = quorate.RiskTable(key="card", period="2026-06", label_days=0, epsilon=1, parties=3)
        with pytest.raises(ValueError, match="not the risk table of terminal"):
            quorate.count_risk(strict.open(q.create(spec)), rows, period="2026-06", **COLUMNS)
        exact = {key: value for key, value in spec.to_dict().items() if key != "privacy"}
        with pytest.raises(ValueError, match="does not hide"):
            job = q.parties[0].open(q.create(exact))
            quorate.count_risk(job, rows, period="2026-06", **COLUMNS | {"key": "card"})
        # Private trees on the same month find its budget spent.
        labelled = {"amount": np.arange(200) * 37 % 101 / 4, "fraud": np.arange(200) % 2}
        trees = quorate.Boost(
            quorate.Schema.infer(labelled, "fraud", exact=True), epsilon=8, parties=3
        )
    spent, limit = binary.run("party", "budget", "--store", str(tmp_path)).splitlines()
    assert spent.startswith("2026-05: 1 rounds") and limit.endswith("is epsilon 10")
    with (
        quorate.Party(tmp_path, name="strict", data_set="2026-05", **addresses) as strict,
        pytest.raises(quorate.BudgetSpent),
    ):
        strict.open(q.create(trees)).fit(labelled)


def test_the_example_gains_by_the_risk_table_and_by_own_columns():
    file = Path(__file__).parents[3] / "docs" / "examples" / "payments_to_alerts.py"
    spec = importlib.util.spec_from_file_location("payments_to_alerts", file)
    example = importlib.util.module_from_spec(spec)
    spec.loader.exec_module(example)
    plain, joint, adapted = example.run(seed=0, sealed=True, trees=20).values()
    assert plain < joint < adapted

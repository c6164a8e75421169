"""A frame's types mean what they say, and lake tables give their current rows."""

import datetime as dt
import warnings

import numpy as np
import pandas as pd
import polars as pl
import pyarrow as pa
import pytest
from deltalake import DeltaTable, write_deltalake
from pyiceberg.catalog.sql import SqlCatalog

import quorate_client as quorate


@pytest.fixture(scope="module")
def rows():
    rng = np.random.default_rng(8)
    frame = pd.DataFrame(
        {
            "amount": rng.lognormal(4, 1, 900).round(2),
            "trade": pd.Categorical(rng.choice([4829, 5411, 7995], 900)),
            "wait": pd.to_timedelta(rng.integers(1, 40 * 86400, 900), "s").as_unit("ns"),
        }
    )
    frame["band"] = pd.cut(frame["amount"], [0, 30, 90, 1e6])
    return frame.assign(fraud=(frame["wait"].dt.days < 8) | (frame["trade"] == 7995))


@pytest.fixture(scope="module")
def model(rows):
    with warnings.catch_warnings(action="ignore"):
        return quorate.train(rows, "fraud", exact=True, rounds=5, validation_fraction=0.2)


def list_kinds(columns):
    return {one["name"]: next(iter(one["kind"])) for one in columns}


def test_categories_stay_categories_and_durations_become_seconds(rows, model):
    kinds = {
        "amount": "numeric",
        "trade": "category",
        "band": "category",
        "wait.seconds": "numeric",
    }
    assert list_kinds(quorate.Schema.infer(rows, "fraud", exact=True).fields["columns"]) == kinds
    assert list_kinds(model.document["workload"]["boost"]["schema"]["columns"]) == kinds
    declared = quorate.Schema.infer(rows, "fraud", numeric=["trade"], ignore=["wait"], exact=True)
    assert list_kinds(declared.fields["columns"]) == {
        "amount": "numeric",
        "trade": "numeric",
        "band": "category",
    }
    assert "wait.seconds" not in quorate.Schema.infer(rows, "wait", exact=True).columns


def test_scores_depend_on_neither_the_library_nor_the_unit(rows, model, tmp_path):
    expected = model.scores(rows)
    plain = rows.assign(band=rows["band"].astype(str).str.replace(".0", ""))
    for unit in ("s", "ms", "us"):
        frame = plain.assign(wait=rows["wait"].dt.as_unit(unit))
        frame.to_parquet(tmp_path / "rows.parquet")
        columns = {name: frame[name].to_numpy() for name in frame}
        objects = columns | {
            "wait": [dt.timedelta(seconds=one) for one in frame["wait"].dt.total_seconds()]
        }
        for table in (frame, pl.from_pandas(frame), tmp_path / "rows.parquet", columns, objects):
            assert (model.scores(table) == expected).all(), (unit, type(table))


def test_an_unused_column_never_matters(rows, model):
    few = rows.head(3).assign(band=lambda own: own["band"].astype(str).str.replace(".0", ""))
    expected = model.scores(few)
    for odd in (
        [None] * 3,
        [1, "a", 2.5],
        [2**70, 1, 2],
        [1j, 2j, 3j],
        [{"a": 1}, [2], object()],
        [np.zeros(2), np.zeros((2, 2)), None],
        pd.arrays.SparseArray([0, 0, 1]),
        pd.period_range("2026-01", periods=3, freq="M"),
        pd.Categorical([1, "a", 1]),
    ):
        assert (model.scores(few.assign(odd=odd)) == expected).all(), odd
    for odd in (
        pl.Series([None] * 3),
        pl.Series([[None], [], None]),
        pl.Series([{"a": None}] * 3),
        pl.Series([[1], [2], [3]], dtype=pl.List(pl.Int128)),
        pl.Series([object()] * 3, dtype=pl.Object),
    ):
        assert (model.scores(pl.from_pandas(few).with_columns(odd=odd)) == expected).all(), (
            odd.dtype
        )


def test_a_lake_table_is_refused_as_a_folder_and_read_as_a_stream(rows, model, tmp_path):
    current = rows.assign(wait=rows["wait"].dt.total_seconds(), band="(0, 30]", trade=5411, month=6)
    current = pa.table(current.rename(columns={"wait": "wait.seconds"}).iloc[:50])
    write_deltalake(tmp_path / "delta", current.slice(20), partition_by=["month"])
    write_deltalake(tmp_path / "delta", current, partition_by=["month"], mode="overwrite")
    catalog = SqlCatalog("c", uri=f"sqlite:///{tmp_path}/c.db", warehouse=f"file://{tmp_path}")
    catalog.create_namespace("bank")
    iceberg = catalog.create_table("bank.rows", current.schema)
    iceberg.append(current.slice(20))
    iceberg.overwrite(current)
    for folder in ("delta", "delta/month=6", "bank/rows", "bank/rows/data"):
        with pytest.raises(quorate.Error, match=r"deleted rows.*(to_reader|to_arrow_batch_reader)"):
            model.scores(tmp_path / folder)
    delta = DeltaTable(tmp_path / "delta").to_pyarrow_dataset().scanner().to_reader()
    for stream in (delta, iceberg.scan().to_arrow_batch_reader()):
        assert (model.scores(stream) == model.scores(current)).all()


def test_an_evaluation_with_epsilon_has_a_range(rows, model):
    many = pd.concat([rows] * 4, ignore_index=True)
    with quorate.local(parties=3) as q, warnings.catch_warnings(action="ignore"):
        job = q.create(quorate.Evaluate(model, parties=3, epsilon=4))
        found = q.run(lambda party: party.open(job).evaluate(many))[0]
    low, high = found.all["average_precision_range"]
    assert 0.9 < low <= found.all["average_precision"] <= high

"""Frames of three libraries, and plain columns, are one table."""

from decimal import Decimal

import duckdb
import numpy as np
import pandas as pd
import polars as pl
import pyarrow as pa
import pytest

import quorate_client as quorate
from quorate_client.frames import to_frame

COLUMNS = {
    "amount": [1.5, 2.25, None, -7.0] * 20,
    "count": [1, 2, 3, 2**40] * 20,
    "country": ["de", "fr", None, "de"] * 20,
    "open": [True, False, True, True] * 20,
    "fraud": ["no", "yes", "no", "no"] * 20,
}


def test_frames_of_all_libraries_are_one_table():
    frames = [
        pd.DataFrame(COLUMNS),
        pl.DataFrame(COLUMNS),
        pa.table(COLUMNS),
        duckdb.from_arrow(pa.table(COLUMNS)),
        pd.DataFrame(COLUMNS).astype({"country": "category"}),
        {name: np.array(values, dtype=object) for name, values in COLUMNS.items()},
    ]
    with pytest.warns(UserWarning, match="20 of 80 rows have no number"):
        found = [quorate.Schema.infer(frame, "fraud", exact=True).fields for frame in frames]
    assert found[0]["classes"] == ["no", "yes"] and len(found[0]["columns"]) == 4
    assert all(other == found[0] for other in found[1:])


def test_values_are_read_as_they_are_meant():
    columns = {
        "fee": [Decimal("1.250"), None] * 20,
        "rate": [1.234, None] * 20,
        "none": pd.Categorical([None] * 40),
        "fraud": ["no", "yes"] * 20,
    }
    for frame in (pd.DataFrame(columns), columns):
        with pytest.warns(UserWarning):
            schema = quorate.Schema.infer(frame, "fraud", exact=True)
        assert schema.ranges()["fee"][1] == schema.ranges()["rate"][1] == 2.0


def test_a_column_that_no_table_has_is_named():
    with pytest.raises(quorate.Error, match="column spans holds"):
        to_frame(pa.table({"spans": [[1, 2], [3]]}))
    with pytest.raises(TypeError, match="dictionary of columns"):
        to_frame([1, 2])
    with pytest.raises(quorate.Error, match="differs in length"):
        to_frame({"a": [1.0, 2.0], "b": [1.0]})


def test_a_stream_is_read_without_the_columns_that_no_table_has():
    rows = pa.table({"fee": [1.5, 2.5] * 40, "fraud": ["no", "yes"] * 40})
    wider = rows.append_column("spans", pa.array([[1, 2]] * 80))
    with pytest.warns(UserWarning, match="column spans holds"):
        schema = quorate.Schema.infer(wider.to_reader(max_chunksize=7), "fraud", exact=True)
    assert schema.fields == quorate.Schema.infer(rows, "fraud", exact=True).fields


def test_a_bank_takes_part_whatever_its_cells_hold():
    rows = pd.DataFrame(COLUMNS)[["count", "country", "fraud"]]
    schema = quorate.Schema.infer(rows, "fraud", exact=True)
    mixed, cents = rows.astype({"count": object}), rows.assign(count=rows["count"] * 100_000)
    mixed.loc[0, "count"] = "about 5"
    with quorate.local(parties=3) as q:
        job = q.create(quorate.Stats(schema, parties=3, exact=True))

        def bank(party):
            try:
                return party.open(job).stats([rows, mixed, cents][party.index], lose=0.1).rows
            except quorate.Refused as error:
                return error.code

        with pytest.warns(UserWarning) as told:
            found = q.run(bank)
    assert found == [80 + 80, 80 + 80, "DATA_UNFIT"]
    text = " ".join(str(warning.message) for warning in told)
    assert "1 of 80 values are missing or cannot be read" in text
    assert "no row of this party counts" in text


def test_schemas_of_banks_that_differ_say_what_settles_it():
    rows = pd.DataFrame(COLUMNS).drop(columns="amount")
    one = quorate.Schema.infer(rows, "fraud", exact=True)
    other = rows.rename(columns={"count": "anzahl"})
    two = quorate.Schema.infer(other, "fraud", exact=True)
    assert quorate.Schema.join(one, one).target == "fraud"
    with pytest.raises(ValueError, match="rename"):
        quorate.Schema.join(a=one, b=one, c=two)


def test_statistics_are_those_of_the_pooled_frame():
    rng = np.random.default_rng(3)
    rows = pd.DataFrame(
        {
            "amount": rng.lognormal(4, 1.5, 3000).round(2),
            "fee": rng.exponential(3, 3000).round(2),
            "country": rng.choice(["de", "fr"], 3000),
            "fraud": rng.choice(["no", "yes"], 3000, p=[0.9, 0.1]),
        }
    )
    schema = quorate.Schema.infer(rows, "fraud", exact=True)
    with quorate.local(parties=3) as q:
        job = q.create(quorate.Stats(schema, by=[["country", "fraud"]], parties=3, exact=True))

        def bank(party):
            own, mine = rows.iloc[party.index :: 3], party.open(job)
            # The same question again has the same answer.
            return mine.stats(own), mine.stats(own)

        answers = q.run(bank)
    found, again = answers[0]
    assert found.rows == again.rows == 3000
    for name in ("amount", "fee"):
        assert found.mean[name] == pytest.approx(rows[name].mean(), rel=1e-3)
        assert found.std[name] == pytest.approx(rows[name].std(ddof=0), rel=1e-3)
        for share in (0.05, 0.5, 0.99):
            exact = rows[name].quantile(share, interpolation="lower")
            assert found.quantile(share)[name] == pytest.approx(exact, rel=0.011)
    assert found.corr[0, 1] == pytest.approx(rows["amount"].corr(rows["fee"]), abs=1e-3)
    counts = rows.groupby(["country", "fraud"]).size()
    assert found.counts["country", "fraud"] == {key: int(rows) for key, rows in counts.items()}
    assert sum(found.counts["country"].values()) == 3000
    with pytest.raises(KeyError, match="counts them by"):
        found.counts["age"]
    for share in (50, -0.1, float("nan"), [0.5, 50]):
        with pytest.raises(ValueError, match="between 0 and 1"):
            found.quantile(share)


def test_wide_integers_of_polars_keep_their_digits():
    frame = pl.DataFrame({"z": pl.Series([7, None, 2**100], dtype=pl.Int128), "x": [1, 2, 3]})
    assert quorate._core.to_csv(to_frame(frame)).split()[1:] == ["7,1", ",2", f'"{2**100}",3']
    with pytest.raises(TypeError, match=r"column z holds List\(Int128\).*frame.drop\('z'\)"):
        to_frame(frame.select(pl.col("z").implode()))

"""A cell has one reading: in a training with noise, in `predict`, and in each export."""

import csv
import io
import json
import random
from datetime import datetime, timedelta

import duckdb
import numpy as np
import pandas as pd
import pytest
import xgboost
from test_export import by_onnx, by_pmml, by_sql, java  # noqa: F401

from quorate_client import binary


def grouped(thousands, mark, pattern="{}"):
    def write(amount):
        digits = f"{abs(amount):,}".removesuffix(".0")
        text = pattern.format(digits.translate({ord(","): thousands, ord("."): mark}))
        return text if amount >= 0 else f"-{text}"

    return write


def in_brackets(amount):
    text = grouped(",", ".")(abs(amount))
    return text if amount >= 0 else f"({text})"


NUMBERS = [
    grouped(",", "."),
    grouped(".", ","),
    grouped("", ","),
    grouped(" ", ","),
    grouped("\u202f", ","),
    grouped("'", "."),
    grouped(".", ",", "{} €"),
    grouped(",", ".", "${}"),
    grouped(".", ",", "{} %"),
    in_brackets,
    "{:.2f}".format,
    "{:.6E}".format,
]
DATES = [
    "%Y-%m-%dT%H:%M:%S",
    "%Y/%m/%d %H:%M",
    "%d.%m.%Y %H:%M",
    "%d/%m/%Y %H:%M",
    "%m/%d/%Y %I:%M %p",
    "%d-%m-%Y %H:%M",
    "%m/%d/%y %H:%M",
    "%d %B %Y %H:%M",
    "%b %d, %Y %H:%M",
    "%d%b%Y:%H:%M:%S",
    "%Y-%m-%d-%H.%M.%S",
    "%d-%b-%y %I.%M.%S %p",
]
BANKS = ["a", "b", "c"]
#: Each of a training's banks writes the table in its own way.
WRITERS = list(zip(NUMBERS, random.Random(1).sample(DATES, len(DATES)), strict=True))


def payments(bank):
    """Most amounts are whole, so that a cell such as `2.400` does not show what its point means."""
    rng = random.Random(bank)
    rows = []
    for _ in range(400):
        amount = rng.randrange(-1500, 6000) + (0.5 if rng.random() < 0.03 else 0.0)
        booked = datetime(2026, 3, 1) + timedelta(minutes=rng.randrange(60 * 24 * 90))
        rows.append((amount, booked, int(1000 < amount < 3500 or booked.weekday() > 4)))
    return rows


def train(folder, writers):
    """Returns the trees and the printed figures."""
    for bank, (number, date) in zip(BANKS, writers, strict=True):
        with open(folder / f"{bank}.csv", "w", newline="", encoding="utf-8") as file:
            rows = [(number(row[0]), row[1].strftime(date), row[2]) for row in payments(bank)]
            csv.writer(file, delimiter=";").writerows([("amount", "booked", "fraud"), *rows])
    tables = [str(folder / f"{bank}.csv") for bank in BANKS]
    flags = ["--target", "fraud", "--epsilon", "8", "--rounds", "3", "--validation-fraction", "0.2"]
    figures = binary.run("train", *tables, *flags, "--out", str(folder / "model.json"))
    return json.loads((folder / "model.json").read_text())["state"], figures


@pytest.fixture(scope="module")
def clean(tmp_path_factory):
    folder = tmp_path_factory.mktemp("clean")
    trained = train(folder, [(str, "%Y-%m-%d %H:%M:%S")] * 3)
    importance = json.dumps(json.loads((folder / "model.json").read_text())["importance"])
    assert "amount" in importance and "booked.weekday" in importance
    return trained


@pytest.mark.parametrize("first", range(0, len(WRITERS), len(BANKS)))
def test_every_format_gives_the_clean_model_and_its_scores(first, clean, tmp_path, java):  # noqa: F811
    assert train(tmp_path, WRITERS[first : first + len(BANKS)]) == clean

    model = str(tmp_path / "model.json")
    for name in ("onnx", "sql", "pmml", "xgboost"):
        binary.run("model", "export", model, "--format", name, "--out", str(tmp_path / name))
    booster = xgboost.Booster(model_file=bytearray((tmp_path / "xgboost").read_bytes()))
    for bank in BANKS:
        table, schema = tmp_path / f"{bank}.csv", tmp_path / f"{bank}.toml"
        schema.write_text(binary.run("schema", "infer", "--exact", str(table), "--target", "fraud"))
        # Only the schema file says what these rows mean.
        true = payments(bank)
        is_open = [row[0] % 1 == 0 and row[1].day <= 12 for row in true]
        header, *lines = table.read_text(encoding="utf-8").splitlines(keepends=True)
        table.write_text(header + "".join(np.array(lines)[is_open]), encoding="utf-8")
        values = [(row[0], row[1].hour, row[1].weekday()) for row in true]
        names = ["amount", "booked.hour", "booked.weekday"]
        rows = pd.DataFrame(values, columns=names, dtype=float)[is_open]

        features = tmp_path / "features.csv"
        flags = ["--schema", str(schema), "--features", str(features)]
        scores = pd.read_csv(io.StringIO(binary.run("predict", model, str(table), *flags)))["1"]
        read = pd.read_csv(features)[names]
        assert (read.to_numpy() == rows.to_numpy()).all()
        exports = [
            by_onnx(tmp_path / "onnx", rows),
            by_sql(duckdb.connect(), rows, (tmp_path / "sql").read_text()),
            booster.predict(xgboost.DMatrix(read)),
            *([by_pmml(tmp_path / "pmml", rows, 1, java).to_numpy()] if java else []),
        ]
        for found in exports:
            assert np.abs(np.reshape(found, (len(rows), -1))[:, -1] - scores).max() < 1e-6

"""`quorate.train` on frames and files."""

import contextlib
import os
import subprocess
import sys
import time
from pathlib import Path

import numpy as np
import pandas as pd
import polars as pl
import pytest

import quorate_client as quorate

pytestmark = pytest.mark.filterwarnings("ignore")


def table(bank):
    rows = np.arange(600)
    # Every amount has three decimals, as if they were thousands.
    amount = (10 * ((rows * 79 + bank) % 100) + 1001) / 1000
    shop = np.where(rows % 2, 'say "yes", twice', "b")
    return pd.DataFrame({"amount": amount, "shop": shop, "noise": rows % 7, "fraud": amount > 1.7})


def test_frames_and_files_give_the_usual_model(tmp_path, capsys):
    table(2).to_parquet(tmp_path / "south.parquet")
    tables = [table(0), pl.from_pandas(table(1)), tmp_path / "south.parquet"]
    flags = {"ignore": ["noise"], "monotone": {"amount": 1}, "validation_fraction": 0.3}
    model = quorate.train(
        tables, target="fraud", rounds=20, sealed=True, out=tmp_path / "m.json", **flags
    )
    printed = capsys.readouterr()
    names = [line.split()[0] for line in printed.out.splitlines()[2:]]
    assert names == ["bank-1", "bank-2", "south", "all"]
    assert "protects nothing" in printed.err
    scores = model.scores({"amount": [1.1, 1.9], "shop": ["b", 'say "yes", twice']})
    assert (scores[:, 1] > 0.5).tolist() == [False, True]
    assert model == quorate.Model.read(tmp_path / "m.json")
    assert model.covers is not None and (tmp_path / "m.html").is_file()


def test_an_error_names_the_frame():
    with pytest.raises(quorate.Error, match=r'^bank-2\.csv: no column "fraud"'):
        quorate.train([table(0), table(1).drop(columns="fraud"), table(2)], "fraud", sealed=True)


def test_false_can_be_the_positive_class():
    amounts = np.arange(300) * 37 % 101
    rows = {"amount": amounts + 0.25, "honest": amounts < 70}
    model = quorate.train(
        rows, "honest", positive=False, sealed=True, trees=1, validation_fraction=0.2
    )
    assert model.classes == ["true", "false"]


@pytest.mark.parametrize("tables", ["[rows] * 3", "rows"])
def test_a_killed_caller_leaves_neither_rows_nor_processes(tables, tmp_path):
    rows = "{'city': ['Marktbreit', 'Ulm'] * 300, 'x': range(600), 'fraud': [0, 0, 1] * 200}"
    code = f"import quorate_client as q; rows = {rows}; q.train({tables}, 'fraud', sealed=True)"
    line, variables = [sys.executable, "-c", code], os.environ | {"TMPDIR": str(tmp_path)}
    with subprocess.Popen(line, stderr=subprocess.PIPE, text=True, env=variables) as caller:
        next(line for line in caller.stderr if line.startswith("training"))
        files = [file for file in tmp_path.rglob("*.csv") if not file.is_symlink()]
        caller.kill()
    assert not files

    def names_folder(process):
        with contextlib.suppress(OSError):
            return bytes(tmp_path) in process.read_bytes()

    # A training that went on would write its model.
    while any(map(names_folder, Path("/proc").glob("[0-9]*/cmdline"))):
        time.sleep(0.05)
    assert not [file for file in tmp_path.rglob("*") if file.suffix in (".json", ".html")]

"""`quorate.train` on frames and files."""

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
    model = quorate.train(tables, target="fraud", rounds=20, out=tmp_path / "m.json", **flags)
    printed = capsys.readouterr()
    names = [line.split()[0] for line in printed.out.splitlines()[2:]]
    assert names == ["bank-1", "bank-2", "south"]
    assert "protects nothing" in printed.err
    scores = model.scores({"amount": [1.1, 1.9], "shop": ["b", 'say "yes", twice']})
    assert (scores[:, 1] > 0.5).tolist() == [False, True]
    assert model == quorate.Model.read(tmp_path / "m.json")
    assert model.covers is not None and (tmp_path / "m.html").is_file()


def test_an_error_names_the_frame():
    with pytest.raises(quorate.Error, match=r'^bank-2\.csv: no column "fraud"'):
        quorate.train([table(0), table(1).drop(columns="fraud"), table(2)], "fraud")


def test_false_can_be_the_positive_class():
    amounts = np.arange(300) * 37 % 101
    rows = {"amount": amounts + 0.25, "honest": amounts < 70}
    model = quorate.train(rows, "honest", positive=False, rounds=1, validation_fraction=0.2)
    assert model.classes == ["true", "false"]

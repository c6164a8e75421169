"""The class and the method of `[histogram]`, which are generated from its definition."""

import numpy as np
import pandas as pd
import pytest

import quorate_client as quorate


def test_a_histogram_counts_the_rows_of_all_parties():
    ages = pd.DataFrame({"age": [10.0, 18.0, 64.9, 65.0, np.nan, 30.0]})
    with quorate.local(parties=3) as q:
        job = q.create(quorate.Histogram("age", edges=np.array([18, 65]), parties=3, exact=True))
        found = q.run(lambda party: party.open(job).histogram(ages.iloc[party.index :: 3]))[0]
    assert found["labels"] == ["..18", "18..65", "65..", "(other)"]
    assert found["counts"] == [1, 3, 1, 1]
    assert "edges: Edges between the bins" in quorate.Histogram.__doc__


def test_levels_may_be_whole_numbers():
    spec = quorate.Histogram("year", levels=np.array([2025, 2026]), parties=3, exact=True)
    assert spec.table()["histogram"]["levels"] == ["2025", "2026"]
    with pytest.raises(TypeError, match="levels must be a list of texts"):
        quorate.Histogram("year", levels=[0.5], parties=3, exact=True).table()

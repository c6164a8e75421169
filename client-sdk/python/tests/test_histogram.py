"""The class and the method of `[histogram]`, which are generated from its definition."""

import numpy as np
import pandas as pd

import quorate_client as quorate


def test_a_histogram_counts_the_rows_of_all_parties():
    ages = pd.DataFrame({"age": [10.0, 18.0, 64.9, 65.0, np.nan, 30.0]})
    with quorate.local(parties=3) as q:
        job = q.create(quorate.Histogram("age", edges=np.array([18, 65]), parties=3))
        found = q.run(lambda party: party.open(job).histogram(ages.iloc[party.index :: 3]))[0]
    assert found["labels"] == ["..18", "18..65", "65..", "(other)"]
    assert found["counts"] == [1, 3, 1, 1]
    assert "edges: Edges between the bins" in quorate.Histogram.__doc__

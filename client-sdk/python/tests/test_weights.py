"""Row weights, the settings that name a column, and alerts by expected loss."""

import numpy as np
import pandas as pd
import pytest

import quorate_client as quorate

X = np.arange(1500) * 37 % 1000
FRAUD = (X > 500) & (np.arange(1500) % 2 == 0)
ROWS = pd.DataFrame({"x": X, "step": np.arange(1500), "w": np.where(FRAUD, 1, 20), "y": FRAUD * 1})


@pytest.mark.filterwarnings("ignore")
def test_settings_reach_the_model_and_alerts_follow_the_expected_loss():
    schema = quorate.Schema.infer(ROWS, "y", ignore=["step"], weight="w", exact=True)
    assert schema.columns == ["x"]
    settings = {"sealed": True, "patience": 2, "validation_date": "step", "monotone": {"x": 1}}
    with quorate.local(parties=3) as q:
        job = q.create(quorate.Boost(schema, trees=3, depth=2, parties=3, **settings))
        model = q.run(lambda party: party.open(job).fit(ROWS.iloc[party.index :: 3]))[0]
    trees = model.document["workload"]["boost"]
    assert (trees["patience"], trees["held_out_permille"]) == (2, 200)
    roles = [column["kind"]["role"] for column in trees["schema"]["columns"][1:]]
    assert roles == [{"weight": {"max": 20, "max_positive": 1}}, "increasing", "validation-date"]
    new = pd.DataFrame({"x": [900, 100], "stake": [10, -9000]})
    assert list(model.alerts(new, number=2)) == [0, 1]
    assert list(model.alerts(new, number=2, amount="stake")) == [1, 0]


def test_a_numeric_target_needs_no_range():
    schema = quorate.Schema.infer(ROWS.assign(price=X * 1.37)[["x", "price"]], "price", exact=True)
    table = quorate.Boost(schema, parties=3, sealed=True).to_dict()["boost"]
    assert (table["schema"]["classes"], "gamma" in table) == ([], False)
    assert table["real"]["offset"] + 2 ** table["real"]["scale_log2"] >= 1370

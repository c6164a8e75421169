"""What the job classes ask of the aggregator with `format = 2`."""

import json

import pandas as pd
import pytest

import quorate_client as quorate

NO_TOTAL = 999_999.5


@pytest.fixture
def send(monkeypatch):
    """Returns a function that returns the request for a job."""

    def ask(_, method, path, body=None):
        return {"job": body}

    monkeypatch.setattr(quorate.Aggregator, "_ask", ask)
    return lambda spec: json.loads(quorate.Aggregator("http://127.0.0.1:9").create(spec))


def test_epsilon_is_the_jobs_own_only_with_format_2(send):
    def privacy(settings=(), **keys):
        table = {"data_set": "d", "epsilon": 2.0, "clip": 1.0} | keys
        spec = quorate.Sum(
            dim=1, max_abs=1, rounds=30, parties=3, privacy=table, settings=dict(settings)
        )
        return send(spec)["privacy"]

    own = privacy({"format": 2})
    assert (own["epsilon"], round(own["noise_multiplier"], 3)) == (NO_TOTAL, 13.045)
    assert privacy()["epsilon"] == 2.0


@pytest.mark.filterwarnings("ignore")
def test_the_seed_says_that_values_choose_the_validation_rows(send):
    rows = pd.DataFrame({"a": [0.37 * (row % 41) for row in range(200)], "y": [0, 1] * 100})
    schema = quorate.Schema.infer(rows, "y")
    for kind, table in [(quorate.Train, "train"), (quorate.Boost, "boost")]:
        request = send(kind(schema, parties=3, validation_fraction=0.2))
        assert request[table]["seed"] >> 32 == 0xC07E7
        assert "format" not in request

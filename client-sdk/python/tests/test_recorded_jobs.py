"""The requests of frozen jobs, whose manifests `recorded_jobs.rs` checks. `QUORATE_BLESS=1` rewrites them."""

import json
import os
from dataclasses import replace
from pathlib import Path

import pytest

import quorate_client as quorate

JOBS = Path(__file__).parents[3] / "tests" / "jobs"
NOISE = {"data_set": "d", "epsilon": 2.0}


def list_jobs():
    for file in sorted((JOBS / "files").iterdir()):
        yield f"files/{file.name}", file
    schema = quorate.Schema.read(JOBS / "schema.toml")
    sealed, exact = (quorate.Model.read(JOBS / f"{name}.json") for name in ("sealed", "exact"))
    boost, train = quorate.Boost(schema, parties=3), quorate.Train(schema, parties=3)
    yield from {
        "Sum": quorate.Sum(dim=2, max_abs=9, parties=3),
        "Sum, noise": quorate.Sum(dim=2, max_abs=9, parties=3, privacy=NOISE | {"clip": 1}),
        "Average": quorate.Average(dim=2, parties=3),
        "Stats": quorate.Stats(schema, parties=3, exact=True),
        "Train": train,
        "Train, validation": replace(train, exact=True, validation_fraction=0.2),
        "Train, robust": replace(train, exact=True, settings={"robust": {"clip": 1.0}}),
        "Boost": boost,
        "Boost, arguments": replace(
            boost, sealed=True, trees=100, depth=6, colsample=0.5, patience=5
        ),
        "Boost, options": replace(boost, options={"learning_rate": 0.3, "max_rows": 5000}),
        "Boost, roles": replace(boost, sealed=True, monotone={"amount": 1}, validation_date="date"),
        "Boost, sealed": replace(boost, sealed=True),
        "Boost, exact": replace(boost, exact=True, validation_fraction=0.2),
        "Boost, noise": replace(boost, privacy=NOISE),
        "Boost, epsilon": replace(boost, epsilon=4.0, data_set="d"),
        "Boost, rlwe": replace(boost, exact=True, settings={"scheme": "rlwe"}),
        "Boost, positive": replace(boost, settings={"positive": "0"}),
        "Tune": quorate.Tune(boost, parties=3, exact=True),
        "Continue, sealed": quorate.Continue(sealed, parties=3, sealed=True),
        "Continue, exact": quorate.Continue(exact, parties=3, exact=True),
        "Evaluate": quorate.Evaluate(sealed, parties=3),
        "Compare": quorate.Compare(exact, sealed, parties=3, exact=True),
        "Audit": quorate.Audit(exact, parties=3, exact=True),
    }.items()


class Recorder(quorate.Aggregator):
    """Returns the request of a job as its id."""

    def _ask(self, method, path, body=None):
        return {"job": body, "authorities": [{}, {}]}


@pytest.mark.filterwarnings("ignore::UserWarning")
def test_jobs_yield_the_recorded_requests():
    found = []
    for name, job in list_jobs():
        request = Recorder().create(job)
        assert json.loads(request)["title"]
        found.append(f"{name}\t{request}")
    if "QUORATE_BLESS" in os.environ:
        (JOBS / "python.tsv").write_text("\n".join(found) + "\n")
    assert found == (JOBS / "python.tsv").read_text().splitlines()

"""The requests of frozen jobs, which 0.5.0 has recorded. `QUORATE_BLESS=1` rewrites them."""

import json
import os
import tomllib
from dataclasses import replace
from pathlib import Path

import pytest

import quorate_client as quorate

JOBS = Path(__file__).parents[3] / "tests" / "jobs"
NOISE = {"data_set": "d", "epsilon": 2.0}
CURRENT = {"format": 2}


def list_jobs(folder):
    for file in sorted((JOBS / "files").iterdir()):
        keys = file.read_text().replace("format = 2\n", "")
        for name, text in [(file.name, keys), (f"{file.name}, format 2", f"format = 2\n{keys}")]:
            (folder / name).write_text(text)
            yield name, folder / name
            if "boost" in text or "privacy" in text:
                yield f"{name}, dictionary", tomllib.loads(text)
    schema = quorate.Schema.read(JOBS / "schema.toml")
    sealed, exact = (quorate.Model.read(JOBS / f"{name}.json") for name in ("sealed", "exact"))
    boost, train = quorate.Boost(schema, parties=3), quorate.Train(schema, parties=3)
    yield from {
        "Sum": quorate.Sum(dim=2, max_abs=9, parties=3),
        "Sum, noise": quorate.Sum(
            dim=2, max_abs=9, parties=3, privacy=NOISE | {"clip": 1}, settings=CURRENT
        ),
        "Average": quorate.Average(dim=2, parties=3),
        "Stats": quorate.Stats(schema, parties=3),
        "Train": train,
        "Train, validation": replace(train, validation_fraction=0.2),
        "Train, robust": replace(train, settings={"robust": {"clip": 1.0}}),
        "Boost": boost,
        "Boost, arguments": replace(boost, trees=100, depth=6, colsample=0.5, patience=5),
        "Boost, options": replace(boost, options={"learning_rate": 0.3, "max_rows": 5000}),
        "Boost, roles": replace(boost, monotone={"amount": 1}, validation_date="date"),
        "Boost, sealed": replace(boost, sealed=True),
        "Boost, exact": replace(boost, sealed=False, validation_fraction=0.2),
        "Boost, noise": replace(boost, privacy=NOISE),
        "Boost, noise, format 2": replace(boost, privacy=NOISE, settings=CURRENT),
        "Boost, rlwe": replace(boost, settings={"scheme": "rlwe"}),
        "Boost, positive": replace(boost, settings={"positive": "0"}),
        "Tune": quorate.Tune(boost, parties=3),
        "Tune, exact": quorate.Tune(replace(boost, sealed=False), parties=3),
        "Continue, sealed": quorate.Continue(sealed, parties=3),
        "Continue, exact": quorate.Continue(exact, parties=3),
        "Evaluate": quorate.Evaluate(sealed, parties=3),
        "Compare": quorate.Compare(exact, sealed, parties=3),
        "Audit": quorate.Audit(exact, parties=3),
    }.items()


class Recorder(quorate.Aggregator):
    """Returns the request of a job as its id."""

    authorities = 1

    def _ask(self, method, path, body=None):
        return {"job": body, "sealed_trees": self.authorities > 1}


@pytest.mark.filterwarnings("ignore::UserWarning")
def test_jobs_yield_the_recorded_requests(tmp_path):
    aggregator, found = Recorder(), []
    for name, job in list_jobs(tmp_path):
        for aggregator.authorities in (1, 2):
            try:
                request = aggregator.create(job)
                assert json.loads(request)["title"]
            except quorate.Refused:
                request = "rejected"
            found.append(f"{name}\t{aggregator.authorities}\t{request}")
    if "QUORATE_BLESS" in os.environ:
        (JOBS / "python.tsv").write_text("\n".join(found) + "\n")
    assert found == (JOBS / "python.tsv").read_text().splitlines()

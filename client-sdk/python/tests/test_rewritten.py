"""A table that is written in another way gives the same scores and figures, whatever command reads it.

Each test is one way of writing and one command. They drive the program and the wheel alone, so that earlier
versions can be judged by them, too.
"""

import csv
import json
import subprocess
import time
import warnings
from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from decimal import Decimal

import numpy as np
import pandas as pd
import pytest

import quorate_client as quorate
from quorate_client import binary

rng = np.random.default_rng(1)
ROWS = 1200
TARGET = "state"
#: Rows by day from April on, each at noon.
PLAIN = pd.DataFrame(
    {
        "amount": rng.lognormal(4, 1, ROWS).round(2),
        "visits": rng.integers(0, 9, ROWS),
        "vip": (rng.random(ROWS) < 0.3).astype(int),
        "region": rng.choice(["north", "south", "west"], ROWS),
        "at": pd.Timestamp("2026-04-01 12:00") + pd.to_timedelta(np.arange(ROWS) % 90, unit="D"),
    }
)
PLAIN[TARGET] = (rng.random(ROWS) < 0.05 + 0.4 * (PLAIN.amount > 100)).astype(int)
MONTHS = ["at=2026-04..2026-06"]


@dataclass(frozen=True)
class Written:
    """A way to write the table."""

    frame: Callable[[pd.DataFrame], pd.DataFrame] = lambda table: table
    #: Arguments of `to_csv`.
    csv: Mapping[str, str] = field(default_factory=dict)
    #: Lines of the bank's own schema file.
    lines: str = ""
    is_parquet: bool = False


def labels(positive, negative):
    """Other words for the classes."""
    return lambda table: table.assign(
        **{TARGET: [positive if one else negative for one in table[TARGET]]}
    )


def column(name, change):
    """One column, each value of which is written in another way."""
    return lambda table: table.assign(**{name: [change(one) for one in table[name]]})


#: Ways to write the classes: what is trained is the same but for their names.
LABELS = {
    "fraud and ok": labels("fraud", "ok"),
    "yes and no": labels("yes", "no"),
    "default and paid": labels("default", "paid"),
    "words without a meaning": labels("a", "b"),
    "booleans": labels(True, False),
    "capitals": labels("TRUE", "FALSE"),
    "floats": labels(1.0, 0.0),
}
#: Ways to write rows: no score and no figure changes.
ROWS_AS = {
    "semicolons and decimal commas": Written(csv={"sep": ";", "decimal": ","}),
    "decimals in Parquet": Written(
        column("amount", lambda one: Decimal(str(one)).quantize(Decimal("0.01"))), is_parquet=True
    ),
    "time stamps in Parquet": Written(is_parquet=True),
    "words for yes and no": Written(column("vip", lambda one: "TRUE" if one else "FALSE")),
    "booleans": Written(column("vip", bool)),
    "whole numbers as floats": Written(column("visits", float)),
    "capitals": Written(column("region", str.upper)),
    "other rows first": Written(lambda table: table.iloc[::-1]),
    "other columns first": Written(lambda table: table[table.columns[::-1]]),
    "more columns": Written(lambda table: table.assign(id=range(len(table)), note="")),
    "a time zone": Written(column("at", lambda one: f"{one.isoformat()}+02:00")),
    "the last minute of a day": Written(
        column("at", lambda one: one.strftime("%Y-%m-%dT23:59:00-05:00"))
    ),
    "German dates": Written(column("at", lambda one: one.strftime("%d.%m.%Y"))),
    "the bank's own names": Written(
        lambda table: table.rename(columns={"amount": "Betrag", "region": "Gebiet"}),
        lines='rename.Betrag = "amount"\nrename.Gebiet = "region"\n',
    ),
    "the bank's own words": Written(
        column("region", {"north": "N", "south": "S", "west": "W"}.get),
        lines='values.region = { N = "north", S = "south", W = "west" }\n',
    ),
    "no label yet": Written(lambda table: table.drop(columns=TARGET)),
    "labels as booleans": Written(labels(True, False)),
    "labels as floats": Written(labels(1.0, 0.0)),
    "labels in the bank's own words": Written(
        labels("fraud", "ok"), lines='values.state = { fraud = "1", ok = "0" }\n'
    ),
}


def trained(table):
    """The model that three banks train on the rows of a table."""
    schema = quorate.Schema.infer(table, TARGET, exact=True)
    with quorate.local(parties=3) as q:
        job = q.create(quorate.Train(schema, model="logistic", parties=3, exact=True))
        return q.run(lambda party: party.open(job).fit(table.iloc[party.index :: 3]))[0]


@pytest.fixture(scope="module")
def model():
    return trained(PLAIN)


@pytest.fixture(scope="module")
def scores(model):
    found = model.scores(PLAIN)[:, 1]
    assert np.corrcoef(found, PLAIN[TARGET])[0, 1] > 0.2
    return found


def judged(model, table, schema=None):
    """What three banks find out of a model, the first of which writes its rows in its own way."""
    if table.index[0]:
        table = table.iloc[2:]  # From there on every third row is the first bank's.
    with quorate.local(parties=3) as q:
        job = q.create(quorate.Evaluate(model, by=MONTHS, parties=3, exact=True))

        def bank(party):
            own = PLAIN if party.index else table
            own_schema = None if party.index else schema
            return party.open(job).evaluate(own.iloc[party.index :: 3], schema=own_schema)

        found = q.run(bank)[0]
    return json.dumps([found.all, {str(name): figures for name, figures in found.by.items()}])


@pytest.fixture(scope="module")
def figures(model):
    return judged(model, PLAIN)


@pytest.fixture(autouse=True)
def quiet():
    with warnings.catch_warnings():
        warnings.simplefilter("ignore")
        yield


def rewritten(name, tmp_path):
    """The table in this way of writing, and the bank's schema file, if it has lines of its own."""
    written = ROWS_AS[name]
    frame = written.frame(PLAIN)
    if not written.lines:
        return frame, None
    frame.to_csv(tmp_path / "own.csv", index=False)
    asked = [binary.path(), "schema", "infer", "--exact", tmp_path / "own.csv", "--target", TARGET]
    schema = subprocess.run(asked, capture_output=True, text=True, check=True).stdout
    (tmp_path / "own.toml").write_text(schema + written.lines)
    return frame, tmp_path / "own.toml"


def back(name, found):
    """Scores in the order of the plain table."""
    return found[::-1] if name == "other rows first" else found


@pytest.mark.parametrize("words", LABELS)
def test_training_looks_for_the_same_class(words, scores):
    assert trained(LABELS[words](PLAIN)).scores(PLAIN)[:, 1] == pytest.approx(scores, abs=1e-9)


@pytest.mark.parametrize("name", ROWS_AS)
def test_predict_gives_the_same_scores(name, model, scores, tmp_path):
    frame, schema = rewritten(name, tmp_path)
    model.save(tmp_path / "model.json")
    path = tmp_path / "rows"
    if ROWS_AS[name].is_parquet:
        frame.to_parquet(path)
    else:
        frame.to_csv(path, index=False, **ROWS_AS[name].csv)
    asked = [binary.path(), "predict", tmp_path / "model.json", path]
    asked += ["--schema", schema] if schema else []
    lines = subprocess.run(asked, capture_output=True, text=True, check=True).stdout
    found = [float(row["1"]) for row in csv.DictReader(lines.splitlines())]
    assert back(name, found) == pytest.approx(scores, abs=1e-12)


@pytest.mark.parametrize("name", [name for name, way in ROWS_AS.items() if not way.lines])
def test_programs_and_pipelines_give_the_same_scores(name, model, scores, tmp_path):
    frame, _ = rewritten(name, tmp_path)
    assert back(name, model.scores(frame)[:, 1]) == pytest.approx(scores, abs=1e-12)
    found = model.to_sklearn().predict_proba(frame)[:, 1]
    assert back(name, found) == pytest.approx(scores, abs=1e-9)


@pytest.mark.parametrize("name", [name for name in ROWS_AS if name != "no label yet"])
def test_evaluations_give_the_same_figures(name, model, figures, tmp_path):
    frame, schema = rewritten(name, tmp_path)
    assert judged(model, frame, schema) == figures


def test_what_is_tolerated_is_still_a_warning(model):
    with pytest.warns(UserWarning, match="column amount: .* are beyond the job's range"):
        model.tolerate(1).scores(PLAIN.assign(amount=PLAIN.amount * 100))


def test_a_job_without_its_sum_says_so(model):
    with quorate.local(parties=3) as q:
        job = q.create(quorate.Evaluate(model, parties=3, exact=True))

        def bank(party):
            if party.index == 0:
                time.sleep(1)
                return q.aggregator.cancel(job)
            with pytest.raises(quorate.JobEnded, match="cancelled"):
                party.open(job).evaluate(PLAIN.iloc[party.index :: 3])

        q.run(bank)

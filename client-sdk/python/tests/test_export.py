"""Models as other systems read them: the same scores on the same rows."""

import json
import os
import random
import re
import shutil
import sqlite3
import subprocess
from xml.etree import ElementTree

import duckdb
import jpmml_evaluator
import numpy as np
import onnxruntime
import pandas as pd
import pytest
import random_models
import xgboost

import quorate_client as quorate
from quorate_client import binary

SEEDS = range(3)


def cases():
    for seed in SEEDS:
        for number, document in enumerate(random_models.models(seed)):
            yield pytest.param(
                document, 100 * seed + number, id=f"{seed}-{number}-{document['title']}"
            )


def schema_of(document):
    spec = next(iter(document["workload"].values()))
    return spec.get("schema") or spec["table"]["schema"]


def quoted(name):
    return '"' + name.replace('"', '""') + '"'


def by_sql(connection, rows, sql):
    """The scores of an expression in a database."""
    kinds = ["DOUBLE PRECISION" if rows[name].dtype.kind == "f" else "VARCHAR" for name in rows]
    columns = [f"{quoted(name)} {kind}" for name, kind in zip(rows, kinds, strict=True)]
    connection.execute(f"CREATE TABLE bank ({', '.join(columns)})")
    values = rows.astype(object).where(rows.notna(), None).values.tolist()
    marks = ", ".join("?" * len(columns))
    connection.executemany(f"INSERT INTO bank VALUES ({marks})", values)
    return connection.execute(f"SELECT {sql} FROM bank").fetchall()


def by_onnx(path, rows):
    session = onnxruntime.InferenceSession(path)
    feeds = {}
    for one in session.get_inputs():
        own = rows[one.name]
        is_number = one.type == "tensor(double)"
        values = own.to_numpy(np.float64) if is_number else own.fillna("").to_numpy(object)
        feeds[one.name] = values.reshape(-1, 1)
    scores = session.run(None, feeds)[0]
    none = session.run(None, {name: values[:0] for name, values in feeds.items()})[0]
    assert none.shape == (0, scores.shape[1])
    return scores


@pytest.fixture(scope="module")
def java():
    """JPMML, the reference of PMML, in a process of its own; CI has Java, elsewhere the tests do without."""
    if not shutil.which("java") and not os.environ.get("CI"):
        yield None
        return
    from jpmml_evaluator.py4j import Py4JBackend

    yield Py4JBackend()
    Py4JBackend.destroyGateway()


def validate_pmml(path, java):
    """Raises unless the file is valid against the XML schema in JPMML."""
    jvm = java.gateway.jvm
    source = jvm.javax.xml.transform.stream.StreamSource(jvm.java.io.File(str(path)))
    jvm.org.jpmml.model.JAXBUtil.getSchema().newValidator().validate(source)


def by_pmml(path, rows, count, java):
    validate_pmml(path, java)
    outputs = next(ElementTree.parse(path).getroot().iter("{http://www.dmg.org/PMML-4_4}Output"))
    names = [one.get("name") for one in outputs]
    evaluator = jpmml_evaluator.make_evaluator(str(path), backend=java)
    found = evaluator.evaluateAll(rows.astype(object).where(rows.notna(), None))
    return found[names[-count:]]


@pytest.mark.filterwarnings("ignore")
@pytest.mark.parametrize(("document", "seed"), list(cases()))
def test_other_systems_tell_the_same_scores(document, seed, tmp_path, java):
    rng = random.Random(seed)
    model, schema = quorate.Model(document).tolerate(1), schema_of(document)
    assert model.classes == schema["classes"]
    expected = model.export("sql", tmp_path / "model.sql")
    assert [one["name"] for one in expected] == [column["name"] for column in schema["columns"]]
    sql = (tmp_path / "model.sql").read_text(encoding="utf-8")
    # Where splits are, and the next number below each.
    edges = [float(edge) for edge in re.findall(r"[<>]=? \(?(-?[0-9.]+e-?[0-9]+)", sql)]
    edges = [edge for edge in edges if abs(edge) < 1e300]
    rows = random_models.rows(rng, schema, [*edges, *np.nextafter(edges, -np.inf)])

    count = max(1, len(schema["classes"]) if len(schema["classes"]) > 2 else 1)
    exact = model.scores(rows)[:, -count:]

    def agrees(found, exact=exact, tolerance=1e-6):
        found = np.asarray(found, dtype=np.float64).reshape(exact.shape)
        assert (np.abs(found - exact) <= tolerance * np.maximum(1, np.abs(exact))).all()

    agrees(by_sql(sqlite3.connect(":memory:"), rows, sql))
    agrees(by_sql(duckdb.connect(), rows, sql))
    model.export("onnx", tmp_path / "model.onnx")
    agrees(by_onnx(tmp_path / "model.onnx", rows))
    if java:
        model.export("pmml", tmp_path / "model.pmml")
        agrees(by_pmml(tmp_path / "model.pmml", rows, count, java))
    if document["title"] != "boost":
        with pytest.raises(quorate.Error, match="onnx, pmml or sql"):
            model.export("xgboost", tmp_path / "model.json")
        return

    # XGBoost takes singles, and so must the rows be that are compared.
    for name in rows:
        if rows[name].dtype.kind == "f":
            rows[name] = rows[name].astype(np.float32).astype(np.float64)
    model.export("xgboost", tmp_path / "trees.json")
    booster = xgboost.Booster(model_file=tmp_path / "trees.json")
    model.save(tmp_path / "model.json")
    rows.to_csv(tmp_path / "rows.csv", index=False)
    asked = [
        binary.path(),
        "predict",
        "--max-unusable-share=1",
        tmp_path / "model.json",
        tmp_path / "rows.csv",
    ]
    features = tmp_path / "features.csv"
    subprocess.run([*asked, "--features", features], check=True, capture_output=True)
    found = booster.predict(xgboost.DMatrix(pd.read_csv(features, dtype=np.float32)))
    real = next(iter(document["workload"].values())).get("real")
    width = 2.0 ** real["scale_log2"] if real else 1
    agrees(found, model.scores(rows)[:, -count:], 1e-6 * width)


@pytest.mark.filterwarnings("ignore")
@pytest.mark.parametrize("sealed", [False, True])
def test_every_export_keeps_and_names_the_monotone_constraints(sealed, tmp_path, java):
    rng = np.random.default_rng(1)
    rows = pd.DataFrame(rng.uniform(-1, 1, (1500, 3)), columns=["up", "down", "free"])
    wave = rows.up + np.sin(6 * rows.up) + rows.free * (1 + 2 * rows.down) - rows.down
    rows["y"] = (wave + rng.uniform(-1, 1, 1500) > 0).astype(int)
    rows.loc[::7, "up"] = np.nan
    schema, monotone = quorate.Schema.infer(rows, "y", exact=True), {"down": -1, "up": 1}
    with quorate.local(parties=3, authorities=2) as q:
        settings = {"trees": 8, "depth": 3, "monotone": monotone}
        settings["sealed" if sealed else "exact"] = True
        job = q.create(quorate.Boost(schema, parties=3, **settings))
        model = q.run(lambda party: party.open(job).fit(rows.iloc[party.index :: 3]))[0]

    # The second half repeats the first, with one constrained column moved in its direction.
    low = rows.iloc[:200].drop(columns="y")
    steps = rng.uniform(0, 1, (200, 3)) * np.tile([[1, 0, 0], [0, -1, 0]], (100, 1))
    pairs = pd.concat([low, low + steps], ignore_index=True)
    paths = {name: tmp_path / f"model.{name}" for name in ("onnx", "pmml", "sql")}
    paths["xgboost"] = tmp_path / "trees.json"
    for name, path in paths.items():
        model.export(name, path)
    booster = xgboost.Booster(model_file=paths["xgboost"])
    for scores in [
        model.scores(pairs)[:, 1],
        by_onnx(paths["onnx"], pairs),
        by_sql(sqlite3.connect(":memory:"), pairs, paths["sql"].read_text()),
        booster.predict(xgboost.DMatrix(pairs)),
        *([by_pmml(paths["pmml"], pairs, 1, java)] if java else []),
    ]:
        before, after = np.asarray(scores, dtype=np.float64).reshape(2, 200)
        assert (after >= before).all() and (after > before).sum() > 50

    extension = ElementTree.parse(paths["pmml"]).find(".//{*}Extension[@name='quorate_monotone']")
    metadata = onnxruntime.InferenceSession(paths["onnx"]).get_modelmeta().custom_metadata_map
    named = [booster.attr("quorate_monotone"), extension.get("value"), metadata["quorate_monotone"]]
    assert [json.loads(text) for text in named] == [monotone] * 3


def test_the_command_says_what_the_file_reads(tmp_path):
    document = next(iter(random_models.models(0)))
    (tmp_path / "model.json").write_text(json.dumps(document))
    asked = [binary.path(), "model", "export", tmp_path / "model.json", "--format"]
    told = subprocess.run(
        [*asked, "onnx", "--out", tmp_path / "model.onnx", "--json"],
        check=True,
        capture_output=True,
    )
    told = json.loads(told.stdout)
    assert {one["missing"] for one in told["inputs"]} == {"NaN", "an empty text"}
    refused = subprocess.run([*asked, "xgboost"], capture_output=True, text=True)
    assert refused.returncode == 1 and "onnx, pmml or sql" in refused.stderr

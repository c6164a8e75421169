"""Frames of real PySpark, whose executors are processes of their own on loopback."""

import os
import sys

import numpy as np
import pandas as pd
import pytest
from pyspark import TaskContext
from pyspark.sql import SparkSession

import quorate_client as quorate
from quorate_client import _core, _spark

RNG = np.random.default_rng(0)
ROWS = pd.DataFrame(
    {
        "amount": np.where(RNG.random(3600) < 0.1, np.nan, RNG.lognormal(size=3600).round(2)),
        "channel": RNG.choice(["app", "web", "branch"], size=3600),
        "booked": pd.to_datetime(
            RNG.integers(1_770_000_000, 1_780_000_000, 3600), unit="s", utc=True
        ),
    }
).assign(fraud=lambda rows: ((rows["amount"] > 2) ^ (RNG.random(3600) < 0.1)) * 1)
SCHEMA = quorate.Schema.infer(ROWS, "fraud", exact=True)
BANKS = [ROWS.iloc[bank::3] for bank in range(3)]


@pytest.fixture(scope="module")
def spark(tmp_path_factory):
    os.environ.update(SPARK_LOCAL_IP="127.0.0.1", PYSPARK_PYTHON=sys.executable)
    folder, quick = tmp_path_factory.mktemp("spark"), "-XX:TieredStopAtLevel=1 -XX:+UseSerialGC"
    settings = {
        "spark.driver.host": "127.0.0.1",
        "spark.driver.bindAddress": "127.0.0.1",
        "spark.driver.extraJavaOptions": quick,
        "spark.executor.extraJavaOptions": quick,
        "spark.ui.enabled": False,
        "spark.ui.showConsoleProgress": False,
        "spark.local.dir": str(folder / "local"),
        "spark.sql.warehouse.dir": str(folder / "warehouse"),
        "spark.sql.session.timeZone": "Asia/Tokyo",
    }
    session = SparkSession.builder.master("local-cluster[2,1,1024]").config(map=settings)
    with session.getOrCreate() as session:
        session.sparkContext.setLogLevel("OFF")
        yield session


def run(q, spec, method, first, **more):
    """Returns the result of the first bank, whose table is `first`."""
    job = q.create(spec)

    def take_part(party):
        table, own = (BANKS[party.index], {}) if party.index else (first, more)
        return getattr(party.open(job), method)(table, **own)

    return q.run(take_part)[0]


@pytest.mark.filterwarnings("ignore")
def test_failing_tasks_and_a_changing_table_give_the_results_of_one_frame(
    spark, tmp_path, monkeypatch
):
    lake, work = tmp_path / "lake", tmp_path / "work"
    lake.mkdir()
    shuffled = BANKS[0].sample(frac=1, random_state=1).astype({"booked": "datetime64[us, UTC]"})
    for name, part in [("a", shuffled[:100]), ("b", shuffled[100:])]:
        part.to_parquet(lake / f"{name}.parquet", index=False)
    spark.sql(f"create table payments using parquet location '{lake}'")
    frame = spark.table("payments").persist()
    run_tasks, ask, asked = _spark._run_tasks, _spark._Shards.ask, []

    def fail_after_answering(*arguments):
        yield from run_tasks(*arguments)
        task = TaskContext.get()
        if task.attemptNumber() == task.partitionId() == 0:
            raise RuntimeError("the task fails")

    def disturb(shards, request):
        asked.append(len(shards._files))
        if len(asked) == 5:
            assert not any(b"branch" in file.read_bytes() for file in work.glob("*/*"))
            frame.limit(1).write.insertInto("payments")
        monkeypatch.setattr(
            _spark, "_run_tasks", fail_after_answering if len(asked) in (1, 6) else run_tasks
        )
        return ask(shards, request)

    monkeypatch.setattr(_spark, "SHARD_CELLS", 4 * 1100)
    trees = quorate.Boost(SCHEMA, trees=2, depth=2, parties=3, exact=True, options={"seed": 1})
    with quorate.local(parties=3, authorities=1) as q:
        expected = run(q, trees, "fit", BANKS[0])
        for spec, method in [
            (quorate.Stats(SCHEMA, parties=3, exact=True), "stats"),
            (quorate.Evaluate(expected, parties=3, exact=True), "evaluate"),
        ]:
            found = [run(q, spec, method, table, work=work) for table in (BANKS[0], frame)]
            assert str(found[0]) == str(found[1])
        monkeypatch.setattr(_spark._Shards, "ask", disturb)
        model = run(q, trees, "fit", frame, work=work)
        assert model.document["state"] == expected.document["state"]
        assert len(asked) > 6 and set(asked) == {2} and frame.count() == 1201
        assert list(work.iterdir()) == []

        other = q.parties[0].open(q.create(quorate.Train(SCHEMA, parties=3, exact=True)))
        with pytest.raises(quorate.Error, match="only boosted trees, statistics and evaluations"):
            other.fit(frame)
    with pytest.raises(TypeError, match="toArrow"):
        model.scores(frame)


@pytest.mark.filterwarnings("ignore")
def test_private_rules_learn_from_the_rows_on_spark(spark, tmp_path, monkeypatch):
    # Only the bank on Spark has the channel "post", in which every payment is a fraud.
    posted = BANKS[0].assign(channel="post", fraud=1).head(600)
    rows = pd.concat([BANKS[0], posted]).drop(columns="booked")
    monkeypatch.setattr(_spark, "SHARD_CELLS", 3 * 1000)
    schema = quorate.Schema.infer(rows, "fraud", exact=True)
    rules = quorate.Boost(schema, trees=8, depth=2, parties=3, epsilon=9)
    with quorate.local(parties=3) as q:
        model = run(q, rules, "fit", spark.createDataFrame(rows), work=tmp_path / "work")
    assert model.document["workload"]["boost"]["edition"] == 10
    scores = model.scores({"amount": [1.0, 1.0], "channel": ["post", "web"]})[:, 1]
    assert (scores > 0.5).tolist() == [True, False]


def test_a_checkpoint_folder_without_a_scheme_is_on_the_file_system_of_the_cluster(spark, tmp_path):
    def choose(folder, **jvm):
        return _spark._choose_work(
            type("Session", (), {"conf": {"spark.checkpoint.dir": folder}, **jvm})
        )

    jvm = {"_jvm": spark._jvm, "_jsc": spark._jsc}
    local = _spark._Folder(choose(f"{tmp_path}/a b", **jvm), b"")
    assert local.locate("")[1] == f"{tmp_path}/a b"
    hadoop = spark._jsc.hadoopConfiguration()
    default = hadoop.get("fs.defaultFS")
    # Hadoop resolves a path without connecting.
    hadoop.set("fs.defaultFS", "hdfs://127.0.0.1:1")
    try:
        assert choose("/checkpoints", **jvm) == "hdfs://127.0.0.1:1/checkpoints"
        assert choose("checkpoints", **jvm).startswith("hdfs://127.0.0.1:1/user/")
        assert choose("s3a://bank/checkpoints", **jvm) == "s3a://bank/checkpoints"
    finally:
        hadoop.set("fs.defaultFS", default)
    assert choose("/checkpoints") == "/checkpoints"


def test_a_file_of_the_work_folder_cannot_be_changed_or_swapped():
    key, name = bytes(32), bytes(24)
    file = _core.encrypt_file(key, name, b"rows")
    assert _core.decrypt_file(key, name, file) == b"rows"
    for wrong in [(name, bytes([file[0] ^ 1]) + file[1:]), (name, file[:-1]), (b"1" * 24, file)]:
        with pytest.raises(quorate.Error, match="has changed"):
            _core.decrypt_file(key, *wrong)

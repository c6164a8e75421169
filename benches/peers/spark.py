"""Exact boosted trees on a frame of Spark, beside `xgboost.spark` on the same rows.

Needs the wheel of `make python`, PySpark and Java. One bank has the rows, and two others have 1,000 each. The CPU time covers reading,
Spark's driver and executors, and all roles of Quorate. It leaves out the start of Spark.

    spark.py [--rows 3000000] [--json]
"""

from __future__ import annotations

import argparse
import json
import os
import sys
import tempfile
import warnings
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path
from typing import Any

import quorate_client as quorate
from boost import table
from pyspark.ml.feature import VectorAssembler
from pyspark.sql import SparkSession
from services import TICK
from xgboost.spark import SparkXGBClassifier

TREES = 100
EXECUTORS = 2


def read_cpu() -> float:
    """Returns the CPU seconds of this process and its descendants, including those that have ended."""
    ticks, pending = 0, [Path("/proc/self")]
    for process in pending:
        with suppress(OSError):
            ticks += sum(map(int, (process / "stat").read_text().rsplit(")", 1)[1].split()[11:15]))
        for children in process.glob("task/*/children"):
            with suppress(OSError):
                pending += [Path("/proc", child) for child in children.read_text().split()]
    return ticks / TICK


def time_on_spark(folder: Path, train: Callable[[Any], object]) -> float:
    """Returns the CPU seconds of a training on a fresh cluster, so that neither side finds Java's code compiled."""
    os.environ.update(SPARK_LOCAL_IP="127.0.0.1", PYSPARK_PYTHON=sys.executable)
    settings = {"spark.ui.enabled": "false", "spark.ui.showConsoleProgress": "false", "spark.executor.memory": "4g"}
    builder = SparkSession.builder.master(f"local-cluster[{EXECUTORS},1,4096]")
    with builder.config(map=settings).getOrCreate() as spark:
        spark.sparkContext.setLogLevel("OFF")
        spark.range(0, 8, 1, 8).collect()
        begun = read_cpu()
        train(spark.read.parquet(str(folder)))
        return read_cpu() - begun


def train_xgboost(frame: Any) -> None:
    """Trains with `xgboost.spark`."""
    rows = VectorAssembler(inputCols=frame.columns[:-1], outputCol="features").transform(frame)
    settings = {"n_estimators": TREES, "max_depth": 6, "learning_rate": 0.1, "max_bin": 64}
    SparkXGBClassifier(label_col="y", num_workers=EXECUTORS, **settings).fit(rows)


def measure(folder: Path, rows: int) -> dict[str, float]:
    """Returns both times and their ratio."""
    frame = table(rows + 2000)
    others = [frame.iloc[rows + bank :: 2] for bank in range(2)]
    for part in range(EXECUTORS):
        frame.iloc[part:rows:EXECUTORS].to_parquet(folder / f"{part}.parquet", index=False)
    schema = quorate.Schema.infer(frame.head(100_000), "y", exact=True)

    def train_quorate(first: Any) -> None:
        with quorate.local(parties=3, authorities=1) as q:
            job = q.create(quorate.Boost(schema, TREES, 6, exact=True, parties=3))
            q.run(lambda party: party.open(job).fit([first, *others][party.index]))

    ours, theirs = (time_on_spark(folder, train) for train in (train_quorate, train_xgboost))
    found = {"cpu_seconds": ours, "xgboost_cpu_seconds": theirs, "ratio": ours / theirs}
    return {name: round(value, 2) for name, value in found.items()}


def main() -> None:
    """Measures and prints."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--rows", type=int, default=3_000_000)
    parser.add_argument("--json", action="store_true")
    args = parser.parse_args()
    warnings.simplefilter("ignore")
    with tempfile.TemporaryDirectory() as folder:
        found = measure(Path(folder), args.rows)
    if args.json:
        print(json.dumps(found))
        return
    for name, value in found.items():
        print(f"{name:20} {value:8}")


if __name__ == "__main__":
    main()

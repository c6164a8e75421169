"""Compares the CPU time of all roles with that of an earlier build, and that of reasons with XGBoost's.

`private` trains private trees on 3 x 300,000 rows. `example` runs `quorate train --sealed` on the example tables.
`alignment` runs until three parties with 284,807 rows each have their common rows, with reading.
`reasons` explains 10,000 rows with sealed trees over 30 columns. The earlier build must have `--sealed`.

    speed.py target/release/quorate [EARLIER/quorate] [--only private] [--json]
"""

from __future__ import annotations

import argparse
import json
import os
import subprocess
import tempfile
import time
from collections.abc import Callable
from pathlib import Path

import alignment
import large
import numpy as np
import xgboost
from boost import table
from vertical_trees import ROWS, generate, write_files

EXAMPLES = Path(__file__).resolve().parents[2] / "docs" / "examples"
EXPLAINED_ROWS = 10_000

#: Returns the CPU seconds of this build and of its peer, given both builds and an empty folder.
Comparison = Callable[[Path, Path, Path], tuple[float, float]]


def time_command(binary: Path, folder: Path, *words: str | Path) -> float:
    """Returns the CPU seconds of a command and of its children."""
    before = sum(os.times()[2:4])
    subprocess.run([binary, *words], cwd=folder, check=True, capture_output=True)
    return sum(os.times()[2:4]) - before


def compare_private(binary: Path, earlier: Path, folder: Path) -> tuple[float, float]:
    files = large.write_banks(large.draw_rare_cases(900_000), folder)
    this, peer = (
        large.train(build, files, protection="private").cpu for build in (binary, earlier)
    )
    return this, peer


def compare_example(binary: Path, earlier: Path, folder: Path) -> tuple[float, float]:
    files = sorted(EXAMPLES.glob("bank-[123]-may.csv"))
    flags = ("--target", "fraud", "--sealed")
    this, peer = (
        time_command(build, folder, "train", *files, *flags, "--out", f"{at}.json")
        for at, build in enumerate((binary, earlier))
    )
    return this, peer


def compare_alignment(binary: Path, earlier: Path, folder: Path) -> tuple[float, float]:
    files = write_files(earlier, generate("alignment", ROWS, (3, 4), 0.2, 1.0), folder / "tables")
    this, peer = (alignment.measure(build, files, 0, 2).cpu for build in (binary, earlier))
    return this, peer


def compare_reasons(binary: Path, _: Path, folder: Path) -> tuple[float, float]:
    rows = table(30_000)
    large.train(
        binary,
        large.write_banks(rows, folder),
        protection="sealed",
        model=folder / "model.json",
    )
    rows.head(EXPLAINED_ROWS).to_csv(folder / "rows.csv", index=False)
    predict = ("predict", "model.json", "rows.csv")
    time_command(binary, folder, *predict, "--features", "features.csv")
    plain, explained = (
        time_command(binary, folder, *predict, *flags) for flags in ((), ("--reasons", "3"))
    )
    export = (
        "model",
        "export",
        "model.json",
        "--format",
        "xgboost",
        "--out",
        "trees.json",
    )
    time_command(binary, folder, *export)
    model = xgboost.Booster({"nthread": 1}, model_file=str(folder / "trees.json"))
    features = np.genfromtxt(folder / "features.csv", delimiter=",", skip_header=1)
    matrix, begun = xgboost.DMatrix(features, nthread=1), time.process_time()
    model.predict(matrix, pred_contribs=True, validate_features=False)
    return explained - plain, time.process_time() - begun


COMPARISONS: dict[str, Comparison] = {
    "private": compare_private,
    "example": compare_example,
    "alignment": compare_alignment,
    "reasons": compare_reasons,
}


def main() -> None:
    """Prints one line for each comparison."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("binary", type=Path)
    parser.add_argument("earlier", type=Path, nargs="?", help="by default, the same build")
    parser.add_argument("--only", choices=COMPARISONS, action="append")
    parser.add_argument("--json", action="store_true")
    args = parser.parse_args()
    for name in args.only or COMPARISONS:
        with tempfile.TemporaryDirectory() as folder:
            builds = (args.binary.resolve(), (args.earlier or args.binary).resolve())
            this, peer = COMPARISONS[name](*builds, Path(folder))
        found = {
            "work": name,
            "cpu_seconds": this,
            "peer_cpu_seconds": peer,
            "ratio": this / peer,
        }
        line = f"{name:10} {this:8.2f} {peer:8.2f} {this / peer:6.3f}"
        print(json.dumps(found) if args.json else line, flush=True)


if __name__ == "__main__":
    main()

"""Boosted trees on large Parquet tables through real services, beside XGBoost and LightGBM on the pooled rows.

All times include reading. The libraries run on one thread, and LightGBM only if it is installed. `speedup` compares the time that
one party spends on counting with one thread and with two, while the other parties have only 1,000 rows.

`--rare` gives the table 1 % cases, and adds each model's average precision on later rows. `--only other-peers` adds XGBoost with as
many and as deep trees as the sealed ones, and XGBoost on a sample of the rows.

`--only growth` trains 20 trees on 10 and on 100 times the rows at one bank, with 8 GB of address space. It needs 30 GB in `TMPDIR`.

    large.py target/release/quorate [--rows 1000000] [--only exact,sealed,private,peers,cores] [--rare] [--earlier BINARY] [--json]
"""

from __future__ import annotations

import argparse
import importlib.util
import io
import json
import os
import resource
import subprocess
import tempfile
import time
from pathlib import Path
from unittest import mock

import pandas as pd
import xgboost
from boost import COLUMNS, table
from services import Run, Services
from sklearn.metrics import average_precision_score

BANKS = 3
TREES = 100
MEMORY_CAP = 8 * 10**9
LATER_ROWS = 1_000_000
#: The library of each peer, its trees, and its further settings.
PEERS: dict[str, tuple[str, int, dict[str, object]]] = {
    "xgboost": ("xgboost", TREES, {}),
    "lightgbm": ("lightgbm", TREES, {}),
}
OTHER_PEERS: dict[str, tuple[str, int, dict[str, object]]] = {
    "xgboost_200_of_depth_4": ("xgboost", 200, {"max_depth": 4}),
    "xgboost_sampled": ("xgboost", TREES, {"subsample": 0.125, "sampling_method": "gradient_based"}),
}


def draw_rare_cases(rows: int) -> pd.DataFrame:
    """Returns generated rows with 1 % cases."""
    return table(rows, intercept=-5.2)


def write_banks(frame: pd.DataFrame, folder: Path) -> list[Path]:
    """Deals the rows out to the banks' Parquet files."""
    files = [folder / f"bank-{bank}.parquet" for bank in range(BANKS)]
    for bank, file in enumerate(files):
        frame.iloc[bank::BANKS].to_parquet(file, index=False)
    return files


def write_schema(folder: Path) -> Path:
    """Writes the schema of the generated tables."""
    kind = "{ numeric = { offset = 0.0, scale_log2 = 8 } }"
    columns = "".join(
        f'{{ name = "x{column}", kind = {kind} }},\n' for column in range(COLUMNS)
    )
    path = folder / "schema.toml"
    path.write_text(f'target = "y"\nclasses = ["0", "1"]\ncolumns = [\n{columns}]\n')
    return path


def train(
    binary: Path,
    files: list[Path],
    *,
    protection: str,
    trees: int = TREES,
    model: Path | None = None,
) -> Run:
    """Trains private or sealed trees with their defaults, or so many exact `trees` of depth 6."""
    own_flags = {
        "private": [],
        "sealed": ["--sealed"],
        "exact": ["--exact", "--rounds", str(trees), "--depth", "6"],
    }
    with tempfile.TemporaryDirectory() as name:
        flags = ["--train", str(write_schema(Path(name))), "--model", "boost"]
        flags += ["--parties", str(len(files)), *own_flags[protection]]
        with Services(
            binary, Path(name), authority_count=1 if protection == "exact" else 2
        ) as services:
            # With --model, the time of a party would include its adapted model.
            run = services.run_created(flags, files, ["--json"])
            if model:
                services.command(["job", "result", run.job, "--out", str(model)])
            return run


def time_peer(name: str, files: list[Path], later: Path | None) -> dict[str, float]:
    """Returns the CPU seconds in which a peer reads the files and trains, and its average precision on the `later` rows."""
    library, trees, more = (PEERS | OTHER_PEERS)[name]
    begun = time.process_time()
    rows = pd.concat(pd.read_parquet(file) for file in files)
    labels = rows.pop("y")
    settings = {"max_depth": 6, "eta": 0.1, "max_bin": 64, "nthread": 1} | more
    if library == "xgboost":
        matrix = xgboost.QuantileDMatrix(rows, label=labels, max_bin=64, nthread=1)
        score = xgboost.train(settings | {"objective": "binary:logistic"}, matrix, trees).inplace_predict
    else:
        lightgbm = importlib.import_module(library)
        own = {"objective": "binary", "num_leaves": 64, "verbosity": -1}
        score = lightgbm.train(settings | own, lightgbm.Dataset(rows, label=labels), trees).predict
    found = {f"{name}_cpu_seconds": time.process_time() - begun}
    if later:
        rows = pd.read_parquet(later)
        labels = rows.pop("y")
        found[f"{name}_precision"] = average_precision_score(labels, score(rows))
    return found


def measure_precision(binary: Path, model: Path, later: Path) -> float:
    """Returns a model's average precision on the `later` rows."""
    scores = subprocess.run([binary, "predict", model, later], capture_output=True, check=True).stdout
    return float(average_precision_score(pd.read_parquet(later).y, pd.read_csv(io.BytesIO(scores))["1"]))


def time_rounds(binary: Path, files: list[Path], threads: int) -> float:
    """Returns the seconds in which the first party counts. Round 0 is left out, because it can include reading."""
    with mock.patch.dict(os.environ, RAYON_NUM_THREADS=str(threads)):
        lines = train(binary, files, protection="exact").log.splitlines()
    events = [json.loads(line) for line in lines if '"event":"trained"' in line]
    return sum(float(event["ms"]) for event in events if event["round"] > 0) / 1000


def measure_growth(
    binary: Path, files: list[Path], others: list[Path]
) -> dict[str, float]:
    """Returns the cost of folders with 10 and 100 parts, which are links to the `files` in turn."""
    resource.setrlimit(resource.RLIMIT_AS, (MEMORY_CAP, MEMORY_CAP))
    found = {}
    for parts in (10, 100):
        folder = files[0].with_name(f"parts-{parts}")
        folder.mkdir()
        for part in range(parts):
            (folder / f"{part}.parquet").hardlink_to(files[part % len(files)])
        run = train(binary, [folder, *others], protection="exact", trees=20)
        found[f"times_{parts}_cpu_seconds"] = run.cpu
        found[f"times_{parts}_party_gigabytes"] = run.roles["party"].peak / 1e9
    growth = found["times_100_cpu_seconds"] / found["times_10_cpu_seconds"]
    return found | {"growth": growth}


def measure(
    binary: Path, folder: Path, rows: int, parts: list[str], earlier: Path | None, *, is_rare: bool
) -> dict[str, float]:
    """Returns the figures of the chosen parts."""
    frame = draw_rare_cases(BANKS * rows + LATER_ROWS) if is_rare else table(BANKS * rows)
    files, later = write_banks(frame.head(BANKS * rows), folder), None
    small = [folder / f"small-{bank}.parquet" for bank in range(BANKS)]
    for bank in range(BANKS):
        frame.iloc[bank::BANKS].head(1000).to_parquet(small[bank], index=False)
    found = {"share_of_cases": float(frame.y.mean())}
    if is_rare:
        later = folder / "later.parquet"
        frame.tail(LATER_ROWS).to_parquet(later, index=False)
    del frame
    chosen = (PEERS if "peers" in parts else {}) | (OTHER_PEERS if "other-peers" in parts else {})
    peers = [name for name, (library, *_) in chosen.items() if importlib.util.find_spec(library)]
    for name in peers:
        found |= time_peer(name, files, later)
    if earlier:
        run = train(earlier.resolve(), files, protection="sealed")
        found["earlier_sealed_cpu_seconds"] = run.cpu
        found["earlier_sealed_private_bytes_per_row"] = run.roles["party"].private / rows
        peers.append("earlier_sealed")
    for kind in (kind for kind in ("exact", "sealed", "private") if kind in parts):
        model = folder / f"{kind}.json" if later else None
        run = train(binary, files, protection=kind, model=model)
        found[f"{kind}_cpu_seconds"] = run.cpu
        found[f"{kind}_parties_cpu_seconds"] = run.roles["party"].cpu
        found[f"{kind}_party_bytes_per_row"] = run.roles["party"].peak / rows
        found[f"{kind}_private_bytes_per_row"] = run.roles["party"].private / rows
        found |= {f"{kind}_to_{name}": run.cpu / found[f"{name}_cpu_seconds"] for name in peers}
        if model and later:
            found[f"{kind}_precision"] = measure_precision(binary, model, later)
    if "cores" in parts:
        one, two = (
            time_rounds(binary, [files[0], *small[1:]], threads) for threads in (1, 2)
        )
        found["speedup"] = one / two
    if "growth" in parts:
        found |= measure_growth(binary, files, small[1:])
    return {name: round(value, 4) for name, value in found.items()}


def main() -> None:
    """Measures and prints."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("binary", type=Path)
    parser.add_argument("--rows", type=int, default=1_000_000, help="rows of each bank")
    parser.add_argument("--only", default="exact,sealed,private,peers,cores")
    parser.add_argument("--rare", action="store_true", help="1 %% cases instead of 63 %%")
    parser.add_argument("--earlier", type=Path, help="another build that has --sealed, as a peer")
    parser.add_argument("--json", action="store_true")
    args = parser.parse_args()
    with tempfile.TemporaryDirectory() as folder:
        found = measure(
            args.binary.resolve(),
            Path(folder),
            args.rows,
            args.only.split(","),
            args.earlier,
            is_rare=args.rare,
        )
    if args.json:
        print(json.dumps(found))
        return
    for name, value in found.items():
        print(f"{name:40} {value:10}")


if __name__ == "__main__":
    main()

"""Measures the files that boosted trees over a wide table leave in each store, while the services still run.

The sizes include free pages and the write-ahead log of SQLite. A party's copy of its table is listed apart.
The trees are exact, or sealed with `--authorities 2`.

    stores.py target/release/quorate [--trees 100] [--columns 2000] [--rows 3000] [--authorities 1] [--json]
"""

from __future__ import annotations

import argparse
import json
import sys
import tempfile
import time
from pathlib import Path

import numpy as np
from services import Services

PARTIES = 3
#: Longest wait for the aggregator to erase the sums, in seconds.
ERASURE_SECONDS = 60
JOB = """title = "wide"
max_parties = {parties}
quorum = {parties}
round_timeout_seconds = 600
[boost]
trees = {trees}
depth = 6
[boost.schema]
target = "y"
classes = ["0", "1"]
columns = [{columns}]
"""


def write_tables(folder: Path, rows: int, names: list[str]) -> list[Path]:
    """Writes one table for each party. The class depends on the first three columns."""
    rng = np.random.default_rng(55)
    values = rng.integers(0, 1000, size=(rows, len(names)))
    classes = values[:, :3].sum(axis=1) + rng.normal(scale=300, size=rows) > 1700
    table = np.column_stack([values, classes])
    files = [folder / f"rows-{party}.csv" for party in range(PARTIES)]
    for party, file in enumerate(files):
        header = ",".join([*names, "y"])
        np.savetxt(file, table[party::PARTIES], "%d", ",", header=header, comments="")
    return files


def count_megabytes(folder: Path) -> float:
    """Returns the size of all files under a folder."""
    return sum(file.stat().st_size for file in folder.rglob("*") if file.is_file()) / 1e6


def wait_for_erasure(services: Services, job: str) -> bool:
    """Waits for the audit event of the erasure, and returns whether it came."""
    print("waiting for the aggregator to erase the sums", file=sys.stderr)
    after, until = 0, time.monotonic() + ERASURE_SECONDS
    while time.monotonic() < until:
        events = services.read(f"/v1/facts?job={job}&after={after}")
        if any(event["predicate"] == "sums.erased" for event in events):
            return True
        if events:
            after = events[-1]["seq"]
        else:
            time.sleep(0.5)
    return False


def main() -> None:
    """Prints the megabytes of each store."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("binary", type=Path)
    parser.add_argument("--trees", type=int, default=100)
    parser.add_argument("--columns", type=int, default=2000)
    parser.add_argument("--rows", type=int, default=3000)
    parser.add_argument("--authorities", type=int, default=1)
    parser.add_argument("--json", action="store_true")
    args = parser.parse_args()
    names = [f"x{column}" for column in range(args.columns)]
    kind = "{ numeric = { offset = 0.0, scale_log2 = 10 } }"
    columns = ", ".join(f'{{ name = "{name}", kind = {kind} }}' for name in names)
    job = JOB.format(parties=PARTIES, trees=args.trees, columns=columns)
    with (
        tempfile.TemporaryDirectory() as name,
        Services(args.binary.resolve(), Path(name), authority_count=args.authorities) as services,
    ):
        folder = Path(name)
        run = services.run_job(services.name_trees() + job, write_tables(folder, args.rows, names))
        sizes = {"aggregator_at_end": count_megabytes(folder / "aggregator")}
        is_erased = wait_for_erasure(services, run.job)
        sizes |= {role: count_megabytes(folder / role) for role in services.running}
        sizes["table_copy"] = count_megabytes(folder / "bank-0" / "blobs" / "tables")
        sizes["party"] = count_megabytes(folder / "bank-0") - sizes["table_copy"]
        # The model must outlive its sums.
        services.command(["job", "result", run.job, "--json"])
    if args.json:
        print(json.dumps({"erased": is_erased, "megabytes": sizes}))
    else:
        for role, size in sizes.items():
            print(f"{role:18} {size:10.1f} MB")
        print("the sums were erased" if is_erased else "the sums were not erased")


if __name__ == "__main__":
    main()

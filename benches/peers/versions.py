"""Compares the CPU time and the disk syncs of two builds of Quorate, over all roles.

The builds run alternately. The figures are medians. Counting syncs requires strace. Both builds must
have `party decide --insecure-any-job`.

    versions.py target/release/quorate EARLIER/quorate [--repeats 5] [--only trees] [--json]
"""

from __future__ import annotations

import argparse
import json
import shlex
import statistics
import sys
import tempfile
from collections.abc import Callable
from pathlib import Path

import numpy as np
import rounds
from boost import table
from services import Run, Services

SMALL_ROUNDS = 300
MEAN_JOB = """title = "mean"
max_parties = 5
quorum = 5
modulus_bits = 32
frac_bits = 22
clip = 8.0
[average]
dim = 10000000
max_rows = 1
"""
TREES_JOB = """title = "trees"
max_parties = 3
quorum = 3
[boost]
trees = 100
depth = 6
[boost.schema]
target = "y"
classes = ["0", "1"]
"""

#: Runs one job on running services.
Workload = Callable[[Services], Run]


def prepare_rounds(folder: Path) -> Workload:
    """Returns a job in which three parties add up 12 values in each of many rounds."""
    files = rounds.vectors(folder, SMALL_ROUNDS, salt=1)
    return lambda services: services.run_job(rounds.JOB.format(rounds=SMALL_ROUNDS), files)


def prepare_mean(folder: Path) -> Workload:
    """Returns a job in which five parties average 10^7 values."""
    files = [folder / f"vector-{party}.npy" for party in range(5)]
    for party, file in enumerate(files):
        np.save(file, np.random.default_rng(party).standard_normal(10**7, dtype=np.float32))
    return lambda services: services.run_job(MEAN_JOB, files)


def prepare_trees(folder: Path) -> Workload:
    """Returns a job in which three parties train 100 boosted trees on 50,000 rows of 30 columns."""
    rows = table(50_000)
    files = [folder / f"rows-{party}.csv" for party in range(3)]
    for party, file in enumerate(files):
        rows.iloc[party::3].to_csv(file, index=False)
    kind = "{ numeric = { offset = 0.0, scale_log2 = 7 } }"
    columns = ", ".join(f'{{ name = "{name}", kind = {kind} }}' for name in rows.columns[:-1])
    job = f"{TREES_JOB}columns = [{columns}]\n"
    return lambda services: services.run_job(services.name_trees() + job, files)


WORKLOADS = {"rounds": prepare_rounds, "mean": prepare_mean, "trees": prepare_trees}


def measure_cpu(binary: Path, workload: Workload) -> float:
    """Returns the CPU seconds of all roles for one job."""
    with (
        tempfile.TemporaryDirectory() as name,
        Services(binary, Path(name)) as services,
    ):
        return workload(services).cpu


def count_syncs(binary: Path, workload: Workload) -> float:
    """Returns the calls of fsync and fdatasync of all roles for one job, including their start."""
    with tempfile.TemporaryDirectory() as name:
        folder = Path(name)
        traced = folder / "traced"
        strace = (
            f"strace -D -f --seccomp-bpf -e trace=fsync,fdatasync -o {shlex.quote(name)}/calls.$$"
        )
        traced.write_text(f'#!/bin/sh\nexec {strace} {shlex.quote(str(binary))} "$@"\n')
        traced.chmod(0o700)
        with Services(traced, folder) as services:
            workload(services)
        return sum(file.read_text().count("sync(") for file in folder.glob("calls.*"))


MEASURES = {"cpu_seconds": measure_cpu, "syncs": count_syncs}


def main() -> None:
    """Prints one line for each workload and measure."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("binary", type=Path)
    parser.add_argument("earlier", type=Path)
    parser.add_argument("--repeats", type=int, default=5)
    parser.add_argument("--only", choices=WORKLOADS, action="append")
    parser.add_argument("--json", action="store_true")
    args = parser.parse_args()
    builds = {"earlier": args.earlier.resolve(), "this": args.binary.resolve()}
    for name in args.only or WORKLOADS:
        with tempfile.TemporaryDirectory() as folder:
            workload = WORKLOADS[name](Path(folder))
            for unit, measure in MEASURES.items():
                runs: dict[str, list[float]] = {build: [] for build in builds}
                for _ in range(args.repeats):
                    for build, binary in builds.items():
                        runs[build].append(measure(binary, workload))
                        print(
                            f"{name}, {build}: {runs[build][-1]:.2f} {unit}",
                            file=sys.stderr,
                        )
                earlier, this = (statistics.median(runs[build]) for build in builds)
                found = {
                    "earlier": earlier,
                    "this": this,
                    "ratio": round(this / earlier, 3),
                }
                if args.json:
                    print(json.dumps({"workload": name, "measure": unit, **found}))
                else:
                    print(f"{name:7} {unit:12} {earlier:9.2f} {this:9.2f} {this / earlier:6.3f}")


if __name__ == "__main__":
    main()

"""Measures how much longer the alignment of rows takes over delayed lines than over lines without delay.

All traffic between the roles passes a relay on loopback, also in the run without delay. The time runs from the start of the
parties until all have the common rows.

    alignment.py target/release/quorate [--rows 100000] [--delay-ms 50] [--authorities 2] [--json]
"""

from __future__ import annotations

import argparse
import json
import subprocess
import tempfile
import time
from pathlib import Path

from relay import Relay
from services import Run, Services
from services import measure as measure_process
from vertical_trees import generate, wait_until, write_files


def measure(
    binary: Path, files: list[Path], delay_ms: float, authorities: int
) -> Run:
    """Returns the cost of one alignment."""
    with (
        tempfile.TemporaryDirectory() as name,
        Relay(delay_ms / 1000) as relay,
        Services(
            binary, Path(name), route=relay.route, authority_count=authorities
        ) as services,
    ):
        schemas = [str(file.with_suffix(".toml")) for file in files]
        services.consent(file.stem for file in files)
        job = services.command(
            ["job", "create", "--model", "boost", "--vertical", *schemas]
        )
        common = ["--job", job, "--aggregator", services.routes["aggregator"]]
        common += services.list_authority_flags()
        begun = time.monotonic()
        for file in files:
            own = [
                "--name",
                file.stem,
                "--store",
                f"{name}/{file.stem}",
                "--data",
                str(file),
            ]
            with Path(name, f"{file.stem}.log").open("wb") as log:
                line = [str(binary), "party", *own, *common]
                services.running[file.stem] = subprocess.Popen(
                    line, stdout=log, stderr=log
                )

        def is_aligned() -> bool:
            # The number of steps is known once the label holder has aligned its rows.
            status = services.read(f"/v1/jobs/{job}")
            return status["rounds"] > 0 and status["phase"] != "Gathering"

        wait_until(is_aligned, services)
        roles = {role: measure_process(process.pid) for role, process in services.running.items()}
        return Run(job, time.monotonic() - begun, roles)


def main() -> None:
    """Prints both times and their ratio."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("binary", type=Path)
    parser.add_argument("--rows", type=int, default=100_000)
    parser.add_argument("--delay-ms", type=float, default=50)
    parser.add_argument("--authorities", type=int, default=2)
    parser.add_argument("--json", action="store_true")
    args = parser.parse_args()
    binary, case = (
        args.binary.resolve(),
        generate("alignment", args.rows, (3, 4), 0.2, 1.0),
    )
    with tempfile.TemporaryDirectory() as folder:
        files = write_files(binary, case, Path(folder) / "tables")
        direct, delayed = (
            measure(binary, files, ms, args.authorities).wall for ms in (0, args.delay_ms)
        )
    found = {
        "seconds_without_delay": round(direct, 2),
        "seconds_with_delay": round(delayed, 2),
        "ratio": round(delayed / direct, 2),
    }
    if args.json:
        print(json.dumps(found))
        return
    for name, value in found.items():
        print(f"{name:22} {value:8}")


if __name__ == "__main__":
    main()

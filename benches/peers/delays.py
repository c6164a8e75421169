"""Measures how much longer 100 boosted trees take over delayed lines than over lines without delay.

All traffic between the roles passes a relay on loopback, also in the run without delay.
The relay does not limit bandwidth. The trees are exact, or sealed with `--authorities 2`.

    delays.py target/release/quorate [--delay-ms 50] [--authorities 1] [--json]
"""

from __future__ import annotations

import argparse
import json
import tempfile
from pathlib import Path

from relay import Relay
from services import Services
from versions import Workload, prepare_trees


def measure(
    binary: Path, workload: Workload, delay_ms: float, authorities: int
) -> tuple[float, int]:
    """Returns the seconds and the rounds of one job."""
    with (
        tempfile.TemporaryDirectory() as folder,
        Relay(delay_ms / 1000) as relay,
        Services(binary, Path(folder), route=relay.route, authority_count=authorities) as services,
    ):
        run = workload(services)
        return run.wall, services.read(f"/v1/jobs/{run.job}")["opened"]


def main() -> None:
    """Prints both times, their ratio, and the number of delays that a round waits for."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("binary", type=Path)
    parser.add_argument("--delay-ms", type=float, default=50)
    parser.add_argument("--authorities", type=int, default=1)
    parser.add_argument("--json", action="store_true")
    args = parser.parse_args()
    with tempfile.TemporaryDirectory() as folder:
        workload = prepare_trees(Path(folder))
        direct, _ = measure(args.binary.resolve(), workload, 0, args.authorities)
        delayed, rounds = measure(args.binary.resolve(), workload, args.delay_ms, args.authorities)
    found = {
        "rounds": rounds,
        "seconds_without_delay": round(direct, 2),
        "seconds_with_delay": round(delayed, 2),
        "ratio": round(delayed / direct, 2),
        "delays_per_round": round(1000 * (delayed - direct) / rounds / args.delay_ms, 2),
    }
    if args.json:
        print(json.dumps(found))
    else:
        for name, value in found.items():
            print(f"{name:22} {value:8}")


if __name__ == "__main__":
    main()

"""What a small round costs: CPU of all roles with two binaries in one run, and syncs of the services.

python3 benches/peers/rounds.py target/release/quorate --released OTHER/quorate [--syncs]
"""

from __future__ import annotations

import argparse
import json
import re
import subprocess
import sys
import tempfile
import time
from pathlib import Path

from services import Run, Services

JOB = """title = "small rounds"
max_parties = 3
quorum = 3
round_timeout_seconds = 60
straggler_grace_seconds = 1
[sum]
dim = 12
rounds = {rounds}
max_abs = 1000000
"""


def vectors(folder: Path, rounds: int, salt: int) -> list[Path]:
    """A file for each of three parties, with other numbers in every round."""
    files = []
    for party in range(3):
        lines = [
            ",".join(str((salt * 7919 + r * 31 + party * 17 + v) % 999_983) for v in range(12))
            for r in range(rounds)
        ]
        files.append(folder / f"values-{party}.csv")
        files[-1].write_text("\n".join(lines) + "\n")
    return files


def run(services: Services, folder: Path, rounds: int, salt: int) -> Run:
    """One job of so many rounds."""
    return services.run_job(JOB.format(rounds=rounds), vectors(folder, rounds, salt))


def a_round(binary: Path, rounds: int) -> dict[str, float]:
    """CPU milliseconds of each role for one round, and its wall time: a long job less a short one."""
    with tempfile.TemporaryDirectory() as name:
        folder = Path(name)
        with Services(binary, folder) as services:
            short, long = run(services, folder, 1, 1), run(services, folder, rounds + 1, 2)
    figures = {
        role: 1000 * (used.cpu - short.roles[role].cpu) / rounds
        for role, used in long.roles.items()
    }
    figures["all"] = sum(figures.values())
    figures["wall"] = 1000 * (long.wall - short.wall) / rounds
    return {name: round(value, 2) for name, value in figures.items()}


def syncs(binary: Path, rounds: int) -> dict[str, float]:
    """Calls of fsync and fdatasync for one round, by service, as strace counts them."""
    counts = {}
    with tempfile.TemporaryDirectory() as name:
        folder = Path(name)
        with Services(binary, folder) as services:
            run(services, folder, 1, 1)
            tracers = {}
            for role, process in services.running.items():
                out = folder / f"{role}.strace"
                line = ["strace", "-c", "-f", "-e", "trace=fsync,fdatasync", "-o", str(out)]
                tracers[role] = (subprocess.Popen([*line, "-p", str(process.pid)]), out)
            time.sleep(1)
            run(services, folder, rounds, 2)
            for role, (tracer, out) in tracers.items():
                tracer.terminate()
                tracer.wait()
                calls = re.findall(
                    r"^\s*[\d.]+\s+[\d.]+\s+\d+\s+(\d+).*sync$", out.read_text(), re.MULTILINE
                )
                counts[role] = sum(map(int, calls)) / rounds
    return counts


def main() -> int:
    """Prints one JSON object."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("binary", type=Path)
    parser.add_argument(
        "--released", type=Path, help="another binary, measured in turn with this one"
    )
    parser.add_argument("--rounds", type=int, default=50)
    parser.add_argument("--repeats", type=int, default=3)
    parser.add_argument("--syncs", action="store_true", help="count syncs, too: needs strace")
    args = parser.parse_args()
    binaries = {"this": args.binary.resolve()}
    if args.released:
        binaries["released"] = args.released.resolve()
    found: dict[str, list[dict[str, float]]] = {name: [] for name in binaries}
    for _ in range(args.repeats):
        for name, binary in binaries.items():
            found[name].append(a_round(binary, args.rounds))
            print(name, found[name][-1], file=sys.stderr)
    best = {name: min(runs, key=lambda one: one["all"]) for name, runs in found.items()}
    report: dict[str, object] = {"ms_a_round": best}
    if args.released:
        report["ratio"] = round(best["this"]["all"] / best["released"]["all"], 3)
    if args.syncs:
        report["syncs_a_round"] = syncs(args.binary.resolve(), args.rounds)
    print(json.dumps(report, indent=1))
    return 0


if __name__ == "__main__":
    sys.exit(main())

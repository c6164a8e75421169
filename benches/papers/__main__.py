"""Runs the papers' experiments, and writes papers.md, papers.html and papers.json."""

from __future__ import annotations

import argparse
import os
import platform
import re
import subprocess
import sys
import tempfile
from pathlib import Path

from quorate_client import binary

from . import fedv, hybrid_alpha, pv4fad, report, truex
from .harness import ROOT, Setup, show_progress

EXPERIMENTS = {
    "hybrid-alpha": hybrid_alpha.run,
    "truex": truex.run,
    "fedv": fedv.run,
    "pv4fad": pv4fad.run,
}


def describe_origin() -> str:
    version = subprocess.check_output([binary.path(), "--version"], text=True).strip()
    model = re.search(r"model name\s*: (.*)", Path("/proc/cpuinfo").read_text())
    processor = model[1] if model else platform.machine()
    return f"Measured with {version} on {len(os.sched_getaffinity(0))} cores of {processor}."


def main() -> None:
    parser = argparse.ArgumentParser(prog="papers", description=__doc__)
    parser.add_argument("baselines", type=Path, help="the built bench vertical_compare")
    parser.add_argument("--only", nargs="+", choices=EXPERIMENTS, default=list(EXPERIMENTS))
    parser.add_argument("--mnist", type=Path, help="folder with the four IDX files of MNIST")
    parser.add_argument("--short", action="store_true", help="tiny sizes, for tests")
    parser.add_argument("--out", type=Path, default=ROOT / "papers-out", help="output folder")
    parser.add_argument("--json", action="store_true", help="print papers.json, not the tables")
    args = parser.parse_args()
    args.out.mkdir(parents=True, exist_ok=True)
    results = []
    for name in args.only:
        with tempfile.TemporaryDirectory() as folder:
            program = Path(binary.path())
            setup = Setup(program, Path(folder), args.short, args.mnist, args.baselines)
            results.append(EXPERIMENTS[name](setup))
        # A later failure then loses no finished experiment.
        report.write(results, describe_origin(), args.out)
    print((args.out / ("papers.json" if args.json else "papers.md")).read_text(), end="")
    show_progress(f"the charts are in {args.out / 'papers.html'}")


if __name__ == "__main__":
    try:
        main()
    except (OSError, RuntimeError) as error:
        sys.exit(f"error: {error}")

"""`python -m quorate_client.doctor` checks that this installation works."""

from __future__ import annotations

import argparse
import json
import platform
import subprocess
import sys
import time
from importlib.metadata import PackageNotFoundError, version

import numpy as np

from . import Sum, binary, local


def main() -> int:
    """Prints the installed versions, and computes a test sum on temporary services."""
    parser = argparse.ArgumentParser(prog="python -m quorate_client.doctor", description=__doc__)
    parser.add_argument("--json", action="store_true", help="as JSON")
    args = parser.parse_args()
    found: dict[str, object] = {"python": platform.python_version(), "system": platform.platform()}
    for name in ("quorate-client", "numpy", "scikit-learn", "torch", "flwr", "pandas", "polars"):
        try:
            found[name] = version(name)
        except PackageNotFoundError:
            found[name] = None
    failed = ""
    try:
        program = binary.path()
        said = subprocess.run([program, "--version"], capture_output=True, text=True, check=True)
        found["program"] = {"path": program, "version": said.stdout.strip()}
        begun = time.monotonic()
        with local(parties=3) as q:
            job = q.create(Sum(dim=3, max_abs=1000, parties=3))
            sums = q.run(lambda party: party.open(job).sum(np.array([1, 2, party.index])))
        found["seconds for a sum"] = round(time.monotonic() - begun, 2)
        if any(one.values.tolist() != [3, 6, 3] for one in sums):
            failed = "the sum of three parties is wrong: please report this with the lines above"
    except (OSError, RuntimeError, subprocess.SubprocessError) as error:
        failed = str(error)
    found["works"] = not failed
    if args.json:
        print(json.dumps(found))
    else:
        for name, value in found.items():
            print(f"{name}: {'not installed' if value is None else value}")
    if failed:
        print(failed, file=sys.stderr)
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main())

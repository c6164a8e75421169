"""Measures whether scores and thresholds stay true if the banks keep one honest payment in twenty.

    weights.py target/release/quorate [--payments 1000000] [--seed 11] [--json]

Three banks train on the weighted sample. The figures come from as many later payments, unsampled.
"""

from __future__ import annotations

import argparse
import io
import json
import subprocess
import tempfile
from collections.abc import Iterator
from pathlib import Path

import numpy as np
import pandas as pd
from tables import drawn, payments, shifted

FRAUD_SHARE = 0.017
WEIGHT = 20
PRECISIONS = (0.3, 0.5, 0.7)


def draw_payments(rng: np.random.Generator, rows: int) -> pd.DataFrame:
    """Returns payments with the column `fraud`."""
    frame = payments(rng, rows)
    score = 1.2 * np.log1p(frame.amount) * (0.5 + frame.online) + 3 * frame.abroad
    score += 1.5 * (frame.hour < 5) + frame.declined_today.clip(0, 2) + 3 * frame.limit_used
    return frame.assign(fraud=drawn(shifted(score.to_numpy(), FRAUD_SHARE), rng))


def measure(binary: Path, rows: int, seed: int, folder: Path) -> Iterator[tuple[str, float]]:
    """Yields each figure divided by its true or promised value."""

    def run(*line: str) -> io.StringIO:
        done = subprocess.run([binary, *line], cwd=folder, capture_output=True, text=True)
        if done.returncode != 0:
            raise RuntimeError(f"{' '.join(line)}: {done.stderr}")
        return io.StringIO(done.stdout)

    rng = np.random.default_rng(seed)
    both = draw_payments(rng, 2 * rows)
    past, later = both.iloc[:rows], both.iloc[rows:]
    kept = past[(past.fraud == 1) | (rng.random(rows) < 1 / WEIGHT)]
    kept = kept.assign(weight=np.where(kept.fraud == 1, 1, WEIGHT))
    banks = [f"bank-{bank}.csv" for bank in range(3)]
    for bank, name in enumerate(banks):
        kept.iloc[bank::3].to_csv(folder / name, index=False)
    later.to_csv(folder / "later.csv", index=False)
    settings = ["--target", "fraud", "--weight", "weight", "--validation-fraction", "0.2"]
    for kind, flags in (("sealed", ["--sealed"]), ("exact", ["--exact"])):
        run("train", *banks, *settings, *flags, "--out", f"{kind}.json")
        scores = pd.read_csv(run("predict", f"{kind}.json", "later.csv")).iloc[:, -1].to_numpy()
        yield f"{kind}, mean score", scores.mean() / later.fraud.mean()
        for wanted in PRECISIONS:
            line = ["predict", f"{kind}.json", "later.csv", "--precision", str(wanted)]
            alerts = pd.read_csv(run(*line)).line - 2
            yield f"{kind}, precision {wanted}", later.fraud.iloc[alerts].mean() / wanted


def main() -> None:
    """Prints one line for each figure."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("binary", type=Path)
    parser.add_argument("--payments", type=int, default=1_000_000, help="before the sampling")
    parser.add_argument("--seed", type=int, default=11)
    parser.add_argument("--json", action="store_true")
    args = parser.parse_args()
    with tempfile.TemporaryDirectory() as folder:
        for name, value in measure(args.binary.resolve(), args.payments, args.seed, Path(folder)):
            line = json.dumps({"name": name, "value": value})
            print(line if args.json else f"{name:48} {value:9.3f}", flush=True)


if __name__ == "__main__":
    main()

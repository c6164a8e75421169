"""Measures the standing scorer through real roles on loopback. It needs the package of a release build.

scorer.py [--payments N]
"""

from __future__ import annotations

import argparse
import json
import os
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import numpy as np
import pandas as pd
from services import Services, measure

import quorate_client as quorate
from quorate_client import binary

BANKS = ["bank01", "bank02", "bank03"]
TRAINING_ROWS = 10_000
JOBS = 9
#: The network's files, by their flags.
FILES = {"data": "payments", "scores": "scores"}
BATCHES = [16, 256, 4096]


def list_party_flags(services: Services, name: str) -> list[str]:
    flags = ["party", f"--name={name}", f"--store={services.folder / name}"]
    return [*flags, f"--aggregator={services.urls['aggregator']}", *services.list_authority_flags()]


@contextmanager
def run_banks(services: Services, *flags: str) -> Iterator[list[subprocess.Popen[bytes]]]:
    banks = []
    try:
        for bank in BANKS:
            data = f"--data={services.folder / 'data' / bank.replace('bank', 'bank-')}.csv"
            line = [str(services.binary), *list_party_flags(services, bank), data, *flags]
            with (services.folder / f"{bank}.log").open("ab") as log:
                banks.append(subprocess.Popen(line, stdout=log, stderr=log))
        yield banks
    finally:
        for process in banks:
            process.terminate()
            process.wait()


def run_job(services: Services, settings: list[str], payments: pd.DataFrame) -> tuple[str, float]:
    """Runs a job by commands, and returns its id and the seconds from its creation until the network has its scores."""
    payments.to_csv(services.folder / "payments.csv", index=False)
    start = time.perf_counter()
    job = services.command(["job", "create", *settings])
    with run_banks(services, f"--job={job}") as banks:
        files = [f"--{flag}={services.folder / name}.csv" for flag, name in FILES.items()]
        binary.run(*list_party_flags(services, "network"), f"--job={job}", *files)
        seconds = time.perf_counter() - start
        for process in banks:
            process.wait()
    return job, seconds


def score_singly(
    scorer: quorate.PaymentScorer, payments: pd.DataFrame, roles: list[int]
) -> tuple[list[float], dict[str, object]]:
    """Returns each payment's score, and the figures. The CPU time is that of all `roles`."""
    days = payments.groupby(["sender_bank", "ordering_account", payments["timestamp"].str[:10]])
    rows_of_day = {row: rows for rows in days.indices.values() for row in rows}
    columns = {name: payments[name].to_numpy() for name in payments}
    scores, latencies, cpu = [], [], []
    for row in range(len(payments)):
        if row % (len(payments) // 10) == 0:
            cpu.append(sum(measure(role).cpu for role in roles))
            print(f"{row} of {len(payments)} payments", file=sys.stderr)
        rows = rows_of_day[row][rows_of_day[row] <= row]
        request = {name: values[rows] for name, values in columns.items()}
        request["history_only"] = (rows != row).astype(int)
        start = time.perf_counter()
        scores.append(scorer.score(request, timeout=30).values[-1])
        latencies.append(time.perf_counter() - start)
    cpu.append(sum(measure(role).cpu for role in roles))
    median, high, longest = np.percentile(latencies, [50, 99, 100]) * 1000
    tenths = np.diff(cpu)[:10].round(1).tolist()
    return scores, {"median_ms": median, "p99_ms": high, "most_ms": longest, "cpu_s": tenths}


def measure_batches(scorer: quorate.PaymentScorer, payments: pd.DataFrame) -> dict[int, int]:
    """Returns the payments per second for each size of a call."""
    rates = {}
    for size in BATCHES:
        rows = payments[: max(size, 1024)]
        start = time.perf_counter()
        for first in range(0, len(rows), size):
            if any(scorer.score(rows[first : first + size], timeout=600).notes):
                raise RuntimeError(f"a batch of {size} payments lacks a score")
        rates[size] = round(len(rows) / (time.perf_counter() - start))
    return rates


def measure_all(services: Services, count: int) -> dict[str, object]:
    data = services.folder / "data"
    size = f"--rows={TRAINING_ROWS + count}"
    binary.run("data", "payments", size, "--banks=3", "--anomaly-rate=0.02", f"--out={data}")
    table = pd.read_csv(data / "network.csv", dtype=str).sort_values("timestamp", kind="stable")
    new = table[TRAINING_ROWS:].drop(columns="label").reset_index(drop=True)
    settings = ["--payments", "network", *BANKS, "--max-account-queries=100000"]
    training, _ = run_job(services, settings, table[:TRAINING_ROWS])
    job_seconds = [run_job(services, ["--predict", training], new[:1])[1] for _ in range(JOBS)]
    run_job(services, ["--predict", training], new)
    file = pd.read_csv(services.folder / "scores.csv", float_precision="round_trip")

    network = quorate.Party(
        services.folder / "network",
        name="network",
        aggregator=services.urls["aggregator"],
        authorities=[services.urls["authority"]],
    )
    with (
        network,
        run_banks(services, "--auto-join", "--keep-running", "--jobs=2") as banks,
        network.open(training).scorer() as scorer,
    ):
        roles = [os.getpid(), *(role.pid for role in [*banks, *services.running.values()])]
        scores, figures = score_singly(scorer, new, roles)
        rates = measure_batches(scorer, new)
    if scores != file["score"].tolist():
        raise RuntimeError("the single payments' scores differ from the file's")
    return {"job_median_ms": np.median(job_seconds) * 1000, **figures, "per_second": rates}


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--payments", type=int, default=20_000, help="single payments to score")
    count = parser.parse_args().payments
    with (
        tempfile.TemporaryDirectory() as folder,
        Services(Path(binary.path()), Path(folder)) as services,
    ):
        print(json.dumps(measure_all(services, count)))


if __name__ == "__main__":
    main()

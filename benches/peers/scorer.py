"""Measures the standing scorer through real roles on loopback. It needs the package of a release build.

scorer.py [--payments N]

The scoring jobs are exact, so that whole scores can be compared. An alert takes the same messages.

`growth` is the CPU time of the last tenth of the payments over that of the first. A machine's speed drifts within
minutes, so a second, fresh consortium repeats the first tenth, and the two take turns with each payment.
"""

from __future__ import annotations

import argparse
import json
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field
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


@dataclass
class Consortium:
    """A trained model with its running roles, and what its single payments have taken."""

    services: Services
    payments: pd.DataFrame
    scorer: quorate.PaymentScorer
    banks: list[subprocess.Popen[bytes]]
    scores: list[float] = field(default_factory=list)
    latencies: list[float] = field(default_factory=list)
    network_cpu: float = 0.0

    def __post_init__(self) -> None:
        day = self.payments["timestamp"].str[:10]
        days = self.payments.groupby(["sender_bank", "ordering_account", day])
        self.rows_of_day = {row: rows for rows in days.indices.values() for row in rows}
        self.columns = {name: self.payments[name].to_numpy() for name in self.payments}

    def score_next(self) -> None:
        row = len(self.scores)
        rows = self.rows_of_day[row][self.rows_of_day[row] <= row]
        request = {name: values[rows] for name, values in self.columns.items()}
        request["history_only"] = (rows != row).astype(int)
        start = time.perf_counter()
        start_cpu = time.process_time()
        self.scores.append(self.scorer.score(request, timeout=30).values[-1])
        self.latencies.append(time.perf_counter() - start)
        self.network_cpu += time.process_time() - start_cpu

    def measure_cpu(self) -> float:
        """Returns the CPU time of all roles."""
        others = [*self.banks, *self.services.running.values()]
        return self.network_cpu + sum(measure(role.pid).cpu for role in others)


@contextmanager
def start_services() -> Iterator[Services]:
    with (
        tempfile.TemporaryDirectory() as folder,
        Services(Path(binary.path()), Path(folder)) as services,
    ):
        yield services


def train(services: Services, count: int) -> tuple[str, pd.DataFrame]:
    """Returns the training's id, and `count` later payments."""
    data = services.folder / "data"
    size = f"--rows={TRAINING_ROWS + count}"
    binary.run("data", "payments", size, "--banks=3", "--anomaly-rate=0.02", f"--out={data}")
    table = pd.read_csv(data / "network.csv", dtype=str).sort_values("timestamp", kind="stable")
    for party in ["network", *BANKS]:
        binary.run("party", "decide", f"--store={services.folder / party}", "--payments", "--exact")
    settings = ["--payments", "network", *BANKS, "--max-account-queries=100000"]
    training, _ = run_job(services, settings, table[:TRAINING_ROWS])
    return training, table[TRAINING_ROWS:].drop(columns="label").reset_index(drop=True)


@contextmanager
def open_scorer(services: Services, training: str, payments: pd.DataFrame) -> Iterator[Consortium]:
    network = quorate.Party(
        services.folder / "network",
        name="network",
        aggregator=services.urls["aggregator"],
        authorities=[services.urls["authority"]],
    )
    with (
        network,
        run_banks(services, "--auto-join", "--keep-running", "--jobs=2") as banks,
        network.open(training).scorer(exact=True) as scorer,
    ):
        yield Consortium(services, payments, scorer, banks)


def measure_growth(aged: Consortium) -> float:
    """Returns the CPU time of the remaining payments over that of a fresh consortium's first ones."""
    count = len(aged.payments)
    with start_services() as services, open_scorer(services, *train(services, count)) as fresh:
        aged_start = aged.measure_cpu()
        fresh_start = fresh.measure_cpu()
        while len(aged.scores) < count:
            aged.score_next()
            fresh.score_next()
        return (aged.measure_cpu() - aged_start) / (fresh.measure_cpu() - fresh_start)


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
    training, new = train(services, count)
    scoring = ["--predict", training, "--exact"]
    job_seconds = [run_job(services, scoring, new[:1])[1] for _ in range(JOBS)]
    run_job(services, scoring, new)
    file_scores = pd.read_csv(services.folder / "scores.csv", dtype=str)["score"].map(float)

    tenth = count // 10
    with open_scorer(services, training, new) as consortium:
        for row in range(count - tenth):
            if row % tenth == 0:
                print(f"{row} of {count} payments", file=sys.stderr)
            consortium.score_next()
        median, high, longest = np.percentile(consortium.latencies, [50, 99, 100]) * 1000
        growth = measure_growth(consortium)
        rates = measure_batches(consortium.scorer, new)
    if consortium.scores != file_scores.tolist():
        raise RuntimeError("the single payments' scores differ from the file's")
    return {
        "job_median_ms": np.median(job_seconds) * 1000,
        "median_ms": median,
        "p99_ms": high,
        "most_ms": longest,
        "growth": growth,
        "per_second": rates,
    }


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--payments", type=int, default=20_000, help="single payments to score")
    count = parser.parse_args().payments
    with start_services() as services:
        print(json.dumps(measure_all(services, count)))


if __name__ == "__main__":
    main()

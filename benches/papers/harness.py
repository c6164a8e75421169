"""Runs the real roles as processes on loopback, and measures them."""

from __future__ import annotations

import os
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path

from relay import Relay
from services import Services, measure

ROOT = Path(__file__).resolve().parents[2]
DATA = ROOT / "data"
BEGUN = time.monotonic()


@dataclass(frozen=True)
class Cost:
    """CPU seconds of all roles, and bytes on all links."""

    seconds: float
    traffic: float

    def __add__(self, other: Cost) -> Cost:
        return Cost(self.seconds + other.seconds, self.traffic + other.traffic)

    def __sub__(self, other: Cost) -> Cost:
        return self + other * -1

    def __mul__(self, factor: float) -> Cost:
        return Cost(self.seconds * factor, self.traffic * factor)


@dataclass(frozen=True)
class Deployment:
    """An aggregator and one authority, as in the papers. A relay counts their traffic."""

    services: Services
    relay: Relay

    def count_traffic(self) -> int:
        return sum(map(sum, self.relay.traffic.values()))

    def read_cost(self) -> Cost:
        """Returns the cost so far, with parties that are threads of this process."""
        seconds = sum(measure(process.pid).cpu for process in self.services.running.values())
        relaying = time.clock_gettime(time.pthread_getcpuclockid(self.relay.thread.ident or 0))
        return Cost(seconds + time.process_time() - relaying, self.count_traffic())

    def run_job(self, job: list[str], files: dict[str, Path], first: list[str]) -> Cost:
        """Runs a job with one process for each party. The `first` one gets further flags."""
        try:
            run = self.services.run_created(job, list(files.values()), first, list(files))
        except RuntimeError as error:
            logs = (self.services.folder / f"{name}.log" for name in files)
            ends = [log.read_text()[-1000:] for log in logs if log.exists()]
            raise RuntimeError("\n".join([str(error), *ends])) from None
        return Cost(run.cpu, self.count_traffic())


@dataclass(frozen=True)
class Setup:
    """The program, a scratch folder, and the user's choices."""

    program: Path
    folder: Path
    is_short: bool
    mnist: Path | None
    #: The built bench `vertical_compare`.
    baselines: Path

    def call(self, *arguments: object) -> str:
        """Runs a command of Quorate in the scratch folder, and returns its output."""
        line = [str(word) for word in (self.program, *arguments)]
        variables = os.environ | {"QUORATE_DATA": str(DATA)}
        done = subprocess.run(line, cwd=self.folder, env=variables, capture_output=True, text=True)
        if done.returncode != 0:
            raise RuntimeError(f"{' '.join(line)}: {done.stderr}")
        return done.stdout

    @contextmanager
    def deploy(self) -> Iterator[Deployment]:
        """Starts services with empty stores, so that no history of sums links two runs."""
        with (
            tempfile.TemporaryDirectory(dir=self.folder) as stores,
            Relay(0) as relay,
            Services(self.program, Path(stores), route=relay.route) as services,
        ):
            yield Deployment(services, relay)


def show_progress(step: str) -> None:
    minutes, seconds = divmod(round(time.monotonic() - BEGUN), 60)
    print(f"{minutes:2}:{seconds:02}  {step}", file=sys.stderr, flush=True)

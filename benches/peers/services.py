"""Quorate as its users run it: an authority, an aggregator and parties as processes on loopback."""

from __future__ import annotations

import json
import os
import socket
import subprocess
import threading
import time
import urllib.request
from collections.abc import Callable, Iterable
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, Self

TICK = os.sysconf("SC_CLK_TCK")
#: Time for a job, in seconds.
PATIENCE = 1800.0


@dataclass
class Usage:
    """What processes have used: CPU seconds, most memory in bytes, bytes that left one of them."""

    cpu: float = 0.0
    peak: int = 0
    #: The most memory that was seen without the pages of the program's file, which all roles share.
    private: int = 0


def free_port() -> int:
    """A port that nobody listens on."""
    with socket.socket() as probe:
        probe.bind(("127.0.0.1", 0))
        return int(probe.getsockname()[1])


def measure(pid: int) -> Usage:
    """What a running process has used so far."""
    fields = Path(f"/proc/{pid}/stat").read_text().rsplit(")", 1)[1].split()
    status = Path(f"/proc/{pid}/status").read_text()
    peak, private = (
        next((int(line.split()[1]) for line in status.splitlines() if line.startswith(key)), 0)
        for key in ("VmHWM", "RssAnon")
    )
    return Usage((int(fields[11]) + int(fields[12])) / TICK, peak * 1024, private * 1024)


@dataclass
class Services:
    """Authorities and an aggregator; ended with the `with` block."""

    binary: Path
    folder: Path
    running: dict[str, subprocess.Popen[bytes]] = field(default_factory=dict)
    urls: dict[str, str] = field(default_factory=dict)
    #: Maps the address of a service to the address at which the other roles reach it.
    route: Callable[[str], str] = str
    routes: dict[str, str] = field(default_factory=dict)
    authority_count: int = 1
    #: Whether the roles keep their default policies and budgets. Otherwise they allow any job, which suits only public or
    #: invented data.
    has_defaults: bool = False
    consenting: set[str] = field(default_factory=set)

    def __enter__(self) -> Self:
        suffixes = ["", *(f"-{number}" for number in range(2, self.authority_count + 1))]
        roles = [*(f"authority{suffix}" for suffix in suffixes), "aggregator"]
        self.urls = {role: f"http://127.0.0.1:{free_port()}" for role in roles}
        self.routes = {role: self.route(url) for role, url in self.urls.items()}
        # With threshold schemes the authority decrypts what the aggregator has.
        for suffix in suffixes:
            flags = ["--name", f"auth{suffix}", "--aggregator", self.routes["aggregator"]]
            flags += [] if self.has_defaults else ["--max-epsilon", "inf", "--any-data-set"]
            self.start(f"authority{suffix}", flags)
        self.start("aggregator", self.list_authority_flags())
        self.command(["job", "list"])
        return self

    def __exit__(self, *_: object) -> None:
        for process in self.running.values():
            process.terminate()
        for process in self.running.values():
            process.wait(timeout=30)

    def list_authority_flags(self) -> list[str]:
        """Returns the flags that name all authorities to an aggregator or a party."""
        return [f"--authority={url}" for role, url in self.routes.items() if role != "aggregator"]

    def name_trees(self) -> str:
        """Returns the line of a job file for sealed trees, or with one authority for exact ones."""
        return "sealed = true\n" if self.authority_count > 1 else "exact = true\n"

    def consent(self, names: Iterable[str]) -> None:
        """Lets the stores of these parties allow any job, unless they keep their defaults."""
        for name in set() if self.has_defaults else set(names) - self.consenting:
            line = [str(self.binary), "party", "decide", "--store", str(self.folder / name)]
            subprocess.run([*line, "--insecure-any-job"], capture_output=True, check=True)
            self.consenting.add(name)

    def start(self, role: str, arguments: list[str]) -> None:
        """Starts a service at its address."""
        log = (self.folder / f"{role}.log").open("wb")
        listen = self.urls[role].removeprefix("http://")
        command = role.partition("-")[0]
        line = [str(self.binary), command, "--store", str(self.folder / role), "--listen", listen]
        line += ["--enrolment", "open"]
        self.running[role] = subprocess.Popen([*line, *arguments], stdout=log, stderr=log)

    def command(self, arguments: list[str]) -> str:
        """Runs a client command, again while the services start."""
        line = [str(self.binary), *arguments, "--aggregator", self.urls["aggregator"]]
        begun = time.monotonic()
        while True:
            done = subprocess.run(line, capture_output=True, text=True, check=False)
            if done.returncode == 0:
                return done.stdout.strip()
            if time.monotonic() - begun > 30:
                raise RuntimeError(f"{' '.join(line)}: {done.stderr}")
            time.sleep(0.1)

    def read(self, path: str) -> Any:
        """JSON that the aggregator answers with."""
        with urllib.request.urlopen(self.urls["aggregator"] + path) as answer:
            return json.load(answer)

    def run_job(self, job: str, files: list[Path], first: list[str] | None = None) -> Run:
        """Runs a job with one party for each file, the first with further arguments, and returns what all
        roles used for it.
        """
        description = self.folder / "job.toml"
        description.write_text(job)
        return self.run_created([str(description)], files, first)

    def run_created(
        self,
        settings: list[str],
        files: list[Path],
        first: list[str] | None = None,
        names: list[str] | None = None,
    ) -> Run:
        """As `run_job`, for a job that these arguments of `quorate job create` describe."""
        names = names or [f"bank-{number}" for number in range(len(files))]
        self.consent(names)
        before = {role: measure(process.pid) for role, process in self.running.items()}
        begun = time.monotonic()
        ident = self.command(["job", "create", *settings])
        parties: list[subprocess.Popen[bytes]] = []
        for name, file in zip(names, files, strict=True):
            line = [str(self.binary), "party", "--name", name, "--store", str(self.folder / name)]
            line += ["--data", str(file), "--job", ident, *self.list_authority_flags()]
            line += [
                "--aggregator",
                self.routes["aggregator"],
                *((first or []) if name == names[0] else []),
            ]
            if "--vertical" in settings:
                # A useful score reveals a column.
                line.append("--seen-alone")
            log = (self.folder / f"{name}.log").open("wb")
            parties.append(subprocess.Popen(line, stdout=log, stderr=log))
        with ThreadPoolExecutor(len(parties)) as waiting:
            usages = list(waiting.map(wait, parties))
        wall = time.monotonic() - begun
        printed = (self.folder / f"{names[0]}.log").read_text()
        run = Run(ident, wall, {"party": total(usages)}, printed)
        for role, process in self.running.items():
            used = measure(process.pid)
            run.roles[role] = Usage(used.cpu - before[role].cpu, used.peak)
        return run


@dataclass
class Run:
    """One job: its id, the time it took, and what each role used; parties together, their largest memory."""

    job: str
    wall: float
    roles: dict[str, Usage]
    #: What the first party has printed.
    log: str = ""

    @property
    def cpu(self) -> float:
        """CPU seconds of all roles."""
        return sum(usage.cpu for usage in self.roles.values())


def wait(process: subprocess.Popen[bytes]) -> Usage:
    """Waits for a process and returns what it has used."""
    timer = threading.Timer(PATIENCE, process.kill)
    timer.start()
    # The kernel's own figure would count this process, of which the other began as a copy.
    seen = Usage()
    while os.waitid(os.P_PID, process.pid, os.WEXITED | os.WNOWAIT | os.WNOHANG) is None:
        seen = total([seen, measure(process.pid)])
        time.sleep(0.1)
    _, status, used = os.wait4(process.pid, 0)
    timer.cancel()
    process.returncode = os.waitstatus_to_exitcode(status)
    if process.returncode != 0:
        raise RuntimeError(f"{process.args!r} ended with {process.returncode}")
    return Usage(used.ru_utime + used.ru_stime, seen.peak, seen.private)


def total(usages: list[Usage]) -> Usage:
    """CPU of all, memory of the largest."""
    return Usage(
        sum(usage.cpu for usage in usages),
        max(usage.peak for usage in usages),
        max(usage.private for usage in usages),
    )

"""Services and parties on this machine, for a notebook or a test."""

from __future__ import annotations

import json
import subprocess
import tempfile
import time
from collections.abc import Callable, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor, as_completed, wait
from os import PathLike
from pathlib import Path
from typing import Any, Self, TypeVar
from urllib.error import URLError
from urllib.request import ProxyHandler, build_opener

from . import _local_access, binary
from .aggregator import Aggregator
from .jobs import JobSpec
from .party import Listener, Party, _local_folders

T = TypeVar("T")
#: Seconds in which a service ends after it was asked to.
LAST = 10.0
#: Seconds between looks at parties that are to end.
LOOK = 0.2
WORD = "listening on "


def local(
    parties: int | Sequence[str] = 3,
    *,
    authorities: int = 2,
    on_event: Listener | None = None,
    allow_repeats: bool = False,
) -> Local:
    """Runs an aggregator, key authorities and parties with fresh stores, until the `with` block ends.

    In a notebook, write `q = local()`. The services then start on first use and run until `q.close()`. With
    `allow_repeats`, the parties may contribute the same values to several jobs, so you can run a cell again.

    `parties` is the number of parties, or their names if a job names its parties. The services listen on free
    loopback ports, and stop when this process ends, even if it crashes. They admit only this process, and those to
    which it gives `token` or the result of `invite`. Private and sealed trees need two authorities.

    The parties consent to every job and have no budget, so share the results only with people who may see all tables.
    A `Party` whose store lies elsewhere has the default policy.
    """
    if isinstance(parties, int):
        parties = [f"party-{index}" for index in range(parties)]
    return Local(parties, authorities, on_event, allow_repeats)


class Local:
    """Services and parties of `local()`."""

    def __init__(
        self,
        parties: Sequence[str],
        authorities: int,
        on_event: Listener | None = None,
        allow_repeats: bool = False,
    ) -> None:
        self._wanted = (parties, authorities)
        self._on_event = on_event
        self._running: list[subprocess.Popen[str]] = []
        self._folder: tempfile.TemporaryDirectory[str] | None = None
        self._allow_repeats = allow_repeats
        self._url = ""

    #: The parties.
    parties: list[Party]
    #: Creates and follows jobs.
    aggregator: Aggregator
    #: Addresses, for parties in other processes.
    aggregator_url: str
    authority_urls: list[str]
    #: The token with which another process creates jobs and reads their results.
    token: str

    def __getattr__(self, name: str) -> Any:
        """Starts the services when one of their attributes is first used."""
        if name not in Local.__annotations__ or self._folder is not None:
            raise AttributeError(f"'Local' object has no attribute {name!r}")
        return getattr(self.__enter__(), name)

    def __enter__(self) -> Self:
        if self._running:
            return self
        self.parties = []
        self._folder = tempfile.TemporaryDirectory(prefix="quorate-")
        folder = Path(self._folder.name).resolve()
        _local_folders.add(folder)
        parties, authorities = self._wanted
        try:
            names = [f"authority-{number}" for number in range(authorities)]
            no_budget = ["--max-epsilon", "inf", "--any-data-set"]
            urls = [
                self._start(folder, name, "authority", ["--name", name, *no_budget])
                for name in names
            ]
            stores = [folder / name for name in names]
            store = ["--store", str(folder / "aggregator")]
            binary.run("join", *store, stdin=_local_access.invite_at(stores, "--aggregator"))
            url = self._start(folder, "aggregator", "aggregator", [])
            self.aggregator_url, self.authority_urls = url, urls
            _until_ready(url, self._running[-1])
            made = binary.run("token", "create", "creator", "--role", "creator", "--json", *store)
            self.token = json.loads(made)["line"]
            access = _local_access.LocalAccess(self.token, binary.run("invite", *store), stores)
            # In a threshold job, an authority fetches ciphertexts.
            for own in stores:
                binary.run("join", "--store", str(own), stdin=access.invitation)
            self._url = url
            _local_access.running[url] = access
            self.aggregator = Aggregator(url)
            for index, name in enumerate(parties):
                party = Party(
                    folder / name,
                    name=name,
                    aggregator=url,
                    authorities=urls,
                    allow_repeats=self._allow_repeats,
                    on_event=self._on_event,
                )
                party.index = index
                self.parties.append(party)
        except BaseException:
            self.close()
            raise
        return self

    def _start(self, folder: Path, name: str, role: str, words: list[str]) -> str:
        """Starts a service, and returns its address once it accepts requests."""
        log = folder / f"{name}.log"
        line = [binary.path(), role, "--store", str(folder / name), "--until-stdin-closes", *words]
        line += ["--listen", "127.0.0.1:0"]
        with log.open("w") as errors:
            # Terminals and Jupyter send Ctrl-C to the whole process group, which must not include the services.
            process = subprocess.Popen(
                line,
                stdin=subprocess.PIPE,
                stdout=subprocess.PIPE,
                stderr=errors,
                text=True,
                start_new_session=True,
            )
        self._running.append(process)
        assert process.stdout is not None
        said = process.stdout.readline()
        if not said.startswith(WORD):
            process.wait(timeout=LAST)
            raise RuntimeError(f"the {role} did not start:\n{log.read_text()[-2000:]}")
        return f"http://{said.removeprefix(WORD).strip()}"

    def invite(self, name: str) -> str:
        """Returns the invitations of a party in another process, for `quorate join`."""
        return _local_access.running[self.aggregator_url].invite(name)

    def create(self, spec: JobSpec | Mapping[str, Any] | str | PathLike[str]) -> str:
        """Creates a job and returns its id."""
        return self.aggregator.create(spec)

    def run(self, part: Callable[[Party], T]) -> list[T]:
        """Calls `part` for all parties concurrently, and returns the results.

        If one call fails, this method interrupts the other calls and raises the error.
        """
        with ThreadPoolExecutor(len(self.parties)) as threads:
            running = [threads.submit(part, party) for party in self.parties]
            try:
                for done in as_completed(running):
                    done.result()
            except BaseException:
                while not all(one.done() for one in running):
                    for party in self.parties:
                        party.interrupt()
                    wait(running, timeout=LOOK)
                raise
            return [one.result() for one in running]

    def close(self) -> None:
        """Stops the services and parties, and deletes their stores."""
        if self._folder is None:
            return
        for party in self.parties:
            party.close()
        self.parties.clear()
        for process in self._running:
            if process.stdin is not None:
                process.stdin.close()
        for process in self._running:
            try:
                process.wait(timeout=LAST)
            except subprocess.TimeoutExpired:
                process.kill()
                process.wait()
            if process.stdout is not None:
                process.stdout.close()
        self._running.clear()
        _local_access.running.pop(self._url, None)
        _local_folders.discard(Path(self._folder.name).resolve())
        self._folder.cleanup()

    def __exit__(self, *_: object) -> None:
        self.close()


def _until_ready(url: str, process: subprocess.Popen[str]) -> None:
    """Waits until a service has reached the services that it depends on, or has exited."""
    here = build_opener(ProxyHandler({}))
    while process.poll() is None:
        try:
            with here.open(f"{url}/readyz", timeout=LAST):
                return
        except (URLError, TimeoutError):
            time.sleep(0.02)

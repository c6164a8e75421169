#!/usr/bin/env python3
"""Checks that two builds of `quorate` train the same exact trees, bit for bit.

Usage: same_trees.py COMMAND COMMAND [FLAG OF `job create`]...
Example: same_trees.py target/release/quorate 'qemu-aarch64 arm/quorate' --rounds 10

Each build runs every role. `quorate train` cannot do that here, because an emulated program starts
its children only if the kernel has the emulator in binfmt_misc.
"""

import contextlib
import hashlib
import json
import os
import re
import shlex
import subprocess
import sys
import tempfile
import time
import urllib.request
from pathlib import Path

EXAMPLES = Path(__file__).resolve().parents[1] / "docs" / "examples"
TABLES = {f"bank-{number}": EXAMPLES / f"bank-{number}-may.csv" for number in (1, 2, 3)}
# The roles must not use the deployment of the user.
ENVIRONMENT = {name: value for name, value in os.environ.items() if not name.startswith("QUORATE_")}
PATIENCE_SECONDS = 3600


class Deployment(contextlib.ExitStack):
    """The processes of one build, which are killed at the end of the `with` block."""

    def __init__(self, command: str) -> None:
        super().__init__()
        self.command = shlex.split(command)
        self.folder = Path(self.enter_context(tempfile.TemporaryDirectory()))
        self.roles: dict[str, subprocess.Popen[bytes]] = {}
        self.deadline = time.monotonic() + PATIENCE_SECONDS

    def run(self, *words: str | Path) -> str:
        line = [*self.command, *words]
        done = subprocess.run(line, env=ENVIRONMENT, capture_output=True, text=True)
        if done.returncode != 0:
            sys.exit(f"{shlex.join(map(str, line))} failed:\n{done.stderr}")
        return done.stdout

    def start(self, name: str, *words: str | Path) -> None:
        line = [*self.command, *words, "--store", self.folder / name]
        with (self.folder / f"{name}.log").open("wb") as log:
            process = subprocess.Popen(line, env=ENVIRONMENT, stdout=log, stderr=log)
        self.roles[name] = self.enter_context(process)
        self.callback(process.kill)

    def read_log(self, name: str) -> str:
        return (self.folder / f"{name}.log").read_text()

    def pause(self) -> None:
        """Waits a moment, and exits if a role has failed or the time is up."""
        time.sleep(0.1)
        for name, process in self.roles.items():
            if process.poll():
                sys.exit(f"{name} failed:\n{self.read_log(name)}")
        if time.monotonic() > self.deadline:
            sys.exit(f"the training did not end within {PATIENCE_SECONDS} s")

    def serve(self, name: str, *words: str) -> str:
        """Starts a service, and returns its URL once it is ready."""
        self.start(name, *words, "--enrolment", "open", "--listen", "127.0.0.1:0")
        while not (found := re.search(r"listening on (\S+:\d+)\n", self.read_log(name))):
            self.pause()
        url = f"http://{found[1]}"
        direct = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        while True:
            with contextlib.suppress(OSError), direct.open(f"{url}/readyz", timeout=10):
                return url
            self.pause()

    def write_schema(self) -> Path:
        files = [self.folder / f"{bank}.toml" for bank in TABLES]
        for file, table in zip(files, TABLES.values(), strict=True):
            file.write_text(self.run("schema", "infer", table, "--target", "fraud", "--exact"))
        merged = self.folder / "schema.toml"
        merged.write_text(self.run("schema", "check", *files))
        return merged

    def train(self, flags: list[str]) -> list[str]:
        """Returns each bank's model, without what names the job."""
        authority = ["--authority", self.serve("authority", "authority", "--name", "authority")]
        aggregator = ["--aggregator", self.serve("aggregator", "aggregator", *authority)]
        # Other trees draw fresh noise. Exact trees draw only from the job's seed, which is fixed.
        settings = ["--exact", "--parties", str(len(TABLES)), *flags]
        job = self.run("job", "create", *aggregator, "--train", self.write_schema(), *settings)
        models = {bank: self.folder / f"{bank}.json" for bank in TABLES}
        for bank, table in TABLES.items():
            self.run("party", "decide", "--store", self.folder / bank, "--insecure-any-job")
            party = ["party", "--name", bank, "--job", job.strip(), *authority, *aggregator]
            self.start(bank, *party, "--data", table, "--model", models[bank])
        while any(self.roles[bank].poll() != 0 for bank in TABLES):
            self.pause()
        documents = [json.loads(file.read_text()) for file in models.values()]
        return [json.dumps([one["workload"], one["state"]]) for one in documents]


def main() -> None:
    if len(sys.argv) < 3:
        sys.exit(__doc__)
    models: set[str] = set()
    for command in sys.argv[1:3]:
        with Deployment(command) as deployment:
            trained = set(deployment.train(sys.argv[3:]))
        for model in trained:
            print(hashlib.sha256(model.encode()).hexdigest(), f"{len(model)} bytes", command)
        models |= trained
    if len(models) != 1:
        sys.exit("the trees differ")
    print("the trees are the same")


if __name__ == "__main__":
    main()

"""A client for the aggregator's API."""

from __future__ import annotations

import json
import re
import time
import warnings
from collections.abc import Iterator, Mapping, Sequence
from os import PathLike
from pathlib import Path
from typing import Any

from . import _core, _local_access, binary
from .jobs import Continue, JobSpec

#: Seconds between looks at a job.
LOOK = 0.5


def _flags(**options: Any) -> list[str]:
    """Returns a command-line flag for each option that is not `None`."""
    return [f"--{name}={value}" for name, value in options.items() if value is not None]


def _expand(path: str | PathLike[str] | None) -> Path | None:
    return None if path is None else Path(path).expanduser().absolute()


class Aggregator:
    """A client that creates and monitors jobs.

    `url` is the aggregator's address. You can omit it if you pass a `token`, the output of `quorate token create`.
    The services of this process's `local()` need none.
    """

    def __init__(self, url: str | None = None, token: str | None = None) -> None:
        if token is None and url in _local_access.running:
            token = _local_access.running[url].token
        self._service = _core.Service(url, token and token.strip())
        self._url = url or "http://127.0.0.1:7100"
        self._token = (token or "").strip()
        # The token goes to standard input, because other users can read the arguments of a process.
        self._flags = _flags(aggregator=url, token="-" if self._token else None)

    def _run(self, command: Sequence[str], jobs: Sequence[str], **options: Any) -> dict[str, Any]:
        """Runs a command of the program on jobs of this aggregator, and returns its JSON output."""
        for job in jobs:
            # This raises `Unreachable` or `Refused` with a code, which the program's message lacks.
            self.status(job)
        arguments = [*command, *jobs, "--json", *self._flags, *_flags(**options)]
        found: dict[str, Any] = json.loads(binary.run(*arguments, stdin=self._token, stacklevel=4))
        return found

    def _ask(self, method: str, path: str, body: str | None = None) -> Any:
        try:
            return json.loads(self._service.ask(method, path, body))
        except _core.Refused as refused:
            if refused.code == "UNAUTHENTICATED":
                refused.args = (
                    f"{refused}. In Python: quorate.Aggregator(url, token=open(FILE).read())",
                )
            raise

    def create(self, spec: JobSpec | Mapping[str, Any] | str | PathLike[str]) -> str:
        """Creates a job from a specification, a dictionary, or the path of a job file, and returns its id.

        If a setting rules the job's protection out, it raises `Refused`, and names the protection that would work.
        """
        path = "/v1/jobs"
        if isinstance(spec, Continue):
            earlier = spec.model.document
            path += f"?earlier_job={earlier['job']}&earlier_model={earlier['model_hash']}"
        if isinstance(spec, JobSpec):
            spec = spec.to_dict()
        elif not isinstance(spec, Mapping):
            file = Path(spec).expanduser().read_text(encoding="utf-8")
            text, note = _core.read_job(file)
            spec = json.loads(text)
            if note:
                warnings.warn(note, stacklevel=2)
        request = json.dumps(dict(spec), default=dict)
        try:
            _core.foresee_job(request, self._count_authorities)
        except _core.Refused as refused:
            if advised := re.search(r"--(exact|sealed|shared-noise), with which", str(refused)):
                refused.args = (f"{refused}. In Python: {advised[1].replace('-', '_')}=True",)
            raise
        return str(self._ask("POST", path, request)["job"])

    def _count_authorities(self) -> int:
        return len(self._ask("GET", "/v1/aggregator")["authorities"])

    def jobs(self) -> list[dict[str, Any]]:
        """Returns all jobs, oldest first."""
        found: list[dict[str, Any]] = self._ask("GET", "/v1/jobs")
        return found

    def status(self, job: str) -> dict[str, Any]:
        """Returns the status of a job."""
        found: dict[str, Any] = self._ask("GET", f"/v1/jobs/{job}")
        return found

    def watch(self, job: str) -> Iterator[dict[str, Any]]:
        """Yields the status of a job whenever it changes, until the job ends.

        If the aggregator becomes unreachable, the call waits, because jobs resume when the aggregator returns.
        """
        shown = None
        while True:
            try:
                status = self.status(job)
            except _core.Unreachable:
                if shown is None:
                    raise
                status = shown
            if status != shown:
                yield status
                shown = status
            if status["outcome"] is not None:
                return
            time.sleep(LOOK)

    def wait(self, job: str) -> dict[str, Any]:
        """Waits until a job ends, and returns its status. It raises an error whenever `quorate job watch` fails."""
        *_, status = self.watch(job)
        outcome = status["outcome"]
        if outcome["status"] != "done":
            error = _core.JobEnded(outcome.get("detail", "the job was cancelled"))
            error.code = outcome.get("code", "CANCELLED")
            raise error
        return self._run(["job", "watch"], [job])

    def result(self, job: str, *, round: int | None = None) -> dict[str, Any]:
        """Fetches and verifies the result of a job, as `quorate job result` does.

        Without a `round`, it raises an error if the job failed or is still training. For a training,
        `Model(result)` is the model after that round.
        """
        return self._run(["job", "result"], [job], round=round)

    def dossier(
        self,
        job: str,
        *others: str,
        out: str | PathLike[str] | None = None,
        purpose: str | None = None,
        owner: str | None = None,
        data: str | None = None,
    ) -> dict[str, Any]:
        """Verifies a model's jobs and returns its dossier, as `quorate dossier --json` does.

        Args:
            job: Id of the job that trained the model.
            others: Ids of the jobs that evaluated, compared or audited the model.
            out: Output file for the dossier as an HTML page.
            purpose: What the model is for, and what it is not for.
            owner: Person or team that is responsible for the model.
            data: Origin and period of the rows.
        """
        stated = {"purpose": purpose, "owner": owner, "data": data}
        return self._run(["dossier"], [job, *others], out=_expand(out), **stated)

    def unlearn(
        self,
        job: str,
        party: str,
        *,
        out: str | PathLike[str],
        data: str | PathLike[str] | None = None,
        noise: float | None = None,
        retrain: str | None = None,
    ) -> dict[str, Any]:
        """Removes the influence of one party from a model, as `quorate job unlearn` does.

        Returns a summary. If it has the key `model_hash`, `out` holds a model for `Model.read`. Otherwise `out` holds
        a job file for `create`, which trains from scratch.

        Args:
            job: Id of the job that trained the model.
            party: Name of the party that leaves.
            out: Output file, which must not exist.
            data: File with the rows that the party trained on. It requires a model of federated averaging.
            noise: Standard deviation of the noise that is added to each weight. It requires `data`.
            retrain: Kind of job that trains from scratch. `"exact"` can reveal the party's rows by its difference
                from the first model, so it needs the party's consent or new rows. `"noisy"` needs neither, but requires
                a logistic regression. By default, the party's consent decides.
        """
        files = {"out": _expand(out), "data": _expand(data)}
        return self._run(
            ["job", "unlearn"], [job], party=party, noise=noise, retrain=retrain, **files
        )

    def cancel(self, job: str) -> dict[str, Any]:
        """Cancels a job permanently."""
        found: dict[str, Any] = self._ask("DELETE", f"/v1/jobs/{job}")
        return found

"""The aggregator as programs ask it."""

from __future__ import annotations

import json
import time
import warnings
from collections.abc import Iterator, Mapping
from os import PathLike
from pathlib import Path
from typing import Any

from . import _core
from .jobs import Average, Continue, JobSpec, Sum, with_old_keys

#: Seconds between looks at a job.
LOOK = 0.5


class Aggregator:
    """Creates and follows jobs.

    `url` is its address; with a `token` (the text that `quorate token create` prints) it can be left out.
    """

    def __init__(self, url: str | None = None, token: str | None = None) -> None:
        self._service = _core.Service(url, token and token.strip())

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
        """Creates a job from a specification, a dictionary, or the path of a job file, and returns its id."""
        path = "/v1/jobs"
        if isinstance(spec, Continue):
            earlier = spec.model.document
            path += f"?earlier_job={earlier['job']}&earlier_model={earlier['model_hash']}"
        if isinstance(spec, Sum | Average) and spec.match_names is None:
            return self._create_by_name(spec.to_dict())
        if isinstance(spec, JobSpec):
            spec = spec.to_dict()
        elif not isinstance(spec, Mapping):
            text, note = _core.read_job(Path(spec).expanduser().read_text(encoding="utf-8"))
            spec = json.loads(text)
            if note:
                warnings.warn(note, stacklevel=2)
        created = self._ask("POST", path, json.dumps(with_old_keys(spec)))
        return str(created["job"])

    def _create_by_name(self, spec: dict[str, Any]) -> str:
        """Creates a job with `match_names`, or without it if the aggregator rejects only that key."""
        try:
            return self.create({"match_names": True} | spec)
        except _core.Refused as refused:
            if refused.code not in ("MALFORMED", "BAD_MANIFEST"):
                raise
        job = self.create(spec)
        warnings.warn(
            "the aggregator rejected match_names, so all parties must pass their arrays in the same order; upgrade "
            "the aggregator, or pass match_names=False",
            stacklevel=3,
        )
        return job

    def jobs(self) -> list[dict[str, Any]]:
        """All jobs, oldest first."""
        found: list[dict[str, Any]] = self._ask("GET", "/v1/jobs")
        return found

    def status(self, job: str) -> dict[str, Any]:
        """Where a job stands."""
        found: dict[str, Any] = self._ask("GET", f"/v1/jobs/{job}")
        return found

    def watch(self, job: str) -> Iterator[dict[str, Any]]:
        """Where a job stands, again with every change, until it ends.

        An aggregator that is away is waited for: its jobs go on when it is back.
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

    def cancel(self, job: str) -> dict[str, Any]:
        """Ends a job for good."""
        found: dict[str, Any] = self._ask("DELETE", f"/v1/jobs/{job}")
        return found

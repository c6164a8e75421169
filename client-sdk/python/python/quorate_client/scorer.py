"""Scores a network's payments as they arrive."""

from __future__ import annotations

import json
from typing import Any, Self

from . import _core
from .frames import to_frame
from .results import PaymentScores


class PaymentScorer:
    """A standing scorer, from `Job.scorer`. Several threads may call it at once."""

    def __init__(self, core: _core.PaymentScorer) -> None:
        self._core = core

    def score(self, payments: Any, timeout: float = 1.0) -> PaymentScores:
        """Returns the lines that a file of these `payments` would get, after `timeout` seconds at the latest.

        A payment without an answer has a note, and usually the network's own score in `alone`. Add the payers'
        earlier payments of the day with 1 in a column `history_only`; they cost no query.
        """
        return PaymentScores._of_lines(json.loads(self._core.score(to_frame(payments), timeout)))

    def close(self) -> None:
        """Waits for the calls under way, and ends the scorer's jobs."""
        self._core.close()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

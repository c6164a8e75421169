"""The default of `prove_bound` in the jobs that Python creates."""

from typing import Any

import pytest

from quorate_client.aggregator import _settle_bound


@pytest.mark.parametrize(
    ("job", "sent"),
    [
        ({"robust": {"clip": 1.0}}, True),
        ({"robust": {"by": "legato"}, "scheme": "pad"}, True),
        ({"robust": {}, "prove_bound": False}, None),
        ({"robust": {}, "scheme": "rlwe"}, None),
        ({"robust": {"groups": 3}}, None),
        ({"robust": {"groups": 3}, "prove_bound": True}, True),
        ({}, None),
    ],
)
def test_a_clip_gets_the_proof_by_default(job: dict[str, Any], sent: bool | None) -> None:
    assert _settle_bound(job).get("prove_bound") is sent

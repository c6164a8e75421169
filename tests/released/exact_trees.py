"""A pytest plugin that keeps tests on exact trees, unless their file or an argument is named `sealed`.

Sealed trees carry fresh noise, so a test that was written for one exact model would fail by chance.
"""

import pytest
from quorate_client import Aggregator


@pytest.fixture(autouse=True, scope="module")
def _modules_use_exact_trees(request):
    with pytest.MonkeyPatch.context() as patch:
        if "sealed" not in request.node.name:
            patch.setattr(Aggregator, "_can_seal", lambda _: False)
        yield


@pytest.fixture(autouse=True)
def _a_test_can_ask_for_sealed_trees(request, monkeypatch):
    if "sealed" in request.fixturenames:
        monkeypatch.setattr(Aggregator, "_can_seal", lambda _: True)

"""No test cuts the power, so none has to wait for the disk."""

import pytest

from orchestrator.store.archive import segment


@pytest.fixture(autouse=True)
def _no_sync(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(segment, "SYNCHRONOUS", "OFF")

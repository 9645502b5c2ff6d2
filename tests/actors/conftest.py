"""Fixtures for the tests of the actor library."""

import pytest
import structlog
from structlog.testing import capture_logs


@pytest.fixture
def warnings(monkeypatch):
    """A live view of the warnings that the library logs during the test, including those that it logs only once."""
    monkeypatch.setattr("actors.log._warned", set())
    with capture_logs() as entries:
        yield WarningList(entries)


@pytest.fixture
def unconfigured(monkeypatch):
    """As in an application that does not use structlog, and has logged no warning yet."""
    monkeypatch.setattr("actors.log._warned", set())
    before = structlog.get_config()
    structlog.reset_defaults()
    yield
    structlog.configure(**before)


class WarningList:
    def __init__(self, entries):
        self._entries = entries

    def __iter__(self):
        return (entry for entry in self._entries if entry["log_level"] == "warning")

    def __eq__(self, other):
        return list(self) == other

    __hash__ = None

    def __repr__(self):
        return repr(list(self))

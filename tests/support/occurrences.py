"""Lets a test read the occurrences that only the processes of a daemon log."""

import pytest
from structlog.testing import capture_logs

import orchestrator.occurrences


@pytest.fixture
def occurrences(monkeypatch):
    """The entries of the log, in a process that logs as a daemon does."""
    monkeypatch.setattr(orchestrator.occurrences, "_log", None)
    orchestrator.occurrences.enable_occurrence_log()
    with capture_logs() as entries:
        yield entries


def select_fields(entries, prefix, *names):
    """The event and the named fields of each entry whose event begins with ``prefix``."""
    return [(entry["event"], *map(entry.get, names)) for entry in entries if entry["event"].startswith(prefix)]

"""Fails a test or a simulation in which an object boundary has contained an exception.

A test that plants an exception requests the fixture ``contained_exceptions``, and asserts what the list holds.
"""

import traceback
from contextlib import contextmanager

import pytest

from orchestrator.client.boundary import EXCEPTION_LOG_EVENT, exception_listeners

DAEMON_LOGS = {}
"""The logs of the daemons that tests have started, each with the number of exceptions that it is known to have."""
LOG_PATTERNS = ("daemon.log", "*/daemon.log", "*/*/daemon.log")


@contextmanager
def record_contained_exceptions():
    """Yield a list that gets the subject and the traceback of each exception that is contained in this process."""
    reports = []

    def record(subject, error):
        reports.append(f"{subject}: {''.join(traceback.format_exception(error))}")

    exception_listeners.append(record)
    try:
        yield reports
    finally:
        exception_listeners.remove(record)


@contextmanager
def forbid_contained_exceptions():
    with record_contained_exceptions() as reports:
        yield
    assert not reports, f"a boundary contained an exception of {reports[0]}"


def read_new_daemon_exceptions():
    reports = []
    for path, known in list(DAEMON_LOGS.items()):
        try:
            entries = path.read_text(errors="replace").split(EXCEPTION_LOG_EVENT)[1:]
        except OSError:
            continue
        DAEMON_LOGS[path] = len(entries)
        reports += [f"{path}: {entry[:4000]}" for entry in entries[known:]]
    return reports


@pytest.fixture
def contained_exceptions():
    with record_contained_exceptions() as reports:
        yield reports


@pytest.fixture(autouse=True)
def no_contained_exceptions(request):
    with record_contained_exceptions() as reports:
        yield
    if any(request.node.get_closest_marker(mark) for mark in ("slow", "e2e", "nightly", "operators")):
        if folder := (request.node.funcargs or {}).get("tmp_path"):
            for path in (path for pattern in LOG_PATTERNS for path in folder.glob(pattern)):
                DAEMON_LOGS.setdefault(path, 0)
        reports += read_new_daemon_exceptions()
    if reports and "contained_exceptions" not in request.fixturenames:
        pytest.fail(f"a boundary contained an exception of {reports[0]}", pytrace=False)

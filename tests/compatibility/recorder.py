"""The pytest plugin that writes the outcome of each test to a file."""

import json
from pathlib import Path

outcomes = {}
"""By ID of a test or module: passed, failed, skipped or not run."""


def pytest_addoption(parser):
    parser.addoption("--outcomes", type=Path)


def pytest_collection_finish(session):
    outcomes.update((item.nodeid, "not run") for item in session.items)


def pytest_collectreport(report):
    if not report.passed:
        outcomes[report.nodeid] = report.outcome


def pytest_runtest_logreport(report):
    if (report.when == "call" or not report.passed) and outcomes[report.nodeid] != "failed":
        outcomes[report.nodeid] = report.outcome


def pytest_sessionfinish(session):
    session.config.option.outcomes.write_text(json.dumps(outcomes))

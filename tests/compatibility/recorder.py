"""The pytest plugin that marks a release's tests and records their outcomes. It is copied into the release's tree."""

import ast
import json
from functools import cache
from pathlib import Path

import pytest

outcomes = {}
"""By ID of a test, module or folder: passed, failed, skipped, not importable, deselected, or not run."""


def pytest_addoption(parser):
    parser.addoption("--outcomes", type=Path)
    parser.addoption("--code", type=Path)


def pytest_configure(config):
    config.addinivalue_line("markers", "unchanged: the current code has the same slow test")


@cache
def find_unchanged_tests(old_path, new_path):
    """Name the test functions that both modules have in the same form. A changed helper changes all tests."""
    current = set(map(ast.dump, ast.parse(new_path.read_bytes()).body)) if new_path.exists() else set()
    names = set()
    for node in ast.parse(old_path.read_bytes()).body:
        is_test = getattr(node, "name", "").startswith("test_")
        is_kept = ast.dump(node) in current
        if is_test and is_kept:
            names.add(node.name)
        elif not (is_test or is_kept or isinstance(node, ast.Import | ast.ImportFrom)):
            return set()
    return names


def pytest_itemcollected(item):
    outcomes[item.nodeid] = "not run"
    module, _, function = item.nodeid.partition("[")[0].partition("::")
    if item.get_closest_marker("slow") and function in find_unchanged_tests(
        item.path, item.config.option.code / module
    ):
        item.add_marker("unchanged")
    if not item.get_closest_marker("timeout"):  # The release would wait ten minutes for each slow test that hangs.
        item.add_marker(pytest.mark.timeout(item.config.option.timeout))


def pytest_deselected(items):
    outcomes.update((item.nodeid, "deselected") for item in items)


def pytest_collectreport(report):
    if not report.passed:
        outcomes.setdefault(report.nodeid, report.outcome)


def pytest_exception_interact(call, report):
    error = call.excinfo.value
    if report.when == "collect" and isinstance(error.__cause__ or error, ImportError):
        outcomes[report.nodeid] = "not importable"


def pytest_runtest_logreport(report):
    if (report.when == "call" or not report.passed) and outcomes[report.nodeid] != "failed":
        outcomes[report.nodeid] = "passed" if hasattr(report, "wasxfail") and not report.failed else report.outcome


def pytest_sessionfinish(session):
    session.config.option.outcomes.write_text(json.dumps(outcomes))

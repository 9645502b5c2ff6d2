"""The pytest plugin that marks a release's tests and records their outcomes. It is copied into the release's tree."""

import ast
import gc
import json
import re
import sys
import warnings
from functools import cache
from pathlib import Path

import pytest

IMPORTS = ast.Import | ast.ImportFrom
HELPER_NAME = re.compile(r"(tests|tools|bench)(\.\w{1,100})+")
outcomes = {}
"""By ID of a test, module or folder: passed, failed, skipped, not importable, deselected, or not run."""


def pytest_addoption(parser):
    parser.addoption("--outcomes", type=Path)
    parser.addoption("--code", type=Path)


def pytest_configure(config):
    config.addinivalue_line("markers", "unchanged: the current code has the same test, with the same helpers")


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
        elif not (is_test or is_kept or isinstance(node, IMPORTS)):
            return set()
    return names


@cache
def is_kept(old_path, new_path, is_example):
    """Whether a helper is the same, apart from imports and added statements. Examples and data must be equal."""
    if not new_path.is_file():
        return False
    if is_example or old_path.suffix != ".py":
        return old_path.read_bytes() == new_path.read_bytes()
    old, new = (ast.parse(path.read_bytes()).body for path in (old_path, new_path))
    return {ast.dump(node) for node in old if not isinstance(node, IMPORTS)} <= set(map(ast.dump, new))


@cache
def list_imported_helpers(root, path):
    """The modules of ``tests``, ``tools`` and ``bench`` that a module imports, or names as a plugin."""
    names = []
    for node in ast.walk(ast.parse(path.read_bytes())):
        if isinstance(node, IMPORTS):
            prefix = f"{node.module}." if isinstance(node, ast.ImportFrom) else ""
            names += [prefix.rstrip("."), *(prefix + alias.name for alias in node.names)]
        elif isinstance(node, ast.Constant) and isinstance(node.value, str):
            names.append(node.value)
    paths = (root / f"{name.replace('.', '/')}.py" for name in names if HELPER_NAME.fullmatch(name))
    return [path for path in paths if path.is_file()]


@cache
def are_helpers_kept(root, code, module):
    """Compare what a test module imports, its conftest.py files, and the files of its folder that are no helpers."""
    pending = [root / module, *filter(Path.exists, (root / folder / "conftest.py" for folder in Path(module).parents))]
    files = set()
    while pending:
        if (path := pending.pop()) not in files:
            files.add(path)
            pending += list_imported_helpers(root, path)
    is_example = module.startswith("examples/")
    for path in (*(root / module).parent.rglob("*"), *((root / "examples").iterdir() if is_example else ())):
        if path.is_file() and path.suffix != ".pyc" and (is_example or path.suffix != ".py"):
            files.add(path)
    return all(is_kept(path, code / path.relative_to(root), is_example) for path in files - {root / module})


def is_unchanged(item):
    """A slow test is compared only within its module, because a change of a common helper would double CI's time."""
    module, _, function = item.nodeid.partition("[")[0].partition("::")
    root, code = item.config.rootpath, item.config.option.code
    if function not in find_unchanged_tests(item.path, code / module):
        return False
    is_slow = module.startswith("tests/") and item.get_closest_marker("slow")
    return is_slow or are_helpers_kept(root, code, module)


def pytest_itemcollected(item):
    outcomes[item.nodeid] = "not run"
    if is_unchanged(item):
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


def pytest_runtest_logfinish(nodeid):
    """Collect the sockets that a failed test has left open. Their warnings would otherwise fail a later test."""
    if outcomes[nodeid] == "failed":
        with warnings.catch_warnings(action="ignore", category=ResourceWarning):
            for name in ("last_exc", "last_value", "last_traceback"):  # pytest keeps the failure's frames there.
                setattr(sys, name, None)
            gc.collect()


def pytest_sessionfinish(session):
    session.config.option.outcomes.write_text(json.dumps(outcomes))

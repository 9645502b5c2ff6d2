"""Shared helpers are outside the test modules, and the list of medium tests is generated."""

import ast
from pathlib import Path

import pytest

TESTS = Path(__file__).parents[1]


def imports_test_module(source):
    names = []
    for node in ast.walk(ast.parse(source)):
        if isinstance(node, ast.Import):
            names += [alias.name for alias in node.names]
        elif isinstance(node, ast.ImportFrom):
            names += [f"{'.' * node.level}{node.module or ''}.{alias.name}" for alias in node.names]
    return any(name.startswith(("tests.", ".")) and ".test_" in name for name in names)


@pytest.mark.parametrize(
    "source",
    ["import tests.cli.test_up", "from tests.cli import test_up", "def f():\n from .test_up import start"],
)
def test_each_form_of_import_is_recognized(source):
    assert imports_test_module(source)


@pytest.mark.slow
def test_no_module_imports_a_test_module():
    assert [path for path in TESTS.rglob("*.py") if imports_test_module(path.read_text())] == []


def test_no_test_has_a_handwritten_medium_mark():
    """``make medium-list`` generates the list of these tests."""
    assert [path for path in TESTS.rglob("*.py") if b"mark.medium" in path.read_bytes()] == [Path(__file__)]

"""The tables of limits in ``docs/reference/limits.md`` agree with the code."""

import importlib
from pathlib import Path

import pytest

ROOT = Path(__file__).parents[1]
UNITS = {"KiB": 2**10, "MiB": 2**20, "GiB": 2**30, "ms": 0.001, "min": 60, "h": 3600}
"""The factor of each unit. Any other word after the number, such as "s" or "levels", has the factor 1."""


def read_limit_rows():
    """The value, the constant and the test file of each row."""
    page = (ROOT / "docs/reference/limits.md").read_text()
    lines = [line for line in page.splitlines() if line.startswith("| ") and not line.startswith("| limit |")]
    rows = [[cell.strip(" `") for cell in line.strip("|").split(" | ")] for line in lines]
    return [pytest.param(value, constant, test_file, id=constant) for _, value, _, constant, test_file in rows]


def parse_quantity(text):
    number, _, unit = text.partition(" ")
    return float(number.replace(",", "")) * UNITS.get(unit, 1)


def test_the_page_lists_limits():
    assert read_limit_rows()


@pytest.mark.parametrize(("value", "constant", "test_file"), read_limit_rows())
def test_a_documented_limit_equals_its_constant_and_has_a_test(value, constant, test_file):
    module, _, name = constant.rpartition(".")
    module = module if module.startswith("actors.") else f"orchestrator.{module}"
    assert getattr(importlib.import_module(module), name) == pytest.approx(parse_quantity(value))
    assert name in (ROOT / "tests" / test_file).read_text()

"""The tables of limits in ``docs/reference/limits.md`` agree with the code."""

import importlib
import tomllib
from pathlib import Path

import pytest

ROOT = Path(__file__).parents[2]
SOURCES = tomllib.loads((ROOT / "tests/policy/security_limits.toml").read_text())
UNITS = {"KiB": 2**10, "MiB": 2**20, "GiB": 2**30, "ms": 0.001, "min": 60, "h": 3600}
"""The factor of each unit. Any other word after the number, such as "s" or "levels", has the factor 1."""


def read_limit_rows():
    """The description and the value of each row."""
    page = (ROOT / "docs/reference/limits.md").read_text()
    lines = [line for line in page.splitlines() if line.startswith("| ") and not line.startswith("| limit |")]
    return [line.strip("| ").split(" | ")[:2] for line in lines]


def parse_quantity(text):
    number, _, unit = text.partition(" ")
    return float(number.replace(",", "")) * UNITS.get(unit, 1)


def test_the_page_lists_every_limit_once():
    assert sorted(limit for limit, _ in read_limit_rows()) == sorted(SOURCES)


@pytest.mark.parametrize(("limit", "value"), read_limit_rows())
def test_a_documented_limit_equals_its_constant_and_has_a_test(limit, value):
    constant, test_file = SOURCES[limit]
    module, _, name = constant.rpartition(".")
    module = module if module.startswith("actors.") else f"orchestrator.{module}"
    assert getattr(importlib.import_module(module), name) == pytest.approx(parse_quantity(value))
    assert name in (ROOT / "tests" / test_file).read_text()

"""The whole first line of ``podium why``, in situations of every kind."""

import asyncio

import pytest

from tests.diagnostics import asked


@pytest.mark.slow
def test_the_first_lines_are_those_recorded() -> None:
    assert asyncio.run(asked.collect_first_lines()).splitlines() == asked.FIRST_LINES_PATH.read_text().splitlines()


def test_every_first_line_names_the_next_step() -> None:
    first_lines = asked.FIRST_LINES_PATH.read_text().splitlines()[2::3]
    assert [line for line in first_lines if ". Next: " not in line] == []
    assert len(first_lines) == len(asked.TOGETHER) + len(asked.ALONE)

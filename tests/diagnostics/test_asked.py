"""The whole first line of ``podium why``, in situations of every kind."""

from __future__ import annotations

import asyncio

import pytest

from tests.diagnostics import asked


@pytest.mark.slow
def test_the_first_lines_are_those_recorded() -> None:
    assert asyncio.run(asked.lines()).splitlines() == asked.RECORD.read_text().splitlines()


def test_every_first_line_names_the_next_step() -> None:
    answers = asked.RECORD.read_text().splitlines()[2::3]
    assert [line for line in answers if ". Next: " not in line] == []
    assert len(answers) == len(asked.TOGETHER) + len(asked.ALONE)

"""Runs every code block of the library's manual, in order and in one namespace for each page."""

from __future__ import annotations

import ast
import asyncio
import re
import sys
import types
from collections.abc import Callable
from pathlib import Path

import pytest

from actors.testing import DeterministicLoop

DOCS = Path(__file__).parents[2] / "docs"
LEAST_BLOCKS = {"actors.md": 15, "actors-services.md": 4}
BLOCK = re.compile(r"^(?:<!-- (?P<where>[a-z ]+) -->\n)?```python\n(?P<code>.*?)^```$", re.MULTILINE | re.DOTALL)
LOOPS: dict[str | None, Callable[[], asyncio.AbstractEventLoop]] = {
    None: DeterministicLoop,
    "real loop": asyncio.new_event_loop,
}


def blocks(page: Path) -> list[tuple[int, str | None, str]]:
    """Line number, event loop and code of each block."""
    text = page.read_text()
    return [(text[: found.start("code")].count("\n"), found["where"], found["code"]) for found in BLOCK.finditer(text)]


@pytest.mark.parametrize("name", LEAST_BLOCKS)
def test_the_page_has_all_its_blocks(name: str) -> None:
    assert len(blocks(DOCS / name)) == (DOCS / name).read_text().count("```python\n") >= LEAST_BLOCKS[name]


@pytest.mark.slow
@pytest.mark.parametrize("name", LEAST_BLOCKS)
def test_the_page_runs_from_top_to_bottom(name: str) -> None:
    """Tracebacks of failures show the line numbers of the page."""
    module = types.ModuleType("docs_actors")
    sys.modules[module.__name__] = module  # Message types are looked up in their module.
    for line, where, code in blocks(DOCS / name):
        flags = ast.PyCF_ALLOW_TOP_LEVEL_AWAIT
        outcome = eval(compile("\n" * line + code, str(DOCS / name), "exec", flags=flags), module.__dict__)
        if outcome is not None:
            with asyncio.Runner(loop_factory=LOOPS[where]) as runner:
                runner.run(outcome)

"""Runs every code block of the library's manual, in order and in one namespace for each page."""

import ast
import asyncio
import re
import subprocess
import sys
import types
from collections.abc import Callable
from pathlib import Path

import pytest

from actors.testing import DeterministicLoop

DOCS = Path(__file__).parents[2] / "docs/guides"
MIN_BLOCKS = {"actors.md": 10, "durable-state.md": 9, "jobs.md": 3, "actors-in-services.md": 4, "actor-databases.md": 2}
BLOCK = re.compile(r"^(?:<!-- (?P<where>[a-z ]+) -->\n)?```python\n(?P<code>.*?)^```$", re.MULTILINE | re.DOTALL)
LOOPS: dict[str | None, Callable[[], asyncio.AbstractEventLoop]] = {
    None: DeterministicLoop,
    "real loop": asyncio.new_event_loop,
}


def read_code_blocks(page: Path) -> list[tuple[int, str | None, str]]:
    """Line number, event loop and code of each block."""
    text = page.read_text()
    return [(text[: match.start("code")].count("\n"), match["where"], match["code"]) for match in BLOCK.finditer(text)]


@pytest.mark.parametrize("name", MIN_BLOCKS)
def test_the_page_has_all_its_blocks(name: str) -> None:
    assert len(read_code_blocks(DOCS / name)) == (DOCS / name).read_text().count("```python\n") >= MIN_BLOCKS[name]


@pytest.mark.slow
@pytest.mark.parametrize("name", MIN_BLOCKS)
def test_the_page_runs_from_top_to_bottom(name: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """Tracebacks of failures show the line numbers of the page."""
    monkeypatch.chdir(tmp_path)
    module = types.ModuleType("docs_actors")
    sys.modules[module.__name__] = module  # Message types are looked up in their module.
    for line, loop_name, code in read_code_blocks(DOCS / name):
        flags = ast.PyCF_ALLOW_TOP_LEVEL_AWAIT
        outcome = eval(compile("\n" * line + code, str(DOCS / name), "exec", flags=flags), module.__dict__)
        if outcome is not None:
            with asyncio.Runner(loop_factory=LOOPS[loop_name]) as runner:
                runner.run(outcome)


@pytest.mark.slow
def test_the_actor_of_the_readme_counts_across_runs(tmp_path: Path) -> None:
    (program,) = [code for _, _, code in read_code_blocks(DOCS.parents[1] / "README.md") if "Durable" in code]
    command = [sys.executable, "-c", program]
    assert [subprocess.check_output(command, cwd=tmp_path, text=True) for _ in range(2)] == ["1\n", "2\n"]

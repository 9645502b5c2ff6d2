"""Actors and clusters work beside the tools that patch asyncio or the clock."""

import subprocess
import sys

import pytest

from tests.embedding import patched_program

CASES = [
    ("eager-tasks", "before-import"),  # Only the unit tests run on every version of Python.
    *(
        pytest.param(tool, "before-import", marks=pytest.mark.slow)
        for tool in patched_program.TOOLS
        if tool != "eager-tasks"
    ),
    *(
        pytest.param(tool, "after-import", marks=pytest.mark.slow)
        for tool in ("nest_asyncio", "freezegun-real-asyncio")
    ),
]


@pytest.mark.nightly_except("eager-tasks", "nest_asyncio", "mocked-sleep", "time-machine")
@pytest.mark.parametrize(("tool", "moment"), CASES)
def test_actors_and_clusters_work(tool, moment, tmp_path):
    command = [sys.executable, "-P", "-Xfrozen_modules=off", patched_program.__file__, tool, moment]
    result = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True, timeout=120)
    assert (result.returncode, result.stdout) == (0, "passed\n"), result.stderr
    if tool == "freezegun":
        assert "real_asyncio=True" in result.stderr
    else:
        assert result.stderr == ""

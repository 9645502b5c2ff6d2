"""One run with real members for the slow tests. `.ci/run` does some runs of each fault, `make prove-members` two
hundred runs."""

from __future__ import annotations

import subprocess
import sys

import pytest


@pytest.mark.slow
def test_a_killed_leader_costs_nothing_that_was_acknowledged() -> None:
    command = [sys.executable, "-m", "tests.store.members", "--runs", "1", "--only", "kill-leader"]
    result = subprocess.run(command, capture_output=True, text=True, check=False)
    assert result.returncode == 0, result.stdout + result.stderr
    assert result.stdout.splitlines()[-1].startswith("1 runs passed, 0 failed")

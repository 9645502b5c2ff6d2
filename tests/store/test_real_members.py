"""One seed of ``make simulate-members``, with a chosen fault."""

import subprocess
import sys

import pytest


@pytest.mark.slow
def test_a_killed_leader_costs_nothing_that_was_acknowledged() -> None:
    command = [sys.executable, "-c", "from tests.store.members.simulation import run_seed; run_seed(0, 'kill-leader')"]
    result = subprocess.run(command, capture_output=True, text=True, check=False)
    assert result.returncode == 0, result.stdout + result.stderr
    assert result.stdout.splitlines()[-1].startswith("kill-leader")

"""The simulation of a seed, faults included, is the same run in any process and with each installed Python."""

import os
import subprocess
import sys
from pathlib import Path

import pytest

pytestmark = [pytest.mark.nightly, pytest.mark.slow]

ROOT = Path(__file__).parents[2]
SEEDS = (1, 8, 16)
"""Small clusters with kills, a cut link, lost power and lost requests. The runtimes of the last are slow."""


def find_interpreters() -> list[str]:
    """This interpreter, and those that ``make test-full ARGS=python`` has installed."""
    stamps = sorted(ROOT.glob(".venv-pythons/*/.installed-dev"))
    return [sys.executable, *(str(stamp.parent / "bin/python") for stamp in stamps)]


def run_trace(python: str, seed: int, hash_seed: int) -> str:
    environment = {**os.environ, "PYTHONHASHSEED": str(hash_seed), "PYTHONPATH": str(ROOT)}
    command = [python, "-m", "tests.cluster.trace", str(seed)]
    result = subprocess.run(command, env=environment, capture_output=True, text=True, timeout=300, cwd=ROOT)
    assert result.returncode == 0, result.stderr[-2000:]
    return result.stdout.strip().splitlines()[-1]


@pytest.mark.parametrize("python", find_interpreters())
@pytest.mark.parametrize("seed", SEEDS)
def test_a_seed_is_the_same_run_whatever_the_hashes(python: str, seed: int) -> None:
    first = run_trace(python, seed, hash_seed=1)
    assert first == run_trace(python, seed, hash_seed=4242)
    assert first.split()[0] == "0", "it was violated"
    assert int(first.split()[1]) > 1000

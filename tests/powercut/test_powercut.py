"""A few seeds with the slow tests; `.ci/run` does thousands, `make prove-powercut` the whole counts."""

from __future__ import annotations

import subprocess
import sys

import pytest


def run_module(module: str, *arguments: str) -> str:
    """Run a module of this package, which must exit with 0. Returns the last line of its output."""
    command = [sys.executable, "-m", f"tests.powercut.{module}", *arguments]
    result = subprocess.run(command, capture_output=True, text=True, check=False)
    assert result.returncode == 0, result.stdout + result.stderr
    return result.stdout.splitlines()[-1]


@pytest.mark.slow
def test_no_power_cut_loses_what_was_acknowledged() -> None:
    assert run_module("explore", "--seeds", "100") == "100 passed, 0 failed"


@pytest.mark.slow
def test_no_kill_loses_what_was_acknowledged() -> None:
    assert ", 0 lost" in run_module("kill", "--kills", "10")


@pytest.mark.slow
def test_harmed_bytes_are_refused_or_read_as_written() -> None:
    assert run_module("fuzz", "--seeds", "600") == "600 passed, 0 failed"

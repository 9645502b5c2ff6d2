"""The library keeps its guarantees under many seeded orders of callbacks."""

from __future__ import annotations

import subprocess
import sys
from pathlib import Path

import pytest

from tests.actors.exploration import explore
from tests.actors.ledger import Ledger, Violation, check_ledger

ROOT = Path(__file__).parents[2]


@pytest.mark.parametrize("seed", range(6))
def test_the_promises_hold_for_a_seed(seed: int) -> None:
    """SEMANTICS 1.5, 1.6, 6.2, 7.4, 9.1"""
    ledger = explore(seed)
    assert ledger.handled
    assert ledger.streamed
    assert ledger.delivered


def test_a_seed_repeats_its_run() -> None:
    """SEMANTICS 11.4"""
    assert explore(4) == explore(4)
    assert explore(4) != explore(6)


def test_a_ledger_that_breaks_a_promise_is_found_out() -> None:
    for broken, message in (
        (Ledger(handled=[("a", 0, 1), ("a", 0, 1)]), "handled twice"),
        (Ledger(handled=[("a", 0, 2), ("a", 0, 1)], sent={("a", 0): [1, 2]}), "got"),
        (Ledger(answered=3, replies=1, late=1), "3 answers"),
        (Ledger(objections=["mail overtook"]), "mail overtook"),
    ):
        with pytest.raises(Violation, match=message):
            check_ledger(broken, [])


def test_the_explorer_counts_what_passed() -> None:
    command = [sys.executable, "-m", "tests.actors.explore", "--first", "10", "--seeds", "2"]
    process = subprocess.run(command, cwd=ROOT, capture_output=True, text=True)
    assert process.returncode == 0, process.stdout + process.stderr
    assert process.stdout.splitlines()[-1] == "2 passed, 0 failed"

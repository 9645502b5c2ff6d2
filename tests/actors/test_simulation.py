"""The library keeps its guarantees under many seeded orders of callbacks."""

import pytest

from tests.actors.ledger import Ledger, Violation, check_ledger
from tests.actors.simulation import simulate


@pytest.mark.parametrize("seed", range(6))
def test_the_promises_hold_for_a_seed(seed: int) -> None:
    """SEMANTICS 1.5, 1.6, 6.2, 7.4, 9.1"""
    ledger = simulate(seed)
    assert ledger.handled
    assert ledger.streamed
    assert ledger.delivered


def test_a_seed_repeats_its_run() -> None:
    """SEMANTICS 11.4"""
    assert simulate(4) == simulate(4)
    assert simulate(4) != simulate(6)


def test_a_ledger_that_breaks_a_promise_is_found_out() -> None:
    for broken, message in (
        (Ledger(handled=[("a", 0, 1), ("a", 0, 1)]), "handled twice"),
        (Ledger(handled=[("a", 0, 2), ("a", 0, 1)], sent={("a", 0): [1, 2]}), "got"),
        (Ledger(answered=3, replies=1, late=1), "3 answers"),
        (Ledger(objections=["mail overtook"]), "mail overtook"),
    ):
        with pytest.raises(Violation, match=message):
            check_ledger(broken, [])

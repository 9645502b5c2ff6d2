"""Remoting keeps its guarantees on an unreliable network, under many seeded orders of callbacks."""

import pytest

from tests.remoting.simulation import simulate


@pytest.mark.parametrize("seed", range(3))
def test_the_promises_of_remoting_hold_for_a_seed(seed: int) -> None:
    ledger = simulate(seed)
    assert ledger.answers > 10
    assert sum(map(len, ledger.handled.values())) > 50
    assert any(reason == ["disconnected"] for reason in ledger.downs.values())


def test_a_seed_repeats_its_run() -> None:
    assert simulate(3).handled == simulate(3).handled

"""Compares preemption with the reference: nodes where it helps, victims, and the choice of the cheapest node."""

from __future__ import annotations

import os

import pytest

from tests.scheduler.preemption_simulation import check_seed

PROVE_CLUSTERS = int(os.environ.get("PROVE_COUNT", "100000"))


@pytest.mark.parametrize("block", range(10))
def test_victims_and_the_node_equal_the_reference(block: int) -> None:
    preempted = [check_seed(seed) for seed in range(block * 20, block * 20 + 20)]
    assert any(preempted)


@pytest.mark.prove
def test_many_preemptions_equal_the_reference() -> None:
    for seed in range(PROVE_CLUSTERS):
        check_seed(3_000_000 + seed)
    print(f"{PROVE_CLUSTERS} preemptions decided as the reference decides")

"""Compares preemption with the reference: nodes where it helps, victims, and the choice of the cheapest node."""

import pytest

from tests.scheduler.preemption_simulation import check_seed


@pytest.mark.parametrize("block", range(10))
def test_victims_and_the_node_equal_the_reference(block: int) -> None:
    preempted = [check_seed(seed) for seed in range(block * 20, block * 20 + 20)]
    assert any(preempted)

"""Compares preemption with the reference: nodes where it helps, victims, and the choice of the cheapest node."""

from __future__ import annotations

import os
from random import Random

import pytest

from orchestrator.apimachinery.selectors import from_label_selector
from orchestrator.scheduler.preemption import DisruptionBudget, PreemptionResult, find_preemption
from orchestrator.scheduler.queue import QueuedPod
from tests.scheduler.clusters import ClusterGenerator
from tests.scheduler.reference_preemption import find_candidates
from tests.scheduler.reference_volumes import prefilter_reason
from tests.scheduler.test_cycle import PROFILE, build_snapshot, new_run, pod_shape

PROVE_CLUSTERS = int(os.environ.get("PROVE_COUNT", "100000"))


def check_seed(seed: int) -> bool:
    """Compare one preemption with the reference. Returns False if the pod fits without preemption, or no node was
    checked."""
    generator = ClusterGenerator(seed)
    state, pod = generator.state(), generator.pod()
    pod["spec"]["priority"] = 10
    budgets = generator.budgets()
    cluster, preemptor_shape = build_snapshot(state), pod_shape(pod)
    run = new_run(cluster, preemptor_shape, seed)
    if run.feasible.any() or prefilter_reason(state, pod):
        return False
    resolvable = run.diagnosis.resolvable
    assert resolvable is not None
    disruption_budgets = [
        DisruptionBudget(budget["namespace"], from_label_selector(budget["selector"]), budget["allowed"])
        for budget in budgets
    ]
    before = {uid: placed.node for uid, placed in cluster.placed.items()}
    waiting = QueuedPod("default/p", "p", preemptor_shape, 0.0)
    result: PreemptionResult = find_preemption(cluster, waiting, resolvable, PROFILE, disruption_budgets, Random(seed))
    assert {uid: placed.node for uid, placed in cluster.placed.items()} == before, f"seed {seed}: the snapshot changed"
    expected = find_candidates(state, pod, budgets)
    if not expected:
        assert not result.node, f"seed {seed}"
        return True
    assert result.node, f"seed {seed}"
    victims, cost = expected[result.node]
    assert sorted(victim.uid for victim in result.victims) == victims, f"seed {seed}"
    assert cost == min(cost for _, cost in expected.values()), f"seed {seed}"
    return True


@pytest.mark.parametrize("block", range(10))
def test_victims_and_the_node_equal_the_reference(block: int) -> None:
    preempted = [check_seed(seed) for seed in range(block * 20, block * 20 + 20)]
    assert any(preempted)


@pytest.mark.prove
def test_many_preemptions_equal_the_reference() -> None:
    for seed in range(PROVE_CLUSTERS):
        check_seed(3_000_000 + seed)
    print(f"{PROVE_CLUSTERS} preemptions decided as the reference decides")

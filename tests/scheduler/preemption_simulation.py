"""Preempts pods in a random cluster, and compares the node and the victims with the reference."""

from random import Random

from orchestrator.apimachinery.selectors import from_label_selector
from orchestrator.scheduler.queue import QueuedPod
from orchestrator.scheduler.waiting.preemption import PreemptionResult, find_preemption
from orchestrator.scheduler.waiting.victims import DisruptionBudget, DisruptionBudgets
from tests.scheduler.clusters import ClusterGenerator
from tests.scheduler.cycle_simulation import PROFILE, build_snapshot, new_run, pod_shape
from tests.scheduler.reference_preemption import find_candidates
from tests.scheduler.reference_volumes import prefilter_reason

REQUIRED_EVENTS = ("preemptions",)


def check_seed(seed: int) -> bool:
    """Compare preemptions with the reference. Returns False if the pod fits without preemption, or no node was
    checked."""
    generator = ClusterGenerator(seed)
    state, pod = generator.state(), generator.pod()
    pod["spec"]["priority"] = 10  # Some running pods have the same priority.
    budgets = generator.budgets()
    cluster = build_snapshot(state)
    disruption_budgets, compared = DisruptionBudgets(cluster), False
    for _ in range(3):  # Later rounds reuse the verdicts of unchanged nodes.
        for number, budget in enumerate(budgets):
            selector = from_label_selector(budget["selector"])
            disruption_budgets.set_budget(
                str(number), DisruptionBudget(budget["namespace"], selector, budget["allowed"])
            )
        compared |= compare_preemption(seed, state, pod, budgets, cluster, disruption_budgets)
        if budgets and generator.chance(0.5):
            budgets[0]["allowed"] = 0 if budgets[0]["allowed"] else 5
        elif state.pods:
            cluster.remove(state.pods.pop()["metadata"]["uid"])
    return compared


def compare_preemption(seed, state, pod, budgets, cluster, disruption_budgets) -> bool:
    preemptor_shape = pod_shape(pod)
    run = new_run(cluster, preemptor_shape, seed)
    if run.feasible.any() or prefilter_reason(state, pod):
        return False
    resolvable = run.diagnosis.resolvable
    assert resolvable is not None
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


def run_seed(seed: int) -> dict[str, int]:
    return {"preemptions": int(check_seed(seed))}

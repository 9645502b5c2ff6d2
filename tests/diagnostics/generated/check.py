"""Runs the situation of a seed and judges the answers."""

import random
from dataclasses import dataclass

from orchestrator import Cluster
from tests.diagnostics.generated.faults import FAULTS
from tests.diagnostics.generated.scenario import ALL_KINDS, DECOY, RULES, Scenario, build_object

RECOVERY_SECONDS = 200
"""Longer than the back-off that controllers and kubelets reach in a scenario. Events are kept for much longer."""


@dataclass(frozen=True)
class Verdict:
    state: str
    """``stuck``, ``recovered`` or ``healthy``."""
    description: str
    answer: str
    is_right: bool


async def check_stuck_seed(seed: int) -> list[Verdict]:
    """Ask about the broken situation and, if the fault has a repair, again after the repair.

    Consecutive seeds take the faults in turn.
    """
    source, (add_fault, kinds) = random.Random(seed), FAULTS[seed % len(FAULTS)]
    scenario = Scenario(source, source.choice(kinds))
    add_fault(scenario)
    description = f"seed {seed}: {add_fault.__name__} of a {scenario.kind}, expecting {scenario.expected}"
    async with create_cluster(scenario) as cluster:
        await start_application(cluster, scenario)
        answer = await cluster.why(scenario.about, namespace=scenario.namespace)
        cause = answer.partition(". Next: ")[0]
        is_right = all(word in cause for word in scenario.expected) and DECOY not in cause
        verdicts = [Verdict("stuck", description, answer, is_right)]
        if scenario.repair:
            await run_steps(cluster, scenario, scenario.repair)
            await cluster.advance(seconds=RECOVERY_SECONDS)
            answer = await cluster.why(scenario.about, namespace=scenario.namespace)
            verdicts.append(Verdict("recovered", description, answer, not answer))
    return verdicts


async def check_healthy_seed(seed: int) -> list[Verdict]:
    source = random.Random(seed)
    scenario = Scenario(source, ALL_KINDS[seed % len(ALL_KINDS)])
    scenario.seconds += source.randint(0, 60)
    titles = [scenario.title, f"namespace/{scenario.namespace}"]
    if scenario.kind != "CronJob":
        scenario.after.append(scenario.build_service())
        titles.append(f"service/{scenario.name}")
    async with create_cluster(scenario) as cluster:
        await start_application(cluster, scenario)
        answer = "".join([await cluster.why(title, namespace=scenario.namespace) for title in titles])
    return [Verdict("healthy", f"seed {seed}: a {scenario.kind}", answer, not answer)]


def create_cluster(scenario: Scenario) -> Cluster:
    return Cluster(nodes=len(scenario.nodes), cpu="4", clock="virtual", begin="2026-01-01T00:00:00Z")


async def start_application(cluster: Cluster, scenario: Scenario) -> None:
    cluster.behave(*RULES)
    await run_steps(cluster, scenario, [build_object("Namespace", scenario.namespace)])
    await run_steps(cluster, scenario, scenario.before)
    await run_steps(cluster, scenario, [scenario.build_workload()])
    await run_steps(cluster, scenario, scenario.after)
    await cluster.advance(seconds=scenario.seconds)


async def run_steps(cluster: Cluster, scenario: Scenario, steps: list) -> None:
    for step in steps:
        await (step(cluster) if callable(step) else cluster.apply(step, namespace=scenario.namespace))
    await cluster.advance(seconds=4)

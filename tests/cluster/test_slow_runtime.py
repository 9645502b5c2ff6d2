"""The seeded simulation runs both concurrency models of the kubelet: pods driven in tasks, and in the handler."""

import asyncio

import pytest

from orchestrator.testing.swarm.scenario import draw_scenario
from orchestrator.testing.swarm.simulation import GuardedLoop, run_scenario

SLOW_SEED = 16
INSTANT_SEED = 1


def simulate_and_list_task_names(seed):
    """The names of all tasks that the simulation of ``seed`` creates."""
    tasks = []

    def create_task(loop, coroutine, **options):
        tasks.append(asyncio.Task(coroutine, loop=loop, **options))
        return tasks[-1]

    with asyncio.Runner(loop_factory=lambda: GuardedLoop(seed)) as runner:
        runner.get_loop().set_task_factory(create_task)
        assert runner.run(run_scenario(draw_scenario(seed))).violations == []
    return [task.get_name() for task in tasks]


def test_a_good_share_of_seeds_has_slow_runtimes():
    assert 30 <= sum(draw_scenario(seed).latency_seconds > 0 for seed in range(100)) <= 50


@pytest.mark.slow
def test_kubelets_with_slow_runtimes_run_pods_and_probes_in_tasks():
    names = simulate_and_list_task_names(SLOW_SEED)
    assert any("pod default/" in name for name in names)
    assert any("probe default/" in name for name in names)


@pytest.mark.slow
def test_kubelets_with_instant_runtimes_create_no_task_for_a_pod():
    names = simulate_and_list_task_names(INSTANT_SEED)
    assert names
    assert not any("pod default/" in name or "probe default/" in name for name in names)

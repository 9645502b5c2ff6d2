"""Compares the numpy scheduler with the reference: feasible nodes, scores, reasons, and the nodes chosen in a run."""

import random

import pytest

from orchestrator.scheduler.cycle import SchedulingRun
from orchestrator.scheduler.snapshot import Snapshot
from tests.scheduler import reference
from tests.scheduler.clusters import ClusterGenerator
from tests.scheduler.cycle_simulation import (
    PROFILE,
    build_snapshot,
    check_seed,
    pod_shape,
    score_feasible_nodes,
)
from tests.scheduler.reference import ClusterState
from tests.scheduler.transcript import TranscriptRunner


@pytest.mark.parametrize("block", range(20))
def test_feasible_nodes_scores_and_runs_equal_the_reference(block: int) -> None:
    for seed in range(block * 15, block * 15 + 15):
        check_seed(seed)


@pytest.mark.parametrize("block", range(4))
def test_a_pod_that_is_on_its_way_out_counts_as_one_that_was_placed_so(block: int) -> None:
    for seed in range(block * 15, block * 15 + 15):
        generator = ClusterGenerator(seed)
        state, pod = generator.state(), generator.pod()
        snapshot, shape = build_snapshot(state), pod_shape(pod)
        score_feasible_nodes(snapshot, shape)  # creates the counters, which are updated from here on
        for other in (
            other for other in state.pods if "deletionTimestamp" not in other["metadata"] and generator.chance(0.5)
        ):
            other["metadata"]["deletionTimestamp"] = "2026-01-01T00:00:00Z"
            snapshot.terminate(snapshot.placed[other["metadata"]["uid"]])
        assert score_feasible_nodes(snapshot, shape) == reference.score_nodes(state, pod, None), f"seed {seed}"
        for uid in [other["metadata"]["uid"] for other in state.pods]:
            snapshot.remove(uid)
        assert not any(snapshot.used(name).any() for name in snapshot.resources), f"seed {seed}"


def test_a_cluster_without_nodes_says_so() -> None:
    pod = ClusterGenerator(1).pod()
    run = SchedulingRun(Snapshot(), pod_shape(pod), PROFILE, random.Random(1))
    assert not run.place(1)
    assert run.diagnosis.message() == "no nodes available to schedule pods"


def test_ties_are_broken_at_random_and_the_same_for_one_seed() -> None:
    state = ClusterState([ClusterGenerator(1).node(0) for _ in range(1)])
    node = state.nodes[0]
    node["spec"], node["status"]["images"] = {}, []
    state.nodes = [{**node, "metadata": {"name": f"n{index}", "labels": {}}} for index in range(8)]
    pod = {"metadata": {"namespace": "default"}, "spec": {"containers": [{"image": "x"}]}}
    chosen = [
        SchedulingRun(build_snapshot(state), pod_shape(pod), PROFILE, random.Random(seed)).place(1)[0]
        for seed in range(30)
    ]
    again = [
        SchedulingRun(build_snapshot(state), pod_shape(pod), PROFILE, random.Random(seed)).place(1)[0]
        for seed in range(30)
    ]
    assert chosen == again
    assert len(set(chosen)) > 4


def test_pods_count_on_a_node_that_appears_after_them() -> None:
    runner = TranscriptRunner()
    for command in ("pod early {cpu: 3, nodeName: a}", "node a", "remove a", "node a", "pod late {cpu: 3}"):
        runner.run(command)
    assert "1 Insufficient cpu" in runner.run("schedule")[0]

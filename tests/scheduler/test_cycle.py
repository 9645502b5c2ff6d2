"""Compares the numpy scheduler with the reference: feasible nodes, scores, reasons, and the nodes chosen in a run."""

from __future__ import annotations

import os
import random
from typing import Any

import pytest

from orchestrator.scheduler.cycle import SchedulingRun, schedule_pod
from orchestrator.scheduler.node_info import read_node_info
from orchestrator.scheduler.plugins.volume_binding import plan_volumes
from orchestrator.scheduler.profiles.builder import default_profile
from orchestrator.scheduler.shape import Shape, shape_of
from orchestrator.scheduler.snapshot import Placed, Snapshot
from orchestrator.scheduler.volumes.info import read_claim_info, read_class_info, read_volume_info
from orchestrator.scheduler.volumes.state import VolumePlan
from tests.scheduler import reference
from tests.scheduler.clusters import Maker
from tests.scheduler.reference import ClusterState
from tests.scheduler.reference_volumes import outright

Object = dict[str, Any]
PROFILE = default_profile()
RUN = 4
PROVE_CLUSTERS = int(os.environ.get("PROVE_COUNT", "100000"))


def shape(pod: Object, siblings: Object | None = None) -> Shape:
    spec = {**pod["spec"], "nodeName": ""}
    metadata = pod["metadata"]
    return shape_of(spec, metadata["namespace"], metadata.get("labels", {}), siblings, pod=metadata.get("name", ""))


def placed(pod: Object) -> Placed:
    metadata = pod["metadata"]
    return Placed(
        metadata["uid"],
        metadata["namespace"],
        metadata["name"],
        pod["spec"]["nodeName"],
        shape(pod),
        started=float(pod.get("started", 0)),
        terminating="deletionTimestamp" in metadata,
    )


def snapshot(state: ClusterState) -> Snapshot:
    made = Snapshot()
    for name, labels in state.namespaces.items():
        made.set_namespace(name, labels)
    for node in state.nodes:
        made.set_node(read_node_info(node))
    for pod in state.pods:
        made.place(placed(pod))
    for claim in state.claims:
        facts = read_claim_info(claim)
        made.volumes.set_claim(facts.key, facts)
    for volume in state.volumes:
        made.volumes.set_volume(volume["metadata"]["name"], read_volume_info(volume))
    made.volumes.classes = {each["metadata"]["name"]: read_class_info(each) for each in state.classes}
    made.volumes.limits = state.limits
    return made


def new_run(made: Snapshot, of: Shape, seed: int) -> SchedulingRun:
    return SchedulingRun(made, of, PROFILE, random.Random(seed))


def expected_message(state: ClusterState, pod: Object) -> str:
    reason = outright(state, pod)
    if reason:
        return f"0/{len(state.nodes)} nodes are available: {reason}."
    reasons: dict[str, int] = {}
    for node in state.nodes:
        for reason in reference.refuses(state, pod, node):
            reasons[reason] = reasons.get(reason, 0) + 1
    listed = ", ".join(sorted(f"{count} {reason}" for reason, count in reasons.items()))
    return f"0/{len(state.nodes)} nodes are available: {listed}."


def check(seed: int) -> None:
    maker = Maker(seed)
    state, pod = maker.state(), maker.pod()
    siblings = {"matchLabels": {"app": pod["metadata"]["labels"]["app"]}} if maker.chance(0.5) else None
    made, of = snapshot(state), shape(pod, siblings)
    expected = reference.scores(state, pod, siblings)
    totals = new_run(made, of, seed).total_scores()
    found = {made.names[column]: int(score) for column, score in enumerate(totals) if score >= 0}
    assert found == expected, f"seed {seed}"
    if not expected:
        assert new_run(made, of, seed).diagnosis.message() == expected_message(state, pod), f"seed {seed}"
    check_run(seed, state, made, pod, of, siblings)


def check_run(seed: int, state: ClusterState, made: Snapshot, pod: Object, of: Shape, siblings: Object | None) -> None:
    """Each pod of a run must go to a node that is best at that moment. A run may end early only if it has to."""
    left = RUN
    while left:
        columns = new_run(made, of, seed).place(left)
        for column in columns:
            expected = reference.scores(state, pod, siblings)
            name = made.names[column]
            assert expected.get(name) == max(expected.values(), default=None), f"seed {seed}, pod {RUN - left}"
            copy = {"metadata": {**pod["metadata"], "uid": f"copy{left}"}, "spec": {**pod["spec"], "nodeName": name}}
            bind_volumes(state, made, plan_volumes(of, made, column), name)
            state.pods.append(copy)
            made.place(Placed(f"copy{left}", of.namespace, "copy", name, of))
            left -= 1
        if not columns:
            assert not reference.scores(state, pod, siblings), f"seed {seed}"
            return


def bind_volumes(state: ClusterState, made: Snapshot, plan: VolumePlan, node: str) -> None:
    """Places the pod in the snapshot and in the reference, which must then agree."""
    made.volumes.assume(plan, node)
    claims = {(c["metadata"]["namespace"], c["metadata"]["name"]): c for c in state.claims}
    volumes = {volume["metadata"]["name"]: volume for volume in state.volumes}
    for taken, claim in plan.static_bindings:
        reference = {"namespace": claim.namespace, "name": claim.name, "uid": claim.uid}
        volumes[taken.name]["spec"]["claimRef"] = reference
    for claim in plan.to_provision:
        annotations = claims[claim.namespace, claim.name]["metadata"]["annotations"]
        annotations["volume.kubernetes.io/selected-node"] = node


@pytest.mark.parametrize("block", range(20))
def test_feasible_nodes_scores_and_runs_equal_the_reference(block: int) -> None:
    for seed in range(block * 15, block * 15 + 15):
        check(seed)


@pytest.mark.parametrize("block", range(4))
def test_a_pod_that_is_on_its_way_out_counts_as_one_that_was_placed_so(block: int) -> None:
    for seed in range(block * 15, block * 15 + 15):
        maker = Maker(seed)
        state, pod = maker.state(), maker.pod()
        made, of = snapshot(state), shape(pod)
        new_run(made, of, seed).total_scores()  # creates the counters, which are updated from here on
        for each in (each for each in state.pods if "deletionTimestamp" not in each["metadata"] and maker.chance(0.5)):
            each["metadata"]["deletionTimestamp"] = "2026-01-01T00:00:00Z"
            made.terminate(made.placed[each["metadata"]["uid"]])
        totals = new_run(made, of, seed).total_scores()
        found = {made.names[column]: int(score) for column, score in enumerate(totals) if score >= 0}
        assert found == reference.scores(state, pod, None), f"seed {seed}"
        for uid in [each["metadata"]["uid"] for each in state.pods]:
            made.remove(uid)
        assert not any(made.used(name).any() for name in made.resources), f"seed {seed}"


@pytest.mark.prove
def test_a_hundred_thousand_clusters_equal_the_reference() -> None:
    for seed in range(PROVE_CLUSTERS):
        check(1_000_000 + seed)
    print(f"{PROVE_CLUSTERS} clusters decided as the reference decides")


def test_a_cluster_without_nodes_says_so() -> None:
    pod = Maker(1).pod()
    decision = schedule_pod(Snapshot(), shape(pod), PROFILE, random.Random(1))
    assert decision.node == ""
    assert decision.diagnosis is not None
    assert decision.diagnosis.message() == "no nodes available to schedule pods"


def test_ties_are_broken_at_random_and_the_same_for_one_seed() -> None:
    state = ClusterState([Maker(1).node(0) for _ in range(1)])
    node = state.nodes[0]
    node["spec"], node["status"]["images"] = {}, []
    state.nodes = [{**node, "metadata": {"name": f"n{index}", "labels": {}}} for index in range(8)]
    pod = {"metadata": {"namespace": "default"}, "spec": {"containers": [{"image": "x"}]}}
    chosen = [schedule_pod(snapshot(state), shape(pod), PROFILE, random.Random(seed)).node for seed in range(30)]
    again = [schedule_pod(snapshot(state), shape(pod), PROFILE, random.Random(seed)).node for seed in range(30)]
    assert chosen == again
    assert len(set(chosen)) > 4

"""Schedules pods in a random cluster, and compares each decision with the reference."""

import random
from typing import Any

from orchestrator.scheduler.configuration import default_configuration
from orchestrator.scheduler.cycle import SchedulingRun
from orchestrator.scheduler.node_info import read_node_info
from orchestrator.scheduler.plugins.volume_binding import plan_volumes
from orchestrator.scheduler.profiles.builder import build_profiles
from orchestrator.scheduler.shape import Shape, shape_of
from orchestrator.scheduler.snapshot import Placed, Snapshot
from orchestrator.scheduler.volumes.info import read_claim_info, read_class_info, read_volume_info
from orchestrator.scheduler.volumes.state import VolumePlan
from tests.scheduler import reference
from tests.scheduler.clusters import ClusterGenerator
from tests.scheduler.reference import ClusterState
from tests.scheduler.reference_volumes import prefilter_reason

Object = dict[str, Any]
PROFILE = build_profiles(default_configuration({}))[0]
PODS_PER_RUN = 4


def pod_shape(pod: Object, siblings: Object | None = None) -> Shape:
    spec = {**pod["spec"], "nodeName": ""}
    metadata = pod["metadata"]
    return shape_of(spec, metadata["namespace"], metadata.get("labels", {}), siblings, pod=metadata.get("name", ""))


def placed_pod(pod: Object) -> Placed:
    metadata = pod["metadata"]
    return Placed(
        metadata["uid"],
        metadata["namespace"],
        metadata["name"],
        pod["spec"]["nodeName"],
        pod_shape(pod),
        started=float(pod.get("started", 0)),
        terminating="deletionTimestamp" in metadata,
    )


def build_snapshot(state: ClusterState) -> Snapshot:
    snapshot = Snapshot()
    for name, labels in state.namespaces.items():
        snapshot.set_namespace(name, labels)
    for node in state.nodes:
        snapshot.set_node(read_node_info(node))
    for pod in state.pods:
        snapshot.place(placed_pod(pod))
    for claim in state.claims:
        info = read_claim_info(claim)
        snapshot.volumes.set_claim(info.key, info)
    for volume in state.volumes:
        snapshot.volumes.set_volume(volume["metadata"]["name"], read_volume_info(volume))
    snapshot.volumes.classes = {
        storage_class["metadata"]["name"]: read_class_info(storage_class) for storage_class in state.classes
    }
    snapshot.volumes.limits = state.limits
    return snapshot


def new_run(snapshot: Snapshot, shape: Shape, seed: int) -> SchedulingRun:
    return SchedulingRun(snapshot, shape, PROFILE, random.Random(seed))


def score_feasible_nodes(snapshot: Snapshot, shape: Shape) -> dict[str, int]:
    run = new_run(snapshot, shape, 0)
    run._run_scores()
    totals = run._local_scores + sum(weight * session.scores(run.feasible) for weight, session in run._score_sessions)
    return {name: int(totals[column]) for name, column in snapshot.columns.items() if run.feasible[column]}


def expected_message(state: ClusterState, pod: Object) -> str:
    reason = prefilter_reason(state, pod)
    if reason:
        return f"0/{len(state.nodes)} nodes are available: {reason}."
    reasons: dict[str, int] = {}
    for node in state.nodes:
        for reason in reference.rejection_reasons(state, pod, node):
            reasons[reason] = reasons.get(reason, 0) + 1
    listed = ", ".join(sorted(f"{count} {reason}" for reason, count in reasons.items()))
    return f"0/{len(state.nodes)} nodes are available: {listed}."


def check_seed(seed: int) -> None:
    generator = ClusterGenerator(seed)
    state, pod = generator.state(), generator.pod()
    siblings = {"matchLabels": {"app": pod["metadata"]["labels"]["app"]}} if generator.chance(0.5) else None
    snapshot, shape = build_snapshot(state), pod_shape(pod, siblings)
    expected = reference.score_nodes(state, pod, siblings)
    assert score_feasible_nodes(snapshot, shape) == expected, f"seed {seed}"
    if not expected:
        assert new_run(snapshot, shape, seed).diagnosis.message() == expected_message(state, pod), f"seed {seed}"
    check_run(seed, state, snapshot, pod, shape, siblings)


def check_run(
    seed: int, state: ClusterState, snapshot: Snapshot, pod: Object, shape: Shape, siblings: Object | None
) -> None:
    """Each pod of a run must go to a node that is best at that moment. A run may end early only if it has to."""
    remaining = PODS_PER_RUN
    while remaining:
        columns = new_run(snapshot, shape, seed).place(remaining)
        for column in columns:
            expected = reference.score_nodes(state, pod, siblings)
            name = snapshot.names[column]
            assert expected.get(name) == max(expected.values(), default=None), (
                f"seed {seed}, pod {PODS_PER_RUN - remaining}"
            )
            copy = {
                "metadata": {**pod["metadata"], "uid": f"copy{remaining}"},
                "spec": {**pod["spec"], "nodeName": name},
            }
            bind_volumes(state, snapshot, plan_volumes(shape, snapshot, column), name)
            state.pods.append(copy)
            snapshot.place(Placed(f"copy{remaining}", shape.namespace, "copy", name, shape))
            remaining -= 1
        if not columns:
            assert not reference.score_nodes(state, pod, siblings), f"seed {seed}"
            return


def bind_volumes(state: ClusterState, snapshot: Snapshot, plan: VolumePlan, node: str) -> None:
    """Places the pod in the snapshot and in the reference, which must then agree."""
    snapshot.volumes.assume(plan, node)
    claims = {(c["metadata"]["namespace"], c["metadata"]["name"]): c for c in state.claims}
    volumes = {volume["metadata"]["name"]: volume for volume in state.volumes}
    for bound_volume, claim in plan.static_bindings:
        reference = {"namespace": claim.namespace, "name": claim.name, "uid": claim.uid}
        volumes[bound_volume.name]["spec"]["claimRef"] = reference
    for claim in plan.to_provision:
        annotations = claims[claim.namespace, claim.name]["metadata"]["annotations"]
        annotations["volume.kubernetes.io/selected-node"] = node


def run_seed(seed: int) -> dict[str, int]:
    check_seed(seed)
    return {"clusters": 1}

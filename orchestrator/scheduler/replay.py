"""Why a pod got its node: the scheduler's filters and scores, evaluated again on the objects of that time.

So a decision records nothing, and costs nothing until somebody asks.
"""

import random
from collections.abc import Mapping, Sequence
from dataclasses import asdict, dataclass, field

import numpy as np

from orchestrator.apimachinery.encoded import EncodedObject, Object
from orchestrator.client.view import Owner, PartDecoder, View
from orchestrator.scheduler.configuration import SchedulerConfiguration, default_configuration
from orchestrator.scheduler.constraints.siblings import SiblingIndex
from orchestrator.scheduler.cycle import SchedulingRun
from orchestrator.scheduler.framework import Nodes, Profile, Scope, normalized
from orchestrator.scheduler.node_info import node_info_from_view
from orchestrator.scheduler.pod_info import read_pod_info
from orchestrator.scheduler.profiles.builder import build_profiles
from orchestrator.scheduler.shape import DEFAULT_SCHEDULER, Shape
from orchestrator.scheduler.shapes import ShapeCache
from orchestrator.scheduler.snapshot import Ints, Mask, Placed, Snapshot
from orchestrator.scheduler.volumes.info import read_claim_info, read_class_info, read_volume_info

MAX_RANKED_NODES = 3
"""The number of best nodes whose scores are shown beside those of the chosen node."""
WORKLOADS = {
    "ReplicaSet": "replicasets",
    "StatefulSet": "statefulsets",
    "ReplicationController": "replicationcontrollers",
}

Objects = Mapping[str, Sequence[EncodedObject]]
"""The cluster's objects by resource name, such as ``pods``."""


@dataclass(frozen=True, slots=True)
class RankedNode:
    """A node with its total score. ``scores`` has the weighted score of each plugin that rates the ranked nodes
    differently."""

    node: str
    total: int
    scores: dict[str, int]


@dataclass(frozen=True, slots=True)
class PlacementExplanation:
    node: str
    sentence: str
    refused: list[str] = field(default_factory=list)
    """How many nodes the filters refused, by reason."""
    ranked: list[RankedNode] = field(default_factory=list)


def explain_placement(configuration: SchedulerConfiguration | None, key: str, node: str, objects: Objects) -> Object:
    """The ``PlacementExplanation`` of the pod ``key`` on ``node``. ``objects`` are those of the revision before its
    binding."""
    parts = PartDecoder()
    views = {resource: [View(item, parts) for item in items] for resource, items in objects.items()}
    profiles_by_name = {
        profile.scheduler: profile for profile in build_profiles(configuration or default_configuration())
    }
    pod = next(view for view in views["pods"] if view.key == key)
    info = read_pod_info(pod)
    profile = profiles_by_name.get(info.scheduler or DEFAULT_SCHEDULER)
    if profile is None:
        return asdict(
            PlacementExplanation(node, f"the scheduler {info.scheduler} chose it, which is no part of Podium")
        )
    if pod.spec.get("resourceClaims"):
        return asdict(PlacementExplanation(node, "it can reach the devices of the pod's claims (spec.resourceClaims)"))
    shapes = ShapeCache(build_sibling_index(views), profiles_by_name)
    return asdict(
        _evaluate_placement(
            build_snapshot(views, shapes), shapes.get_shape(info), profile, node, nominated=info.nominated == node
        )
    )


def build_sibling_index(views: Mapping[str, Sequence[View]]) -> SiblingIndex:
    def get_owner_selector(namespace: str, owner: Owner) -> Object | None:
        key = f"{namespace}/{owner.name}"
        workload = next((view for view in views.get(WORKLOADS.get(owner.kind, ""), ()) if view.key == key), None)
        selector = None if workload is None else workload.spec.get("selector")
        return {"matchLabels": selector} if selector and owner.kind == "ReplicationController" else selector

    siblings = SiblingIndex(get_owner_selector)
    for view in views["services"]:
        siblings.set_service(view.key, view.spec.get("selector"))
    return siblings


def build_snapshot(views: Mapping[str, Sequence[View]], shapes: ShapeCache) -> Snapshot:
    snapshot = Snapshot()
    volumes = snapshot.volumes
    for view in views["namespaces"]:
        snapshot.set_namespace(view.key, view.labels)
    for view in views["nodes"]:
        snapshot.set_node(node_info_from_view(view))
    volumes.classes.update({view.key: read_class_info(view.object) for view in views["storageclasses"]})
    for view in views["csinodes"]:
        volumes.set_csi_node(view.key, view.object)
    for view in views["persistentvolumes"]:
        volumes.set_volume(view.key, read_volume_info(view.object))
    for view in views["persistentvolumeclaims"]:
        volumes.set_claim(view.key, read_claim_info(view.object))
    for pod in map(read_pod_info, views["pods"]):
        if pod.node and not pod.finished:
            snapshot.place(
                Placed(pod.uid, pod.namespace, pod.name, pod.node, shapes.get_shape(pod), terminating=pod.terminating)
            )
    return snapshot


def _evaluate_placement(
    snapshot: Snapshot, shape: Shape, profile: Profile, node: str, *, nominated: bool
) -> PlacementExplanation:
    run = SchedulingRun(snapshot, shape, profile, random.Random(0))
    refused = [
        f"{count} {reason}" for reason, count in sorted(run.diagnosis.reasons.items(), key=lambda item: -item[1])
    ]
    chosen, feasible_count, nodes = snapshot.columns.get(node), int(run.feasible.sum()), run.diagnosis.nodes
    if chosen is None or not run.feasible[chosen]:
        return PlacementExplanation(
            node, "the filters would have refused it: it was bound by hand, or had just changed", refused
        )
    if feasible_count == 1:
        return PlacementExplanation(
            node, f"it was the only one of {nodes} nodes that fit" if nodes > 1 else "the only node", refused
        )
    scores = _score_by_plugin(snapshot, shape, profile, run.feasible)
    totals = np.where(run.feasible, sum(scores.values(), np.zeros(snapshot.size, np.int64)), -1)
    best = [column for column in np.argsort(-totals, kind="stable")[:MAX_RANKED_NODES].tolist() if run.feasible[column]]
    listed = sorted({chosen, *best}, key=lambda column: (-totals[column], column != chosen, column))
    deciding_plugins = [name for name, values in scores.items() if len({int(values[column]) for column in listed}) > 1]
    ranked = [
        RankedNode(
            snapshot.names[column], int(totals[column]), {name: int(scores[name][column]) for name in deciding_plugins}
        )
        for column in listed
    ]
    equal = int((totals == totals[chosen]).sum())
    if nominated:
        verdict = "room was made for the pod there by preemption"
    elif totals[chosen] < totals.max():
        verdict = "others scored higher by these objects, but the scheduler also counts pods that are not bound yet"
    else:
        verdict = "it had the highest score" if equal == 1 else f"it was drawn from the {equal} with the highest score"
    return PlacementExplanation(node, f"{feasible_count} of {nodes} nodes fit, and {verdict}", refused, ranked)


def _score_by_plugin(snapshot: Snapshot, shape: Shape, profile: Profile, feasible: Mask) -> dict[str, Ints]:
    """The weighted scores of all nodes, by plugin."""
    scores = {}
    for weighted in profile.scores:
        plugin = weighted.plugin
        if not plugin.applies(shape, snapshot):
            continue
        session = plugin.session(shape, snapshot) if plugin.scope is Scope.CLUSTER else None
        if session is not None:
            scores[plugin.name] = weighted.weight * session.scores(feasible)
        else:
            raw = plugin.score(shape, Nodes(snapshot, shape))
            scores[plugin.name] = weighted.weight * normalized(raw, feasible, plugin.normalize)
    return scores

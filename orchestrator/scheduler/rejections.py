"""Why a pod gets no node: the filters and preemption, evaluated on the current objects and asked for their reasons."""

import random
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field

import numpy as np

from orchestrator.api.reason import Reason
from orchestrator.client.view import View
from orchestrator.scheduler.configuration import default_configuration
from orchestrator.scheduler.cycle import SchedulingRun
from orchestrator.scheduler.framework import Nodes, Profile
from orchestrator.scheduler.plugins.node_affinity import NodeAffinity, explain_node_selection, matching_nodes
from orchestrator.scheduler.plugins.volume_binding import VolumeBinding
from orchestrator.scheduler.pod_info import PodInfo, read_pod_info
from orchestrator.scheduler.profiles.builder import build_profiles
from orchestrator.scheduler.queue import QueuedPod
from orchestrator.scheduler.replay import build_sibling_index, build_snapshot
from orchestrator.scheduler.shape import DEFAULT_SCHEDULER, Shape
from orchestrator.scheduler.shapes import ShapeCache
from orchestrator.scheduler.snapshot import Mask, Placed, Snapshot
from orchestrator.scheduler.volumes.info import read_capacity_info
from orchestrator.scheduler.waiting.preemption import explain_preemption

Views = Mapping[str, Sequence[View]]
"""The cluster's objects by resource name, such as ``pods``."""


@dataclass(frozen=True, slots=True)
class Rejection:
    """One reason, and the names of the nodes to which it applies."""

    reason: Reason
    nodes: list[str]


@dataclass(frozen=True, slots=True)
class SchedulingExplanation:
    feasible: list[str] = field(default_factory=list)
    """The nodes that can take the pod. The other fields are empty if there is such a node."""
    rejections: list[Rejection] = field(default_factory=list)
    preemption: Reason | None = None
    messages: frozenset[str] = frozenset()
    """The filters' reasons in the words of the condition ``PodScheduled``."""


def explain_pending_pod(pod: View, views: Views) -> SchedulingExplanation:
    """Evaluate the default profile for a pod without a node. Devices are not evaluated."""
    profile, info = build_profiles(default_configuration())[0], read_pod_info(pod)
    pods = [read_pod_info(view) for view in views["pods"]]
    profiles = dict.fromkeys([DEFAULT_SCHEDULER, info.scheduler, *(other.scheduler for other in pods)], profile)
    shapes = ShapeCache(build_sibling_index(views), profiles)
    snapshot, shape = build_snapshot(views, shapes), shapes.get_shape(info)
    _add_storage_capacities(snapshot, views)
    _reserve_nominated_nodes(snapshot, shapes, [other for other in pods if other.uid != info.uid], shape.priority)
    run = SchedulingRun(snapshot, shape, profile, random.Random(0))
    if run.feasible.any():
        return SchedulingExplanation(feasible=_list_node_names(snapshot, run.feasible))
    if refusal := run.diagnosis.prefilter:
        return SchedulingExplanation([], [Rejection(Reason(refusal), snapshot.names)], None, frozenset([refusal]))
    assert run.diagnosis.resolvable is not None
    queued = QueuedPod(info.key, info.uid, shape, info.created, nominated=info.nominated)
    priority_class = pod.spec.get("priorityClassName", "")
    preemption = explain_preemption(snapshot, queued, run.diagnosis.resolvable, profile, priority_class)
    rejections, messages = _collect_rejections(snapshot, shape, profile)
    return SchedulingExplanation([], rejections, preemption, messages)


def _add_storage_capacities(snapshot: Snapshot, views: Views) -> None:
    for view in views["csidrivers"]:
        snapshot.volumes.set_csi_driver(view.key, view.object)
    for view in views["csistoragecapacities"]:
        snapshot.volumes.set_capacity(view.key, read_capacity_info(view.object))


def _reserve_nominated_nodes(snapshot: Snapshot, shapes: ShapeCache, pods: Sequence[PodInfo], priority: int) -> None:
    for pod in pods:
        if pod.nominated and not pod.node and (shape := shapes.get_shape(pod)).priority >= priority:
            snapshot.place(Placed(pod.uid, pod.namespace, pod.name, pod.nominated, shape))


def _collect_rejections(snapshot: Snapshot, shape: Shape, profile: Profile) -> tuple[list[Rejection], frozenset[str]]:
    """The deciding rejections, and the messages of all filters that reject some node.

    The nodes that the pod selects matter first. If some filters reject all of these nodes, only those filters decide.
    Rejections of the nodes that can use the pod's volumes come first, because a volume is hard to move.
    """
    all_nodes, present = Nodes(snapshot, shape), snapshot.present[: snapshot.size]
    selected = matching_nodes(shape, all_nodes) & present
    blocks = [
        (plugin, block)
        for plugin in profile.filters
        if plugin.applies(shape, snapshot)
        for block in plugin.blocks(shape, all_nodes)
        if block.nodes.any()
    ]
    candidates = selected if selected.any() else present
    relevant = [(plugin, block, mask) for plugin, block in blocks if (mask := block.nodes & candidates).any()]
    rejections = [
        Rejection(reason, _list_node_names(snapshot, mask))
        for plugin, block, mask in relevant
        if plugin.name != NodeAffinity.name
        for reason in plugin.explain(shape, Nodes(snapshot, shape, np.flatnonzero(mask)), block.reason)
    ]
    volume_masks = [mask for plugin, _, mask in relevant if plugin.name == VolumeBinding.name]
    nodes_with_volumes = set(_list_node_names(snapshot, candidates & ~np.any(volume_masks, axis=0)))
    rejections.sort(key=lambda rejection: (nodes_with_volumes.isdisjoint(rejection.nodes), -len(rejection.nodes)))
    universal = [rejection for rejection in rejections if len(rejection.nodes) == candidates.sum()]
    rejections = universal if universal or not selected.any() else rejections
    if (excluded := present & ~selected).any():
        reason = explain_node_selection(shape, Nodes(snapshot, shape, np.flatnonzero(excluded)))
        rejections.insert(
            len(rejections) if selected.any() else 0, Rejection(reason, _list_node_names(snapshot, excluded))
        )
    return rejections, frozenset(block.reason for _, block in blocks)


def _list_node_names(snapshot: Snapshot, mask: Mask) -> list[str]:
    return [snapshot.names[column] for column in np.flatnonzero(mask).tolist()]

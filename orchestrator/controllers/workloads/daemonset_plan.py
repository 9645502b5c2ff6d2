"""Decides which pods of a DaemonSet to create and delete. Pure.

A node is examined only when the node or its pods have changed. The plan and the status read the resulting groups.
"""

from collections.abc import Callable, Iterable, Mapping, Sequence

import msgspec

from orchestrator.api.reason import Reason, format_names
from orchestrator.apimachinery.encoded import Object
from orchestrator.client.view import View
from orchestrator.controllers.framework.dependents import Dependents
from orchestrator.controllers.framework.pods import FAILED, get_creation_time, get_pod_info, is_pod_available
from orchestrator.controllers.framework.sorted_sets import SortedGroups
from orchestrator.controllers.nodes.fit import NodeFit, check_node_fit
from orchestrator.controllers.workloads.controller_revisions import HASH_LABEL
from orchestrator.controllers.workloads.daemonset_pod import (
    GENERATION_LABEL,
    DaemonSetInfo,
    get_target_node,
    resolve_int_or_percent,
)

# The groups of nodes for the status.
DESIRED, CURRENT, MISPLACED = "desired", "current", "misplaced"
READY, AVAILABLE, UPDATED = "ready", "available", "updated"
UNSETTLED = "unsettled"
"""The nodes that need a create or a delete even without a rolling update."""
DISRUPTED, REPLACEABLE, BROKEN = "disrupted", "replaceable", "broken"
"""For an update in place: nodes without an available pod, and nodes whose outdated pod is available or unavailable."""
SURGING, SURGE_CANDIDATE, SURGE_NOW = "surging", "surge candidate", "surge now"
"""For a surge: nodes with pods of both revisions, and nodes with only an outdated pod that is available or not."""
SERVING, STRANDED_SERVING, STRANDED_BROKEN = "serving", "stranded and serving", "stranded and broken"
"""Nodes with an available pod, and nodes that may not get a new pod and have an available or unavailable old pod."""

NodeLookup = Callable[[str], tuple[int, View] | None]
"""Returns a node with its position in the order of updates, or None if the node does not exist."""


class DaemonSetPlan(msgspec.Struct):
    """Pods to create and delete; filled step by step."""

    create: list[str] = []
    """Names of the nodes that get a pod."""
    delete: list[View] = []
    failed: list[View] = []
    """The failed pods among ``delete``. They are replaced with back-off."""
    requeue_seconds: float | None = None


class DaemonSetSnapshot(Dependents):
    """What a plan is made from: the DaemonSet's pods by node, and the nodes in groups."""

    def __init__(self, daemon_info: DaemonSetInfo) -> None:
        super().__init__(daemon_info.selector, daemon_info.min_ready_seconds)
        self.daemon_info = daemon_info
        self.hash = ""
        self.nodes: dict[str, NodeFit] = {}
        """The existing nodes that have a pod or may get a pod."""
        self.pods: dict[str, list[View]] = {}
        self.revisions: SortedGroups[tuple[str]] = SortedGroups()
        """The keys of the pods by the hash of their revision."""
        self.groups: SortedGroups[tuple[int, str]] = SortedGroups()
        self.changed_nodes: set[str] = set()

    def classify_nodes(self, revision_hash: str, list_names: Callable[[], Iterable[str]], find: NodeLookup) -> None:
        """Group the changed nodes. For a new revision, also group all nodes that may fit, which ``list_names`` has."""
        if revision_hash != self.hash:
            self.changed_nodes.update(list_names(), self.pods)
            self.hash = revision_hash
        for name in self.changed_nodes:
            position, node = find(name) or (-1, None)
            fit = None if node is None else check_node_fit(self.daemon_info.spec, self.daemon_info.tolerations, node)
            if fit is not None and (fit.may_start or name in self.pods):
                self.nodes[name] = fit
            else:
                self.nodes.pop(name, None)
            is_relevant = name in self.nodes or name in self.pods
            self.groups.put(name, (position, name), _list_node_groups(self, name) if is_relevant else ())
        self.changed_nodes.clear()

    def _index_object(self, key: str, old: View | None, new: View | None) -> None:
        self.revisions.put(key, (key,), () if new is None else (new.labels.get(HASH_LABEL, ""),))
        if old is not None and old in self.pods.get(name := get_target_node(old), ()):
            self.changed_nodes.add(name)
            self.pods[name].remove(old)
            if not self.pods[name]:
                del self.pods[name]
        if new is not None and not (new.deleting and get_pod_info(new).finished):  # Only a finalizer keeps such a pod.
            self.changed_nodes.add(name := get_target_node(new))
            node_pods = self.pods.setdefault(name, [])
            node_pods.append(new)
            node_pods.sort(key=lambda view: (not get_pod_info(view).node, get_creation_time(view), view.name))

    @property
    def desired(self) -> int:
        return len(self.groups[DESIRED])

    def list_nodes(self, group: str, limit: int | None = None) -> list[str]:
        return [name for _, name in self.groups[group][:limit]]

    def list_outdated_pods(self, name: str) -> list[View]:
        return [view for view in self.pods.get(name, ()) if not view.deleting and not self.is_updated(view)]

    def is_available(self, view: View) -> bool:
        return not view.deleting and is_pod_available(get_pod_info(view), self.daemon_info.min_ready_seconds, self.now)

    def is_updated(self, view: View) -> bool:
        generation = self.daemon_info.template_generation
        has_generation = bool(generation) and view.labels.get(GENERATION_LABEL) == generation
        return has_generation or view.labels.get(HASH_LABEL) == self.hash


def take_snapshot(
    daemon_info: DaemonSetInfo, nodes: Iterable[View], pods: Iterable[View], suffix: str, now: float
) -> DaemonSetSnapshot:
    snapshot = DaemonSetSnapshot(daemon_info).load(pods, now)
    positioned_nodes = {node.name: (position, node) for position, node in enumerate(nodes)}
    snapshot.classify_nodes(suffix, positioned_nodes.keys, positioned_nodes.get)
    return snapshot


def _list_node_groups(snapshot: DaemonSetSnapshot, name: str) -> list[str]:
    node_pods, planned = snapshot.pods.get(name, []), DaemonSetPlan()
    _plan_node(snapshot, name, 0.0, planned)
    groups = {UNSETTLED: bool(planned.create or planned.delete), SERVING: any(map(snapshot.is_available, node_pods))}
    if (node_fit := snapshot.nodes.get(name)) is not None:
        groups[DESIRED if node_fit.may_start else MISPLACED] = True
        groups |= _classify_for_update(snapshot, name, node_fit)
        if node_fit.may_start and node_pods:
            oldest = get_pod_info(node_pods[0])
            groups |= {CURRENT: True, READY: oldest.ready, UPDATED: snapshot.is_updated(node_pods[0])}
            groups[AVAILABLE] = is_pod_available(oldest, snapshot.min_ready_seconds, snapshot.now)
    return [group for group, is_member in groups.items() if is_member]


def _classify_for_update(snapshot: DaemonSetSnapshot, name: str, node_fit: NodeFit) -> dict[str, bool]:
    alive, old = _exclude_deleting(snapshot.pods.get(name, [])), snapshot.list_outdated_pods(name)
    is_available = bool(alive) and snapshot.is_available(alive[0])
    groups = {DISRUPTED: not is_available}
    if not old:
        return groups
    groups[REPLACEABLE if is_available else BROKEN] = old[0] is alive[0]
    if not node_fit.may_start:
        groups |= {STRANDED_SERVING if snapshot.is_available(view) else STRANDED_BROKEN: True for view in old}
    elif len(old) < len(alive):
        groups[SURGING] = True
    else:
        groups[SURGE_CANDIDATE if is_available else SURGE_NOW] = True
    return groups


def plan_daemon_pods(snapshot: DaemonSetSnapshot, get_backoff: Callable[[str], float]) -> DaemonSetPlan:
    """One pod for each suitable node. ``get_backoff``: seconds that a node still has to wait after failures."""
    planned = DaemonSetPlan(requeue_seconds=snapshot.compute_availability_delay(lambda pod: not pod.deleting))
    for name in snapshot.list_nodes(UNSETTLED):
        _plan_node(snapshot, name, get_backoff(name), planned)
    if snapshot.daemon_info.rolling and not (planned.create or planned.delete):
        _plan_rolling_update(snapshot, planned)
    return planned


def _plan_node(snapshot: DaemonSetSnapshot, name: str, backoff_seconds: float, planned: DaemonSetPlan) -> None:
    node_fit, node_pods = snapshot.nodes.get(name), snapshot.pods.get(name, [])
    if node_fit is None:  # The pod garbage collector deletes the bound pods of a missing node.
        planned.delete += [view for view in _exclude_deleting(node_pods) if name and not get_pod_info(view).node]
    elif not node_pods:
        planned.create.append(name)
    elif not node_fit.may_stay:
        planned.delete += _exclude_deleting(node_pods)
    else:
        _plan_node_cleanup(snapshot, name, node_pods, backoff_seconds, planned)


def explain_waiting(snapshot: DaemonSetSnapshot, nodes: Iterable[View]) -> Reason | None:
    """Why a plan without steps does not proceed; None if nothing holds the plan back."""
    if snapshot.desired:
        return _explain_outdated_pods(snapshot)
    spec, tolerations = snapshot.daemon_info.spec, snapshot.daemon_info.tolerations
    return _explain_unfit_nodes(spec, {node.name: check_node_fit(spec, tolerations, node) for node in nodes})


def _explain_unfit_nodes(spec: Object, fits: Mapping[str, NodeFit]) -> Reason:
    """Why no node gets a pod. The nodes that pass the most checks decide."""
    fields = {node_fit.field for node_fit in fits.values()}
    if "tolerations" in fields:
        nodes = format_names(f"node/{name}" for name, fit in fits.items() if fit.field == "tolerations")
        text, remedy = "starts no pods: its tolerations do not cover the taints", "Add a toleration to the template."
        return Reason(text, "spec.taints", nodes, remedy)
    remedy = "Correct the template, or label a node: kubectl label node NAME KEY=VALUE"
    if "affinity.nodeAffinity" in fields:
        return Reason("has no pods: no node matches its affinity", "affinity.nodeAffinity", remedy=remedy)
    if "nodeSelector" in fields:
        labels = ",".join(f"{key}={value}" for key, value in sorted(spec["nodeSelector"].items()))
        remedy = remedy.replace("NAME KEY=VALUE", f"{min(fits)} {labels.replace(',', ' ')} --overwrite")
        return Reason(f"has no pods: no node has the labels of nodeSelector {labels}", "nodeSelector", remedy=remedy)
    if fields:
        return Reason(f"has no pods: node/{spec['nodeName']} does not exist", "nodeName", remedy="Remove nodeName.")
    return Reason("has no pods: the cluster has no node", remedy="Add a node.")


def _explain_outdated_pods(snapshot: DaemonSetSnapshot) -> Reason | None:
    """Why a plan without steps leaves pods at an older template; None if all pods are up to date."""
    pods, field = [pod for node_pods in snapshot.pods.values() for pod in node_pods], "spec.updateStrategy"
    outdated_count = sum(not snapshot.is_updated(pod) for pod in pods)
    if not outdated_count:
        return None
    if not snapshot.daemon_info.rolling:
        text = f"keeps {outdated_count} of {len(pods)} pods at an older template, because {field}.type is OnDelete"
        return Reason(text, f"{field}.type", remedy="Delete these pods, or set the type to RollingUpdate.")
    limit = "maxSurge" if resolve_int_or_percent(snapshot.daemon_info.max_surge, 1) else "maxUnavailable"
    awaited = next((f"pod/{pod.name}" for pod in pods if not snapshot.is_available(pod)), "")
    text = "updates no further node until more of its pods are available"
    return Reason(text, f"{field}.rollingUpdate.{limit}", awaited=awaited)


def _exclude_deleting(node_pods: Sequence[View]) -> list[View]:
    return [view for view in node_pods if not view.deleting]


def _plan_node_cleanup(
    snapshot: DaemonSetSnapshot,
    name: str,
    node_pods: list[View],
    backoff_seconds: float,
    planned: DaemonSetPlan,
) -> None:
    """Replace finished pods. Of several running ones keep the oldest, or during a surge the oldest of each revision."""
    running: list[View] = []
    for view in node_pods:
        if view.deleting:
            continue
        if not get_pod_info(view).finished:
            running.append(view)
        elif get_pod_info(view).phase == FAILED and backoff_seconds > 0:
            planned.requeue_seconds = _pick_shorter_delay(planned.requeue_seconds, backoff_seconds)
        else:
            planned.delete.append(view)
            if get_pod_info(view).phase == FAILED:
                planned.failed.append(view)
    surges = snapshot.daemon_info.rolling and resolve_int_or_percent(snapshot.daemon_info.max_surge, 1) > 0
    if surges and snapshot.nodes[name].may_start and all(view.deleting for view in node_pods):
        planned.create.append(name)
    if len(running) < 2:
        return
    if not surges:
        planned.delete += running[1:]
        return
    new = [view for view in running if snapshot.is_updated(view)]
    old = [view for view in running if not snapshot.is_updated(view)]
    planned.delete += new[1:] + old[1:]
    if new and old and (snapshot.is_available(new[0]) or not get_pod_info(old[0]).ready):
        planned.delete.append(old[0])


def _plan_rolling_update(snapshot: DaemonSetSnapshot, planned: DaemonSetPlan) -> None:
    surge = resolve_int_or_percent(snapshot.daemon_info.max_surge, snapshot.desired)
    if surge:
        _roll_with_surge(snapshot, surge, planned)
    else:
        _roll_in_place(
            snapshot, max(1, resolve_int_or_percent(snapshot.daemon_info.max_unavailable, snapshot.desired)), planned
        )


def _roll_in_place(snapshot: DaemonSetSnapshot, budget: int, planned: DaemonSetPlan) -> None:
    """Delete outdated pods: unavailable ones at once, the others within ``budget``."""
    remaining = max(0, budget - len(snapshot.groups[DISRUPTED]))
    names = snapshot.list_nodes(BROKEN) + snapshot.list_nodes(REPLACEABLE, remaining)
    planned.delete += [snapshot.list_outdated_pods(name)[0] for name in names]


def _roll_with_surge(snapshot: DaemonSetSnapshot, budget: int, planned: DaemonSetPlan) -> None:
    """Create new pods next to outdated ones, within ``budget``; an old pod is deleted when the new one is available."""
    remaining = max(0, budget - len(snapshot.groups[SURGING]))
    planned.create += snapshot.list_nodes(SURGE_NOW) + snapshot.list_nodes(SURGE_CANDIDATE, remaining)
    for name in snapshot.list_nodes(STRANDED_BROKEN):
        planned.delete += [view for view in snapshot.list_outdated_pods(name) if not snapshot.is_available(view)]
    spare = max(0, len(snapshot.groups[SERVING]) - snapshot.desired)
    names = snapshot.list_nodes(STRANDED_SERVING, spare)
    stranded = [view for name in names for view in snapshot.list_outdated_pods(name) if snapshot.is_available(view)]
    planned.delete += stranded[:spare]


def _pick_shorter_delay(current: float | None, other: float) -> float:
    return other if current is None else min(current, other)


def compute_daemonset_status(owner: View, snapshot: DaemonSetSnapshot, collisions: int) -> Object:
    counted_groups = CURRENT, MISPLACED, READY, AVAILABLE, UPDATED
    current, misplaced, ready, available_count, updated = (len(snapshot.groups[group]) for group in counted_groups)
    status: Object = {
        "currentNumberScheduled": current,
        "numberMisscheduled": misplaced,
        "desiredNumberScheduled": snapshot.desired,
        "numberReady": ready,
        "observedGeneration": owner.generation,
    }
    counts = {
        "updatedNumberScheduled": updated,
        "numberAvailable": available_count,
        "numberUnavailable": max(0, snapshot.desired - available_count),
        "collisionCount": collisions,
    }
    status.update({name: count for name, count in counts.items() if count})
    if owner.status.get("conditions"):
        status["conditions"] = owner.status["conditions"]
    return status

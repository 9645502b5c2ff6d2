"""Queueing hints: which events may make an unschedulable pod schedulable, given the filters that rejected its nodes.

Hints are evaluated once for equivalent pods, not for each pod (KEP-4247). In doubt a hint must say yes: a needless
attempt is cheap, but a pod that misses its event waits five minutes.
"""

from collections.abc import Callable, Iterable, Set
from dataclasses import dataclass
from enum import Enum

from orchestrator.apimachinery.node_terms import matches_node
from orchestrator.scheduler.constraints.taints import (
    NO_SCHEDULE,
    UNSCHEDULABLE,
    Taint,
    has_untolerated_taint,
    is_tolerated,
)
from orchestrator.scheduler.constraints.terms import NamespaceLabels, PodTerm
from orchestrator.scheduler.node_info import NodeInfo
from orchestrator.scheduler.shape import Shape
from orchestrator.scheduler.snapshot import PODS


class ChangeKind(Enum):
    NODE = "a node came or changed"
    NODE_GONE = "a node is gone"
    POD_PLACED = "a pod was placed, or changed on its node"
    POD_GONE = "a pod left its node or nominated node, or no longer has this shape"
    NAMESPACE_LABELS = "labels of a namespace changed"
    CLAIM = "a claim came or changed"
    VOLUME = "a volume came or changed"
    STORAGE_CLASS = "a storage class came or changed"
    STORAGE_CAPACITY = "more storage can be provisioned"
    VOLUME_LIMITS = "more volumes can be attached to a node"
    DEVICE_CLAIM = "a ResourceClaim came or changed"
    DEVICE_CLASS = "a device class came or changed"
    DEVICES = "devices were freed, published or changed"


@dataclass(frozen=True, slots=True)
class ClusterEvent:
    """A change in the cluster that may make a pod schedulable.

    ``pod`` is the shape of the pod that was placed or removed, ``claim`` the key of the claim that changed or for
    which the changed volume is reserved.
    """

    change: ChangeKind
    pod: Shape | None = None
    claim: str = ""
    node: NodeInfo | None = None
    before: NodeInfo | None = None
    """The node before the change; None for a new one."""
    host: NodeInfo | None = None
    """The node that the pod has left."""
    successor: Shape | None = None
    """The new shape of a pod that has only changed, and is still on that node."""

    @property
    def node_name(self) -> str:
        node = self.node or self.host or self.before
        return "" if node is None else node.name


FOREIGN_TOPOLOGY = "the anti-affinity of a placed pod"
"""Counts as a further filter that has rejected a pod, because the other pod's term may have any topology key."""

CHANGES_BY_PLUGIN: dict[str, frozenset[ChangeKind]] = {
    "NodeName": frozenset({ChangeKind.NODE}),
    "NodeUnschedulable": frozenset({ChangeKind.NODE}),
    "TaintToleration": frozenset({ChangeKind.NODE}),
    "NodeAffinity": frozenset({ChangeKind.NODE}),
    "NodeDeclaredFeatures": frozenset({ChangeKind.NODE}),
    "NodePorts": frozenset({ChangeKind.NODE, ChangeKind.POD_GONE}),
    "NodeResourcesFit": frozenset({ChangeKind.NODE, ChangeKind.POD_GONE, ChangeKind.DEVICE_CLASS}),
    "VolumeRestrictions": frozenset({ChangeKind.NODE, ChangeKind.POD_GONE, ChangeKind.CLAIM}),
    "NodeVolumeLimits": frozenset(
        {ChangeKind.NODE, ChangeKind.POD_GONE, ChangeKind.CLAIM, ChangeKind.VOLUME, ChangeKind.VOLUME_LIMITS}
    ),
    "VolumeBinding": frozenset(
        {ChangeKind.NODE, ChangeKind.CLAIM, ChangeKind.VOLUME, ChangeKind.STORAGE_CLASS, ChangeKind.STORAGE_CAPACITY}
    ),
    "VolumeZone": frozenset({ChangeKind.NODE, ChangeKind.CLAIM, ChangeKind.VOLUME, ChangeKind.STORAGE_CLASS}),
    "PodTopologySpread": frozenset({ChangeKind.NODE, ChangeKind.NODE_GONE, ChangeKind.POD_PLACED, ChangeKind.POD_GONE}),
    "InterPodAffinity": frozenset(
        {ChangeKind.NODE, ChangeKind.NODE_GONE, ChangeKind.POD_PLACED, ChangeKind.POD_GONE, ChangeKind.NAMESPACE_LABELS}
    ),
    FOREIGN_TOPOLOGY: frozenset({ChangeKind.NODE}),
    "DynamicResources": frozenset(
        {ChangeKind.NODE, ChangeKind.DEVICE_CLAIM, ChangeKind.DEVICE_CLASS, ChangeKind.DEVICES}
    ),
}


def list_claim_keys(shape: Shape) -> list[str]:
    return [f"{shape.namespace}/{mount.name}" for mount in shape.claims]


def event_may_help(event: ClusterEvent, shape: Shape, refused_by: Set[str], namespaces: NamespaceLabels) -> bool:
    """Whether the event may help the pod. Filters of users have no hints: every event counts.
    Without any filter there were no nodes, so only a node helps."""
    if not refused_by:
        return event.change is ChangeKind.NODE
    return any(plugin not in _HINTS or _HINTS[plugin](event, shape, namespaces) for plugin in refused_by)


def _node_name_hint(event: ClusterEvent, shape: Shape, namespaces: NamespaceLabels) -> bool:
    return event.node is not None and event.before is None and event.node.name == shape.node_name


def _node_unschedulable_hint(event: ClusterEvent, shape: Shape, namespaces: NamespaceLabels) -> bool:
    if event.node is None or (event.before is not None and not event.before.unschedulable):
        return False
    return not event.node.unschedulable or is_tolerated(Taint(UNSCHEDULABLE, "", NO_SCHEDULE), shape.tolerations)


def _taint_toleration_hint(event: ClusterEvent, shape: Shape, namespaces: NamespaceLabels) -> bool:
    if event.node is None or (event.before is not None and event.before.taints == event.node.taints):
        return False
    return not has_untolerated_taint(event.node.taints, shape.tolerations)


def _node_affinity_hint(event: ClusterEvent, shape: Shape, namespaces: NamespaceLabels) -> bool:
    node, before = event.node, event.before
    if node is None or (before is not None and before.labels == node.labels):
        return False
    return matches_node(shape.node_selector, shape.node_terms, node.name, node.labels)


def _declared_features_hint(event: ClusterEvent, shape: Shape, namespaces: NamespaceLabels) -> bool:
    node, before = event.node, event.before
    if node is None or (before is not None and before.features == node.features):
        return False
    return shape.features <= node.features


def _node_ports_hint(event: ClusterEvent, shape: Shape, namespaces: NamespaceLabels) -> bool:
    if event.change is ChangeKind.POD_GONE and event.pod is not None:
        requested_ports = {(protocol, port) for protocol, _, port in shape.ports}
        return any((protocol, port) in requested_ports for protocol, _, port in event.pod.ports)
    return event.node is not None and event.before is None


def _resources_fit_hint(event: ClusterEvent, shape: Shape, namespaces: NamespaceLabels) -> bool:
    """A removed pod frees room. A node helps if the pod fits it and it is new or has more of a requested resource."""
    node, before = event.node, event.before
    if event.pod is not None and event.successor is not None:
        return any(event.successor.requests.get(name, 0) < amount for name, amount in event.pod.requests.items())
    if node is None:
        return event.change is ChangeKind.POD_GONE or (event.change is ChangeKind.DEVICE_CLASS and shape.extended)
    requested = {PODS: 1, **shape.requests}
    # A DeviceClass may provide an extended resource that the node lacks.
    if any(node.allocatable.get(name, 0) < amount for name, amount in requested.items() if "/" not in name):
        return False
    return before is None or any(node.allocatable.get(name, 0) > before.allocatable.get(name, 0) for name in requested)


def _topology_spread_hint(event: ClusterEvent, shape: Shape, namespaces: NamespaceLabels) -> bool:
    hard = [spread for spread in shape.spreads if spread.hard]
    pod = event.pod
    if pod is not None:
        return any(spread.pods.matches(pod.namespace, pod.labels, namespaces) for spread in hard)
    keys = [spread.topology for spread in hard]
    node, before = event.node, event.before
    had_keys = before is not None and all(key in before.labels for key in keys)
    if node is None:
        return had_keys
    has_keys = all(key in node.labels for key in keys)
    if before is None or had_keys != has_keys:
        return before is not None or has_keys
    if (
        len({matches_node(shape.node_selector, shape.node_terms, node.name, info.labels) for info in (before, node)})
        > 1
    ):
        return has_keys  # Only the nodes that the pod selects count for the skew.
    return has_keys and (node.taints != before.taints or any(node.labels[key] != before.labels[key] for key in keys))


def _pod_affinity_hint(event: ClusterEvent, shape: Shape, namespaces: NamespaceLabels) -> bool:
    """A placed pod can satisfy affinity. A removed pod can end a conflict with anti-affinity, its own or that of
    ``shape``. It can also have been the last pod of a group with affinity to itself, which may then begin anywhere."""
    terms, pod = shape.terms, event.pod
    if event.change is ChangeKind.NAMESPACE_LABELS:
        return True
    if pod is not None:
        if event.change is ChangeKind.POD_PLACED:
            return _any_term_selects(terms.affinity, pod, namespaces)
        return _any_term_selects(terms.affinity + terms.anti_affinity, pod, namespaces) or _any_term_selects(
            pod.terms.anti_affinity, shape, namespaces
        )
    node, before = event.node, event.before
    if node is None:
        return event.change is ChangeKind.NODE_GONE
    if before is None:
        return not terms.affinity or any(term.topology in node.labels for term in terms.affinity)
    keys = (term.topology for term in terms.affinity + terms.anti_affinity)
    return any(node.labels.get(key) != before.labels.get(key) for key in keys)


def _node_labels_hint(event: ClusterEvent, shape: Shape, namespaces: NamespaceLabels) -> bool:
    return event.node is not None and (event.before is None or event.node.labels != event.before.labels)


def _any_term_selects(terms: Iterable[PodTerm], pod: Shape, namespaces: NamespaceLabels) -> bool:
    return any(term.pods.matches(pod.namespace, pod.labels, namespaces) for term in terms)


def _volume_binding_hint(event: ClusterEvent, shape: Shape, namespaces: NamespaceLabels) -> bool:
    """Whether the event may help a pod that waits for volumes.

    A claim or a reserved volume helps only the pods of that claim. A node helps only if it is new or has new labels.
    """
    match event.change:
        case ChangeKind.CLAIM | ChangeKind.VOLUME if event.claim:
            return event.claim in list_claim_keys(shape)
        case ChangeKind.NODE:
            return _node_labels_hint(event, shape, namespaces)
        case ChangeKind.VOLUME | ChangeKind.STORAGE_CLASS | ChangeKind.STORAGE_CAPACITY:
            return True
    return False


def _volume_limits_hint(event: ClusterEvent, shape: Shape, namespaces: NamespaceLabels) -> bool:
    """A pod with volumes left its node, or a node, a claim of the pod or a volume limit changed."""
    if event.change is ChangeKind.POD_GONE and event.pod is not None:
        return bool(event.pod.claims or event.pod.disks)
    if event.change is ChangeKind.VOLUME_LIMITS:
        return True
    return event.change in (ChangeKind.NODE, ChangeKind.CLAIM, ChangeKind.VOLUME) and _volume_binding_hint(
        event, shape, namespaces
    )


def _dynamic_resources_hint(event: ClusterEvent, shape: Shape, namespaces: NamespaceLabels) -> bool:
    """Whether the event may help a pod that waits for devices. A changed claim that frees no devices helps only if it
    is the pod's own."""
    if event.change is ChangeKind.DEVICE_CLAIM:
        names = shape.device_claims.names if shape.device_claims is not None else ()
        return any(event.claim == f"{shape.namespace}/{name}" for name in names)
    node, before = event.node, event.before
    if node is not None:
        return before is None or node.labels != before.labels or node.allocatable != before.allocatable
    return event.change in (ChangeKind.DEVICE_CLASS, ChangeKind.DEVICES)


_HINTS: dict[str, Callable[[ClusterEvent, Shape, NamespaceLabels], bool]] = {
    "NodeName": _node_name_hint,
    "NodeUnschedulable": _node_unschedulable_hint,
    "TaintToleration": _taint_toleration_hint,
    "NodeAffinity": _node_affinity_hint,
    "NodeDeclaredFeatures": _declared_features_hint,
    "NodePorts": _node_ports_hint,
    "NodeResourcesFit": _resources_fit_hint,
    "VolumeRestrictions": _volume_limits_hint,
    "NodeVolumeLimits": _volume_limits_hint,
    "VolumeBinding": _volume_binding_hint,
    "VolumeZone": _volume_binding_hint,
    "PodTopologySpread": _topology_spread_hint,
    "InterPodAffinity": _pod_affinity_hint,
    FOREIGN_TOPOLOGY: _node_labels_hint,
    "DynamicResources": _dynamic_resources_hint,
}

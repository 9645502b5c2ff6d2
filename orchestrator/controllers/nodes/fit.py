"""Whether selectors, affinity and tolerations allow a pod on a node; used for DaemonSets and volumes. Pure."""

from collections.abc import Iterable, Sequence

import msgspec

from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.node_terms import get_required_node_terms, matches_terms
from orchestrator.client.view import View
from orchestrator.controllers.nodes.taints import NO_EXECUTE, NO_SCHEDULE, get_taints, tolerates


class NodeFit(msgspec.Struct, frozen=True):
    may_start: bool
    """A new pod may be created on the node."""
    may_stay: bool
    """A pod that runs on the node may stay."""
    field: str = ""
    """The field of the pod's spec that keeps new pods from the node; "" if they may start."""


def check_node_fit(spec: Object, tolerations: Sequence[Object], node: View) -> NodeFit:
    """Whether a pod with this spec and these tolerations fits the node."""
    required_node = spec.get("nodeName") or node.name
    if required_node != node.name:
        return NodeFit(False, False, "nodeName")
    if not _matches_node_selector(spec, node):
        return NodeFit(False, False, "nodeSelector")
    if not matches_terms(get_required_node_terms(spec), node.name, node.labels):
        return NodeFit(False, False, "affinity.nodeAffinity")
    untolerated_effects = set(_iter_untolerated_effects(tolerations, node))
    return NodeFit(
        not untolerated_effects, NO_EXECUTE not in untolerated_effects, "tolerations" if untolerated_effects else ""
    )


def _matches_node_selector(spec: Object, node: View) -> bool:
    return (spec.get("nodeSelector") or {}).items() <= node.labels.items()


def _iter_untolerated_effects(tolerations: Sequence[Object], node: View) -> Iterable[str]:
    for taint in get_taints(node):
        effect = taint.get("effect", "")
        if effect not in (NO_SCHEDULE, NO_EXECUTE):
            continue
        if not any(tolerates(toleration, taint["key"], taint.get("value", ""), effect) for toleration in tolerations):
            yield effect

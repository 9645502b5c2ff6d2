"""The pod of a DaemonSet for one node, with its affinity and the tolerations that all daemons have. Pure."""

from typing import Any

import msgspec

from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.node_terms import NAME_FIELD, get_required_node_terms
from orchestrator.apimachinery.selectors import Selector, from_label_selector
from orchestrator.client.view import View
from orchestrator.controllers.framework.pods import get_pod_info
from orchestrator.controllers.nodes.taints import (
    NO_EXECUTE,
    NO_SCHEDULE,
    NOT_READY,
    TAINT_BY_CONDITION,
    UNREACHABLE,
    UNSCHEDULABLE,
)
from orchestrator.controllers.workloads.controller_revisions import HASH_LABEL
from orchestrator.controllers.workloads.template import pod_from_template

GENERATION_ANNOTATION = "deprecated.daemonset.template.generation"
GENERATION_LABEL = "pod-template-generation"
_TOLERATED = (
    (NOT_READY, NO_EXECUTE),
    (UNREACHABLE, NO_EXECUTE),
    (TAINT_BY_CONDITION["DiskPressure"], NO_SCHEDULE),
    (TAINT_BY_CONDITION["MemoryPressure"], NO_SCHEDULE),
    (TAINT_BY_CONDITION["PIDPressure"], NO_SCHEDULE),
    (UNSCHEDULABLE, NO_SCHEDULE),
)
_TOLERATED_ON_HOST = (TAINT_BY_CONDITION["NetworkUnavailable"], NO_SCHEDULE)


class DaemonSetInfo(msgspec.Struct, frozen=True):
    selector: Selector
    spec: Object
    """The pod spec of the template."""
    tolerations: list[Object]
    rolling: bool
    max_unavailable: int | str
    max_surge: int | str
    min_ready_seconds: int
    template_generation: str
    """The API server increases this number with each change of the template."""


def read_daemonset_info(view: View) -> DaemonSetInfo:
    spec = view.spec
    strategy = spec.get("updateStrategy") or {}
    rolling = strategy.get("rollingUpdate") or {}
    template_spec = (spec.get("template") or {}).get("spec") or {}
    return DaemonSetInfo(
        from_label_selector(spec.get("selector")),
        template_spec,
        build_daemon_tolerations(template_spec),
        strategy.get("type", "RollingUpdate") == "RollingUpdate",
        rolling.get("maxUnavailable", 1),
        rolling.get("maxSurge", 0),
        spec.get("minReadySeconds", 0),
        view.annotations.get(GENERATION_ANNOTATION, ""),
    )


def get_daemonset_selector(view: View) -> Selector:
    return view.memoize(read_daemonset_info).selector


def resolve_int_or_percent(value: int | str, total: int) -> int:
    """The value of an int-or-percent field; a percentage of ``total`` is rounded up."""
    return -(-int(value.rstrip("%")) * total // 100) if isinstance(value, str) else value


def build_daemon_tolerations(spec: Object) -> list[Object]:
    """The template's tolerations and those that every daemon pod gets, which replace time-limited ones."""
    added = [*_TOLERATED, _TOLERATED_ON_HOST] if spec.get("hostNetwork") else list(_TOLERATED)
    result = list(spec.get("tolerations") or ())
    for key, effect in added:
        toleration = {"key": key, "operator": "Exists", "effect": effect}
        result = [toleration if toleration.items() <= existing.items() else existing for existing in result]
        if toleration not in result:
            result.append(toleration)
    return result


def build_daemon_pod(owner: View, suffix: str, node: str, reference: Object) -> Object:
    """The pod for ``node``. The scheduler binds it; the affinity allows only this node."""
    daemon_info = owner.memoize(read_daemonset_info)
    manifest = pod_from_template(
        owner.spec.get("template") or {}, owner.namespace, reference, generate_name=f"{owner.name}-"
    )
    labels = {**manifest["metadata"].get("labels", {}), HASH_LABEL: suffix}
    if daemon_info.template_generation:
        labels[GENERATION_LABEL] = daemon_info.template_generation
    manifest["metadata"]["labels"] = labels
    spec = {
        **daemon_info.spec,
        "tolerations": daemon_info.tolerations,
        "affinity": _build_node_affinity(daemon_info.spec, node),
    }
    return {**manifest, "spec": spec}


def _build_node_affinity(spec: Object, node: str) -> Object:
    affinity: dict[str, Any] = spec.get("affinity") or {}
    term = {"matchFields": [{"key": NAME_FIELD, "operator": "In", "values": [node]}]}
    required = {"nodeSelectorTerms": [term]}
    node_affinity = {**(affinity.get("nodeAffinity") or {}), "requiredDuringSchedulingIgnoredDuringExecution": required}
    return {**affinity, "nodeAffinity": node_affinity}


def get_target_node(view: View) -> str:
    """The node of a pod, or the one in its affinity while it is not bound."""
    bound = get_pod_info(view).node
    if bound:
        return bound
    for term in get_required_node_terms(view.spec) or ():
        for field in term.get("matchFields") or ():
            if field.get("key") == NAME_FIELD and field.get("operator") == "In" and len(field["values"]) == 1:
                return str(field["values"][0])
    return ""

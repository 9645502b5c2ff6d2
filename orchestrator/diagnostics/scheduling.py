"""Why no node takes a pod, from the scheduler's own message and the nodes."""

from __future__ import annotations

import re
from collections.abc import Sequence

from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.quantity import Quantity
from orchestrator.client.kinds import NODES, PERSISTENTVOLUMECLAIMS, PODS
from orchestrator.diagnostics.devices import explain_missing_devices
from orchestrator.diagnostics.node import explain_node
from orchestrator.diagnostics.search import RootCause, Search, get_object, is_missing, list_objects
from orchestrator.diagnostics.storage import explain_claim, list_claim_users, volume_claim_name
from orchestrator.diagnostics.text import (
    find_condition,
    find_latest_event,
    format_labels,
    format_names,
    format_taint,
    get_labels,
    object_title,
    to_clause,
)

COMPARE_ADVICE = "Compare the pod's spec with the nodes: kubectl describe nodes"
SYSTEM_TAINT_PREFIX = "node.kubernetes.io/"
"""The key prefix of the taints that the control plane puts on failing nodes."""
_REASON_PREFIX = re.compile(r"^node\(s\) (had |were |didn't have )?")
_COUNTED_REASON = re.compile(r"(\d+) (.+?)(?=, \d+ |$)")


def explain_unscheduled(pod: Object) -> Search[RootCause | None]:
    scheduled = find_condition(pod, "PodScheduled")
    if pod["spec"].get("nodeName") or (scheduled is not None and scheduled["status"] == "True"):
        return None
    name = object_title(PODS, pod)
    if scheduled is None:
        claim = (yield from _explain_unbound_claim(pod)) or (yield from explain_missing_devices(pod))
        if claim is not None:
            return claim
        scheduler = pod["spec"].get("schedulerName", "default-scheduler")
        if scheduler != "default-scheduler":
            return RootCause(
                f"{name} waits for a scheduler named {scheduler} (spec.schedulerName), and none has looked at it",
                f"Start {scheduler}, or remove spec.schedulerName.",
            )
        return RootCause(
            f"{name} waits for the scheduler, which has not looked at it yet", "Check that the scheduler runs."
        )
    if scheduled.get("reason") == "SchedulingGated":
        gates = format_names(gate["name"] for gate in pod["spec"].get("schedulingGates") or ())
        return RootCause(
            f"{name} may not be scheduled yet: spec.schedulingGates has {gates}", "Its controller removes them."
        )
    claim = (yield from _explain_unbound_claim(pod)) or (yield from explain_missing_devices(pod))
    if claim is not None:
        return claim
    nodes = yield from list_objects(NODES)
    pinned_names = _read_pinned_node_names(pod)
    chosen = [node for node in nodes if node["metadata"]["name"] in pinned_names] if pinned_names else nodes
    return _explain_scheduler_message(
        name, pod, chosen or nodes, to_clause(scheduled.get("message", "")), pinned=bool(pinned_names)
    )


def _read_pinned_node_names(pod: Object) -> set[str]:
    """The names of the nodes to which required affinity pins the pod, as it does for each pod of a DaemonSet."""
    affinity = (pod["spec"].get("affinity") or {}).get("nodeAffinity") or {}
    terms = (affinity.get("requiredDuringSchedulingIgnoredDuringExecution") or {}).get("nodeSelectorTerms") or ()
    return {
        name
        for term in terms
        for field in term.get("matchFields") or ()
        if field["key"] == "metadata.name" and field["operator"] == "In"
        for name in field["values"]
    }


def _explain_unbound_claim(pod: Object) -> Search[RootCause | None]:
    """The reason of the first claim of the pod that is missing or not bound."""
    namespace = pod["metadata"]["namespace"]
    for volume in pod["spec"].get("volumes") or ():
        name = volume_claim_name(pod, volume)
        claim = (yield from get_object(PERSISTENTVOLUMECLAIMS, name, namespace)) if name else None
        reason: RootCause | None
        if claim is not None and "ephemeral" in volume and not _pod_owns_claim(pod, claim):
            reason = RootCause(
                f"{object_title(PODS, pod)} needs a new persistentvolumeclaim/{name} for its ephemeral volume "
                f"{volume['name']}, and a claim of that name exists",
                "Delete that claim, or give the pod or the volume another name.",
            )
        elif claim is not None:
            reason = yield from _explain_unusable_claim(pod, claim)
        elif name and (yield from is_missing(PERSISTENTVOLUMECLAIMS, name, namespace)):
            event = yield from find_latest_event(pod, "FailedBinding")
            detail = "" if event is None else f": {to_clause(event.get('message', ''))}"
            reason = RootCause(
                f"{object_title(PODS, pod)} needs persistentvolumeclaim/{name}, which does not exist{detail}",
                f"Create the claim in {namespace}, or correct spec.volumes[{volume['name']}].",
            )
        else:
            continue
        if reason is not None:
            return reason
    return None


def _pod_owns_claim(pod: Object, claim: Object) -> bool:
    return any(
        reference["uid"] == pod["metadata"]["uid"] for reference in claim["metadata"].get("ownerReferences") or ()
    )


def _explain_unusable_claim(pod: Object, claim: Object) -> Search[RootCause | None]:
    needs = f"{object_title(PODS, pod)} needs {object_title(PERSISTENTVOLUMECLAIMS, claim)}"
    if claim["metadata"].get("deletionTimestamp"):
        return RootCause(f"{needs}, which is being deleted", "Wait until it is gone, and create the claim again.")
    if "ReadWriteOncePod" in (claim["spec"].get("accessModes") or ()):
        users = [user for user in (yield from list_claim_users(claim)) if user["spec"].get("nodeName")]
        if users:
            return RootCause(
                f"{needs}, which {object_title(PODS, users[0])} uses and only one "
                "pod may (accessModes ReadWriteOncePod)",
                f"Wait until {object_title(PODS, users[0])} is gone, or give each pod a claim of its own.",
            )
    return (yield from explain_claim(claim, used=True))


def _explain_scheduler_message(
    name: str, pod: Object, nodes: Sequence[Object], message: str, *, pinned: bool
) -> RootCause:
    reasons = message.partition("available: ")[2].partition(". preemption")[0]
    if not nodes and reasons:  # The user may lack the permission to list nodes.
        return RootCause(f"{name} fits no node: {reasons}", "Change what it names, or ask an administrator for nodes.")
    if not nodes:
        return RootCause(f"{name} has no node: the cluster has none", "Add a node.")
    reason_counts = [(int(count), text.rstrip(".")) for count, text in _COUNTED_REASON.findall(reasons)]
    if pinned:  # a pinned pod is meant to fail node affinity on all other nodes
        reason_counts = [
            entry for entry in reason_counts if "NodeAffinity" not in entry[1] and "affinity/selector" not in entry[1]
        ]
    if not reason_counts:
        return RootCause(f"{name} fits no node: {message}", COMPARE_ADVICE)
    total = len(nodes)
    matching = [node for node in nodes if (pod["spec"].get("nodeSelector") or {}).items() <= get_labels(node).items()]
    # Report why the nodes that match the nodeSelector reject the pod, not that the other nodes do not match.
    if matching and len(matching) < len(nodes):
        rest = [entry for entry in reason_counts if "affinity/selector" not in entry[1]]
        if rest and len(rest) < len(reason_counts):
            reason_counts, nodes = rest, matching
            # Taints are checked before the selector, so the counts can include nodes that do not match it.
            total = total if sum(number for number, _ in rest) > len(matching) else len(matching)
    reason_counts.sort(key=lambda entry: -entry[0])
    count, first = reason_counts[0]
    main_reason = _explain_filter_reason(name, pod, nodes, first)
    if len(reason_counts) == 1:
        return main_reason
    others = format_names(f"{_REASON_PREFIX.sub('', text)} ({number})" for number, text in reason_counts[1:])
    connector = "also" if sum(number for number, _ in reason_counts) > total else "the others:"
    return RootCause(f"{main_reason.sentence} ({count} of {total} nodes; {connector} {others})", main_reason.next)


def _explain_filter_reason(name: str, pod: Object, nodes: Sequence[Object], reason: str) -> RootCause:
    spec = pod["spec"]
    if reason.startswith("Insufficient "):
        return _explain_insufficient_resource(name, pod, nodes, reason.removeprefix("Insufficient "))
    if reason.startswith("Too many pods"):
        return RootCause(
            f"{name} fits no node: each runs as many pods as it may (status.allocatable.pods)", "Add a node."
        )
    if "taint" in reason:
        broken = [
            node
            for node in nodes
            if any(taint["key"].startswith(SYSTEM_TAINT_PREFIX) for taint in node["spec"].get("taints") or ())
        ]
        cause = explain_node(broken[0]) if len(broken) == len(nodes) else None
        if cause is not None:
            return RootCause(f"{name} fits no node: {cause.sentence}", cause.next)
        taints = format_names(
            format_taint(taint)
            for node in nodes
            for taint in node["spec"].get("taints") or ()
            if taint["effect"] != "PreferNoSchedule"
        )
        return RootCause(
            f"{name} does not tolerate the taints of the nodes: {taints}",
            "Add a toleration to spec.tolerations, or remove the taint: kubectl taint nodes NAME KEY-",
        )
    if "unschedulable" in reason:
        cordoned = format_names(node["metadata"]["name"] for node in nodes if node["spec"].get("unschedulable"))
        return RootCause(
            f"{name} fits no node: {cordoned} accept no pods (spec.unschedulable)", "kubectl uncordon NAME"
        )
    if "affinity/selector" in reason:
        selector = spec.get("nodeSelector")
        constraint = (
            f"spec.nodeSelector {format_labels(selector)}"
            if selector
            else f"spec.affinity.nodeAffinity{_format_node_affinity(pod)}"
        )
        return RootCause(
            f"{name} fits no node: none has the labels of {constraint}",
            "Correct the selector, or label a node: kubectl label node NAME KEY=VALUE",
        )
    if "host port" in reason or "free ports" in reason:
        ports = format_names(
            str(port["hostPort"])
            for container in spec["containers"]
            for port in container.get("ports") or ()
            if port.get("hostPort")
        )
        return RootCause(
            f"{name} fits no node: another pod uses its hostPort {ports} there",
            "Use a Service instead of hostPort, or add a node.",
        )
    text_by_reason = {
        "anti-affinity": "spec.affinity.podAntiAffinity keeps it away from pods that run there",
        "pod affinity": (
            f"spec.affinity.podAffinity wants it beside pods{_format_pod_affinity(pod)} that do not run there"
        ),
        "topology spread": _describe_spread_violation(spec, nodes),
        "volume node affinity": "its volume can be used on other nodes only",
        "PersistentVolume's node affinity": "its volume can be used on other nodes only",
    }
    for part, text in text_by_reason.items():
        if part in reason:
            return RootCause(f"{name} fits no node: {text}", "Add a node that fits, or relax the rule.")
    return RootCause(f"{name} fits no node: {reason}", COMPARE_ADVICE)


def _format_node_affinity(pod: Object) -> str:
    """The pod's required node affinity as text, such as `` zone In a,b``."""
    affinity = (pod["spec"].get("affinity") or {}).get("nodeAffinity") or {}
    terms = (affinity.get("requiredDuringSchedulingIgnoredDuringExecution") or {}).get("nodeSelectorTerms") or ()
    return " or".join(
        f" {rule['key']} {rule['operator']} {','.join(rule.get('values') or ())}".rstrip()
        for term in terms
        for rule in term.get("matchExpressions") or ()
    )


def _format_pod_affinity(pod: Object) -> str:
    affinity = (pod["spec"].get("affinity") or {}).get("podAffinity") or {}
    terms = affinity.get("requiredDuringSchedulingIgnoredDuringExecution") or ()
    labels = [format_labels((term.get("labelSelector") or {}).get("matchLabels") or {}) for term in terms]
    return f" with {format_names(filter(None, labels))}" if any(labels) else ""


def _describe_spread_violation(spec: Object, nodes: Sequence[Object]) -> str:
    for rule in spec.get("topologySpreadConstraints") or ():
        key = rule["topologyKey"]
        if not any(key in (node["metadata"].get("labels") or {}) for node in nodes):
            return f"spec.topologySpreadConstraints spreads by the label {key}, which no node has"
    return "spec.topologySpreadConstraints would be violated: maxSkew allows no more pods where there is room"


def _explain_insufficient_resource(name: str, pod: Object, nodes: Sequence[Object], resource: str) -> RootCause:
    requested_amount = sum_pod_request(pod, resource)
    capacities = [
        (Quantity.parse(amount), node["metadata"]["name"])
        for node in nodes
        if (amount := ((node.get("status") or {}).get("allocatable") or {}).get(resource)) is not None
    ]
    if not capacities:
        return RootCause(
            f"{name} asks for {resource}, which no node has",
            "Install the device plugin that offers it, or remove the request.",
        )
    largest, node = max(capacities, key=lambda capacity: capacity[0])
    if requested_amount > largest:
        return RootCause(
            f"{name} asks for {requested_amount} {resource} (resources.requests), "
            f"and the largest node, {node}, has {largest}",
            "Lower the request, or add a larger node.",
        )
    return RootCause(
        f"{name} asks for {requested_amount} {resource} (resources.requests), and no node has that much left",
        "Lower requests, scale something down, or add a node.",
    )


def sum_pod_request(pod: Object, resource: str) -> Quantity:
    """What the pod as a whole asks for, else the sum over its containers or the most of one init container."""
    pod_level = ((pod["spec"].get("resources") or {}).get("requests") or {}).get(resource)
    if pod_level is not None:
        return Quantity.parse(pod_level)

    def read_requests(containers: Sequence[Object]) -> list[Quantity]:
        return [
            Quantity.parse(((container.get("resources") or {}).get("requests") or {}).get(resource, 0))
            for container in containers
        ]

    init_containers = pod["spec"].get("initContainers") or ()
    sidecars = [container for container in init_containers if container.get("restartPolicy") == "Always"]
    return max(
        [
            sum(read_requests([*pod["spec"]["containers"], *sidecars]), Quantity.from_units(0)),
            *read_requests(init_containers),
        ]
    )

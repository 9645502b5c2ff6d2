"""Why no node takes a pod, from the scheduler's own message and the nodes."""

from __future__ import annotations

import re
from collections.abc import Sequence

from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.quantity import Quantity
from orchestrator.client.kinds import NODES, PERSISTENTVOLUMECLAIMS, PODS
from orchestrator.why.devices import why_no_devices
from orchestrator.why.node import why_node
from orchestrator.why.search import Reason, Search, get, items, lacks
from orchestrator.why.storage import claim_of, users_of, why_claim
from orchestrator.why.text import condition, labels, latest_event, listing, pairs, sentence, taint_text, title

COMPARE = "Compare the pod's spec with the nodes: kubectl describe nodes"
SYSTEM = "node.kubernetes.io/"
"""The key prefix of the taints that the control plane puts on failing nodes."""
_VERB = re.compile(r"^node\(s\) (had |were |didn't have )?")
_PART = re.compile(r"(\d+) (.+?)(?=, \d+ |$)")


def why_unscheduled(pod: Object) -> Search[Reason | None]:
    scheduled = condition(pod, "PodScheduled")
    if pod["spec"].get("nodeName") or (scheduled is not None and scheduled["status"] == "True"):
        return None
    name = title(PODS, pod)
    if scheduled is None:
        claim = (yield from _unbound_claim(pod)) or (yield from why_no_devices(pod))
        if claim is not None:
            return claim
        scheduler = pod["spec"].get("schedulerName", "default-scheduler")
        if scheduler != "default-scheduler":
            return Reason(
                f"{name} waits for a scheduler named {scheduler} (spec.schedulerName), and none has looked at it",
                f"Start {scheduler}, or remove spec.schedulerName.",
            )
        return Reason(
            f"{name} waits for the scheduler, which has not looked at it yet", "Check that the scheduler runs."
        )
    if scheduled.get("reason") == "SchedulingGated":
        gates = listing(gate["name"] for gate in pod["spec"].get("schedulingGates") or ())
        return Reason(
            f"{name} may not be scheduled yet: spec.schedulingGates has {gates}", "Its controller removes them."
        )
    claim = (yield from _unbound_claim(pod)) or (yield from why_no_devices(pod))
    if claim is not None:
        return claim
    nodes = yield from items(NODES)
    only = _pinned(pod)
    chosen = [node for node in nodes if node["metadata"]["name"] in only] if only else nodes
    return _refused(name, pod, chosen or nodes, sentence(scheduled.get("message", "")), pinned=bool(only))


def _pinned(pod: Object) -> set[str]:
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


def _unbound_claim(pod: Object) -> Search[Reason | None]:
    """The reason of the first claim of the pod that is missing or not bound."""
    namespace = pod["metadata"]["namespace"]
    for volume in pod["spec"].get("volumes") or ():
        name = claim_of(pod, volume)
        claim = (yield from get(PERSISTENTVOLUMECLAIMS, name, namespace)) if name else None
        found: Reason | None
        if claim is not None and "ephemeral" in volume and not _owns(pod, claim):
            found = Reason(
                f"{title(PODS, pod)} needs a new persistentvolumeclaim/{name} for its ephemeral volume "
                f"{volume['name']}, and a claim of that name exists",
                "Delete that claim, or give the pod or the volume another name.",
            )
        elif claim is not None:
            found = yield from _unusable(pod, claim)
        elif name and (yield from lacks(PERSISTENTVOLUMECLAIMS, name, namespace)):
            refused = yield from latest_event(pod, "FailedBinding")
            detail = "" if refused is None else f": {sentence(refused.get('message', ''))}"
            found = Reason(
                f"{title(PODS, pod)} needs persistentvolumeclaim/{name}, which does not exist{detail}",
                f"Create the claim in {namespace}, or correct spec.volumes[{volume['name']}].",
            )
        else:
            continue
        if found is not None:
            return found
    return None


def _owns(pod: Object, claim: Object) -> bool:
    return any(one["uid"] == pod["metadata"]["uid"] for one in claim["metadata"].get("ownerReferences") or ())


def _unusable(pod: Object, claim: Object) -> Search[Reason | None]:
    needs = f"{title(PODS, pod)} needs {title(PERSISTENTVOLUMECLAIMS, claim)}"
    if claim["metadata"].get("deletionTimestamp"):
        return Reason(f"{needs}, which is being deleted", "Wait until it is gone, and create the claim again.")
    if "ReadWriteOncePod" in (claim["spec"].get("accessModes") or ()):
        users = [one for one in (yield from users_of(claim)) if one["spec"].get("nodeName")]
        if users:
            return Reason(
                f"{needs}, which {title(PODS, users[0])} uses and only one pod may (accessModes ReadWriteOncePod)",
                f"Wait until {title(PODS, users[0])} is gone, or give each pod a claim of its own.",
            )
    return (yield from why_claim(claim, used=True))


def _refused(name: str, pod: Object, nodes: Sequence[Object], message: str, *, pinned: bool) -> Reason:
    reasons = message.partition("available: ")[2].partition(". preemption")[0]
    if not nodes and reasons:  # The user may lack the permission to list nodes.
        return Reason(f"{name} fits no node: {reasons}", "Change what it names, or ask an administrator for nodes.")
    if not nodes:
        return Reason(f"{name} has no node: the cluster has none", "Add a node.")
    counted = [(int(count), text.rstrip(".")) for count, text in _PART.findall(reasons)]
    if pinned:  # a pinned pod is meant to fail node affinity on all other nodes
        counted = [one for one in counted if "NodeAffinity" not in one[1] and "affinity/selector" not in one[1]]
    if not counted:
        return Reason(f"{name} fits no node: {message}", COMPARE)
    total = len(nodes)
    matching = [node for node in nodes if (pod["spec"].get("nodeSelector") or {}).items() <= labels(node).items()]
    # Report why the nodes that match the nodeSelector reject the pod, not that the other nodes do not match.
    if matching and len(matching) < len(nodes):
        rest = [one for one in counted if "affinity/selector" not in one[1]]
        if rest and len(rest) < len(counted):
            counted, nodes = rest, matching
            # Taints are checked before the selector, so the counts can include nodes that do not match it.
            total = total if sum(number for number, _ in rest) > len(matching) else len(matching)
    counted.sort(key=lambda one: -one[0])
    count, first = counted[0]
    found = _explained(name, pod, nodes, first)
    if len(counted) == 1:
        return found
    others = listing(f"{_VERB.sub('', text)} ({number})" for number, text in counted[1:])
    word = "also" if sum(number for number, _ in counted) > total else "the others:"
    return Reason(f"{found.sentence} ({count} of {total} nodes; {word} {others})", found.next)


def _explained(name: str, pod: Object, nodes: Sequence[Object], reason: str) -> Reason:
    spec = pod["spec"]
    if reason.startswith("Insufficient "):
        return _room(name, pod, nodes, reason.removeprefix("Insufficient "))
    if reason.startswith("Too many pods"):
        return Reason(f"{name} fits no node: each runs as many pods as it may (status.allocatable.pods)", "Add a node.")
    if "taint" in reason:
        broken = [
            node for node in nodes if any(taint["key"].startswith(SYSTEM) for taint in node["spec"].get("taints") or ())
        ]
        cause = why_node(broken[0]) if len(broken) == len(nodes) else None
        if cause is not None:
            return Reason(f"{name} fits no node: {cause.sentence}", cause.next)
        taints = listing(
            taint_text(taint)
            for node in nodes
            for taint in node["spec"].get("taints") or ()
            if taint["effect"] != "PreferNoSchedule"
        )
        return Reason(
            f"{name} does not tolerate the taints of the nodes: {taints}",
            "Add a toleration to spec.tolerations, or remove the taint: kubectl taint nodes NAME KEY-",
        )
    if "unschedulable" in reason:
        cordoned = listing(node["metadata"]["name"] for node in nodes if node["spec"].get("unschedulable"))
        return Reason(f"{name} fits no node: {cordoned} accept no pods (spec.unschedulable)", "kubectl uncordon NAME")
    if "affinity/selector" in reason:
        selector = spec.get("nodeSelector")
        wanted = f"spec.nodeSelector {pairs(selector)}" if selector else f"spec.affinity.nodeAffinity{_wished(pod)}"
        return Reason(
            f"{name} fits no node: none has the labels of {wanted}",
            "Correct the selector, or label a node: kubectl label node NAME KEY=VALUE",
        )
    if "host port" in reason or "free ports" in reason:
        ports = listing(
            str(port["hostPort"])
            for container in spec["containers"]
            for port in container.get("ports") or ()
            if port.get("hostPort")
        )
        return Reason(
            f"{name} fits no node: another pod uses its hostPort {ports} there",
            "Use a Service instead of hostPort, or add a node.",
        )
    where = {
        "anti-affinity": "spec.affinity.podAntiAffinity keeps it away from pods that run there",
        "pod affinity": f"spec.affinity.podAffinity wants it beside pods{_companions(pod)} that do not run there",
        "topology spread": _spread(spec, nodes),
        "volume node affinity": "its volume can be used on other nodes only",
        "PersistentVolume's node affinity": "its volume can be used on other nodes only",
    }
    for part, text in where.items():
        if part in reason:
            return Reason(f"{name} fits no node: {text}", "Add a node that fits, or relax the rule.")
    return Reason(f"{name} fits no node: {reason}", COMPARE)


def _wished(pod: Object) -> str:
    """The pod's required node affinity as text, such as `` zone In a,b``."""
    affinity = (pod["spec"].get("affinity") or {}).get("nodeAffinity") or {}
    terms = (affinity.get("requiredDuringSchedulingIgnoredDuringExecution") or {}).get("nodeSelectorTerms") or ()
    return " or".join(
        f" {rule['key']} {rule['operator']} {','.join(rule.get('values') or ())}".rstrip()
        for term in terms
        for rule in term.get("matchExpressions") or ()
    )


def _companions(pod: Object) -> str:
    affinity = (pod["spec"].get("affinity") or {}).get("podAffinity") or {}
    terms = affinity.get("requiredDuringSchedulingIgnoredDuringExecution") or ()
    labels = [pairs((term.get("labelSelector") or {}).get("matchLabels") or {}) for term in terms]
    return f" with {listing(filter(None, labels))}" if any(labels) else ""


def _spread(spec: Object, nodes: Sequence[Object]) -> str:
    for rule in spec.get("topologySpreadConstraints") or ():
        key = rule["topologyKey"]
        if not any(key in (node["metadata"].get("labels") or {}) for node in nodes):
            return f"spec.topologySpreadConstraints spreads by the label {key}, which no node has"
    return "spec.topologySpreadConstraints would be violated: maxSkew allows no more pods where there is room"


def _room(name: str, pod: Object, nodes: Sequence[Object], resource: str) -> Reason:
    asked = requested(pod, resource)
    rooms = [
        (Quantity.parse(amount), node["metadata"]["name"])
        for node in nodes
        if (amount := ((node.get("status") or {}).get("allocatable") or {}).get(resource)) is not None
    ]
    if not rooms:
        return Reason(
            f"{name} asks for {resource}, which no node has",
            "Install the device plugin that offers it, or remove the request.",
        )
    largest, node = max(rooms, key=lambda one: one[0])
    if asked > largest:
        return Reason(
            f"{name} asks for {asked} {resource} (resources.requests), and the largest node, {node}, has {largest}",
            "Lower the request, or add a larger node.",
        )
    return Reason(
        f"{name} asks for {asked} {resource} (resources.requests), and no node has that much left",
        "Lower requests, scale something down, or add a node.",
    )


def requested(pod: Object, resource: str) -> Quantity:
    """What the pod as a whole asks for, else the sum over its containers or the most of one init container."""
    whole = ((pod["spec"].get("resources") or {}).get("requests") or {}).get(resource)
    if whole is not None:
        return Quantity.parse(whole)

    def largest(containers: Sequence[Object]) -> list[Quantity]:
        return [
            Quantity.parse(((one.get("resources") or {}).get("requests") or {}).get(resource, 0)) for one in containers
        ]

    first = pod["spec"].get("initContainers") or ()
    sidecars = [one for one in first if one.get("restartPolicy") == "Always"]
    return max([sum(largest([*pod["spec"]["containers"], *sidecars]), Quantity.of(0)), *largest(first)])

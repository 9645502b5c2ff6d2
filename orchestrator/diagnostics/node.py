"""Why a node is not ready, or takes no pods."""

from collections.abc import Iterable

from orchestrator.api.reason import format_names
from orchestrator.apimachinery.encoded import Object
from orchestrator.client.kinds import EVENTS, NODES
from orchestrator.client.recorder import MAX_MESSAGE_CHARACTERS
from orchestrator.client.reporters import CORRECTED_PREFIX, STATIC_POD_CORRECTED
from orchestrator.diagnostics.search import RootCause, Search, State, get_object, list_objects
from orchestrator.diagnostics.text import (
    WARNINGS_ONLY,
    event_timestamp,
    find_condition,
    format_taint,
    is_condition_true,
    is_newer,
    object_title,
    to_clause,
)

STATIC_POD_REASONS = ("InvalidStaticPod", "FailedMirrorPod")
CONTROL_PLANE_TAINT = "node-role.kubernetes.io/control-plane"
NO_NODES_ADVICE = "Stop the cluster, and start it again with the options --keep-options --nodes 1."
MACHINE_REMEDY = "Check the machine, its network and its kubelet."
# A simulated node has no machine, network, registry or programs to repair.
BEHAVIOUR_REMEDY = "The runtime is simulated, so the container's Behaviour decides this; no real program runs."
PULL_REMEDY = "The runtime is simulated, so a Behaviour or a fault decides this; no registry is asked."
NODE_REMEDY = "The node is simulated: end the fault that has cut it off, or revive it."
NETWORK_REMEDY = "The simulated runtime has no network. To test the policy, use the runtime docker, cri or process."
PRESSURE_RESOURCES = {"MemoryPressure": "memory", "DiskPressure": "disk space", "PIDPressure": "process ids"}


def explain_static_pods(node: Object) -> Search[RootCause | None]:
    """The newest event about a static pod that the node ignored or could not show. Events are kept for an hour."""
    field_selector = f"{WARNINGS_ONLY},involvedObject.uid={node['metadata']['name']}"  # as a kubelet names its node
    events = yield from list_objects(EVENTS, "default", fields=field_selector)
    if not (warnings := [event for event in events if event.get("reason") in STATIC_POD_REASONS]):
        return None
    field_selector = f"involvedObject.uid={node['metadata']['name']},reason={STATIC_POD_CORRECTED}"
    ends = yield from list_objects(EVENTS, "default", fields=field_selector)
    event = max((event for event in warnings if not _is_corrected(event, ends)), key=event_timestamp, default=None)
    if event is None:
        return None
    return RootCause(
        f"{object_title(NODES, node)} works, but reported a problem with a static pod at {event_timestamp(event)}: "
        f"{to_clause(event.get('message', ''))}",
        "Correct the manifest, unless that is done; the node reads it again by itself.",
    )


def _is_corrected(warning: Object, ends: Iterable[Object]) -> bool:
    message = f"{CORRECTED_PREFIX}{warning.get('message', '')}"[:MAX_MESSAGE_CHARACTERS]
    return any(end.get("message") == message and is_newer(end, warning) for end in ends)


def explain_node(node: Object) -> RootCause | None:
    name, ready = object_title(NODES, node), find_condition(node, "Ready")
    if ready is None:
        return RootCause(f"{name} has never reported: no kubelet runs for it", "Start the node, or delete the object.")
    if ready["status"] == "Unknown":
        since = ready.get("lastTransitionTime", "")
        return RootCause(
            f"{name} has not been heard from since {since}: {to_clause(ready.get('message', ''))}",
            f"{NODE_REMEDY if is_simulated(node) else MACHINE_REMEDY} Its pods move elsewhere after five minutes.",
        )
    if ready["status"] != "True":
        return RootCause(f"{name} is not ready: {to_clause(ready.get('message', ''))}", "Repair what it names there.")
    for type, resource in PRESSURE_RESOURCES.items():
        if is_condition_true(node, type):
            return RootCause(
                f"{name} runs out of {resource} ({type}), so it evicts pods and takes no new ones", f"Free {resource}."
            )
    if is_condition_true(node, "NetworkUnavailable"):
        return RootCause(f"{name} takes no new pods: it has no network (NetworkUnavailable)", "Repair its network.")
    if node["spec"].get("unschedulable"):
        return RootCause(
            f"{name} takes no new pods: it is cordoned (spec.unschedulable)",
            f"kubectl uncordon {node['metadata']['name']}",
            state=State.INTENDED,
        )
    taints = [taint for taint in node["spec"].get("taints") or () if taint["effect"] != "PreferNoSchedule"]
    if taints:
        return RootCause(
            f"{name} takes only pods that tolerate {format_names(map(format_taint, taints))} (spec.taints)",
            f"Add a toleration to these pods, or: kubectl taint nodes {node['metadata']['name']} {taints[0]['key']}-",
            state=State.INTENDED,
        )
    return None


def has_only_control_plane_taint(node: Object) -> bool:
    """Whether nothing keeps pods off the node but the taint that kubeadm and kind give to the control plane."""
    keys = {taint["key"] for taint in node["spec"].get("taints") or ()}
    return keys == {CONTROL_PLANE_TAINT} and not node["spec"].get("unschedulable")


def is_simulated(node: Object | None) -> bool:
    details = ((node or {}).get("status") or {}).get("nodeInfo") or {}
    return str(details.get("containerRuntimeVersion")).startswith("simulated:")


def choose_remedy(pod: Object, real_remedy: str, simulated_remedy: str) -> Search[str]:
    """The remedy that fits the runtime of the pod's node."""
    name = pod["spec"].get("nodeName")
    return simulated_remedy if name and is_simulated((yield from get_object(NODES, name))) else real_remedy

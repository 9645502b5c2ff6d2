"""Why a node is not ready, or takes no pods."""

from __future__ import annotations

from orchestrator.apimachinery.encoded import Object
from orchestrator.client.kinds import EVENTS, NODES
from orchestrator.why.search import Reason, Search, items
from orchestrator.why.text import condition, is_true, last_seen, listing, sentence, taint_text, title

STATIC = ("InvalidStaticPod", "FailedMirrorPod")
PRESSURE = {"MemoryPressure": "memory", "DiskPressure": "disk space", "PIDPressure": "process ids"}


def why_static_pods(node: Object) -> Search[Reason | None]:
    """The newest event about a static pod that the node ignored or could not show. Events are kept for an hour."""
    about = f"involvedObject.kind=Node,involvedObject.name={node['metadata']['name']}"
    events = yield from items(EVENTS, "default", fields=about)
    event = max((one for one in events if one.get("reason") in STATIC), key=last_seen, default=None)
    if event is None:
        return None
    return Reason(
        f"{title(NODES, node)} works, but reported a problem with a static pod at {last_seen(event)}: "
        f"{sentence(event.get('message', ''))}",
        "Correct the manifest, unless that is done; the node reads it again by itself.",
    )


def why_node(node: Object) -> Reason | None:
    name, ready = title(NODES, node), condition(node, "Ready")
    if ready is None:
        return Reason(f"{name} has never reported: no kubelet runs for it", "Start the node, or delete the object.")
    if ready["status"] == "Unknown":
        since = ready.get("lastTransitionTime", "")
        return Reason(
            f"{name} has not been heard from since {since}: {sentence(ready.get('message', ''))}",
            "Check the machine, its network and its kubelet. Its pods move elsewhere after five minutes.",
        )
    if ready["status"] != "True":
        return Reason(f"{name} is not ready: {sentence(ready.get('message', ''))}", "Repair what it names there.")
    for type, what in PRESSURE.items():
        if is_true(node, type):
            return Reason(
                f"{name} runs out of {what} ({type}), so it evicts pods and takes no new ones", f"Free {what}."
            )
    if node["spec"].get("unschedulable"):
        return Reason(
            f"{name} takes no new pods: it is cordoned (spec.unschedulable)",
            f"kubectl uncordon {node['metadata']['name']}",
        )
    taints = [taint for taint in node["spec"].get("taints") or () if taint["effect"] != "PreferNoSchedule"]
    if taints:
        return Reason(
            f"{name} takes only pods that tolerate {listing(map(taint_text, taints))} (spec.taints)",
            f"Add a toleration to these pods, or: kubectl taint nodes {node['metadata']['name']} {taints[0]['key']}-",
        )
    return None

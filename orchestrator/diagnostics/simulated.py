"""Advice for simulated nodes, which have no machine, network, registry or programs to repair."""

from __future__ import annotations

from orchestrator.apimachinery.encoded import Object
from orchestrator.client.kinds import NODES
from orchestrator.diagnostics.search import Search, get_object

BEHAVIOUR_REMEDY = "The runtime is simulated, so the container's Behaviour decides this; no real program runs."
PULL_REMEDY = "The runtime is simulated, so a Behaviour or a fault decides this; no registry is asked."
NODE_REMEDY = "The node is simulated: end the fault that has cut it off, or revive it."
NETWORK_REMEDY = "The simulated runtime has no network. To test the policy, use the runtime docker, cri or process."


def is_simulated(node: Object | None) -> bool:
    details = ((node or {}).get("status") or {}).get("nodeInfo") or {}
    return str(details.get("containerRuntimeVersion")).startswith("simulated:")


def choose_remedy(pod: Object, real_remedy: str, simulated_remedy: str) -> Search[str]:
    """The remedy that fits the runtime of the pod's node."""
    name = pod["spec"].get("nodeName")
    return simulated_remedy if name and is_simulated((yield from get_object(NODES, name))) else real_remedy

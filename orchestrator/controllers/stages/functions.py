"""The functions that KWOK adds to templates."""

import json
from collections.abc import Callable, Mapping
from typing import Any

import yaml

from orchestrator.apimachinery.timestamps import rfc3339
from orchestrator.client.cache import Cache
from orchestrator.version import __version__

TemplateFunctions = Mapping[str, Callable[..., Any]]
NODE_CONDITIONS = [
    {"type": condition_type, "status": status, "reason": reason, "message": message}
    for condition_type, status, reason, message in (
        ("Ready", "True", "KubeletReady", "kubelet is posting ready status"),
        ("MemoryPressure", "False", "KubeletHasSufficientMemory", "kubelet has sufficient memory available"),
        ("DiskPressure", "False", "KubeletHasNoDiskPressure", "kubelet has no disk pressure"),
        ("PIDPressure", "False", "KubeletHasSufficientPID", "kubelet has sufficient PID available"),
        ("NetworkUnavailable", "False", "RouteCreated", "RouteController created a route"),
    )
]
KUBELET_PORT = 10250
LOOPBACK = "127.0.0.1"
"""The address of a simulated node, before its kubelet has written it."""


def build_template_functions(
    now: Callable[[], float], nodes: Cache, pods: Cache, address: Callable[[], str], node: Callable[[], str]
) -> TemplateFunctions:
    """Build the template functions. ``address`` returns a free address for a pod, and ``node`` the name of the node of
    the object that changes."""
    start_time = rfc3339(now())

    def get_node_addresses(name: str) -> list[str]:
        node = nodes.get_key(name)
        listed = node.status.get("addresses") or () if node is not None else ()
        return [entry["address"] for entry in listed if entry.get("type") == "InternalIP"] or [LOOPBACK]

    def get_pod_addresses(node: str, host: bool, uid: str, name: str, namespace: str) -> list[str]:
        """The pod's IP addresses: the node's if ``host`` is set, else its current address or a new one."""
        if host:
            return get_node_addresses(node)
        pod = pods.get_key(f"{namespace}/{name}")
        current_ip = pod.status.get("podIP") if pod is not None and pod.uid == uid else None
        return [current_ip or address()]

    return {
        "Now": lambda: rfc3339(now()),
        "StartTime": lambda: start_time,
        "Version": lambda: __version__,
        "Quote": _quote_as_json,
        "YAML": _format_yaml,
        "NodeConditions": lambda: NODE_CONDITIONS,
        "NodeName": node,
        "NodeIP": lambda: get_node_addresses(node())[0],
        "NodeIPWith": lambda name: get_node_addresses(name)[0],
        "NodeIPsWith": get_node_addresses,
        "PodIP": address,
        "PodIPWith": lambda *args: get_pod_addresses(*args)[0],
        "PodIPsWith": get_pod_addresses,
        "NodePort": lambda: KUBELET_PORT,
    }


def _quote_as_json(value: Any) -> str:
    encoded = json.dumps(value, ensure_ascii=False, separators=(",", ":"))
    return encoded if isinstance(value, str) else json.dumps(encoded, ensure_ascii=False)


def _format_yaml(value: Any, indent: int = 0) -> str:
    dumped: str = yaml.safe_dump(value, default_flow_style=False)
    return ("\n" + dumped).replace("\n", "\n" + "  " * indent) if indent > 0 else dumped

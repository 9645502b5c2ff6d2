"""The functions that KWOK adds to templates."""

from __future__ import annotations

import json
from collections.abc import Callable, Mapping
from typing import Any

import yaml

from orchestrator.apimachinery.timestamps import rfc3339
from orchestrator.client.cache import Cache
from orchestrator.version import __version__

Functions = Mapping[str, Callable[..., Any]]
CONDITIONS = [
    {"type": type, "status": status, "reason": reason, "message": message}
    for type, status, reason, message in (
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


def functions(
    now: Callable[[], float], nodes: Cache, pods: Cache, address: Callable[[], str], node: Callable[[], str]
) -> Functions:
    """``address`` returns a free address for a pod, ``node`` the name of the node of the object that changes."""
    began = rfc3339(now())

    def node_addresses(name: str) -> list[str]:
        node = nodes.get_key(name)
        listed = node.status.get("addresses") or () if node is not None else ()
        return [one["address"] for one in listed if one.get("type") == "InternalIP"] or [LOOPBACK]

    def pod_addresses(node: str, host: bool, uid: str, name: str, namespace: str) -> list[str]:
        """The pod's IP addresses: the node's if ``host`` is set, else its current address or a new one."""
        if host:
            return node_addresses(node)
        pod = pods.get_key(f"{namespace}/{name}")
        held = pod.status.get("podIP") if pod is not None and pod.uid == uid else None
        return [held or address()]

    return {
        "Now": lambda: rfc3339(now()),
        "StartTime": lambda: began,
        "Version": lambda: __version__,
        "Quote": _quote,
        "YAML": _yaml,
        "NodeConditions": lambda: CONDITIONS,
        "NodeName": node,
        "NodeIP": lambda: node_addresses(node())[0],
        "NodeIPWith": lambda name: node_addresses(name)[0],
        "NodeIPsWith": node_addresses,
        "PodIP": address,
        "PodIPWith": lambda *about: pod_addresses(*about)[0],
        "PodIPsWith": pod_addresses,
        "NodePort": lambda: KUBELET_PORT,
    }


def _quote(value: Any) -> str:
    made = json.dumps(value, ensure_ascii=False, separators=(",", ":"))
    return made if isinstance(value, str) else json.dumps(made, ensure_ascii=False)


def _yaml(value: Any, indent: int = 0) -> str:
    made: str = yaml.safe_dump(value, default_flow_style=False)
    return ("\n" + made).replace("\n", "\n" + "  " * indent) if indent > 0 else made

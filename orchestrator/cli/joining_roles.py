"""The permissions of nodes on other machines, which ``podium token create`` adds to a cluster. Pure."""

from __future__ import annotations

from typing import Any

from orchestrator.client.joining import JOINING

Object = dict[str, Any]
RBAC = "rbac.authorization.k8s.io"
PATH = f"/apis/{RBAC}/v1"
REQUESTS = "system:certificates.k8s.io:certificatesigningrequests"
NODES = "system:nodes"
READ = ["get", "list", "watch"]
NETWORK = (
    ("", ["services", "nodes", "namespaces", "pods"]),
    ("discovery.k8s.io", ["endpointslices"]),
    ("networking.k8s.io", ["networkpolicies"]),
)
"""The resources that a node watches for its network: to proxy Services, route to nodes and enforce NetworkPolicies."""
BINDINGS = (
    ("podium:joining-nodes", "system:node-bootstrapper", JOINING),
    ("podium:joining-nodes-approved", f"{REQUESTS}:nodeclient", JOINING),
    ("podium:joining-nodes-names", "podium:node-names", JOINING),
    ("podium:node-certificates-renewed", f"{REQUESTS}:selfnodeclient", NODES),
    ("podium:node-network", "podium:node-network", NODES),
)
"""Name, role and group of each binding."""


def needed_objects() -> list[tuple[str, Object]]:
    """The RBAC objects that joining nodes need, each with the API path at which it is created."""
    network = [{"apiGroups": [group], "resources": kinds, "verbs": READ} for group, kinds in NETWORK]
    names = [{"apiGroups": [""], "resources": ["nodes"], "verbs": ["get"]}]
    made = _role("podium:node-names", names), _role("podium:node-network", network)
    roles = [(f"{PATH}/clusterroles", role) for role in made]
    return [*roles, *((f"{PATH}/clusterrolebindings", _binding(*one)) for one in BINDINGS)]


def _role(name: str, rules: list[Object]) -> Object:
    return {"apiVersion": f"{RBAC}/v1", "kind": "ClusterRole", "metadata": {"name": name}, "rules": rules}


def _binding(name: str, role: str, group: str) -> Object:
    return {
        "apiVersion": f"{RBAC}/v1",
        "kind": "ClusterRoleBinding",
        "metadata": {"name": name},
        "roleRef": {"apiGroup": RBAC, "kind": "ClusterRole", "name": role},
        "subjects": [{"apiGroup": RBAC, "kind": "Group", "name": group}],
    }

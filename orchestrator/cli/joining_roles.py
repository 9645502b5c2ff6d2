"""The permissions of nodes on other machines, which ``podium token create`` adds to a cluster. Pure."""

from typing import Any

from orchestrator.client.nodes.joining import CONTROL_PLANE_GROUP, JOINING_GROUP, MEMBERS_PATH

Object = dict[str, Any]
RBAC = "rbac.authorization.k8s.io"
RBAC_PATH = f"/apis/{RBAC}/v1"
CSR_ROLE_PREFIX = "system:certificates.k8s.io:certificatesigningrequests"
NODES_GROUP = "system:nodes"
READ_VERBS = ["get", "list", "watch"]
NETWORK_RESOURCES = (
    ("", ["services", "nodes", "namespaces", "pods"]),
    ("discovery.k8s.io", ["endpointslices"]),
    ("networking.k8s.io", ["networkpolicies"]),
)
"""The resources that a node watches for its network: to proxy Services, route to nodes and enforce NetworkPolicies."""
BINDINGS = (
    ("podium:joining-nodes", "system:node-bootstrapper", JOINING_GROUP),
    ("podium:joining-nodes-approved", f"{CSR_ROLE_PREFIX}:nodeclient", JOINING_GROUP),
    ("podium:joining-nodes-names", "podium:node-names", JOINING_GROUP),
    ("podium:node-certificates-renewed", f"{CSR_ROLE_PREFIX}:selfnodeclient", NODES_GROUP),
    ("podium:node-network", "podium:node-network", NODES_GROUP),
)
"""Name, role and group of each binding."""


def build_joining_rbac_objects() -> list[tuple[str, Object]]:
    """The RBAC objects that joining nodes need, each with the API path at which it is created."""
    network = [{"apiGroups": [group], "resources": kinds, "verbs": READ_VERBS} for group, kinds in NETWORK_RESOURCES]
    names = [{"apiGroups": [""], "resources": ["nodes"], "verbs": ["get"]}]
    cluster_roles = _build_cluster_role("podium:node-names", names), _build_cluster_role("podium:node-network", network)
    roles = [(f"{RBAC_PATH}/clusterroles", role) for role in cluster_roles]
    return [*roles, *((f"{RBAC_PATH}/clusterrolebindings", _build_role_binding(*binding)) for binding in BINDINGS)]


def build_member_rbac_objects() -> list[tuple[str, Object]]:
    """The RBAC objects that let the holders of a control plane token become members."""
    name = "podium:joining-members"
    return [
        (
            f"{RBAC_PATH}/clusterroles",
            _build_cluster_role(name, [{"nonResourceURLs": [MEMBERS_PATH], "verbs": ["post"]}]),
        ),
        (f"{RBAC_PATH}/clusterrolebindings", _build_role_binding(name, name, CONTROL_PLANE_GROUP)),
    ]


def _build_cluster_role(name: str, rules: list[Object]) -> Object:
    return {"apiVersion": f"{RBAC}/v1", "kind": "ClusterRole", "metadata": {"name": name}, "rules": rules}


def _build_role_binding(name: str, role: str, group: str) -> Object:
    return {
        "apiVersion": f"{RBAC}/v1",
        "kind": "ClusterRoleBinding",
        "metadata": {"name": name},
        "roleRef": {"apiGroup": RBAC, "kind": "ClusterRole", "name": role},
        "subjects": [{"apiGroup": RBAC, "kind": "Group", "name": group}],
    }

"""Gives permissions to the user ``bob``."""

from orchestrator.api.schema import load_schema
from orchestrator.client.protocol import Identity

RBAC = "rbac.authorization.k8s.io"
BOB = Identity("bob", ("system:authenticated",))


def build_binding(role, namespace="", user="bob"):
    """Bind a ClusterRole in ``namespace``, or in the whole cluster."""
    return {
        "apiVersion": f"{RBAC}/v1",
        "kind": "RoleBinding" if namespace else "ClusterRoleBinding",
        "metadata": {"name": f"{user}-{role}"} | ({"namespace": namespace} if namespace else {}),
        "roleRef": {"apiGroup": RBAC, "kind": "ClusterRole", "name": role},
        "subjects": [{"apiGroup": RBAC, "kind": "User", "name": user}],
    }


def build_cluster_role(name, verbs, resources=("*",), names=()):
    rule = {"apiGroups": ["*"], "verbs": verbs, "resources": list(resources), "resourceNames": list(names)}
    return {"apiVersion": f"{RBAC}/v1", "kind": "ClusterRole", "metadata": {"name": name}, "rules": [rule]}


def build_role_without(resource, custom_resources=()):
    """The ClusterRole ``no-RESOURCE``, which allows everything except with that resource."""
    resources = {entry.plural for entry in load_schema().resources} | {*custom_resources}
    return build_cluster_role(f"no-{resource}", ["*"], [*sorted(resources - {resource}), "pods/log", "*/scale"])

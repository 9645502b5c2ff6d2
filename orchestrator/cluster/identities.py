"""The user identities with which components call the API server. RBAC authorizes them like any other user."""

from orchestrator.client.protocol import Identity

AUTHENTICATED = "system:authenticated"
NODE_GROUPS = ("system:nodes", AUTHENTICATED)
NO_EXTRA: dict[str, list[str]] = {}
"""The empty ``extra`` of an identity. All nodes share it, so it must not be modified."""
ADMIN_IDENTITY = Identity("system:admin", ("system:masters", AUTHENTICATED))


def build_component_identity(user: str) -> Identity:
    """The identity of a control plane component. A service account also gets the service account groups."""
    if user.startswith("system:serviceaccount:"):
        namespace = user.split(":")[2]
        return Identity(user, ("system:serviceaccounts", f"system:serviceaccounts:{namespace}", AUTHENTICATED))
    return Identity(user, (AUTHENTICATED,))


def build_node_identity(name: str) -> Identity:
    """The identity of a node's kubelet."""
    return Identity(f"system:node:{name}", NODE_GROUPS, "", NO_EXTRA)

"""The callers of the comparison, and the roles and bindings that give them their permissions."""

from collections.abc import Iterator
from pathlib import Path
from typing import NamedTuple

from tests.oracle.access.samples import NAMESPACE, SAMPLE, SAMPLE_NAMES
from tests.oracle.record import TOKEN

RBAC = "/apis/rbac.authorization.k8s.io/v1"
VERBS = ("get", "list", "watch", "create", "update", "patch", "delete", "deletecollection")
OWNER = "wildcard in one namespace"
MAX_CALLERS = 200


class Caller(NamedTuple):
    name: str
    token: str
    role: str = ""
    """The bound ClusterRole, which is created if there is a ``rule``."""
    rule: dict | None = None
    namespace: str = ""
    """The namespace of the RoleBinding; empty for a ClusterRoleBinding."""


def list_callers(default_roles: list[str]) -> list[Caller]:
    everything = {"apiGroups": ["*"], "resources": ["*"], "verbs": ["*"]}
    by_name = everything | {"resourceNames": SAMPLE_NAMES}
    grants = [
        *((f"only {verb}", f"only-{verb}", everything | {"verbs": [verb]}, "") for verb in VERBS),
        (OWNER, "cluster-admin", None, NAMESPACE),
        ("resourceNames", "by-name", by_name, ""),
        ("resourceNames in one namespace", "by-name", None, NAMESPACE),
        ("an empty resource name", "empty-name", everything | {"resourceNames": [""]}, ""),
        *((f"{role} in one namespace", role, None, NAMESPACE) for role in ("admin", "edit", "view")),
        ("no role", "", None, ""),
        *((role, role, None, "") for role in default_roles),
    ]
    assert len(grants) <= MAX_CALLERS
    users = [Caller(name, f"user-{number}", *grant) for number, (name, *grant) in enumerate(grants)]
    return [Caller("anonymous", ""), Caller("own node", "own-node"), Caller("other node", "other-node"), *users]


def write_token_file(directory: Path) -> str:
    """Write the file for ``--token-auth-file``. The token of a user is the user's name."""
    rows = [
        f"{TOKEN},admin,admin,system:masters",
        f"own-node,system:node:{SAMPLE},own-node,system:nodes",
        "other-node,system:node:second,other-node,system:nodes",
        *(f"user-{number},user-{number},{number}" for number in range(MAX_CALLERS)),
    ]
    path = directory / "callers.csv"
    path.write_text("\n".join(rows) + "\n")
    return str(path)


def iter_rbac_objects(callers: list[Caller]) -> Iterator[tuple[str, dict]]:
    """The roles and bindings to create, each with the path of its collection."""
    for caller in callers:
        if caller.rule is not None:
            yield f"{RBAC}/clusterroles", {"metadata": {"name": caller.role}, "rules": [caller.rule]}
        if caller.role:
            collection = f"namespaces/{caller.namespace}/rolebindings" if caller.namespace else "clusterrolebindings"
            binding = {
                "metadata": {"name": caller.token},
                "roleRef": {"kind": "ClusterRole", "name": caller.role},
                "subjects": [{"kind": "User", "name": caller.token}],
            }
            yield f"{RBAC}/{collection}", binding

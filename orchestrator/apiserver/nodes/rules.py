"""The node authorizer: what a kubelet may ask for, by the kind of object.

Where only the written object shows whether a write concerns the node, the write is allowed here, and ``restriction``
looks at the object.
"""

from __future__ import annotations

from collections.abc import Callable
from functools import lru_cache

from orchestrator.apimachinery.quoting import quote
from orchestrator.apiserver.bootstrap.roles import NODE, rule
from orchestrator.apiserver.keys import object_key
from orchestrator.apiserver.nodes.relations import Relations
from orchestrator.apiserver.rbac import Attributes, Rule

NODE_RULES = tuple(Rule.of(rule(row)) for row in NODE)
MAX_DECISIONS = 4096
"""The cache size of ``any_node_may``, which has one entry per verb, resource and subresource."""
READS = ("get", "list", "watch")
LEASES = "kube-node-lease"

Decision = str | None
"""The node authorizer's decision: None allows the request; a string, possibly empty, is the reason for refusing it."""
Judge = Callable[[Relations, str, Attributes], Decision]


def decide(relations: Relations, node: str, asked: Attributes) -> Decision:
    """Whether ``node`` may do what is asked for."""
    judge = None if asked.path else JUDGES.get((asked.group, asked.resource))
    if judge is not None:
        return judge(relations, node, asked)
    return None if any_node_may(asked.verb, asked.group, asked.resource, asked.subresource) else ""


@lru_cache(MAX_DECISIONS)
def any_node_may(verb: str, group: str, resource: str, subresource: str) -> bool:
    """Whether the role of nodes has the permission. Its rules name no objects."""
    asked = Attributes(verb, group, "", resource, subresource)
    return any(one.allows(asked) for one in NODE_RULES)


def _related(relations: Relations, node: str, asked: Attributes) -> Decision:
    if not asked.name:
        return "No Object name found"
    served = relations.serves(node, (asked.resource, asked.namespace, asked.name))
    return None if served else unrelated(node)


def unrelated(node: str) -> str:
    return f"no relationship found between node '{node}' and this object"


def _read(relations: Relations, node: str, asked: Attributes) -> Decision:
    """Decides about access to Secrets and ConfigMaps, which kubelets get, list and watch by name."""
    if asked.verb not in READS:
        return "can only read resources of this type"
    if asked.subresource:
        return "cannot read subresource"
    if not asked.namespace:
        return "can only read namespaced object of this type"
    return _related(relations, node, asked)


def _get(relations: Relations, node: str, asked: Attributes) -> Decision:
    if asked.verb != "get":
        return "can only get individual resources of this type"
    if asked.subresource:
        return "cannot get subresource"
    return _related(relations, node, asked)


def _claim(relations: Relations, node: str, asked: Attributes) -> Decision:
    if asked.subresource != "status":
        return _get(relations, node, asked)
    if asked.verb not in ("update", "patch"):
        return "can only get/update/patch this type"
    return _related(relations, node, asked)


def _account(relations: Relations, node: str, asked: Attributes) -> Decision:
    if asked.verb == "get" and not asked.subresource:
        return _read(relations, node, asked)
    if asked.verb != "create" or not asked.name:
        return "can only create tokens for individual service accounts"
    if asked.subresource != "token":
        return "can only create token subresource of serviceaccount"
    return _related(relations, node, asked)


def _attachment(relations: Relations, node: str, asked: Attributes) -> Decision:
    if asked.verb != "get":
        return "can only get individual resources of this type"
    if asked.subresource:
        return "cannot get subresource"
    return _owned(relations, node, asked)


def _owned(relations: Relations, node: str, asked: Attributes) -> Decision:
    if not asked.name:
        return "No Object name found"
    key = object_key(asked.group, asked.resource, asked.namespace, asked.name)
    return None if relations.owns(node, key) else unrelated(node)


def _lease(relations: Relations, node: str, asked: Attributes) -> Decision:
    if asked.verb not in ("get", "create", "update", "patch", "delete"):
        return "can only get, create, update, patch, or delete a node lease"
    if asked.namespace != LEASES:
        return f"can only access leases in the {quote(LEASES)} system namespace"
    if asked.verb != "create" and asked.name != node:
        return "can only access node lease with the same name as the requesting node"
    return None


def _csi_node(relations: Relations, node: str, asked: Attributes) -> Decision:
    if asked.subresource:
        return "cannot authorize CSINode subresources"
    if asked.verb not in ("get", "create", "update", "patch", "delete"):
        return "can only get, create, update, patch, or delete a CSINode"
    if asked.verb != "create" and asked.name != node:
        return "can only access CSINode with the same name as the requesting node"
    return None


def _slice(relations: Relations, node: str, asked: Attributes) -> Decision:
    if asked.subresource:
        return "cannot authorize ResourceSlice subresources"
    if asked.verb == "create":
        return None
    if asked.verb in ("get", "update", "patch", "delete"):
        return _owned(relations, node, asked)
    if asked.verb in ("watch", "list", "deletecollection") and asked.selected("spec.nodeName") == node:
        return None
    return "can only list/watch/deletecollection resourceslices with nodeName field selector"


def _certificate(relations: Relations, node: str, asked: Attributes) -> Decision:
    if asked.subresource:
        return "nodes may not access the status subresource of PodCertificateRequests"
    if asked.verb == "create":
        return None
    if asked.verb == "get":
        return _owned(relations, node, asked)
    if asked.verb not in ("list", "watch"):
        return f"nodes may not {asked.verb} podcertificaterequests"
    if asked.selected("spec.nodeName") == node:
        return None
    return "can only list/watch podcertificaterequests with nodeName field selector"


def _node(relations: Relations, node: str, asked: Attributes) -> Decision:
    if asked.subresource == "status":
        return None if asked.verb in ("update", "patch") else ""
    if asked.subresource:
        return ""
    if asked.verb in ("create", "update", "patch"):
        return None
    if asked.verb not in READS:
        return ""
    if asked.name == node:
        return None
    if not asked.name:
        return f"node '{node}' cannot read all nodes, only its own Node object"
    return f"node '{node}' cannot read '{asked.name}', only its own Node object"


def _pod(relations: Relations, node: str, asked: Attributes) -> Decision:
    match asked.subresource, asked.verb:
        case ("", "list" | "watch") if asked.selected("spec.nodeName") == node:
            return None
        case ("", "list" | "watch") if not asked.name:
            return "can only list/watch pods with spec.nodeName field selector"
        case ("", "get" | "list" | "watch"):
            key = object_key("", "pods", asked.namespace, asked.name)
            return None if relations.has_pod(node, key) else unrelated(node)
        case ("", "create" | "delete") | ("status", "update" | "patch") | ("eviction", "create"):
            return None
    return ""


JUDGES: dict[tuple[str, str], Judge] = {
    ("", "secrets"): _read,
    ("", "configmaps"): _read,
    ("", "persistentvolumeclaims"): _claim,
    ("", "persistentvolumes"): _get,
    ("", "serviceaccounts"): _account,
    ("", "nodes"): _node,
    ("", "pods"): _pod,
    ("resource.k8s.io", "resourceclaims"): _get,
    ("resource.k8s.io", "resourceslices"): _slice,
    ("storage.k8s.io", "volumeattachments"): _attachment,
    ("storage.k8s.io", "csinodes"): _csi_node,
    ("coordination.k8s.io", "leases"): _lease,
    ("certificates.k8s.io", "podcertificaterequests"): _certificate,
}
"""The kinds of which a node may use only some objects."""

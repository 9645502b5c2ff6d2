"""The node authorizer: what a kubelet may ask for, by the kind of object.

Where only the written object shows whether a write concerns the node, the write is allowed here, and ``restriction``
looks at the object.
"""

from collections.abc import Callable

from orchestrator.apimachinery.bounded_cache import bounded_cache
from orchestrator.apimachinery.quoting import quote
from orchestrator.apiserver.authorization.components import EVENTS, READ, RuleRow, parse_rule_row
from orchestrator.apiserver.authorization.nodes.relations import NodeRelations
from orchestrator.apiserver.authorization.rbac import RequestAttributes
from orchestrator.apiserver.keys import object_key

NODE_PERMISSIONS: tuple[RuleRow, ...] = (
    ("create", "authentication.k8s.io", "tokenreviews"),
    ("create", "authorization.k8s.io", "localsubjectaccessreviews subjectaccessreviews"),
    (READ, "", "services"),
    ("create get list watch", "", "nodes"),
    ("patch update", "", "nodes nodes/status"),
    EVENTS,
    (READ, "", "pods"),
    ("create delete", "", "pods"),
    ("patch update", "", "pods/status"),
    ("create", "", "pods/eviction"),
    (READ, "", "configmaps secrets"),
    ("get", "", "persistentvolumeclaims persistentvolumes"),
    ("get", "", "endpoints"),
    ("create get list watch", "certificates.k8s.io", "certificatesigningrequests podcertificaterequests"),
    (READ, "certificates.k8s.io", "clustertrustbundles"),
    ("create delete get patch update", "coordination.k8s.io", "leases"),
    ("get", "storage.k8s.io", "volumeattachments"),
    ("create", "", "serviceaccounts/token"),
    ("get", "", "serviceaccounts"),
    ("get patch update", "", "persistentvolumeclaims/status"),
    (READ, "storage.k8s.io", "csidrivers"),
    ("create delete get patch update", "storage.k8s.io", "csinodes"),
    (READ, "node.k8s.io", "runtimeclasses"),
    ("get", "resource.k8s.io", "resourceclaims"),
    ("deletecollection create delete get list patch update watch", "resource.k8s.io", "resourceslices"),
)
NODE_RULES = tuple(map(parse_rule_row, NODE_PERMISSIONS))
MAX_DECISIONS = 4096
"""The cache size of ``is_allowed_for_all_nodes``, which has one entry per verb, resource and subresource."""
READS = ("get", "list", "watch")
LEASES = "kube-node-lease"

Decision = str | None
"""The node authorizer's decision: None allows the request; a string, possibly empty, is the reason for refusing it."""
ResourceAuthorizer = Callable[[NodeRelations, str, RequestAttributes], Decision]


def authorize_node_request(relations: NodeRelations, node: str, attributes: RequestAttributes) -> Decision:
    """Whether ``node`` may send the request."""
    authorize = None if attributes.path else AUTHORIZERS.get((attributes.group, attributes.resource))
    if authorize is not None:
        return authorize(relations, node, attributes)
    return (
        None
        if is_allowed_for_all_nodes(attributes.verb, attributes.group, attributes.resource, attributes.subresource)
        else ""
    )


@bounded_cache(MAX_DECISIONS)
def is_allowed_for_all_nodes(verb: str, group: str, resource: str, subresource: str) -> bool:
    """Whether the role of nodes has the permission. Its rules name no objects."""
    attributes = RequestAttributes(verb, group, "", resource, subresource)
    return any(node_rule.allows(attributes) for node_rule in NODE_RULES)


def _authorize_related_object(relations: NodeRelations, node: str, attributes: RequestAttributes) -> Decision:
    if not attributes.name:
        return "No Object name found"
    served = relations.is_needed_by(node, (attributes.resource, attributes.namespace, attributes.name))
    return None if served else format_unrelated_reason(node)


def format_unrelated_reason(node: str) -> str:
    return f"no relationship found between node '{node}' and this object"


def _authorize_named_read(relations: NodeRelations, node: str, attributes: RequestAttributes) -> Decision:
    """Decides about access to Secrets and ConfigMaps, which kubelets get, list and watch by name."""
    if attributes.verb not in READS:
        return "can only read resources of this type"
    if attributes.subresource:
        return "cannot read subresource"
    if not attributes.namespace:
        return "can only read namespaced object of this type"
    return _authorize_related_object(relations, node, attributes)


def _authorize_named_get(relations: NodeRelations, node: str, attributes: RequestAttributes) -> Decision:
    if attributes.verb != "get":
        return "can only get individual resources of this type"
    if attributes.subresource:
        return "cannot get subresource"
    return _authorize_related_object(relations, node, attributes)


def _authorize_volume_claim(relations: NodeRelations, node: str, attributes: RequestAttributes) -> Decision:
    if attributes.subresource != "status":
        return _authorize_named_get(relations, node, attributes)
    if attributes.verb not in ("update", "patch"):
        return "can only get/update/patch this type"
    return _authorize_related_object(relations, node, attributes)


def _authorize_service_account(relations: NodeRelations, node: str, attributes: RequestAttributes) -> Decision:
    if attributes.verb == "get" and not attributes.subresource:
        return _authorize_named_read(relations, node, attributes)
    if attributes.verb != "create" or not attributes.name:
        return "can only create tokens for individual service accounts"
    if attributes.subresource != "token":
        return "can only create token subresource of serviceaccount"
    return _authorize_related_object(relations, node, attributes)


def _authorize_volume_attachment(relations: NodeRelations, node: str, attributes: RequestAttributes) -> Decision:
    if attributes.verb != "get":
        return "can only get individual resources of this type"
    if attributes.subresource:
        return "cannot get subresource"
    return _authorize_owned_object(relations, node, attributes)


def _authorize_owned_object(relations: NodeRelations, node: str, attributes: RequestAttributes) -> Decision:
    if not attributes.name:
        return "No Object name found"
    key = object_key(attributes.group, attributes.resource, attributes.namespace, attributes.name)
    return None if relations.owns(node, key) else format_unrelated_reason(node)


def _authorize_lease(relations: NodeRelations, node: str, attributes: RequestAttributes) -> Decision:
    if attributes.verb not in ("get", "create", "update", "patch", "delete"):
        return "can only get, create, update, patch, or delete a node lease"
    if attributes.namespace != LEASES:
        return f"can only access leases in the {quote(LEASES)} system namespace"
    if attributes.verb != "create" and attributes.name != node:
        return "can only access node lease with the same name as the requesting node"
    return None


def _authorize_csi_node(relations: NodeRelations, node: str, attributes: RequestAttributes) -> Decision:
    if attributes.subresource:
        return "cannot authorize CSINode subresources"
    if attributes.verb not in ("get", "create", "update", "patch", "delete"):
        return "can only get, create, update, patch, or delete a CSINode"
    if attributes.verb != "create" and attributes.name != node:
        return "can only access CSINode with the same name as the requesting node"
    return None


def _authorize_resource_slice(relations: NodeRelations, node: str, attributes: RequestAttributes) -> Decision:
    if attributes.subresource:
        return "cannot authorize ResourceSlice subresources"
    if attributes.verb == "create":
        return None
    if attributes.verb in ("get", "update", "patch", "delete"):
        return _authorize_owned_object(relations, node, attributes)
    if (
        attributes.verb in ("watch", "list", "deletecollection")
        and attributes.get_field_selector_value("spec.nodeName") == node
    ):
        return None
    return "can only list/watch/deletecollection resourceslices with nodeName field selector"


def _authorize_pod_certificate(relations: NodeRelations, node: str, attributes: RequestAttributes) -> Decision:
    if attributes.subresource:
        return "nodes may not access the status subresource of PodCertificateRequests"
    if attributes.verb == "create":
        return None
    if attributes.verb == "get":
        return _authorize_owned_object(relations, node, attributes)
    if attributes.verb not in ("list", "watch"):
        return f"nodes may not {attributes.verb} podcertificaterequests"
    if attributes.get_field_selector_value("spec.nodeName") == node:
        return None
    return "can only list/watch podcertificaterequests with nodeName field selector"


def _authorize_node(relations: NodeRelations, node: str, attributes: RequestAttributes) -> Decision:
    if attributes.subresource == "status":
        return None if attributes.verb in ("update", "patch") else ""
    if attributes.subresource:
        return ""
    if attributes.verb in ("create", "update", "patch"):
        return None
    if attributes.verb not in READS:
        return ""
    if attributes.name == node:
        return None
    if not attributes.name:
        return f"node '{node}' cannot read all nodes, only its own Node object"
    return f"node '{node}' cannot read '{attributes.name}', only its own Node object"


def _authorize_pod(relations: NodeRelations, node: str, attributes: RequestAttributes) -> Decision:
    match attributes.subresource, attributes.verb:
        case ("", "list" | "watch") if attributes.get_field_selector_value("spec.nodeName") == node:
            return None
        case ("", "list" | "watch") if not attributes.name:
            return "can only list/watch pods with spec.nodeName field selector"
        case ("", "get" | "list" | "watch"):
            key = object_key("", "pods", attributes.namespace, attributes.name)
            return None if relations.has_pod(node, key) else format_unrelated_reason(node)
        case ("", "create" | "delete") | ("status", "update" | "patch") | ("eviction", "create"):
            return None
    return ""


AUTHORIZERS: dict[tuple[str, str], ResourceAuthorizer] = {
    ("", "secrets"): _authorize_named_read,
    ("", "configmaps"): _authorize_named_read,
    ("", "persistentvolumeclaims"): _authorize_volume_claim,
    ("", "persistentvolumes"): _authorize_named_get,
    ("", "serviceaccounts"): _authorize_service_account,
    ("", "nodes"): _authorize_node,
    ("", "pods"): _authorize_pod,
    ("resource.k8s.io", "resourceclaims"): _authorize_named_get,
    ("resource.k8s.io", "resourceslices"): _authorize_resource_slice,
    ("storage.k8s.io", "volumeattachments"): _authorize_volume_attachment,
    ("storage.k8s.io", "csinodes"): _authorize_csi_node,
    ("coordination.k8s.io", "leases"): _authorize_lease,
    ("certificates.k8s.io", "podcertificaterequests"): _authorize_pod_certificate,
}
"""The kinds of which a node may use only some objects."""

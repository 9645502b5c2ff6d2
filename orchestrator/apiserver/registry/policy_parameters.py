"""The author of an admission policy or binding must be allowed to read its parameters, which a policy can reveal."""

from orchestrator.api.custom.catalog import ResourceCatalog
from orchestrator.apimachinery import errors
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.field import Path, forbidden
from orchestrator.apimachinery.quoting import quote
from orchestrator.apiserver.authorization.authorizer import Authorizer
from orchestrator.apiserver.authorization.rbac import RequestAttributes
from orchestrator.apiserver.authorization.write_checks import is_caller_allowed
from orchestrator.apiserver.keys import object_key
from orchestrator.apiserver.mirror import ObjectMirror
from orchestrator.apiserver.writes.write import Write

GROUP = "admissionregistration.k8s.io"
POLICIES_BY_BINDINGS = {
    "validatingadmissionpolicybindings": "validatingadmissionpolicies",
    "mutatingadmissionpolicybindings": "mutatingadmissionpolicies",
}


def check_parameter_access(authorizer: Authorizer, kinds: ResourceCatalog, mirror: ObjectMirror, write: Write) -> None:
    """Check a policy's new ``paramKind``, or a binding's ``paramRef``. Raises Invalid."""
    spec, plural = _get_spec(write.new), write.resource.plural
    if plural in POLICIES_BY_BINDINGS and (reference := spec.get("paramRef")):
        policy = mirror.get(object_key(GROUP, POLICIES_BY_BINDINGS[plural], "", spec.get("policyName") or ""))
        resource = _resolve_param_kind(kinds, _get_spec(policy).get("paramKind"))
        namespace, name = reference.get("namespace") or "", reference.get("name") or ""
        attributes = RequestAttributes("get" if name else "list", *resource, namespace=namespace, name=name)
        _require_access(authorizer, write, "paramRef", attributes)
    elif (param_kind := spec.get("paramKind")) and param_kind != _get_spec(write.old).get("paramKind"):
        attributes = RequestAttributes("get", *_resolve_param_kind(kinds, param_kind), namespace="*", name="*")
        _require_access(authorizer, write, "paramKind", attributes)


def _get_spec(obj: Object | None) -> Object:
    return (obj or {}).get("spec") or {}


def _resolve_param_kind(kinds: ResourceCatalog, param_kind: Object | None) -> tuple[str, str, str]:
    """Group, version and resource. An unknown part is ``*``, because a later policy or definition can choose it."""
    if not param_kind:
        return "*", "*", "*"
    group, _, version = (param_kind.get("apiVersion") or "").rpartition("/")
    resource = kinds.kind(group, version, param_kind.get("kind") or "")
    return group, version, "*" if resource is None else resource.plural


def _require_access(authorizer: Authorizer, write: Write, field: str, attributes: RequestAttributes) -> None:
    if not is_caller_allowed(authorizer, write, attributes):
        message = (
            f"user {quote(write.call.identity.user)} must have {quote(attributes.verb)} permission on the parameters "
            f"(resource {quote(attributes.resource)} in API group {quote(attributes.group)})"
        )
        raise errors.invalid(GROUP, write.resource.kind, write.name, [forbidden(Path("spec", field), message)])

"""The description of a request for webhooks and policies: an ``AdmissionRequest`` without its uid and objects. Pure."""

from orchestrator.api.schema import Resource
from orchestrator.apimachinery.encoded import Object
from orchestrator.apiserver.admission.matching.views import get_body_kind
from orchestrator.apiserver.registry.eviction import EVICTED
from orchestrator.apiserver.writes.write import Operation, Write
from orchestrator.client.protocol import Options

KINDS = {Operation.CREATE: "CreateOptions", Operation.UPDATE: "UpdateOptions", Operation.DELETE: "DeleteOptions"}
"""The kinds of the options by operation. A patch is an update."""


def operation_of(write: Write) -> Operation:
    """The operation of the write. An update or patch of a missing object counts as CREATE."""
    operation = write.action.operation
    if operation is Operation.UPDATE and write.old is None and not write.call.subresource:
        return Operation.CREATE
    return operation


def namespace_of(write: Write) -> str:
    """The namespace of the request; for a Namespace that exists, its own name."""
    call = write.call
    return call.name if is_namespace(write.resource) else call.namespace


def old_object_of(write: Write) -> Object | None:
    """The old object that admission sees. None for a CREATE, also of a Binding, although the pod exists."""
    return None if operation_of(write) is Operation.CREATE else write.old


def is_delete_without_admission(write: Write) -> bool:
    """Whether a delete skips admission, because the object does not exist or its eviction was already admitted."""
    return write.action.operation is Operation.DELETE and (write.old is None or write.action is EVICTED)


def is_namespace(resource: Resource) -> bool:
    return resource.plural == "namespaces" and not resource.group


def name_of(write: Write) -> str:
    """The name of the object; "" if the server is going to generate it."""
    return write.call.name or ((write.new or {}).get("metadata") or {}).get("name") or ""


def build_admission_request(write: Write, resource: Resource) -> Object:
    """The ``AdmissionRequest`` of a write. ``resource`` is the resource that the webhook's or policy's rule matched."""
    call = write.call
    request: Object = {
        "kind": _build_group_version_kind(resource, call.subresource),
        "resource": _build_group_version_resource(resource),
        "requestKind": _build_group_version_kind(write.resource, call.subresource),
        "requestResource": _build_group_version_resource(write.resource),
        "name": name_of(write),
        "namespace": namespace_of(write),
        "operation": operation_of(write).value,
        "userInfo": {"username": "", "groups": []} | write.call.identity.build_user_info(),
        "dryRun": call.options.dry_run,
        "options": build_admission_options(operation_of(write), call.options),
    }
    if call.subresource:
        request["subResource"] = request["requestSubResource"] = call.subresource
    return {key: value for key, value in request.items() if value != ""}


def _build_group_version_kind(resource: Resource, subresource: str) -> Object:
    group, version, kind = get_body_kind(resource, subresource)
    return {"group": group, "version": version, "kind": kind}


def _build_group_version_resource(resource: Resource) -> Object:
    return {"group": resource.group, "version": resource.version, "resource": resource.plural}


def build_admission_options(operation: Operation, options: Options) -> Object | None:
    """The options of the operation; None for CONNECT."""
    kind = KINDS.get(operation)
    if kind is None:
        return None
    result: Object = {"kind": kind, "apiVersion": "meta.k8s.io/v1"}
    if options.dry_run:
        result["dryRun"] = ["All"]
    if operation is not Operation.DELETE:
        named = {"fieldManager": options.field_manager, "fieldValidation": options.field_validation}
        return result | {key: value for key, value in named.items() if value}
    if options.grace_period_seconds is not None:
        result["gracePeriodSeconds"] = options.grace_period_seconds
    if options.propagation_policy:
        result["propagationPolicy"] = options.propagation_policy
    conditions = {"uid": options.precondition_uid, "resourceVersion": options.precondition_resource_version}
    conditions = {key: value for key, value in conditions.items() if value}
    return result | ({"preconditions": conditions} if conditions else {})

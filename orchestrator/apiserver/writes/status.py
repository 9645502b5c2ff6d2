"""Writes to the status subresource: only metadata and status are read, checked and compared.

Clients send the whole object back, and its spec is most of it. What is neither metadata nor status is shared with the
current object.
"""

from typing import Any

import msgspec

from orchestrator.api.custom.catalog import ResourceCatalog
from orchestrator.api.custom.definition import CustomResource
from orchestrator.api.groups.workload_rules import INHERITS_TEMPLATE_LABELS, inherit_template_labels
from orchestrator.apimachinery import errors
from orchestrator.apimachinery.encoded import Object
from orchestrator.apiserver.authorization.authorizer import is_node_restricted
from orchestrator.apiserver.call import Call
from orchestrator.apiserver.managed_fields import track_update_ownership
from orchestrator.apiserver.objects import check_kind, rules_of, set_name_from_path, validate_body_types
from orchestrator.apiserver.writes.update import (
    build_missing_version_error,
    build_updated_object,
    check_preconditions,
    copy_server_owned_metadata,
)


class _StatusBody(msgspec.Struct):
    """Fields that are not named here are skipped by the decoder."""

    apiVersion: str = ""
    kind: str = ""
    metadata: Any = None
    status: Any = None


_decode_status_body = msgspec.msgpack.Decoder(_StatusBody).decode


def update_status(call: Call, old: Object | None, kinds: ResourceCatalog) -> Object:
    """PUT: the status of the body replaces the current one."""
    if call.resource.kind == "Node" and is_node_restricted(call.identity):
        return build_updated_object(call, old, kinds)  # NodeRestriction examines the spec that the node has sent.
    try:
        body = _decode_status_body(call.request.body)
    except (msgspec.DecodeError, msgspec.ValidationError) as error:
        raise errors.bad_request(f"the body of the request is no object: {error}") from error
    resource = call.resource
    check_kind(kinds, resource.api_version, resource.kind, {"apiVersion": body.apiVersion, "kind": body.kind})
    parts: Object = {"metadata": {} if body.metadata is None else body.metadata}
    if body.status is not None:
        parts["status"] = body.status
    # The other fields are ignored, but Kubernetes refuses their wrong types. Podium's components skip that check.
    checked = validate_body_types(kinds, call, call.decode_body() | parts if call.identity.remote else parts, resource)
    sent = {key: checked[key] for key in parts if key in checked}
    sent.setdefault("metadata", {})
    if resource.kind in INHERITS_TEMPLATE_LABELS and not isinstance(resource, CustomResource):
        inherit_template_labels(sent, checked)
    set_name_from_path(call, sent["metadata"])
    if old is None:
        raise call.not_found()
    if not check_preconditions(call, sent, old) and not rules_of(resource).unconditional_update:
        raise build_missing_version_error(call)
    copy_server_owned_metadata(sent, old)
    return replace_status(call, old, sent, kinds)


def replace_status(call: Call, old: Object, sent: Object, kinds: ResourceCatalog) -> Object:
    """Return ``old`` with the metadata and status of ``sent``. The caller's field manager owns the changed fields."""
    if not isinstance(call.resource, CustomResource):
        rules_of(call.resource).complete_status(call.resource.api_version, sent)
    before = {"metadata": old["metadata"]}
    if "status" in old:
        before["status"] = old["status"]
    track_update_ownership(kinds, call, before, sent)
    new = {**old, "metadata": sent["metadata"]}
    if sent.get("status") is not None:
        new["status"] = sent["status"]
    else:
        new.pop("status", None)
    return new

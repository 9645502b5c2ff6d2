"""PUT: the body replaces the current object. Also has the checks that all changes of an existing object share."""

from orchestrator.api.custom.catalog import ResourceCatalog
from orchestrator.api.custom.definition import CustomResource
from orchestrator.apimachinery import errors
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.field import Path, invalid
from orchestrator.apiserver.call import Call
from orchestrator.apiserver.managed_fields import track_update_ownership
from orchestrator.apiserver.objects import decode_object, parse_resource_version, rules_of, set_name_from_path
from orchestrator.apiserver.writes.create import assign_field_ownership

SERVER_METADATA = ("uid", "creationTimestamp", "deletionTimestamp", "deletionGracePeriodSeconds", "generation")
"""Metadata that an update cannot change."""


def build_updated_object(call: Call, old: Object | None, kinds: ResourceCatalog) -> Object:
    body = call.decode_body()
    obj = decode_object(kinds, call, body)
    keep_managers_reset(call, body, obj)
    if call.subresource == "approval":
        rules_of(call.resource).complete_status(call.resource.api_version, obj)
    set_name_from_path(call, obj["metadata"])
    if old is None:
        return _create_on_update(call, obj, kinds)
    if not check_preconditions(call, obj, old) and not rules_of(call.resource).unconditional_update:
        raise build_missing_version_error(call)
    copy_server_owned_metadata(obj, old)
    track_update_ownership(kinds, call, old, obj)
    return obj


def keep_managers_reset(call: Call, sent: Object, decoded: Object) -> None:
    """Keep an empty list of managers, which decoding drops: in a built-in kind, it asks to forget all managers."""
    if (sent.get("metadata") or {}).get("managedFields") == [] and not isinstance(call.resource, CustomResource):
        decoded["metadata"]["managedFields"] = []


def _create_on_update(call: Call, obj: Object, kinds: ResourceCatalog) -> Object:
    if call.subresource or not rules_of(call.resource).create_on_update:
        raise call.not_found()
    if obj["metadata"].pop("resourceVersion", None) and obj["metadata"].get("uid"):
        raise call.conflict()
    return assign_field_ownership(call, obj, kinds)


def check_preconditions(call: Call, obj: Object, old: Object) -> int:
    """The revision that the body names, 0 for none. Raises Conflict when it, or the uid, is not the current one."""
    expected = parse_resource_version(obj["metadata"])
    if expected and str(expected) != old["metadata"]["resourceVersion"]:
        raise call.conflict()
    uid, current = obj["metadata"].get("uid"), old["metadata"].get("uid")
    if uid and uid != current:
        message = f"Precondition failed: UID in precondition: {uid}, UID in object meta: {current}"
        raise errors.conflict(call.resource.group, call.resource.plural, call.name, message)
    return expected


def copy_server_owned_metadata(obj: Object, old: Object) -> None:
    metadata = obj["metadata"] = obj["metadata"] | {"resourceVersion": old["metadata"]["resourceVersion"]}
    grace, deleted = metadata.get("deletionGracePeriodSeconds"), metadata.get("deletionTimestamp")
    for key in SERVER_METADATA:
        if key in old["metadata"]:
            metadata[key] = old["metadata"][key]
        else:
            metadata.pop(key, None)
    if grace is not None:
        metadata["deletionGracePeriodSeconds"] = grace  # validation reports a changed grace period
    if deleted:
        metadata.setdefault("deletionTimestamp", deleted)  # validation reports that only a delete may set it


def build_missing_version_error(call: Call) -> errors.StatusError:
    """The error for an update without resourceVersion, which some kinds require. As upstream, it names the resource in
    place of the kind."""
    resource = call.resource
    field_error = invalid(Path("metadata").child("resourceVersion"), 0, "must be specified for an update")
    return errors.invalid(resource.group, resource.plural, call.name, [field_error])

"""The last stage before the commit: turns an admitted and valid object into a change of the store."""

from __future__ import annotations

from orchestrator.api.schema import Resource
from orchestrator.apimachinery import errors
from orchestrator.apimachinery.encoded import EncodedObject, Object, encode, encode_part
from orchestrator.apiserver.objects import extract_indexed_fields, rules_of
from orchestrator.apiserver.storage import to_encoded_object
from orchestrator.apiserver.writes.equality import is_equal_ignoring_times
from orchestrator.apiserver.writes.write import Write, diff_parts
from orchestrator.store.protocol import Change, Value


def set_store_change(write: Write) -> None:
    """Decide what the store has to do: put the object, delete it when its last finalizer is gone, or nothing."""
    new, old, current, stored_resource = write.new, write.old, write.current, write.plan.stored_resource
    assert new is not None
    if old is None or current is None:
        version = new["metadata"].get("resourceVersion")
        if version and _is_revision(version) and not write.call.options.dry_run:  # after admission, as upstream
            raise errors.bad_request("resourceVersion should not be set on objects to be created")
        if current is not None:
            raise errors.already_exists(write.resource.group, write.resource.plural, new["metadata"]["name"])
        write.result = encode(new)
        write.change = Change(write.key, write.result.parts(), 0, extract_indexed_fields(stored_resource, new))
    elif is_ready_for_removal(new):
        write.result = to_encoded_object(current) if write.call.subresource else encode(new)
        write.change = Change(current.key, None, current.mod_revision)
    elif is_equal_ignoring_times(new, old):
        write.result = to_encoded_object(current)
    else:
        write.result = encoded = _encode_reusing_spec(new, old, current)
        fields = _compute_indexed_fields(write, stored_resource, new)
        write.change = Change(current.key, diff_parts(encoded, current), current.mod_revision, fields)


def _is_revision(text: str) -> bool:
    """Whether a resourceVersion is a positive number of 64 bits. A create ignores any other."""
    digits = text.lstrip("0")
    return digits.isascii() and digits.isdecimal() and len(digits) <= 20 and int(digits) < 1 << 64


def _compute_indexed_fields(write: Write, stored_resource: Resource, new: Object) -> dict[str, str] | None:
    """The fields that the store indexes. None keeps the current values, for a status write that changes none of
    them."""
    if write.call.subresource == "status" and not any(
        name.startswith("status.") for name in rules_of(stored_resource).indexed_fields
    ):
        return None
    return extract_indexed_fields(stored_resource, new)


def _encode_reusing_spec(new: Object, old: Object, current: Value) -> EncodedObject:
    """Encode ``new``. If its fields other than metadata and status are shared with ``old``, their bytes are reused."""
    if any(new.get(key) is not old.get(key) for key in new.keys() | old.keys() if key not in ("metadata", "status")):
        return encode(new)
    metadata = {key: value for key, value in new["metadata"].items() if key != "resourceVersion"}
    return EncodedObject(encode_part(metadata), encode_part(new.get("status")), current.parts[2])


def is_ready_for_removal(obj: Object) -> bool:
    """Whether the object is marked as deleted, its grace period is over, and no finalizer keeps it."""
    metadata = obj["metadata"]
    if not metadata.get("deletionTimestamp") or metadata.get("finalizers"):
        return False
    if metadata.get("deletionGracePeriodSeconds"):
        return False
    is_namespace = obj.get("kind") == "Namespace" and obj.get("apiVersion") == "v1"
    return not (is_namespace and (obj.get("spec") or {}).get("finalizers"))

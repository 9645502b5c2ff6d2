"""The last stage before the commit: turns an admitted and valid object into a change of the store."""

from orchestrator.api.schema import Resource
from orchestrator.apimachinery import errors
from orchestrator.apimachinery.encoded import EncodedObject, Object, encode, encode_part
from orchestrator.apimachinery.field import Path, too_long
from orchestrator.apimachinery.limits import MAX_BYTES, MAX_VALUES, measure_document, omit_managed_fields
from orchestrator.apimachinery.quoting import shorten_quotation
from orchestrator.apiserver.objects import extract_indexed_fields, rules_of
from orchestrator.apiserver.storage import to_encoded_object
from orchestrator.apiserver.writes.equality import is_equal_ignoring_times
from orchestrator.apiserver.writes.write import Write, diff_parts
from orchestrator.client.protocol import PatchType
from orchestrator.store.proposals import MAX_KEY_BYTES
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
            resource, stored = write.resource, to_encoded_object(current).decode_metadata()
            raise errors.already_exists(
                resource.group, resource.plural, stored["name"], is_terminating="deletionTimestamp" in stored
            )
        _check_key_length(write, new["metadata"]["name"])
        write.result = _fit_size_limits(write, encode(new))
        write.change = Change(write.key, write.result.parts(), 0, extract_indexed_fields(stored_resource, new))
        if version and _is_revision(version):  # A dry run returns the revision that the client has sent.
            write.result = EncodedObject(*write.result.parts(), int(version.lstrip("0")))
    elif is_ready_for_removal(new):
        write.result = encode(new)
        write.change = Change(current.key, None, current.mod_revision)
    elif is_equal_ignoring_times(new, old):
        write.result = to_encoded_object(current)
    else:
        write.result = encoded = _fit_size_limits(write, _encode_reusing_spec(new, old, current))
        fields = _compute_indexed_fields(write, stored_resource, new)
        write.change = Change(current.key, diff_parts(encoded, current), current.mod_revision, fields)


def _check_key_length(write: Write, name: str) -> None:
    """Some kinds, such as roles, have no limit of their own for names."""
    if (excess := len(write.key) - MAX_KEY_BYTES) > 0:
        too_long_name = too_long(Path("metadata").child("name"), len(name) - excess)
        raise errors.invalid(write.resource.group, write.resource.kind, shorten_quotation(name), [too_long_name])


def _fit_size_limits(write: Write, encoded: EncodedObject) -> EncodedObject:
    """Hold the stored object to the limits of a body, because each patch could otherwise make it larger.

    As upstream, a write other than an apply drops the managed fields of an object that is too large with them. An
    object that an earlier release stored beyond the limits may be changed, if it does not grow. Raises a 413.
    """
    if not _is_too_large(write, write.new, encoded):
        return encoded
    if write.call.request.patch_type is not PatchType.APPLY:
        unmanaged = omit_managed_fields(write.new)
        if not _is_too_large(write, unmanaged, encoded := encode(unmanaged)):
            return encoded
    elif _shrinks_content(write, encoded):
        return encoded
    raise errors.too_large(f"a stored object may have at most {MAX_BYTES} bytes and {MAX_VALUES} values")


def _is_too_large(write: Write, obj: Object | None, encoded: EncodedObject) -> bool:
    size = encoded.count_bytes()
    if size < MAX_VALUES or (size <= MAX_BYTES and measure_document(obj).values <= MAX_VALUES):
        return False
    if write.current is None or write.old is None or size > max(MAX_BYTES, sum(map(len, write.current.parts))):
        return True
    return measure_document(obj).values > max(MAX_VALUES, measure_document(write.old).values)


def _shrinks_content(write: Write, encoded: EncodedObject) -> bool:
    """Whether an apply grows only the managed fields of an object. Those may exceed the limits once more."""
    if write.current is None or write.old is None or encoded.count_bytes() > 2 * MAX_BYTES:
        return False
    new, old = omit_managed_fields(write.new), omit_managed_fields(write.old)
    is_smaller = encode(new).count_bytes() < encode(old).count_bytes()
    return is_smaller and measure_document(write.new).values <= 2 * MAX_VALUES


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
    for key in new | old:
        if key not in ("metadata", "status") and new.get(key) is not old.get(key):
            return encode(new)
    metadata = dict(new["metadata"])
    metadata.pop("resourceVersion", None)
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

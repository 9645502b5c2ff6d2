"""PATCH: a patch document is applied to the current object; server-side apply merges what a manager wants to own."""

from typing import Any

import orjson

from orchestrator.api.codec.type_check import DecodeResult, check_and_prune
from orchestrator.api.custom.catalog import ResourceCatalog
from orchestrator.api.custom.definition import CUSTOM_PATCH_TYPES, CustomResource
from orchestrator.api.schema import Resource, Type
from orchestrator.apimachinery import errors
from orchestrator.apimachinery.encoded import Object, decode_part, encode_part
from orchestrator.apimachinery.field import Path, forbidden, invalid
from orchestrator.apimachinery.managed_fields.type_mismatches import describe_type_mismatches
from orchestrator.apimachinery.patch import json_patch, merge_patch, strategic_patch
from orchestrator.apimachinery.patch.json_patch import PatchError, PatchFormatError, PatchLimitError
from orchestrator.apimachinery.quoting import quote, shorten_quotation
from orchestrator.apiserver.call import Call
from orchestrator.apiserver.go_types import go_type_name
from orchestrator.apiserver.managed_fields import server_side_apply, track_update_ownership
from orchestrator.apiserver.objects import (
    STRICT,
    SYSTEM_METADATA,
    check_kind,
    get_schema_type,
    missing_name_error,
    parse_resource_version,
    report_unknown_fields,
    rules_of,
    set_name_from_path,
    sort_unknown_field_errors,
)
from orchestrator.apiserver.writes.status import replace_status
from orchestrator.apiserver.writes.update import (
    build_missing_version_error,
    copy_server_owned_metadata,
    keep_managers_reset,
)
from orchestrator.client.protocol import PatchType

NOT_AN_OBJECT_MESSAGE = (
    "error decoding patch: json: cannot unmarshal {} into Go value of type map[string]interface {{}}"
)
UNPROCESSABLE_MESSAGE = "the server rejected our request due to an error in our request"
STATUS_PATCH_KEYS = frozenset(("apiVersion", "kind", "metadata", "status"))
"""The keys of a merge patch that changes nothing but metadata and status."""
_NULL = b"\xc0"
"""MessagePack's null. An encoded object without this byte has no null."""


def build_patched_object(call: Call, old: Object | None, kinds: ResourceCatalog) -> Object:
    """Apply the request's patch to the current object and return the result.

    Raises NotFound if there is no object, and Invalid if the patch does not fit the object.
    """
    if call.request.patch_type is PatchType.APPLY:
        return _server_side_apply(call, old, kinds)
    if call.options.force:
        raise errors.invalid(
            "meta.k8s.io", "PatchOptions", "", [forbidden("force", "may not be specified for non-apply patch")]
        )
    if call.request.patch_type is PatchType.STRATEGIC and isinstance(call.resource, CustomResource):
        raise errors.unsupported_media_type(CUSTOM_PATCH_TYPES)
    if old is None:
        raise call.not_found()
    document = call.decode_body()
    status = _try_status_only_patch(call, old, document, kinds)
    if status is not None:
        _reconcile_server_metadata(call, status, old)
        return replace_status(call, old, status, kinds)
    obj = validate_patched_object(call, apply_patch_document(call, old, document, kinds), document, kinds, old)
    _reconcile_server_metadata(call, obj, old)
    track_update_ownership(kinds, call, old, obj)
    return obj


def _try_status_only_patch(call: Call, old: Object, document: Any, kinds: ResourceCatalog) -> Object | None:
    """The metadata and status after a merge patch that changes nothing else. Returns None if the patch names other
    fields or is invalid; the caller then patches the whole object, which reports the error."""
    if call.subresource != "status" or call.request.patch_type is not PatchType.MERGE or call.request.problems:
        return None
    if (
        isinstance(call.resource, CustomResource)
        or not isinstance(document, dict)
        or not STATUS_PATCH_KEYS.issuperset(document)
    ):
        return None
    check_kind(kinds, call.resource.api_version, call.resource.kind, document)
    merged = merge_patch.apply({key: old[key] for key in ("metadata", "status") if key in old}, document)
    result = check_and_prune(
        {key: merged[key] for key in ("metadata", "status") if key in merged}, get_schema_type(kinds, call.resource)
    )
    if result.errors or result.unknown or "metadata" not in result.obj:
        return None
    if "labels" in old["metadata"] and "labels" not in result.obj["metadata"]:
        return None  # Some kinds take default labels from their spec.
    parts = _copy_sharing_managed_fields(result.obj)
    set_name_from_path(call, parts["metadata"])
    return parts


def _reconcile_server_metadata(call: Call, obj: Object, old: Object) -> None:
    """Check the patch's resourceVersion and restore the metadata that the server owns.

    Raises Conflict if the patch names a revision other than the current one, and Invalid if it removes a revision that
    the kind requires. A changed uid is reported by validation.
    """
    if not _has_current_revision(call, obj["metadata"], old) and not rules_of(call.resource).unconditional_update:
        raise build_missing_version_error(call)
    uid = obj["metadata"].get("uid")
    copy_server_owned_metadata(obj, old)
    if uid:
        obj["metadata"]["uid"] = uid


def _has_current_revision(call: Call, metadata: Object, old: Object) -> bool:
    """Whether ``metadata`` has a resourceVersion. Raises BadRequest for no number, Conflict for another revision."""
    requested = str(metadata.get("resourceVersion") or "")
    if requested == old["metadata"]["resourceVersion"]:
        return True
    if requested in ("", "0"):
        return False
    if not requested.isdecimal():
        raise errors.bad_request(f"strconv.ParseUint: parsing {quote(requested)}: invalid syntax")
    raise call.conflict()


def validate_patched_object(
    call: Call, patched: Any, document: Any, kinds: ResourceCatalog, old: Object | None = None
) -> Object:
    """A patched document, checked and defaulted like any body. The result shares only its managed fields with ``old``,
    the object before the patch.

    Raises Invalid with the beginning of the patched object in its text, or of ``document`` where that is a strategic
    merge patch.
    """
    if not isinstance(patched, dict):
        raise build_unprocessable_error()
    resource = call.resource
    check_kind(kinds, resource.api_version, resource.kind, patched)
    untouched = _find_untouched_parts(resource, patched, old)
    result = check_and_prune(
        {key: value for key, value in patched.items() if key not in untouched}, get_schema_type(kinds, resource)
    )
    report_patch_errors(call, result, patched, document)
    valid_parts = {**result.obj, **untouched}
    obj = _copy_sharing_managed_fields({key: valid_parts[key] for key in patched if key in valid_parts})
    obj["apiVersion"], obj["kind"] = resource.api_version, resource.kind
    obj.setdefault("metadata", {})
    _set_defaults(call, obj)
    keep_managers_reset(call, patched, obj)
    set_name_from_path(call, obj["metadata"])
    return obj


def _set_defaults(call: Call, obj: Object) -> None:
    rules = rules_of(call.resource)
    rules.default(obj)
    if call.subresource in ("status", "approval") and not isinstance(call.resource, CustomResource):
        rules.complete_status(call.resource.api_version, obj)


def report_patch_errors(call: Call, result: DecodeResult, patched: Object, document: Any) -> None:
    """Raise Invalid for wrong types in a patched object, and treat unknown fields as ``fieldValidation`` says."""
    strategic = call.request.patch_type is PatchType.STRATEGIC
    field_errors = [*call.request.problems, *sort_unknown_field_errors(call.resource, result.unknown)]
    message = ""
    if result.errors:
        message = (strategic and result.conversion_error) or result.errors[0]
    elif field_errors and call.options.field_validation == STRICT:
        message = f"strict decoding error: {', '.join(field_errors)}"
    if message:
        message = _format_converter_error(message) if strategic else message
        raise build_invalid_patch_error(
            strategic_patch.format_go_value(document) if strategic else orjson.dumps(patched).decode(), message
        )
    report_unknown_fields(call, field_errors, "")


def _find_untouched_parts(resource: Resource, patched: Object, old: Object | None) -> Object:
    """The parts of a built-in kind's object that the patch left alone, which were checked when they were stored."""
    if old is None or isinstance(resource, CustomResource):
        return {}
    return {key: value for key, value in patched.items() if key != "metadata" and key in old and value is old[key]}


def _copy_sharing_managed_fields(obj: Object) -> Object:
    """A deep copy that shares only the managed fields, which are always replaced as a whole.

    Encoding and decoding an object is several times faster than copying it in Python.
    """
    metadata = obj.get("metadata")
    if not isinstance(metadata, dict) or "managedFields" not in metadata:
        return decode_part(encode_part(obj))
    copy = decode_part(encode_part({**obj, "metadata": {**metadata, "managedFields": None}}))
    copy["metadata"]["managedFields"] = metadata["managedFields"]
    return copy


def build_invalid_patch_error(document: str, reason: str) -> errors.StatusError:
    """The error for a patch whose result does not match the schema of the kind."""
    field_error = invalid(Path("patch"), shorten_quotation(document), reason)
    details = {"causes": [{"reason": "FieldValueInvalid", "message": field_error.body(), "field": "patch"}]}
    return errors.status(422, "Invalid", f' "" is invalid: {field_error}', details)


def apply_patch_document(
    call: Call, document: Object, patch: Any, kinds: ResourceCatalog, kind: tuple[str, str, str] | None = None
) -> Any:
    """Apply ``patch`` to ``document`` as its media type says.

    ``kind`` is the group, version and kind of the document where that is not the request's resource.
    """
    try:
        match call.request.patch_type:
            case PatchType.JSON:
                return json_patch.apply(document, patch)
            case PatchType.STRATEGIC:
                if patch is None and call.request.body:
                    return document
                if not isinstance(patch, dict):
                    raise errors.bad_request(NOT_AN_OBJECT_MESSAGE.format(go_type_name(patch)))
                resource = call.resource
                schema_type = kinds.type(*(kind or (resource.group, resource.version, resource.kind)))
                return strategic_patch.apply(document, patch, schema_type)
            case _:
                if patch is None and call.request.body:
                    raise errors.bad_request("Invalid JSON Patch")
                if not isinstance(patch, dict):
                    raise errors.bad_request(NOT_AN_OBJECT_MESSAGE.format(go_type_name(patch)))
                return merge_patch.apply(document, patch)
    except PatchLimitError as error:
        raise errors.beyond_limit(error.limit) from error
    except PatchError as error:
        if isinstance(error, PatchFormatError) or call.request.patch_type is not PatchType.JSON:
            raise errors.bad_request(str(error)) from error
        raise build_unprocessable_error() from error


def build_unprocessable_error() -> errors.StatusError:
    return errors.status(422, "Invalid", UNPROCESSABLE_MESSAGE, {})


def _server_side_apply(call: Call, old: Object | None, kinds: ResourceCatalog) -> Object:
    """Server-side apply; creates the object when there is none."""
    resource = call.resource
    applied = parse_apply_configuration(call, kinds, (resource.group, resource.version, resource.kind))
    metadata = applied["metadata"]
    if old is None:
        if call.subresource:
            raise call.not_found()
        if uid := metadata.get("uid"):
            message = f"uid mismatch: the provided object specified uid {uid}, and no existing object was found"
            raise errors.conflict(call.resource.group, call.resource.plural, call.name, message)
        parse_resource_version(metadata)
        if not metadata.get("name"):
            raise missing_name_error(call)
    elif metadata or not call.identity.remote or "metadata" in call.decode_body():
        metadata.setdefault("name", call.name)
    else:  # As upstream, the only manager of any metadata then abandons all metadata, including the name.
        del applied["metadata"]
    merged_with_owners = server_side_apply(kinds, call, old, applied)
    merged = _convert_merged_object(call, applied, merged_with_owners, kinds)
    _report_duplicates(call)
    if "name" not in merged["metadata"]:
        raise missing_name_error(call)
    set_name_from_path(call, merged["metadata"])
    _set_defaults(call, merged)
    if isinstance(call.resource, CustomResource) and _NULL in encode_part(merged_with_owners):
        _restore_nulls(merged, merged_with_owners, call.resource.type)
    if old is None:
        for key in SYSTEM_METADATA if call.options.dry_run else (*SYSTEM_METADATA, "resourceVersion"):
            merged["metadata"].pop(key, None)
    else:
        # As upstream, conflicts of managers are reported first, and an empty resourceVersion replaces the stored one.
        emptied = not _has_current_revision(call, metadata, old) and "resourceVersion" in metadata
        if emptied and not rules_of(call.resource).unconditional_update:
            raise build_missing_version_error(call)
        copy_server_owned_metadata(merged, old)
        if metadata.get("uid"):  # A changed uid is left for the validation to refuse.
            merged["metadata"]["uid"] = metadata["uid"]
    return merged


def _restore_nulls(value: Any, merged: Any, schema_type: Type) -> None:
    """Put back the nulls of a custom object that no default replaced. Other writes drop a null in a field that is not
    nullable; an apply leaves it for validation to refuse."""
    if not schema_type.structural:
        return
    if isinstance(value, list) and isinstance(merged, list) and schema_type.items is not None:
        for item, merged_value in zip(value, merged, strict=False):
            _restore_nulls(item, merged_value, schema_type.items)
    elif isinstance(value, dict) and isinstance(merged, dict):
        for name, merged_value in merged.items():
            field_type = schema_type.fields[name].type if name in schema_type.fields else schema_type.items
            if field_type is not None and field_type.structural and merged_value is None:
                value.setdefault(name, None)
            elif field_type is not None:
                _restore_nulls(value.get(name), merged_value, field_type)


def _report_duplicates(call: Call) -> None:
    """Report duplicate fields of an applied configuration, which upstream looks for after the apply."""
    messages = [f"error converting YAML to JSON: {error}" for error in call.request.problems]
    if messages and call.options.field_validation == STRICT:
        raise errors.bad_request(f"error strict decoding YAML: {messages[0]}")
    report_unknown_fields(call, messages, "")


def parse_apply_configuration(call: Call, kinds: ResourceCatalog, kind: tuple[str, str, str]) -> Object:
    """The configuration in the body of a server-side apply, as it was sent: its manager also owns the empty values."""
    applied = call.decode_body()
    if applied in (None, {}):
        raise errors.bad_request("invalid object type: /, Kind=")
    if not isinstance(applied, dict):
        raise errors.bad_request("the applied configuration is no object")
    if not call.options.field_manager:
        raise _build_missing_manager_error()
    api_version = "/".join(filter(None, kind[:2]))
    check_kind(kinds, api_version, kind[2], applied)
    schema_type = kinds.type(*kind) if call.subresource == "scale" else get_schema_type(kinds, call.resource)
    if mismatch := describe_type_mismatches(applied, schema_type):
        object_name, kind_name = _describe_object(call, applied)
        raise errors.bad_request(f"failed to create typed patch object ({object_name}; {kind_name}): {mismatch}")
    applied["apiVersion"], applied["kind"] = api_version, kind[2]
    applied["metadata"] = applied.get("metadata") or {}
    if applied["metadata"].get("managedFields") is not None:
        raise errors.bad_request("metadata.managedFields must be nil")
    return applied


def _describe_object(call: Call, body: Object) -> tuple[str, str]:
    """An object in the messages of server-side apply: its namespace and name, and its version and kind."""
    metadata, version = body.get("metadata"), body.get("apiVersion") or call.resource.api_version
    namespace = metadata.get("namespace", "") if isinstance(metadata, dict) else ""
    version = version if "/" in version else f"/{version}"
    return f"{namespace}/{call.name}", f"{version}, Kind={body.get('kind') or call.resource.kind}"


def _convert_merged_object(call: Call, applied: Object, merged: Object, kinds: ResourceCatalog) -> Object:
    """The merged object as Go's decoder would return it. Raises BadRequest for a value that only its decoder
    refuses."""
    result = check_and_prune(merged, get_schema_type(kinds, call.resource))
    if result.errors:
        object_name, kind = _describe_object(call, applied)
        reason = _format_converter_error(result.conversion_error or result.errors[0])
        text = f"to proper version: unable to convert unstructured object to {kind}: {reason}"
        raise errors.bad_request(f"failed to convert new object ({object_name}; {kind}) {text}")
    return _copy_sharing_managed_fields(result.obj)


def _format_converter_error(message: str) -> str:
    return f"error decoding from json: {message}" if message.startswith("illegal base64") else message


def _build_missing_manager_error() -> errors.StatusError:
    message = "Required value: is required for apply patch"
    cause = {"reason": "FieldValueRequired", "message": message, "field": "fieldManager"}
    details = {"group": "meta.k8s.io", "kind": "PatchOptions", "causes": [cause]}
    return errors.status(422, "Invalid", f'PatchOptions.meta.k8s.io "" is invalid: fieldManager: {message}', details)

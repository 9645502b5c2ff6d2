"""PATCH: a patch document is applied to the current object; server-side apply merges what a manager wants to own."""

from __future__ import annotations

from typing import Any

import orjson

from orchestrator.api.check import check
from orchestrator.api.custom.catalog import Catalog
from orchestrator.api.custom.definition import CUSTOM_PATCH_TYPES, CustomResource
from orchestrator.api.schema import Resource, Type
from orchestrator.apimachinery import errors, json_patch, merge_patch, strategic_patch
from orchestrator.apimachinery.copying import deep
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.field import Path, invalid
from orchestrator.apimachinery.json_patch import PatchError, PatchFormatError
from orchestrator.apimachinery.misfits import misfit_text
from orchestrator.apimachinery.quoting import quote
from orchestrator.apiserver.call import Call
from orchestrator.apiserver.goword import word_of
from orchestrator.apiserver.managed import apply_owned, own_by_update
from orchestrator.apiserver.objects import (
    STRICT,
    SYSTEM_METADATA,
    check_kind,
    report_unknown,
    rules_of,
    settle_name,
    type_of,
    unknown_fields,
    unnamed,
)
from orchestrator.apiserver.writes.status import with_status
from orchestrator.apiserver.writes.update import keep_server_metadata, unversioned
from orchestrator.client.protocol import PatchType

NO_OBJECT = "error decoding patch: json: cannot unmarshal {} into Go value of type map[string]interface {{}}"
UNPROCESSABLE = "the server rejected our request due to an error in our request"
STATUS_PATCH = frozenset(("apiVersion", "kind", "metadata", "status"))
"""The keys of a merge patch that changes nothing but metadata and status."""


def patch(call: Call, old: Object | None, kinds: Catalog) -> Object:
    """Raises NotFound when there is no object, Invalid when the patch does not fit it."""
    if call.request.patch_type is PatchType.APPLY:
        return _apply(call, old, kinds)
    if call.request.patch_type is PatchType.STRATEGIC and isinstance(call.resource, CustomResource):
        raise errors.unsupported_media_type(CUSTOM_PATCH_TYPES)
    if old is None:
        raise call.not_found()
    document = call.body()
    status = _patched_status(call, old, document, kinds)
    if status is not None:
        _settle(call, status, old)
        return with_status(call, old, status, kinds)
    obj = patched_object(call, patch_document(call, old, document, kinds), document, kinds, old)
    _settle(call, obj, old)
    own_by_update(kinds, call, old, obj)
    return obj


def _patched_status(call: Call, old: Object, document: Any, kinds: Catalog) -> Object | None:
    """The metadata and status after a merge patch that changes nothing else. Returns None if the patch names other
    fields or is invalid; the caller then patches the whole object, which reports the error."""
    if call.subresource != "status" or call.request.patch_type is not PatchType.MERGE or call.request.problems:
        return None
    if (
        isinstance(call.resource, CustomResource)
        or not isinstance(document, dict)
        or not STATUS_PATCH.issuperset(document)
    ):
        return None
    check_kind(kinds, call.resource.api_version, call.resource.kind, document)
    merged = merge_patch.apply({key: old[key] for key in ("metadata", "status") if key in old}, document)
    result = check({key: merged[key] for key in ("metadata", "status") if key in merged}, type_of(kinds, call.resource))
    if result.errors or result.unknown or "metadata" not in result.obj:
        return None
    parts: Object = {key: _copied(part) for key, part in result.obj.items()}
    settle_name(call, parts["metadata"])
    return parts


def _settle(call: Call, obj: Object, old: Object) -> None:
    """Raises Conflict if the patch names another revision than the current one, and Invalid if it removes one that
    the kind requires. A changed uid is reported by validation."""
    if not _names_revision(call, obj["metadata"], old) and not rules_of(call.resource).unconditional_update:
        raise unversioned(call)
    uid = obj["metadata"].get("uid")
    keep_server_metadata(obj, old)
    if uid:
        obj["metadata"]["uid"] = uid


def _names_revision(call: Call, metadata: Object, old: Object) -> bool:
    """Whether ``metadata`` has a resourceVersion. Raises BadRequest for no number, Conflict for another revision."""
    asked = str(metadata.get("resourceVersion") or "")
    if asked == old["metadata"]["resourceVersion"]:
        return True
    if asked in ("", "0"):
        return False
    if not asked.isdecimal():
        raise errors.bad_request(f"strconv.ParseUint: parsing {quote(asked)}: invalid syntax")
    raise call.conflict()


def patched_object(call: Call, patched: Any, document: Any, kinds: Catalog, old: Object | None = None) -> Object:
    """A patched document, checked and defaulted like any body. The result shares only its managed fields with ``old``,
    the object before the patch.

    Raises Invalid with the patched object in its text, or with ``document`` where that is a strategic merge patch.
    """
    if not isinstance(patched, dict):
        raise unprocessable()
    resource = call.resource
    check_kind(kinds, resource.api_version, resource.kind, patched)
    strategic = call.request.patch_type is PatchType.STRATEGIC
    kept = _untouched(resource, patched, old)
    result = check({key: value for key, value in patched.items() if key not in kept}, type_of(kinds, resource))
    problems = [*call.request.problems, *unknown_fields(resource, result.unknown)]
    why = ""
    if result.errors:
        why = (strategic and result.misfit) or result.errors[0]
    elif problems and call.options.field_validation == STRICT:
        why = f"strict decoding error: {', '.join(problems)}"
    if why:
        why = _decoded_by_converter(why) if strategic else why
        raise unfit(strategic_patch.go_text(document) if strategic else orjson.dumps(patched).decode(), why)
    report_unknown(call, problems, "")
    left = {**result.obj, **kept}
    obj: Object = {key: _copied(left[key]) for key in patched if key in left}
    obj["apiVersion"], obj["kind"] = resource.api_version, resource.kind
    obj.setdefault("metadata", {})
    rules_of(resource).default(obj)
    settle_name(call, obj["metadata"])
    return obj


def _untouched(resource: Resource, patched: Object, old: Object | None) -> Object:
    """The parts of a built-in kind's object that the patch left alone, which were checked when they were stored."""
    if old is None or isinstance(resource, CustomResource):
        return {}
    return {key: value for key, value in patched.items() if key != "metadata" and value is old.get(key)}


def _copied(part: Any) -> Any:
    """A deep copy that shares only the managed fields, which are always replaced as a whole."""
    if not isinstance(part, dict) or "managedFields" not in part:
        return deep(part)
    return {key: value if key == "managedFields" else deep(value) for key, value in part.items()}


def unfit(document: str, why: str) -> errors.StatusError:
    """The error for a patch whose result does not match the schema of the kind."""
    wrong = invalid(Path("patch"), document, why)
    details = {"causes": [{"reason": "FieldValueInvalid", "message": wrong.body(), "field": "patch"}]}
    return errors.status(422, "Invalid", f' "" is invalid: {wrong}', details)


def patch_document(
    call: Call, document: Object, patch: Any, kinds: Catalog, kind: tuple[str, str, str] | None = None
) -> Any:
    """Apply ``patch`` to ``document`` as its media type says.

    ``kind`` is the group, version and kind of the document where that is not the request's resource.
    """
    try:
        match call.request.patch_type:
            case PatchType.JSON:
                return json_patch.apply(document, patch)
            case PatchType.STRATEGIC:
                if not isinstance(patch, dict):
                    raise errors.bad_request(NO_OBJECT.format(word_of(patch)))
                resource = call.resource
                type = kinds.type(*(kind or (resource.group, resource.version, resource.kind)))
                return strategic_patch.apply(document, patch, type)
            case _:
                if not isinstance(patch, dict):
                    raise errors.bad_request(NO_OBJECT.format(word_of(patch)))
                return merge_patch.apply(document, patch)
    except PatchError as wrong:
        if isinstance(wrong, PatchFormatError) or call.request.patch_type is not PatchType.JSON:
            raise errors.bad_request(str(wrong)) from wrong
        raise unprocessable() from wrong


def unprocessable() -> errors.StatusError:
    return errors.status(422, "Invalid", UNPROCESSABLE, {})


def _apply(call: Call, old: Object | None, kinds: Catalog) -> Object:
    """Server-side apply; creates the object when there is none."""
    applied = _configuration(call, kinds)
    metadata = applied["metadata"]
    if old is None:
        if call.subresource:
            raise call.not_found()
        if uid := metadata.get("uid"):
            why = f"uid mismatch: the provided object specified uid {uid}, and no existing object was found"
            raise errors.conflict(call.resource.group, call.resource.plural, call.name, why)
        if metadata.get("resourceVersion"):
            raise call.conflict()
        if not metadata.get("name"):
            raise unnamed(call)
    else:
        metadata.setdefault("name", call.name)
    owned = apply_owned(kinds, call, old, applied)
    merged = _converted(call, applied, owned, kinds)
    _report_duplicates(call)
    settle_name(call, merged["metadata"])
    rules_of(call.resource).default(merged)
    _restore_nulls(merged, owned, type_of(kinds, call.resource))
    if old is None:
        for key in SYSTEM_METADATA:
            merged["metadata"].pop(key, None)
    else:
        # As upstream, conflicts of managers are reported first, and an empty resourceVersion replaces the stored one.
        emptied = not _names_revision(call, metadata, old) and "resourceVersion" in metadata
        if emptied and not rules_of(call.resource).unconditional_update:
            raise unversioned(call)
        keep_server_metadata(merged, old)
        if metadata.get("uid"):  # A changed uid is left for the validation to refuse.
            merged["metadata"]["uid"] = metadata["uid"]
    return merged


def _restore_nulls(value: Any, merged: Any, type: Type) -> None:
    """Put back the nulls of a custom object that no default replaced. Other writes drop a null in a field that is not
    nullable; an apply leaves it for validation to refuse."""
    if not type.structural:
        return
    if isinstance(value, list) and isinstance(merged, list) and type.items is not None:
        for item, before in zip(value, merged, strict=False):
            _restore_nulls(item, before, type.items)
    elif isinstance(value, dict) and isinstance(merged, dict):
        for name, before in merged.items():
            inner = type.fields[name].type if name in type.fields else type.items
            if inner is not None and inner.structural and before is None:
                value.setdefault(name, None)
            elif inner is not None:
                _restore_nulls(value.get(name), before, inner)


def _report_duplicates(call: Call) -> None:
    """Duplicate fields of an applied configuration, which upstream looks for after it was applied."""
    found = [f"error converting YAML to JSON: {problem}" for problem in call.request.problems]
    if found and call.options.field_validation == STRICT:
        raise errors.bad_request(f"error strict decoding YAML: {found[0]}")
    report_unknown(call, found, "")


def _configuration(call: Call, kinds: Catalog) -> Object:
    """The applied configuration in the body of a server-side apply: the fields that its manager wants to own."""
    body = call.body()
    if not isinstance(body, dict):
        raise errors.bad_request("the applied configuration is no object")
    if not call.options.field_manager:
        raise _unmanaged()
    resource = call.resource
    check_kind(kinds, resource.api_version, resource.kind, body)
    applied = _typed(call, body, kinds)
    applied["apiVersion"], applied["kind"] = resource.api_version, resource.kind
    applied["metadata"] = applied.get("metadata") or {}
    if applied["metadata"].get("managedFields"):
        raise errors.bad_request("metadata.managedFields must be nil")
    return applied


def _typed(call: Call, body: Object, kinds: Catalog) -> Object:
    """The configuration as it was sent, with its types checked: a manager owns the empty values that it names."""
    if why := misfit_text(body, type_of(kinds, call.resource)):
        place, kind = _described(call, body)
        raise errors.bad_request(f"failed to create typed patch object ({place}; {kind}): {why}")
    return body


def _described(call: Call, body: Object) -> tuple[str, str]:
    """An object in the messages of server-side apply: its namespace and name, and its version and kind."""
    metadata, version = body.get("metadata"), body.get("apiVersion") or call.resource.api_version
    namespace = metadata.get("namespace", "") if isinstance(metadata, dict) else ""
    version = version if "/" in version else f"/{version}"
    return f"{namespace}/{call.name}", f"{version}, Kind={call.resource.kind}"


def _converted(call: Call, applied: Object, merged: Object, kinds: Catalog) -> Object:
    """The merged object as Go's decoder would return it. Raises BadRequest for a value that only its decoder
    refuses."""
    result = check(merged, type_of(kinds, call.resource))
    if result.errors:
        place, kind = _described(call, applied)
        why = _decoded_by_converter(result.misfit or result.errors[0])
        text = f"to proper version: unable to convert unstructured object to {kind}: {why}"
        raise errors.bad_request(f"failed to convert new object ({place}; {kind}) {text}")
    obj: Object = deep(result.obj)
    return obj


def _decoded_by_converter(why: str) -> str:
    return f"error decoding from json: {why}" if why.startswith("illegal base64") else why


def _unmanaged() -> errors.StatusError:
    why = "Required value: is required for apply patch"
    cause = {"reason": "FieldValueRequired", "message": why, "field": "fieldManager"}
    details = {"group": "meta.k8s.io", "kind": "PatchOptions", "causes": [cause]}
    return errors.status(422, "Invalid", f'PatchOptions.meta.k8s.io "" is invalid: fieldManager: {why}', details)

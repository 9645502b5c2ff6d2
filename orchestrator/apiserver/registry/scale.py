"""The ``scale`` subresource: reads and writes the replicas of a workload as an ``autoscaling/v1`` Scale."""

from typing import Any

from orchestrator.api.codec.type_check import check_and_prune
from orchestrator.api.custom.catalog import ResourceCatalog
from orchestrator.api.custom.definition import CustomResource, ScalePaths
from orchestrator.apimachinery import errors
from orchestrator.apimachinery.copying import deep_copy
from orchestrator.apimachinery.encoded import EncodedObject, Object
from orchestrator.apimachinery.field import Path, invalid
from orchestrator.apimachinery.limits import omit_managed_fields
from orchestrator.apimachinery.managed_fields.apply import apply, update_managed_fields
from orchestrator.apimachinery.managed_fields.scale import SCALE_VERSION, build_scale_entries, merge_scale_entries
from orchestrator.apimachinery.quoting import quote
from orchestrator.apimachinery.selectors import format_selector
from orchestrator.apiserver.call import Call, body_response
from orchestrator.apiserver.objects import (
    check_kind,
    list_strict_decoding_errors,
    parse_resource_version,
    report_unknown_fields,
    set_name_from_path,
)
from orchestrator.apiserver.storage import StoreClient, to_encoded_object
from orchestrator.apiserver.writes.patch import apply_patch_document, parse_apply_configuration, report_patch_errors
from orchestrator.apiserver.writes.update import check_preconditions
from orchestrator.apiserver.writes.write import Write
from orchestrator.client.protocol import PatchType, Response, Verb

SCALE = ("autoscaling", "v1", "Scale")
SCALE_METADATA = ("name", "namespace", "uid", "resourceVersion", "creationTimestamp")
_DECODING_TITLE = 'Scale in version "v1" cannot be handled as a Scale'
_UNSET_REPLICAS = -(1 << 31)
"""The replicas of a custom object that lacks the field, as a patch of its Scale sees them."""


def build_scale(obj: Object, paths: ScalePaths | None = None) -> Object:
    """The Scale of a workload. ``paths`` are the fields of a custom kind."""
    metadata, spec, status = obj["metadata"], obj.get("spec") or {}, obj.get("status") or {}
    if paths is not None:
        spec = {"replicas": get_at_path(obj, paths.replicas) or 0}
        status = {"replicas": get_at_path(obj, paths.status_replicas) or 0}
    scale: Object = {
        "kind": "Scale",
        "apiVersion": "autoscaling/v1",
        "metadata": {key: metadata[key] for key in SCALE_METADATA if key in metadata},
        "spec": {"replicas": spec["replicas"]} if spec.get("replicas") else {},
        "status": {"replicas": status.get("replicas", 0)},
    }
    text = _format_scale_selector(spec.get("selector")) if paths is None else get_at_path(obj, paths.selector) or ""
    if text:
        scale["status"]["selector"] = text
    return scale


def get_at_path(obj: Object, path: str) -> Any:
    """The value at a path such as ``.spec.replicas``, or None."""
    value: Any = obj
    for name in path.strip(".").split(".") if path else ("",):
        value = value.get(name) if isinstance(value, dict) else None
    return value


def set_at_path(obj: Object, path: str, value: Any) -> None:
    """Set the value at a path; missing objects on the way are created."""
    *above, last = path.strip(".").split(".")
    for name in above:
        obj = obj.setdefault(name, {})
    obj[last] = value


def _get_scale_paths(call: Call) -> ScalePaths | None:
    return call.resource.scale if isinstance(call.resource, CustomResource) else None


def _get_replicas_path(call: Call) -> str:
    paths = _get_scale_paths(call)
    return "spec.replicas" if paths is None else paths.replicas


def _format_scale_selector(selector: Object | None) -> str:
    if selector is None:
        return ""
    if "matchLabels" in selector or "matchExpressions" in selector:
        return format_selector(selector)
    return ",".join(f"{key}={value}" for key, value in sorted(selector.items()))


async def get_scale(storage: StoreClient, call: Call) -> Response:
    value = (await storage.get([call.key])).values[0]
    if value is None:
        raise call.not_found()
    return body_response(build_scale(to_encoded_object(value).decode(), _get_scale_paths(call)))


def decode_scale(call: Call, old: Object | None, kinds: ResourceCatalog) -> Object:
    """The Scale that a PUT or PATCH asks for. Raises Conflict when it names another revision than the current one."""
    if old is None:
        raise call.not_found()
    paths = _get_scale_paths(call)
    current = build_scale(old, paths)
    if paths is not None and get_at_path(old, paths.replicas) is None:
        current["spec"] = {"replicas": _UNSET_REPLICAS}
    if entries := build_scale_entries(old["metadata"].get("managedFields") or [], _get_replicas_path(call)):
        current["metadata"]["managedFields"] = entries
    is_apply = call.request.patch_type is PatchType.APPLY
    body = call.decode_body()
    if is_apply:
        body = _merge_applied_scale(call, current, kinds)
    elif call.verb == Verb.PATCH:
        body = apply_patch_document(call, current, body, kinds, SCALE)
    scale = _check_scale_body(call, {} if body is None else body, old, kinds)
    if not is_apply:
        scale["metadata"]["managedFields"] = update_managed_fields(
            current, scale, kinds.type(*SCALE), call.manager, version=SCALE_VERSION, now=call.now, subresource="scale"
        )
    if not scale["metadata"].get("managedFields"):
        scale["metadata"].pop("managedFields", None)
    if (replicas := (scale.get("spec") or {}).get("replicas", 0)) < 0:
        raise _build_negative_replicas_error(call, replicas, paths)
    return scale


def _build_negative_replicas_error(call: Call, replicas: int, paths: ScalePaths | None) -> errors.StatusError:
    if paths is None:
        error = invalid(Path("spec").child("replicas"), replicas, "must be greater than or equal to 0")
        return errors.invalid("autoscaling", "Scale", call.name, [error])
    if replicas == _UNSET_REPLICAS:
        return errors.bad_request(f"the spec replicas field {quote(paths.replicas)} cannot be empty")
    error = invalid(paths.replicas, replicas, "should be a non-negative integer")
    return errors.invalid(call.resource.group, call.resource.kind, call.name, [error])


def _merge_applied_scale(call: Call, current: Object, kinds: ResourceCatalog) -> Object:
    """The Scale after a server-side apply. Raises Conflict if another manager owns the replicas."""
    applied = parse_apply_configuration(call, kinds, SCALE)
    is_custom = isinstance(call.resource, CustomResource)
    if is_custom and "managedFields" not in current["metadata"]:
        failure = "failed to create manager for existing fields: failed to convert live object"
        raise _build_conversion_error(failure, {})
    merged = apply(
        current,
        applied,
        kinds.type(*SCALE),
        call.manager,
        force=call.options.force,
        version=SCALE_VERSION,
        now=call.now,
        subresource="scale",
    )
    if is_custom and omit_managed_fields(merged) != omit_managed_fields(current):
        raise _build_conversion_error("failed to convert new object", applied["metadata"])
    return merged


def _build_conversion_error(failure: str, metadata: Object) -> errors.StatusError:
    """Kubernetes cannot apply a change to the Scale of a custom object, so that a client must not rely on it."""
    scale = f"{metadata.get('namespace', '')}/{metadata.get('name', '')}; {SCALE_VERSION}, Kind=Scale"
    cause = f"request to convert CR to an invalid group/version: {SCALE_VERSION}"
    return errors.bad_request(f"{failure} ({scale}) to proper version: {cause}")


def _check_scale_body(call: Call, body: Any, old: Object, kinds: ResourceCatalog) -> Object:
    """The body as a Scale, with its types, unknown fields, name and preconditions checked."""
    if not isinstance(body, dict):
        raise errors.bad_request("the body of the request is no Scale")
    check_kind(kinds, SCALE_VERSION, "Scale", body)
    result = check_and_prune(body, kinds.type(*SCALE))
    if call.verb == Verb.PATCH and not (result.errors and call.request.patch_type is PatchType.APPLY):
        report_patch_errors(call, result, body, call.decode_body())
    elif result.errors:
        raise errors.bad_request(f"{_DECODING_TITLE}: {result.errors[0]}")
    else:
        report_unknown_fields(call, list_strict_decoding_errors(call, result.unknown), _DECODING_TITLE)
    scale: Object = result.obj | {"metadata": dict(result.obj.get("metadata") or {})}
    set_name_from_path(call, scale["metadata"])
    parse_resource_version(scale["metadata"])
    if (scale["metadata"].get("resourceVersion") or "0") not in ("0", old["metadata"]["resourceVersion"]):
        raise call.conflict()
    check_preconditions(call, scale, old)
    return scale


def apply_scale(write: Write, kinds: ResourceCatalog) -> None:
    """Give the workload the replicas of the admitted Scale, and their owners."""
    scale, old = write.new, write.old
    assert scale is not None
    assert old is not None
    obj: Object = deep_copy(old)
    path = _get_replicas_path(write.call)
    set_at_path(obj, path, (scale.get("spec") or {}).get("replicas", 0))
    entries, scale_entries = obj["metadata"].pop("managedFields", []), get_at_path(scale, "metadata.managedFields")
    if entries := merge_scale_entries(entries, scale_entries or [], path, write.resource.api_version):
        obj["metadata"]["managedFields"] = entries
    write.new = obj


def build_scale_response(write: Write, encoded: EncodedObject) -> Response:
    return body_response(build_scale(encoded.decode(), _get_scale_paths(write.call)), 200, write.call.warnings)

"""The ``scale`` subresource: reads and writes the replicas of a workload as an ``autoscaling/v1`` Scale."""

from __future__ import annotations

from typing import Any

import orjson

from orchestrator.api.codec.type_check import check_and_prune
from orchestrator.api.custom.catalog import ResourceCatalog
from orchestrator.api.custom.definition import CustomResource, ScalePaths
from orchestrator.apimachinery import errors
from orchestrator.apimachinery.copying import deep_copy
from orchestrator.apimachinery.encoded import EncodedObject, Object
from orchestrator.apimachinery.field import Path, invalid
from orchestrator.apimachinery.selectors import format_selector
from orchestrator.apiserver.call import Call, body_response
from orchestrator.apiserver.managed_fields import server_side_apply, track_update_ownership
from orchestrator.apiserver.objects import check_kind, set_name_from_path
from orchestrator.apiserver.storage import StoreClient, to_encoded_object
from orchestrator.apiserver.writes.patch import apply_patch_document, build_invalid_patch_error
from orchestrator.apiserver.writes.update import check_preconditions
from orchestrator.apiserver.writes.write import Write
from orchestrator.client.protocol import PatchType, Response, Verb

SCALE = ("autoscaling", "v1", "Scale")
SCALE_METADATA = ("name", "namespace", "uid", "resourceVersion", "creationTimestamp")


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
    body = call.decode_body()
    if call.verb == Verb.PATCH:
        body = apply_patch_document(call, build_scale(old, _get_scale_paths(call)), body, kinds, SCALE)
    if not isinstance(body, dict):
        raise errors.bad_request("the body of the request is no Scale")
    check_kind(kinds, "autoscaling/v1", "Scale", body)
    requested_version = (body.get("metadata") or {}).get("resourceVersion") or ""
    if requested_version and requested_version != old["metadata"]["resourceVersion"]:
        raise call.conflict()
    result = check_and_prune(body, kinds.type(*SCALE))
    if result.errors and call.verb == Verb.PATCH:
        raise build_invalid_patch_error(orjson.dumps(body).decode(), result.errors[0])
    if result.errors:
        raise errors.bad_request(f'Scale in version "v1" cannot be handled as a Scale: {result.errors[0]}')
    scale: Object = result.obj
    if call.verb == Verb.UPDATE:
        check_preconditions(call, {"metadata": scale.get("metadata") or {}}, old)
    set_name_from_path(call, scale.setdefault("metadata", {}))
    replicas = (scale.get("spec") or {}).get("replicas", 0)
    if replicas < 0:
        resource, paths = call.resource, _get_scale_paths(call)
        if paths is not None:
            error = invalid(paths.replicas, replicas, "should be a non-negative integer")
            raise errors.invalid(resource.group, resource.kind, call.name, [error])
        error = invalid(Path("spec").child("replicas"), replicas, "must be greater than or equal to 0")
        raise errors.invalid("autoscaling", "Scale", call.name, [error])
    return scale


def apply_scale(write: Write, kinds: ResourceCatalog) -> None:
    """Give the workload the replicas of the admitted Scale."""
    requested_scale, old = write.new, write.old
    assert requested_scale is not None
    assert old is not None
    paths = _get_scale_paths(write.call)
    obj: Object = deep_copy(old)
    replicas = (requested_scale.get("spec") or {}).get("replicas", 0)
    path = paths.replicas if paths is not None else "spec.replicas"
    set_at_path(obj, path, replicas)
    if write.call.request.patch_type is PatchType.APPLY:
        _track_apply_ownership(kinds, write.call, old, obj, path)
    else:
        track_update_ownership(kinds, write.call, old, obj)
        if not replicas:
            _drop_scale_managers(obj["metadata"])
    write.new = obj


def _track_apply_ownership(kinds: ResourceCatalog, call: Call, old: Object, new: Object, path: str) -> None:
    """Note an applied Scale as an apply of the workload's replicas. Raises Conflict if another manager owns them."""
    applied = {"apiVersion": call.resource.api_version, "kind": call.resource.kind, "metadata": {"name": call.name}}
    if get_at_path(call.decode_body(), "spec.replicas") is not None:
        set_at_path(applied, path, get_at_path(new, path))
    new["metadata"].pop("managedFields", None)
    if entries := server_side_apply(kinds, call, old, applied)["metadata"].get("managedFields"):
        new["metadata"]["managedFields"] = entries


def _drop_scale_managers(metadata: Object) -> None:
    """Removes the managed fields entries of ``decode_scale``. A Scale omits zero replicas, so no manager owns that
    value."""
    if owners := metadata.get("managedFields"):
        metadata["managedFields"] = [entry for entry in owners if entry.get("subresource") != "scale"]


def build_scale_response(write: Write, encoded: EncodedObject) -> Response:
    return body_response(build_scale(encoded.decode(), _get_scale_paths(write.call)), 200, write.call.warnings)

"""``scale``: reads and writes the replicas of a workload as an ``autoscaling/v1`` Scale."""

from __future__ import annotations

from typing import Any

import orjson

from orchestrator.api.check import check
from orchestrator.api.custom.catalog import Catalog
from orchestrator.api.custom.definition import CustomResource, ScalePaths
from orchestrator.apimachinery import errors
from orchestrator.apimachinery.copying import deep
from orchestrator.apimachinery.encoded import Encoded, Object
from orchestrator.apimachinery.field import Path, invalid
from orchestrator.apimachinery.selectors import selector_text
from orchestrator.apiserver.call import Call, answer
from orchestrator.apiserver.managed import own_by_update
from orchestrator.apiserver.objects import check_kind
from orchestrator.apiserver.storage import Storage, encoded_of
from orchestrator.apiserver.writes.patch import patch_document, unfit
from orchestrator.apiserver.writes.write import Write
from orchestrator.client.protocol import Response, Verb

SCALE = ("autoscaling", "v1", "Scale")
KEPT = ("name", "namespace", "uid", "resourceVersion", "creationTimestamp")


def scale_of(obj: Object, paths: ScalePaths | None = None) -> Object:
    """The Scale of a workload. ``paths`` are the fields of a custom kind."""
    metadata, spec, status = obj["metadata"], obj.get("spec") or {}, obj.get("status") or {}
    if paths is not None:
        spec = {"replicas": at(obj, paths.replicas) or 0}
        status = {"replicas": at(obj, paths.status_replicas) or 0}
    scale: Object = {
        "kind": "Scale",
        "apiVersion": "autoscaling/v1",
        "metadata": {key: metadata[key] for key in KEPT if key in metadata},
        "spec": {"replicas": spec["replicas"]} if spec.get("replicas") else {},
        "status": {"replicas": status.get("replicas", 0)},
    }
    text = _selector(spec.get("selector")) if paths is None else at(obj, paths.selector) or ""
    if text:
        scale["status"]["selector"] = text
    return scale


def at(obj: Object, path: str) -> Any:
    """The value at a path such as ``.spec.replicas``, or None."""
    value: Any = obj
    for name in path.strip(".").split(".") if path else ("",):
        value = value.get(name) if isinstance(value, dict) else None
    return value


def put_at(obj: Object, path: str, value: Any) -> None:
    """Set the value at a path; missing objects on the way are created."""
    *above, last = path.strip(".").split(".")
    for name in above:
        obj = obj.setdefault(name, {})
    obj[last] = value


def _paths(call: Call) -> ScalePaths | None:
    return call.resource.scale if isinstance(call.resource, CustomResource) else None


def _selector(selector: Object | None) -> str:
    if selector is None:
        return ""
    if "matchLabels" in selector or "matchExpressions" in selector:
        return selector_text(selector)
    return ",".join(f"{key}={value}" for key, value in sorted(selector.items()))


async def get_scale(storage: Storage, call: Call) -> Response:
    value = (await storage.get([call.key])).values[0]
    if value is None:
        raise call.not_found()
    return answer(scale_of(encoded_of(value).decode(), _paths(call)))


def scale(call: Call, old: Object | None, kinds: Catalog) -> Object:
    """The Scale that a PUT or PATCH asks for. Raises Conflict when it names another revision than the current one."""
    if old is None:
        raise call.not_found()
    body = call.body()
    if call.verb == Verb.PATCH:
        body = patch_document(call, scale_of(old, _paths(call)), body, kinds, SCALE)
    if not isinstance(body, dict):
        raise errors.bad_request("the body of the request is no Scale")
    check_kind(kinds, "autoscaling/v1", "Scale", body)
    asked = (body.get("metadata") or {}).get("resourceVersion") or ""
    if asked and asked != old["metadata"]["resourceVersion"]:
        raise call.conflict()
    result = check(body, kinds.type(*SCALE))
    if result.errors and call.verb == Verb.PATCH:
        raise unfit(orjson.dumps(body).decode(), result.errors[0])
    if result.errors:
        raise errors.bad_request(f'Scale in version "v1" cannot be handled as a Scale: {result.errors[0]}')
    scale: Object = result.obj
    replicas = (scale.get("spec") or {}).get("replicas", 0)
    if replicas < 0:
        resource, paths = call.resource, _paths(call)
        if paths is not None:
            wrong = invalid(paths.replicas, replicas, "should be a non-negative integer")
            raise errors.invalid(resource.group, resource.kind, call.name, [wrong])
        wrong = invalid(Path("spec").child("replicas"), replicas, "must be greater than or equal to 0")
        raise errors.invalid("autoscaling", "Scale", call.name, [wrong])
    return scale


def rescale(write: Write, kinds: Catalog) -> None:
    """Give the workload the replicas of the admitted Scale."""
    asked, old = write.new, write.old
    assert asked is not None
    assert old is not None
    paths = _paths(write.call)
    obj: Object = deep(old)
    replicas = (asked.get("spec") or {}).get("replicas", 0)
    put_at(obj, paths.replicas if paths is not None else "spec.replicas", replicas)
    own_by_update(kinds, write.call, old, obj)
    if not replicas:
        _disown(obj["metadata"])
    write.new = obj


def _disown(metadata: Object) -> None:
    """Removes the managed fields entries of ``scale``. A Scale omits zero replicas, so no manager owns that value."""
    if owners := metadata.get("managedFields"):
        metadata["managedFields"] = [each for each in owners if each.get("subresource") != "scale"]


def rescaled(write: Write, encoded: Encoded) -> Response:
    return answer(scale_of(encoded.decode(), _paths(write.call)), 200, write.call.warnings)

"""Conversion between the versions in which a kind is served and the one in which it is stored.

Events are stored as ``v1``, autoscalers as ``autoscaling/v2``; other built-in kinds as ``v1``.
"""

from collections.abc import Callable
from dataclasses import dataclass
from functools import cache
from typing import Any

import msgspec
import orjson

from orchestrator.api.custom.catalog import ResourceCatalog
from orchestrator.api.custom.definition import CustomResource
from orchestrator.api.groups.autoscaling import METRICS
from orchestrator.api.schema import PRERELEASE_APIS, Resource
from orchestrator.apimachinery.encoded import EncodedObject, Object, encode, encode_part
from orchestrator.apiserver.offloading import iter_slices
from orchestrator.client.protocol import Response

Convert = Callable[[Object], Object]


@dataclass(frozen=True, slots=True)
class VersionConversion:
    """A conversion. ``group`` and ``version`` are the stored ones; ``to_stored`` and ``from_stored`` convert an
    object."""

    group: str
    version: str
    to_stored: Convert
    from_stored: Convert
    uses_metadata: bool = True
    """Whether ``from_stored`` reads or changes the metadata, whose managed fields are most of a typical object."""


EVENT_FIELDS = (
    ("regarding", "involvedObject"),
    ("note", "message"),
    ("reportingController", "reportingComponent"),
    ("deprecatedSource", "source"),
    ("deprecatedFirstTimestamp", "firstTimestamp"),
    ("deprecatedLastTimestamp", "lastTimestamp"),
    ("deprecatedCount", "count"),
)
"""Field names in ``events.k8s.io`` and in the core group."""


def event_to_core(event: Object) -> Object:
    names = dict(EVENT_FIELDS)
    core = {names.get(key, key): value for key, value in event.items()}
    core.setdefault("involvedObject", {})
    return core | {"apiVersion": "v1"}


def event_from_core(event: Object) -> Object:
    names = {core: new for new, core in EVENT_FIELDS}
    converted = {names.get(key, key): value for key, value in event.items()} | {"apiVersion": "events.k8s.io/v1"}
    for key in ("reportingController", "reportingInstance"):
        if not converted.get(key):
            converted.pop(key, None)
    return converted


CPU_UTILIZATION = "targetCPUUtilizationPercentage"
CURRENT_METRICS = "autoscaling.alpha.kubernetes.io/current-metrics"
CONDITIONS = "autoscaling.alpha.kubernetes.io/conditions"
BEHAVIOR = "autoscaling.alpha.kubernetes.io/behavior"
DEFAULT_UTILIZATION = 80


def autoscaler_to_v2(hpa: Object) -> Object:
    """Converts an ``autoscaling/v1`` autoscaler to v2. Fields that v1 lacks come from annotations, as upstream."""
    converted: Object = hpa | {"apiVersion": "autoscaling/v2", "spec": dict(hpa.get("spec") or {})}
    metadata = converted["metadata"] = dict(hpa["metadata"])
    annotations = dict(metadata.get("annotations") or {})
    metrics = _parse_json_or_default(annotations.pop(METRICS, "[]"), [])
    behavior = _parse_json_or_default(annotations.pop(BEHAVIOR, "null"), None)
    for name in (CURRENT_METRICS, CONDITIONS):
        annotations.pop(name, None)
    if annotations:
        metadata["annotations"] = annotations
    else:
        metadata.pop("annotations", None)
    percent = converted["spec"].pop(CPU_UTILIZATION, None)
    if percent is not None:
        metrics = [_build_cpu_metric({"type": "Utilization", "averageUtilization": percent}, "target"), *metrics]
    if metrics:
        converted["spec"]["metrics"] = metrics
    if behavior:
        converted["spec"]["behavior"] = behavior
    status = dict(hpa.get("status") or {})
    current = status.pop("currentCPUUtilizationPercentage", None)
    status["currentMetrics"] = None  # The zero values of v2, so that an unchanged status stays equal to the stored one.
    if not status.get("currentReplicas"):
        status.pop("currentReplicas", None)
    if current is not None:
        status["currentMetrics"] = [_build_cpu_metric({"averageUtilization": current, "averageValue": "0"}, "current")]
    if "status" in hpa:
        converted["status"] = status
    return converted


def autoscaler_from_v2(hpa: Object) -> Object:
    converted: Object = hpa | {"apiVersion": "autoscaling/v1", "spec": dict(hpa.get("spec") or {})}
    metadata = converted["metadata"] = dict(hpa["metadata"])
    annotations = dict(metadata.get("annotations") or {})
    percent, rest = _split_cpu_utilization(converted["spec"].pop("metrics", None) or [], "target")
    if percent is not None:
        converted["spec"][CPU_UTILIZATION] = percent
    if rest:
        annotations[METRICS] = orjson.dumps(rest).decode()
    behavior = converted["spec"].pop("behavior", None)
    if behavior:
        annotations[BEHAVIOR] = orjson.dumps(behavior).decode()
    if "status" in hpa:
        converted["status"] = {"currentReplicas": 0} | _status_to_v1(dict(hpa["status"]), annotations)
    if annotations:
        metadata["annotations"] = annotations
    return converted


def _status_to_v1(status: Object, annotations: dict[str, str]) -> Object:
    metrics = status.pop("currentMetrics", None) or []
    percent, _ = _split_cpu_utilization(metrics, "current")
    if percent is not None:
        status["currentCPUUtilizationPercentage"] = percent
    if metrics:
        annotations[CURRENT_METRICS] = orjson.dumps([_current_metric_to_v1(metric) for metric in metrics]).decode()
    conditions = status.pop("conditions", None)
    if conditions:
        annotations[CONDITIONS] = orjson.dumps(conditions).decode()
    return status


def _current_metric_to_v1(metric: Object) -> Object:
    """Converts a current metric to v1, which has the current values of a resource beside its name."""
    if (resource := metric.get("resource")) is None:
        return metric
    current, converted = resource.get("current") or {}, {"name": resource.get("name", "")}
    if current.get("averageUtilization") is not None:
        converted["currentAverageUtilization"] = current["averageUtilization"]
    return metric | {"resource": converted | {"currentAverageValue": current.get("averageValue", "0")}}


def _build_cpu_metric(value: Object, field: str) -> Object:
    return {"type": "Resource", "resource": {"name": "cpu", field: value}}


def _split_cpu_utilization(metrics: list[Object], field: str) -> tuple[int | None, list[Object]]:
    """Split an autoscaler's metrics into the CPU utilization, for which ``autoscaling/v1`` has a field, and the
    rest."""
    percent, rest = None, []
    for metric in metrics:
        resource = metric.get("resource") or {}
        utilization = (resource.get(field) or {}).get("averageUtilization")
        if percent is None and resource.get("name") == "cpu" and utilization is not None:
            percent = utilization
        else:
            rest.append(metric)
    return percent, rest


def _parse_json_or_default(text: str, default: Any) -> Any:
    try:
        return orjson.loads(text)
    except orjson.JSONDecodeError:
        return default


CONVERSIONS: dict[tuple[str, str, str], VersionConversion] = {
    ("events.k8s.io", "v1", "events"): VersionConversion("", "v1", event_to_core, event_from_core),
    ("autoscaling", "v1", "horizontalpodautoscalers"): VersionConversion(
        "autoscaling", "v2", autoscaler_to_v2, autoscaler_from_v2
    ),
}
_PRERELEASE_VERSIONS = {
    api.group: {other.version for other in PRERELEASE_APIS if other.group == api.group} for api in PRERELEASE_APIS
}


def get_conversion(resource: Resource) -> VersionConversion | None:
    """The conversion of a resource. None: it is stored in the served version, or a webhook converts it
    (``conversion``)."""
    if isinstance(resource, CustomResource):
        return _build_custom_conversion(resource) if resource.needs_conversion and resource.webhook is None else None
    if resource.version in _PRERELEASE_VERSIONS.get(resource.group, ()):
        return _build_prerelease_conversion(resource.group, resource.version)
    return CONVERSIONS.get((resource.group, resource.version, resource.plural))


@cache
def _build_prerelease_conversion(group: str, version: str) -> VersionConversion:
    """The alpha and beta versions that Podium serves differ from ``v1`` in ``apiVersion`` only."""
    return VersionConversion(
        group,
        "v1",
        lambda obj: obj | {"apiVersion": f"{group}/v1"},
        lambda obj: obj | {"apiVersion": f"{group}/{version}"},
    )


def _build_custom_conversion(resource: CustomResource) -> VersionConversion:
    """Versions of a custom kind differ in ``apiVersion`` only. Reading applies the current schema."""
    stored = resource.storage_resource
    return VersionConversion(
        stored.group,
        stored.version,
        lambda obj: {**obj, "apiVersion": stored.api_version},
        resource.convert_stored,
        uses_metadata=False,
    )


def stored_resource(schema: ResourceCatalog, resource: Resource) -> Resource:
    """The resource in its stored version."""
    if isinstance(resource, CustomResource):
        return resource.storage_resource
    conversion = get_conversion(resource)
    if conversion is None:
        return resource
    storage_resource = schema.resource(conversion.group, conversion.version, resource.plural)
    assert storage_resource is not None
    return storage_resource


def convert_stored_object(conversion: VersionConversion | None, encoded: EncodedObject) -> EncodedObject:
    """A stored object in the version that ``conversion`` converts to."""
    if conversion is None or not encoded.rest:  # A list of metadata has read nothing that could be converted.
        return encoded
    if conversion.uses_metadata:
        return encode(conversion.from_stored(encoded.decode()), encoded.revision)
    obj = encoded.decode_rest()
    if encoded.status:
        obj["status"] = encoded.decode_status()
    obj = conversion.from_stored(obj)
    obj.pop("metadata", None)
    status = obj.pop("status", None)
    return EncodedObject(encoded.metadata, encode_part(status), encode_part(obj), encoded.revision)


async def convert_response(resource: Resource, response: Response) -> Response:
    """A response with stored objects, in the version of ``resource``."""
    if response.object is None and response.items is None:
        return response
    conversion = get_conversion(resource)
    if conversion is None:
        return response
    items: list[EncodedObject] = []
    async for batch in iter_slices(response.items or (), EncodedObject.count_bytes):
        items += [convert_stored_object(conversion, item) for item in batch]
    return msgspec.structs.replace(
        response,
        object=None if response.object is None else convert_stored_object(conversion, response.object),
        items=None if response.items is None else items,
    )

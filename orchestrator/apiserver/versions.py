"""Conversion between the versions in which a kind is served and the one in which it is stored. Pure.

Events are stored as ``v1``, autoscalers as ``autoscaling/v2``; other built-in kinds have one version.
"""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass
from typing import Any

import msgspec
import orjson

from orchestrator.api.autoscaling import METRICS
from orchestrator.api.custom.catalog import Catalog
from orchestrator.api.custom.definition import CustomResource
from orchestrator.api.schema import Resource
from orchestrator.apimachinery.encoded import Encoded, Object, encode
from orchestrator.client.protocol import Response

Convert = Callable[[Object], Object]


@dataclass(frozen=True, slots=True)
class Form:
    """A conversion. ``group`` and ``version`` are the stored ones; ``write`` converts to them, ``read`` from them."""

    group: str
    version: str
    write: Convert
    read: Convert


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
    made = {names.get(key, key): value for key, value in event.items()} | {"apiVersion": "events.k8s.io/v1"}
    for key in ("reportingController", "reportingInstance"):
        if not made.get(key):
            made.pop(key, None)
    return made


CPU_UTILIZATION = "targetCPUUtilizationPercentage"
CURRENT_METRICS = "autoscaling.alpha.kubernetes.io/current-metrics"
CONDITIONS = "autoscaling.alpha.kubernetes.io/conditions"
BEHAVIOR = "autoscaling.alpha.kubernetes.io/behavior"
DEFAULT_UTILIZATION = 80


def autoscaler_to_v2(hpa: Object) -> Object:
    """Fields that v1 lacks are kept in annotations, as upstream does."""
    made = hpa | {"apiVersion": "autoscaling/v2", "spec": dict(hpa.get("spec") or {})}
    metadata = made["metadata"] = dict(hpa["metadata"])
    annotations = dict(metadata.get("annotations") or {})
    metrics = _loads(annotations.pop(METRICS, "[]"), [])
    behavior = _loads(annotations.pop(BEHAVIOR, "null"), None)
    for name in (CURRENT_METRICS, CONDITIONS):
        annotations.pop(name, None)
    if annotations:
        metadata["annotations"] = annotations
    else:
        metadata.pop("annotations", None)
    percent = made["spec"].pop(CPU_UTILIZATION, None)
    if percent is not None:
        metrics = [_cpu_metric({"type": "Utilization", "averageUtilization": percent}, "target"), *metrics]
    if metrics:
        made["spec"]["metrics"] = metrics
    if behavior:
        made["spec"]["behavior"] = behavior
    status = dict(hpa.get("status") or {})
    current = status.pop("currentCPUUtilizationPercentage", None)
    if current is not None:
        status["currentMetrics"] = [_cpu_metric({"averageUtilization": current, "averageValue": "0"}, "current")]
    if "status" in hpa:
        made["status"] = status
    return made


def autoscaler_from_v2(hpa: Object) -> Object:
    made = hpa | {"apiVersion": "autoscaling/v1", "spec": dict(hpa.get("spec") or {})}
    metadata = made["metadata"] = dict(hpa["metadata"])
    annotations = dict(metadata.get("annotations") or {})
    percent, rest = _take_cpu(made["spec"].pop("metrics", None) or [], "target")
    if percent is not None:
        made["spec"][CPU_UTILIZATION] = percent
    if rest:
        annotations[METRICS] = orjson.dumps(rest).decode()
    behavior = made["spec"].pop("behavior", None)
    if behavior:
        annotations[BEHAVIOR] = orjson.dumps(behavior).decode()
    if "status" in hpa:
        made["status"] = {"currentReplicas": 0} | _status_to_v1(dict(hpa["status"]), annotations)
    if annotations:
        metadata["annotations"] = annotations
    return made


def _status_to_v1(status: Object, annotations: dict[str, str]) -> Object:
    metrics = status.pop("currentMetrics", None) or []
    percent, _ = _take_cpu(metrics, "current")
    if percent is not None:
        status["currentCPUUtilizationPercentage"] = percent
    if metrics:
        annotations[CURRENT_METRICS] = orjson.dumps([_current_in_v1(each) for each in metrics]).decode()
    conditions = status.pop("conditions", None)
    if conditions:
        annotations[CONDITIONS] = orjson.dumps(conditions).decode()
    return status


def _current_in_v1(metric: Object) -> Object:
    """v1 has the current values of a resource beside its name."""
    if (resource := metric.get("resource")) is None:
        return metric
    current, made = resource.get("current") or {}, {"name": resource.get("name", "")}
    if current.get("averageUtilization") is not None:
        made["currentAverageUtilization"] = current["averageUtilization"]
    return metric | {"resource": made | {"currentAverageValue": current.get("averageValue", "0")}}


def _cpu_metric(value: Object, word: str) -> Object:
    return {"type": "Resource", "resource": {"name": "cpu", word: value}}


def _take_cpu(metrics: list[Object], word: str) -> tuple[int | None, list[Object]]:
    """Split an autoscaler's metrics into the CPU utilization, for which ``autoscaling/v1`` has a field, and the
    rest."""
    percent, rest = None, []
    for metric in metrics:
        resource = metric.get("resource") or {}
        found = (resource.get(word) or {}).get("averageUtilization")
        if percent is None and resource.get("name") == "cpu" and found is not None:
            percent = found
        else:
            rest.append(metric)
    return percent, rest


def _loads(text: str, otherwise: Any) -> Any:
    try:
        return orjson.loads(text)
    except orjson.JSONDecodeError:
        return otherwise


FORMS: dict[tuple[str, str, str], Form] = {
    ("events.k8s.io", "v1", "events"): Form("", "v1", event_to_core, event_from_core),
    ("autoscaling", "v1", "horizontalpodautoscalers"): Form("autoscaling", "v2", autoscaler_to_v2, autoscaler_from_v2),
}


def form_of(resource: Resource) -> Form | None:
    """The conversion of a resource. None: it is stored in the served version, or a webhook converts it
    (``conversion``)."""
    if isinstance(resource, CustomResource):
        return _custom_form(resource) if resource.rewritten and resource.webhook is None else None
    return FORMS.get((resource.group, resource.version, resource.plural))


def _custom_form(resource: CustomResource) -> Form:
    """Versions of a custom kind differ in ``apiVersion`` only. Reading applies the current schema."""
    stored = resource.stored
    return Form(
        stored.group,
        stored.version,
        lambda obj: {**obj, "apiVersion": stored.api_version},
        resource.read,
    )


def stored_resource(schema: Catalog, resource: Resource) -> Resource:
    """The resource in its stored version."""
    if isinstance(resource, CustomResource):
        return resource.stored
    form = form_of(resource)
    if form is None:
        return resource
    found = schema.resource(form.group, form.version, resource.plural)
    assert found is not None
    return found


def read_as(form: Form | None, encoded: Encoded) -> Encoded:
    """A stored object in the version that ``form`` converts to."""
    return encoded if form is None else encode(form.read(encoded.decode()), encoded.revision)


def in_requested_version(resource: Resource, response: Response) -> Response:
    """A response with stored objects, in the version of ``resource``."""
    if response.object is None and response.items is None:
        return response
    form = form_of(resource)
    if form is None:
        return response
    return msgspec.structs.replace(
        response,
        object=None if response.object is None else read_as(form, response.object),
        items=None if response.items is None else [read_as(form, item) for item in response.items],
    )

"""Metrics that other API servers provide: of pods, of an object, and of something outside the cluster.

Adapters such as prometheus-adapter and KEDA serve them in the aggregated groups ``custom.metrics.k8s.io`` and
``external.metrics.k8s.io``. Amounts are integers in thousandths, as there.
"""

import math
from collections.abc import Awaitable, Callable, Iterable, Mapping, Sequence

import msgspec

from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.errors import StatusError
from orchestrator.apimachinery.quantity import Quantity
from orchestrator.apimachinery.selectors import SelectorError, from_label_selector
from orchestrator.client.protocol import Target as Place
from orchestrator.client.view import View
from orchestrator.controllers.framework.pods import RUNNING, get_pod_info
from orchestrator.controllers.workloads.autoscaler_metrics import (
    MetricError,
    ReplicaProposal,
    Tolerances,
    compute_replica_count,
    group_pods,
    make_average_ratio,
)
from orchestrator.controllers.workloads.autoscaler_target import ScaleTarget, resolve_target_kind

CUSTOM_GROUP, EXTERNAL_GROUP = "custom.metrics.k8s.io", "external.metrics.k8s.io"
CUSTOM_VERSIONS = ("v1beta2", "v1beta1")
"""The versions of ``custom.metrics.k8s.io``, in order of preference."""
SOURCE_FIELDS = {"Pods": "pods", "Object": "object", "External": "external"}
"""For each metric type, the field of the metric's spec that describes its source."""
MAX_REPLICAS = 2**31 - 1

ReadMetrics = Callable[[Place, Mapping[str, str]], Awaitable[Object]]
"""Returns the document of an aggregated API for a path and a query. Raises ``StatusError``."""


class MetricReading(msgspec.Struct, frozen=True):
    """The values of one metric: by pod key, or a single one with the key ""."""

    values: Mapping[str, int]


MetricReadings = Mapping[int, MetricReading | MetricError]
"""The value of each metric, by the metric's position in the spec."""


def can_scale_from_zero(spec: Object) -> bool:
    """Whether a metric has a value while there are no pods."""
    return any(metric["type"] in ("Object", "External") for metric in spec.get("metrics") or ())


async def read_aggregated_metrics(
    spec: Object, namespace: str, selector: str, read_metrics: ReadMetrics | None, definitions: Sequence[View] = ()
) -> MetricReadings:
    """Ask for the metrics of ``spec`` that other servers provide.

    ``selector`` selects the target's pods. ``definitions`` are the CustomResourceDefinitions.
    """
    readings: dict[int, MetricReading | MetricError] = {}
    for position, metric in enumerate(spec.get("metrics") or ()):
        if metric["type"] in SOURCE_FIELDS:
            try:
                readings[position] = await _read_metric(metric, namespace, selector, read_metrics, definitions)
            except MetricError as error:
                readings[position] = error
    return readings


async def _read_metric(
    metric: Object, namespace: str, selector: str, read_metrics: ReadMetrics | None, definitions: Sequence[View]
) -> MetricReading:
    kind = metric["type"]
    source = metric[SOURCE_FIELDS[kind]]
    name, metric_selector = source["metric"]["name"], _format_metric_selector(metric)
    if read_metrics is None:
        raise _build_metric_error(metric, f"no metrics of type {kind} are served: expected Resource")
    try:
        if kind == "External":
            query = {"labelSelector": metric_selector} if metric_selector else {}
            items = (await read_metrics(Place(EXTERNAL_GROUP, "v1beta1", name, namespace), query)).get("items") or []
        else:
            query = {"labelSelector": selector if kind == "Pods" else "", "metricLabelSelector": metric_selector}
            items = await _read_custom_metric(
                _locate_custom_metric(source, namespace, definitions), query, read_metrics
            )
        if not items:
            raise _build_metric_error(metric, f"no metrics returned from {_get_api_name(kind)} metrics API")
        if kind == "Object" and len(items) > 1:
            raise _build_metric_error(
                metric, f"expected one value from {_get_api_name(kind)} metrics API, found {len(items)}"
            )
        values = [Quantity.parse(item["value"]).milli() for item in items]
        if kind == "Pods":
            names = [item["describedObject"]["name"] for item in items]
            return MetricReading({f"{namespace}/{name}": value for name, value in zip(names, values, strict=True)})
    except StatusError as status_error:
        raise _build_metric_error(
            metric, f"unable to fetch metrics from {_get_api_name(kind)} metrics API: {status_error}"
        ) from status_error
    except (KeyError, TypeError, ValueError, AttributeError) as error:
        raise _build_metric_error(
            metric, f"unable to read the response of {_get_api_name(kind)} metrics API: {error!r}"
        ) from error
    return MetricReading({"": sum(values)})


def _locate_custom_metric(source: Object, namespace: str, definitions: Iterable[View]) -> Place:
    """The path of a metric of the target's pods, or of the object that ``source`` describes."""
    name, described = source["metric"]["name"], source.get("describedObject")
    if described is None:
        return Place(CUSTOM_GROUP, "", "pods", namespace, "*", name)
    kind = resolve_target_kind(described, definitions)
    if (kind.group, kind.kind) == ("", "Namespace"):
        return Place(CUSTOM_GROUP, "", "metrics", namespace, name)
    return Place(CUSTOM_GROUP, "", kind.label, namespace, described["name"], name)


async def _read_custom_metric(target: Place, query: Mapping[str, str], read_metrics: ReadMetrics) -> list[Object]:
    failure: StatusError | None = None
    for version in CUSTOM_VERSIONS:
        try:
            versioned_target = msgspec.structs.replace(target, version=version)
            document = await read_metrics(versioned_target, {key: text for key, text in query.items() if text})
            return list(document.get("items") or ())
        except StatusError as error:
            if error.code not in (404, 503):
                raise
            failure = failure or error
    assert failure is not None
    raise failure


def propose_for_aggregated_metric(
    metric: Object,
    target: ScaleTarget,
    pods: Sequence[View],
    reading: MetricReading | MetricError | None,
    tolerances: Tolerances,
    now: float,
) -> ReplicaProposal:
    """The proposal of one metric. Raises ``MetricError``."""
    if reading is None:
        reading = _build_metric_error(metric, f"no metrics of type {metric['type']} are served: expected Resource")
    if isinstance(reading, MetricError):
        raise reading
    source = metric[SOURCE_FIELDS[metric["type"]]]
    if metric["type"] == "Pods":
        return _propose_by_pods_metric(metric, source, target, pods, reading.values, tolerances, now)
    total, target_spec = reading.values[""], source["target"]
    if _has_total_target(metric):
        ratio = total / _parse_positive_milli(target_spec["value"])
        replicas, current = _scale_by_ratio(metric, target, pods, ratio, tolerances), {"value": total}
    elif target_spec.get("averageValue") is not None:
        per_pod_target, running = _parse_positive_milli(target_spec["averageValue"]), target.running
        within_tolerance = running > 0 and tolerances.is_within(total / (per_pod_target * running))
        replicas = running if within_tolerance else math.ceil(total / per_pod_target)
        current = {"averageValue": math.ceil(total / running) if running else total}
    else:
        raise _build_metric_error(metric, "expected value or averageValue in the target, found neither")
    return ReplicaProposal(
        min(replicas, MAX_REPLICAS), _build_metric_status(metric, source, current), _describe_metric(metric, source)
    )


def _propose_by_pods_metric(
    metric: Object,
    source: Object,
    target: ScaleTarget,
    pods: Sequence[View],
    values: Mapping[str, int],
    tolerances: Tolerances,
    now: float,
) -> ReplicaProposal:
    """The proposal of a Pods metric. It is computed like a resource's average value, but pods that have just started
    count too."""
    target_average = _parse_positive_milli(source["target"]["averageValue"])
    usage = {view.key: values[view.key] for view in pods if view.key in values}
    groups = group_pods(pods, usage, {}, "", now)
    if not groups.usage:
        raise _build_metric_error(metric, "did not receive metrics for targeted pods (pods might be unready)")
    replicas = compute_replica_count(
        target.replicas, groups, make_average_ratio(target_average), lambda view: target_average, tolerances
    )
    average = sum(groups.usage.values()) // len(groups.usage)
    return ReplicaProposal(
        replicas, _build_metric_status(metric, source, {"averageValue": average}), _describe_metric(metric, source)
    )


def _has_total_target(metric: Object) -> bool:
    """Whether the target is a total rather than an average. The target of an Object metric may set both values."""
    target = metric[SOURCE_FIELDS[metric["type"]]]["target"]
    return target.get("value") is not None and (target.get("averageValue") is None or target["type"] == "Value")


def _scale_by_ratio(
    metric: Object, target: ScaleTarget, pods: Sequence[View], ratio: float, tolerances: Tolerances
) -> int:
    if not target.replicas:
        return math.ceil(ratio)
    if tolerances.is_within(ratio):
        return target.replicas
    if not pods:
        raise _build_metric_error(metric, "unable to calculate ready pods: no pods returned by selector")
    ready = sum(pod_info.ready and pod_info.phase == RUNNING for pod_info in map(get_pod_info, pods))
    return math.ceil(ratio * ready)


def _parse_positive_milli(text: str) -> int:
    return max(1, Quantity.parse(text).milli())


def _build_metric_status(metric: Object, source: Object, current: Mapping[str, int]) -> Object:
    """The metric's entry in ``status.currentMetrics``."""
    identity = {name: source[name] for name in ("metric", "describedObject") if name in source}
    amounts = {name: str(Quantity.from_milli(value)) for name, value in current.items()}
    return {"type": metric["type"], SOURCE_FIELDS[metric["type"]]: identity | {"current": amounts}}


def _describe_metric(metric: Object, source: Object) -> str:
    name = source["metric"]["name"]
    match metric["type"]:
        case "Pods":
            return f"pods metric {name}"
        case "Object" if _has_total_target(metric):
            return f"{source['describedObject']['kind']} metric {name}"
    return f"external metric {name}({_format_metric_selector(metric) or 'nil'})"


def _format_metric_selector(metric: Object) -> str:
    label_selector = metric[SOURCE_FIELDS[metric["type"]]]["metric"].get("selector")
    try:
        return str(from_label_selector(label_selector)) if label_selector else ""
    except SelectorError as error:
        raise _build_metric_error(metric, str(error)) from error


def _get_api_name(kind: str) -> str:
    return "external" if kind == "External" else "custom"


def _build_metric_error(metric: Object, reason: str) -> MetricError:
    kind = metric["type"]
    name = ((metric.get(SOURCE_FIELDS[kind]) or {}).get("metric") or {}).get("name", "")
    subject = f"{name} external" if kind == "External" else kind.lower()
    return MetricError(f"FailedGet{kind}Metric", f"unable to get metric {name}: {reason}" if name else reason, subject)

"""The replica count that a resource metric proposes: the ratio of usage to target, applied to the pods. Pure.

Amounts are integers in nano units. The usage of pods without metrics is assumed so that it dampens scaling: 0 when
scaling up, the full request when scaling down. Pods that are not ready count as 0 when scaling up.
"""

import math
from collections.abc import Callable, Iterable, Mapping, Sequence

import msgspec

from orchestrator.api.pod_totals import sum_pod_resources
from orchestrator.api.usage import Measurement, ResourceAmount
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.quantity import NANO, Quantity, QuantityFormat
from orchestrator.apimachinery.timestamps import parse_time
from orchestrator.client.view import View
from orchestrator.controllers.framework.pods import FAILED, PENDING, find_pod_condition, get_pod_info

CPU, MEMORY = "cpu", "memory"
MILLI = NANO // 1000
TOLERANCE = 0.1
"""The scale stays when the ratio of usage to target differs from 1 by at most this."""
CPU_INITIALIZATION_SECONDS = 300.0
"""For this long after its start, a pod's CPU usage counts only if it was measured while the pod was ready."""
READINESS_DELAY_SECONDS = 30.0
"""A pod that became unready within this time after its start was never ready."""


class MetricError(Exception):
    """No replica count can be computed. ``reason`` is for the ScalingActive condition; ``subject`` names the metric."""

    def __init__(self, reason: str, message: str, subject: str = "") -> None:
        super().__init__(message)
        self.reason = reason
        self.summary = f"failed to get {subject} metric value: {message}" if subject else message


class Tolerances(msgspec.Struct, frozen=True):
    up: float = TOLERANCE
    down: float = TOLERANCE

    def is_within(self, ratio: float) -> bool:
        """Whether the ratio is so close to 1 that the scale stays."""
        return 1.0 - self.down <= ratio <= 1.0 + self.up


class ReplicaProposal(msgspec.Struct, frozen=True):
    replicas: int
    status: Object
    """The metric's entry in ``status.currentMetrics``."""
    name: str
    """The metric as conditions and Events name it."""


class PodGroups(msgspec.Struct, frozen=True):
    """Pods by the quality of their metrics. ``usage`` has the usable amounts by pod key, ``ready`` is its size."""

    ready: int
    unready: Sequence[View]
    missing: Sequence[View]
    usage: Mapping[str, int]


class _ResourceMetric(msgspec.Struct, frozen=True):
    """The fields of a Resource or ContainerResource metric."""

    kind: str
    field: str
    resource: str
    container: str
    target: Object


def propose_for_resource_metric(
    metric: Object,
    current: int,
    pods: Sequence[View],
    measured: Mapping[str, Measurement],
    tolerances: Tolerances,
    now: float,
) -> ReplicaProposal:
    """The proposal of one metric of the spec. Raises ``MetricError``."""
    query = _parse_resource_metric(metric)
    measurements = {view.key: measured[view.key] for view in pods if view.key in measured}
    usage = {
        key: amount
        for key, measurement in measurements.items()
        if (amount := _sum_measured_usage(measurement, query)) is not None
    }
    if not measurements:
        text = f"unable to get metrics for resource {query.resource}: no metrics returned from resource metrics API"
        raise _build_metric_error(query, text)
    groups = group_pods(pods, usage, measurements, query.resource, now)
    if not groups.usage:
        raise _build_metric_error(query, "did not receive metrics for targeted pods (pods might be unready)")
    utilization = query.target.get("averageUtilization")
    if utilization is not None:
        return _propose_by_utilization(query, utilization, current, pods, groups, tolerances)
    value = query.target.get("averageValue")
    if value is None:
        raise _build_metric_error(query, "expected averageUtilization or averageValue, found neither")
    target_average = Quantity.parse(value).nanos
    ratio = make_average_ratio(target_average)
    replicas = compute_replica_count(current, groups, ratio, lambda view: target_average, tolerances)
    return ReplicaProposal(
        replicas, _build_metric_status(query, groups.usage, None), _describe_metric(query, utilization=False)
    )


def _propose_by_utilization(
    query: _ResourceMetric, target: int, current: int, pods: Sequence[View], groups: PodGroups, tolerances: Tolerances
) -> ReplicaProposal:
    requests = {view.key: _sum_requests(view, query) for view in pods}
    if not any(requests[key] for key in groups.usage):
        raise _build_metric_error(query, f"expected a request for {query.resource} in some pod, found only zeros")
    assumed_percent = max(100, target)

    def compute_ratio(usage: Mapping[str, int]) -> float:
        return _compute_utilization(usage, requests) / target

    replicas = compute_replica_count(
        current, groups, compute_ratio, lambda view: requests[view.key] * assumed_percent // 100, tolerances
    )
    status = _build_metric_status(query, groups.usage, _compute_utilization(groups.usage, requests))
    return ReplicaProposal(replicas, status, _describe_metric(query, utilization=True))


def compute_replica_count(
    current: int,
    groups: PodGroups,
    ratio_of: Callable[[Mapping[str, int]], float],
    assumed_usage: Callable[[View], int],
    tolerances: Tolerances,
) -> int:
    """The replica count for a ratio. ``assumed_usage`` is the usage assumed for a pod without metrics when scaling
    down."""
    ratio = ratio_of(groups.usage)
    rising_unready = bool(groups.unready) and ratio > 1.0
    if not rising_unready and not groups.missing:
        return current if tolerances.is_within(ratio) else math.ceil(ratio * groups.ready)
    assumed = dict(groups.usage)
    if ratio != 1.0:
        assumed.update({view.key: assumed_usage(view) if ratio < 1.0 else 0 for view in groups.missing})
    if rising_unready:
        assumed.update({view.key: 0 for view in groups.unready})
    adjusted_ratio = ratio_of(assumed)
    if tolerances.is_within(adjusted_ratio) or (ratio < 1.0 < adjusted_ratio) or (adjusted_ratio < 1.0 < ratio):
        return current
    replicas = math.ceil(adjusted_ratio * len(assumed))
    opposite = (adjusted_ratio < 1.0 and replicas > current) or (adjusted_ratio > 1.0 and replicas < current)
    return current if opposite else replicas


def group_pods(
    pods: Iterable[View], usage: Mapping[str, int], measurements: Mapping[str, Measurement], resource: str, now: float
) -> PodGroups:
    """Group pods by their metrics; failed ones and those being deleted are ignored."""
    unready: list[View] = []
    missing: list[View] = []
    counted: dict[str, int] = {}
    for view in pods:
        pod_info = get_pod_info(view)
        if view.deleting or pod_info.phase == FAILED:
            continue
        if pod_info.phase == PENDING:
            unready.append(view)
        elif view.key not in usage:
            missing.append(view)
        elif resource == CPU and _is_startup_usage(view, measurements[view.key], now):
            unready.append(view)
        else:
            counted[view.key] = usage[view.key]
    return PodGroups(len(counted), unready, missing, counted)


class _PodReadiness(msgspec.Struct, frozen=True):
    """A pod's readiness, with the time of its last change and the pod's start time in Unix seconds."""

    ready: bool
    """As in Kubernetes, a Ready condition with the status Unknown counts as ready here."""
    changed_at: float
    started_at: float


def _read_readiness(view: View) -> _PodReadiness | None:
    """The pod's Ready condition and start time; None if the pod has not reported them yet."""
    ready_condition, started = find_pod_condition(view, "Ready"), view.status.get("startTime")
    if ready_condition is None or not started:
        return None
    changed = parse_time(ready_condition.lastTransitionTime) if ready_condition.lastTransitionTime else 0.0
    return _PodReadiness(ready_condition.status != "False", changed, parse_time(started))


def is_past_initialization(view: View, now: float) -> bool:
    """Whether time alone no longer changes how the pod's CPU usage counts."""
    readiness = view.memoize(_read_readiness)
    started = readiness is not None and readiness.started_at + CPU_INITIALIZATION_SECONDS <= now
    return started or get_pod_info(view).phase == PENDING


def _is_startup_usage(view: View, measured: Measurement, now: float) -> bool:
    """Whether the measured CPU usage may be that of the pod's start."""
    readiness = view.memoize(_read_readiness)
    if readiness is None:
        return True
    ready, changed, begun = readiness.ready, readiness.changed_at, readiness.started_at
    if begun + CPU_INITIALIZATION_SECONDS > now:
        return not ready or measured.taken_at < changed + measured.window_seconds
    return not ready and begun + READINESS_DELAY_SECONDS > changed


def _parse_resource_metric(metric: Object) -> _ResourceMetric:
    kind = metric["type"]
    field = {"Resource": "resource", "ContainerResource": "containerResource"}.get(kind)
    if field is None:
        raise MetricError(f"FailedGet{kind}Metric", f"no metrics of type {kind} are served: expected Resource")
    source = metric[field]
    query = _ResourceMetric(kind, field, source["name"], source.get("container", ""), source["target"])
    if query.resource not in (CPU, MEMORY):
        raise _build_metric_error(query, f"expected cpu or memory, found {query.resource}")
    return query


def _build_metric_error(query: _ResourceMetric, reason: str) -> MetricError:
    measure = "usage" if query.target.get("averageUtilization") is None else "utilization"
    subject = f"{query.container} container" if query.container else f"{query.resource} resource"
    return MetricError(f"FailedGet{query.kind}Metric", f"failed to get {query.resource} {measure}: {reason}", subject)


def _sum_measured_usage(measured: Measurement, query: _ResourceMetric) -> int | None:
    amounts = measured.amounts
    if query.container:
        return _to_nanos(amounts[query.container], query.resource) if query.container in amounts else None
    return sum(_to_nanos(amount, query.resource) for amount in amounts.values()) if amounts else None


def _to_nanos(amount: ResourceAmount, resource: str) -> int:
    """The usage of a container. As in Kubernetes, its CPU usage is rounded up to whole millicores."""
    return -(-amount.cpu_nanocores // MILLI) * MILLI if resource == CPU else amount.memory_bytes * NANO


_ResourceRequests = Mapping[str, int]
"""The resource requests of a pod or container, in nano units by resource name."""


def _read_pod_requests(view: View) -> tuple[_ResourceRequests, Mapping[str, _ResourceRequests]]:
    """The requests of a pod that has pod-level requests, and those of each container and sidecar by name."""
    spec = view.spec
    sidecars = [
        container for container in spec.get("initContainers") or () if container.get("restartPolicy") == "Always"
    ]
    pod_level = _parse_requests({"resources": sum_pod_resources(spec)}) if _parse_requests(spec) else {}
    return pod_level, {container["name"]: _parse_requests(container) for container in (*spec["containers"], *sidecars)}


def _parse_requests(spec: Object) -> _ResourceRequests:
    requests = (spec.get("resources") or {}).get("requests") or {}
    return {name: Quantity.parse(requests[name]).nanos for name in (CPU, MEMORY) if name in requests}


def _sum_requests(view: View, query: _ResourceMetric) -> int:
    pod_level, containers = view.memoize(_read_pod_requests)
    if query.resource in pod_level and not query.container:
        return pod_level[query.resource]
    if query.container and query.container not in containers:
        raise _build_metric_error(query, f"container {query.container} not found in Pod {view.name}")
    total = 0
    for name, requests in containers.items():
        if query.container in ("", name):
            if query.resource not in requests:
                raise _build_metric_error(
                    query, f"missing request for {query.resource} in container {name} of Pod {view.name}"
                )
            total += requests[query.resource]
    return total


def _compute_utilization(usage: Mapping[str, int], requests: Mapping[str, int]) -> int:
    return sum(usage.values()) * 100 // sum(requests[key] for key in usage)


def make_average_ratio(target_average: int) -> Callable[[Mapping[str, int]], float]:
    """The ratio of the average usage to ``target_average``."""
    return lambda usage: sum(usage.values()) / len(usage) / target_average


def _build_metric_status(query: _ResourceMetric, usage: Mapping[str, int], utilization: int | None) -> Object:
    average = sum(usage.values()) // len(usage)
    amount = Quantity.from_milli(average // MILLI) if query.resource == CPU else _nanos_to_byte_quantity(average)
    current: Object = {"averageValue": str(amount)}
    if utilization is not None:
        current["averageUtilization"] = utilization
    source: Object = {"name": query.resource, "current": current}
    if query.container:
        source["container"] = query.container
    return {"type": query.kind, query.field: source}


def _nanos_to_byte_quantity(nanos: int) -> Quantity:
    whole = nanos // NANO
    return Quantity.from_units(whole, QuantityFormat.BINARY if whole % 1024 == 0 else QuantityFormat.DECIMAL)


def _describe_metric(query: _ResourceMetric, *, utilization: bool) -> str:
    subject = f"{query.resource} container" if query.container and utilization else query.resource
    return f"{subject} resource{' utilization (percentage of request)' if utilization else ''}"

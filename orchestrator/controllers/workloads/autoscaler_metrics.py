"""The replica count that a resource metric proposes: the ratio of usage to target, applied to the pods. Pure.

Amounts are integers in nano units. The usage of pods without metrics is assumed so that it dampens scaling: 0 when
scaling up, the full request when scaling down. Pods that are not ready count as 0 when scaling up.
"""

from __future__ import annotations

import math
from collections.abc import Callable, Iterable, Mapping, Sequence

import msgspec

from orchestrator.api.usage import Amount, Measured
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.quantity import NANO, Form, Quantity
from orchestrator.apimachinery.timestamps import parse_time
from orchestrator.client.view import View
from orchestrator.controllers.machinery.pods import FAILED, PENDING, condition, pod

CPU, MEMORY = "cpu", "memory"
TOLERANCE = 0.1
"""The scale stays when the ratio of usage to target differs from 1 by at most this."""
CPU_INITIALIZATION_SECONDS = 300.0
"""For this long after its start, a pod's CPU usage counts only if it was measured while the pod was ready."""
READINESS_DELAY_SECONDS = 30.0
"""A pod that became unready within this time after its start was never ready."""


class MetricError(Exception):
    """No replica count can be computed. ``reason`` is for the ScalingActive condition."""

    def __init__(self, reason: str, message: str) -> None:
        super().__init__(message)
        self.reason = reason


class Tolerances(msgspec.Struct, frozen=True):
    up: float = TOLERANCE
    down: float = TOLERANCE

    def holds(self, ratio: float) -> bool:
        """Whether the ratio is so close to 1 that the scale stays."""
        return 1.0 - self.down <= ratio <= 1.0 + self.up


class Proposal(msgspec.Struct, frozen=True):
    replicas: int
    status: Object
    """The metric's entry in ``status.currentMetrics``."""
    name: str
    """The metric as conditions and Events name it."""


class Groups(msgspec.Struct, frozen=True):
    """Pods by the quality of their metrics. ``usage`` has the usable amounts by pod key, ``ready`` is its size."""

    ready: int
    unready: Sequence[View]
    missing: Sequence[View]
    usage: Mapping[str, int]


class _Query(msgspec.Struct, frozen=True):
    """The fields of a Resource or ContainerResource metric."""

    kind: str
    field: str
    resource: str
    container: str
    target: Object


def propose(
    metric: Object,
    current: int,
    pods: Sequence[View],
    measured: Mapping[str, Measured],
    tolerances: Tolerances,
    now: float,
) -> Proposal:
    """The proposal of one metric of the spec. Raises ``MetricError``."""
    query = _query_of(metric)
    figures = {view.key: measured[view.key] for view in pods if view.key in measured}
    usage = {key: amount for key, held in figures.items() if (amount := _amount(held, query)) is not None}
    if not usage:
        raise _failed(query, "no metrics returned from resource metrics API")
    groups = group(pods, usage, figures, query.resource, now)
    if not groups.usage:
        raise _failed(query, "did not receive metrics for targeted pods (pods might be unready)")
    utilization = query.target.get("averageUtilization")
    if utilization is not None:
        return _by_utilization(query, utilization, current, pods, groups, tolerances)
    value = query.target.get("averageValue")
    if value is None:
        raise _failed(query, "expected averageUtilization or averageValue, found neither")
    wanted = Quantity.parse(value).nanos
    ratio = ratio_to(wanted)
    replicas = count(current, groups, ratio, lambda view: wanted, tolerances)
    return Proposal(replicas, _status(query, groups.usage, None), _name(query, utilization=False))


def _by_utilization(
    query: _Query, target: int, current: int, pods: Sequence[View], groups: Groups, tolerances: Tolerances
) -> Proposal:
    requests = {view.key: _requested(view, query) for view in pods}
    share = max(100, target)

    def ratio(usage: Mapping[str, int]) -> float:
        return _utilization(usage, requests) / target

    replicas = count(current, groups, ratio, lambda view: requests[view.key] * share // 100, tolerances)
    status = _status(query, groups.usage, _utilization(groups.usage, requests))
    return Proposal(replicas, status, _name(query, utilization=True))


def count(
    current: int,
    groups: Groups,
    ratio_of: Callable[[Mapping[str, int]], float],
    full: Callable[[View], int],
    tolerances: Tolerances,
) -> int:
    """The replica count for a ratio. ``full`` is the usage assumed for a pod without metrics when scaling down."""
    ratio = ratio_of(groups.usage)
    rising_unready = bool(groups.unready) and ratio > 1.0
    if not rising_unready and not groups.missing:
        return current if tolerances.holds(ratio) else math.ceil(ratio * groups.ready)
    assumed = dict(groups.usage)
    if ratio != 1.0:
        assumed.update({view.key: full(view) if ratio < 1.0 else 0 for view in groups.missing})
    if rising_unready:
        assumed.update({view.key: 0 for view in groups.unready})
    adjusted_ratio = ratio_of(assumed)
    if tolerances.holds(adjusted_ratio) or (ratio < 1.0 < adjusted_ratio) or (adjusted_ratio < 1.0 < ratio):
        return current
    replicas = math.ceil(adjusted_ratio * len(assumed))
    opposite = (adjusted_ratio < 1.0 and replicas > current) or (adjusted_ratio > 1.0 and replicas < current)
    return current if opposite else replicas


def group(
    pods: Iterable[View], usage: Mapping[str, int], figures: Mapping[str, Measured], resource: str, now: float
) -> Groups:
    """Group pods by their metrics; failed ones and those being deleted are ignored."""
    unready: list[View] = []
    missing: list[View] = []
    counted: dict[str, int] = {}
    for view in pods:
        held = pod(view)
        if view.deleting or held.phase == FAILED:
            continue
        if held.phase == PENDING:
            unready.append(view)
        elif view.key not in usage:
            missing.append(view)
        elif resource == CPU and _starting(view, figures[view.key], now):
            unready.append(view)
        else:
            counted[view.key] = usage[view.key]
    return Groups(len(counted), unready, missing, counted)


class _Readiness(msgspec.Struct, frozen=True):
    """A pod's readiness, when it last ``changed``, and when the pod started (``begun``), both in Unix seconds."""

    ready: bool
    changed: float
    begun: float


def _readiness(view: View) -> _Readiness | None:
    """The pod's Ready condition and start time; None if the pod has not reported them yet."""
    held, started = condition(view, "Ready"), view.status.get("startTime")
    if held is None or not started:
        return None
    changed = parse_time(held.lastTransitionTime) if held.lastTransitionTime else 0.0
    return _Readiness(held.status == "True", changed, parse_time(started))


def is_settled(view: View, now: float) -> bool:
    """Whether time alone no longer changes how the pod's CPU usage counts."""
    held = view.facts(_readiness)
    started = held is not None and held.begun + CPU_INITIALIZATION_SECONDS <= now
    return started or pod(view).phase == PENDING


def _starting(view: View, measured: Measured, now: float) -> bool:
    """Whether the measured CPU usage may be that of the pod's start."""
    held = view.facts(_readiness)
    if held is None:
        return True
    ready, changed, begun = held.ready, held.changed, held.begun
    if begun + CPU_INITIALIZATION_SECONDS > now:
        return not ready or measured.taken_at < changed + measured.window_seconds
    return not ready and begun + READINESS_DELAY_SECONDS > changed


def _query_of(metric: Object) -> _Query:
    kind = metric["type"]
    field = {"Resource": "resource", "ContainerResource": "containerResource"}.get(kind)
    if field is None:
        raise MetricError(f"FailedGet{kind}Metric", f"no metrics of type {kind} are served: expected Resource")
    source = metric[field]
    query = _Query(kind, field, source["name"], source.get("container", ""), source["target"])
    if query.resource not in (CPU, MEMORY):
        raise _failed(query, f"expected cpu or memory, found {query.resource}")
    return query


def _failed(query: _Query, why: str) -> MetricError:
    text = f"failed to get {query.resource} resource metric value: {why}"
    return MetricError(f"FailedGet{query.kind}Metric", text)


def _amount(measured: Measured, query: _Query) -> int | None:
    amounts = measured.amounts
    if query.container:
        return _nanos(amounts[query.container], query.resource) if query.container in amounts else None
    return sum(_nanos(one, query.resource) for one in amounts.values())


def _nanos(amount: Amount, resource: str) -> int:
    return amount.cpu_nanocores if resource == CPU else amount.memory_bytes * NANO


_Requests = Mapping[str, int]
"""The resource requests of a pod or container, in nano units by resource name."""


def _requests(view: View) -> tuple[_Requests, Mapping[str, _Requests]]:
    """The requests of the pod as a whole, and of each container by name."""
    return _parsed(view.spec), {one["name"]: _parsed(one) for one in view.spec["containers"]}


def _parsed(asker: Object) -> _Requests:
    stated = (asker.get("resources") or {}).get("requests") or {}
    return {name: Quantity.parse(stated[name]).nanos for name in (CPU, MEMORY) if name in stated}


def _requested(view: View, query: _Query) -> int:
    whole, containers = view.facts(_requests)
    if query.resource in whole and not query.container:
        return whole[query.resource]
    total = 0
    for name, requests in containers.items():
        if query.container in ("", name):
            if query.resource not in requests:
                raise _failed(query, f"missing request for {query.resource} in container {name} of Pod {view.name}")
            total += requests[query.resource]
    if not total:
        raise _failed(query, f"expected a request for {query.resource} in Pod {view.name}, found none")
    return total


def _utilization(usage: Mapping[str, int], requests: Mapping[str, int]) -> int:
    return sum(usage.values()) * 100 // sum(requests[key] for key in usage)


def ratio_to(wanted: int) -> Callable[[Mapping[str, int]], float]:
    """The ratio of the average usage to ``wanted``."""
    return lambda usage: sum(usage.values()) / len(usage) / wanted


def _status(query: _Query, usage: Mapping[str, int], utilization: int | None) -> Object:
    average = sum(usage.values()) // len(usage)
    amount = Quantity.of_milli(average // 1_000_000) if query.resource == CPU else _bytes(average)
    current: Object = {"averageValue": str(amount)}
    if utilization is not None:
        current["averageUtilization"] = utilization
    source: Object = {"name": query.resource, "current": current}
    if query.container:
        source["container"] = query.container
    return {"type": query.kind, query.field: source}


def _bytes(nanos: int) -> Quantity:
    whole = nanos // NANO
    return Quantity.of(whole, Form.BINARY if whole % 1024 == 0 else Form.DECIMAL)


def _name(query: _Query, *, utilization: bool) -> str:
    where = f"{query.resource} container" if query.container else query.resource
    return f"{where} resource{' utilization (percentage of request)' if utilization else ''}"

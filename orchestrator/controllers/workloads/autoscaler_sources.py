"""Metrics that other API servers provide: of pods, of an object, and of something outside the cluster.

Adapters such as prometheus-adapter and KEDA serve them in the aggregated groups ``custom.metrics.k8s.io`` and
``external.metrics.k8s.io``. Amounts are integers in thousandths, as there.
"""

from __future__ import annotations

import math
from collections.abc import Awaitable, Callable, Mapping, Sequence

import msgspec

from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.errors import StatusError
from orchestrator.apimachinery.quantity import Quantity
from orchestrator.apimachinery.selectors import SelectorError, from_label_selector
from orchestrator.client.protocol import Target as Place
from orchestrator.client.view import View
from orchestrator.controllers.machinery.pods import RUNNING, pod
from orchestrator.controllers.workloads.autoscaler_metrics import (
    MetricError,
    Proposal,
    Tolerances,
    count,
    group,
    ratio_to,
)
from orchestrator.controllers.workloads.autoscaler_target import Target, kind_of_target

CUSTOM, EXTERNAL = "custom.metrics.k8s.io", "external.metrics.k8s.io"
CUSTOM_VERSIONS = ("v1beta2", "v1beta1")
"""The versions of ``custom.metrics.k8s.io``, in order of preference."""
SOURCES = {"Pods": "pods", "Object": "object", "External": "external"}
"""For each metric type, the field of the metric's spec that describes its source."""
MAX_REPLICAS = 2**31 - 1

ReadMetrics = Callable[[Place, Mapping[str, str]], Awaitable[Object]]
"""Returns the document of an aggregated API at a path, asked with a query. Raises ``StatusError``."""


class Reading(msgspec.Struct, frozen=True):
    """The values of one metric: by pod key, or a single one with the key ""."""

    values: Mapping[str, int]


Readings = Mapping[int, Reading | MetricError]
"""The value of each metric, by the metric's position in the spec."""


def scales_from_zero(spec: Object) -> bool:
    """Whether a metric has a value while there are no pods."""
    return any(metric["type"] in ("Object", "External") for metric in spec.get("metrics") or ())


async def read(spec: Object, namespace: str, selector: str, ask: ReadMetrics | None) -> Readings:
    """Ask for the metrics of ``spec`` that other servers provide. ``selector`` selects the target's pods."""
    found: dict[int, Reading | MetricError] = {}
    for position, metric in enumerate(spec.get("metrics") or ()):
        if metric["type"] in SOURCES:
            try:
                found[position] = await _read(metric, namespace, selector, ask)
            except MetricError as problem:
                found[position] = problem
    return found


async def _read(metric: Object, namespace: str, selector: str, ask: ReadMetrics | None) -> Reading:
    kind = metric["type"]
    source = metric[SOURCES[kind]]
    name, own = source["metric"]["name"], _selector(metric)
    if ask is None:
        raise _failed(metric, f"no metrics of type {kind} are served: expected Resource")
    try:
        if kind == "External":
            query = {"labelSelector": own} if own else {}
            items = (await ask(Place(EXTERNAL, "v1beta1", name, namespace), query)).get("items") or []
        else:
            items = await _custom(source, namespace, selector if kind == "Pods" else "", own, ask)
        if not items:
            raise _failed(metric, f"no metrics returned from {_api(kind)} metrics API")
        if kind == "Object" and len(items) > 1:
            raise _failed(metric, f"expected one value from {_api(kind)} metrics API, found {len(items)}")
        values = [Quantity.parse(item["value"]).milli() for item in items]
        if kind == "Pods":
            names = [item["describedObject"]["name"] for item in items]
            return Reading({f"{namespace}/{name}": value for name, value in zip(names, values, strict=True)})
    except StatusError as refusal:
        raise _failed(metric, f"unable to fetch metrics from {_api(kind)} metrics API: {refusal}") from refusal
    except (KeyError, TypeError, ValueError, AttributeError) as error:
        raise _failed(metric, f"unable to read the answer of {_api(kind)} metrics API: {error!r}") from error
    return Reading({"": sum(values)})


async def _custom(source: Object, namespace: str, pods: str, own: str, ask: ReadMetrics) -> list[Object]:
    """The values of a metric of the target's pods, or of the object that ``source`` describes."""
    name, described = source["metric"]["name"], source.get("describedObject")
    query = {"labelSelector": pods, "metricLabelSelector": own}
    place = Place(CUSTOM, "", "pods", namespace, "*", name)
    if described is not None and described["kind"] == "Namespace":
        place = Place(CUSTOM, "", "metrics", namespace, name)
    elif described is not None:
        kind = kind_of_target(described)
        place = Place(CUSTOM, "", kind.label, namespace, described["name"], name)
    failure: StatusError | None = None
    for version in CUSTOM_VERSIONS:
        try:
            served = msgspec.structs.replace(place, version=version)
            found = await ask(served, {key: text for key, text in query.items() if text})
            return list(found.get("items") or ())
        except StatusError as refusal:
            if refusal.code not in (404, 503):
                raise
            failure = failure or refusal
    assert failure is not None
    raise failure


def propose(
    metric: Object,
    target: Target,
    pods: Sequence[View],
    reading: Reading | MetricError | None,
    tolerances: Tolerances,
    now: float,
) -> Proposal:
    """The proposal of one metric. Raises ``MetricError``."""
    if reading is None:
        reading = _failed(metric, f"no metrics of type {metric['type']} are served: expected Resource")
    if isinstance(reading, MetricError):
        raise reading
    source = metric[SOURCES[metric["type"]]]
    if metric["type"] == "Pods":
        return _by_pods(metric, source, target, pods, reading.values, tolerances, now)
    total, wanted = reading.values[""], source["target"]
    if wanted.get("value") is not None:
        ratio = total / _milli(wanted["value"])
        replicas, current = _by_ratio(target, pods, ratio, tolerances), {"value": total}
    elif wanted.get("averageValue") is not None:
        each, running = _milli(wanted["averageValue"]), target.running
        held = running > 0 and tolerances.holds(total / (each * running))
        replicas = running if held else math.ceil(total / each)
        current = {"averageValue": math.ceil(total / running) if running else total}
    else:
        raise _failed(metric, "expected value or averageValue in the target, found neither")
    return Proposal(min(replicas, MAX_REPLICAS), _status(metric, source, current), _name(metric, source))


def _by_pods(
    metric: Object,
    source: Object,
    target: Target,
    pods: Sequence[View],
    values: Mapping[str, int],
    tolerances: Tolerances,
    now: float,
) -> Proposal:
    """The proposal of a Pods metric. It is computed like a resource's average value, but pods that have just started
    count too."""
    wanted = _milli(source["target"]["averageValue"])
    usage = {view.key: values[view.key] for view in pods if view.key in values}
    groups = group(pods, usage, {}, "", now)
    if not groups.usage:
        raise _failed(metric, "did not receive metrics for targeted pods (pods might be unready)")
    replicas = count(target.replicas, groups, ratio_to(wanted), lambda view: wanted, tolerances)
    average = sum(groups.usage.values()) // len(groups.usage)
    return Proposal(replicas, _status(metric, source, {"averageValue": average}), _name(metric, source))


def _by_ratio(target: Target, pods: Sequence[View], ratio: float, tolerances: Tolerances) -> int:
    if not target.replicas:
        return math.ceil(ratio)
    if tolerances.holds(ratio):
        return target.replicas
    ready = sum(held.ready and held.phase == RUNNING for held in map(pod, pods))
    return math.ceil(ratio * ready)


def _milli(text: str) -> int:
    return max(1, Quantity.parse(text).milli())


def _status(metric: Object, source: Object, current: Mapping[str, int]) -> Object:
    """The metric's entry in ``status.currentMetrics``."""
    kept = {name: source[name] for name in ("metric", "describedObject") if name in source}
    amounts = {name: str(Quantity.of_milli(value)) for name, value in current.items()}
    return {"type": metric["type"], SOURCES[metric["type"]]: kept | {"current": amounts}}


def _name(metric: Object, source: Object) -> str:
    name = source["metric"]["name"]
    match metric["type"]:
        case "Pods":
            return f"pods metric {name}"
        case "Object" if source["target"].get("value") is not None:
            return f"{source['describedObject']['kind']} metric {name}"
    return f"external metric {name}({_selector(metric) or 'nil'})"


def _selector(metric: Object) -> str:
    stated = metric[SOURCES[metric["type"]]]["metric"].get("selector")
    try:
        return str(from_label_selector(stated)) if stated else ""
    except SelectorError as error:
        raise _failed(metric, str(error)) from error


def _api(kind: str) -> str:
    return "external" if kind == "External" else "custom"


def _failed(metric: Object, why: str) -> MetricError:
    kind = metric["type"]
    name = ((metric.get(SOURCES[kind]) or {}).get("metric") or {}).get("name", "")
    return MetricError(f"FailedGet{kind}Metric", f"unable to get metric {name}: {why}" if name else why)

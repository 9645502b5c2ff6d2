"""Defaults, validation and table columns of HorizontalPodAutoscaler, v2 and v1."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any

from orchestrator.api.cells import NONE, UNSET, age_of, columns, name_of
from orchestrator.api.counts import NEGATIVE
from orchestrator.api.strategy import setdefault, spec_changed
from orchestrator.api.workload_rules import WorkloadRules
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.field import FieldError, Path, forbidden, invalid, not_supported, required
from orchestrator.apimachinery.names import path_segment
from orchestrator.apimachinery.quantity import compare

_SPEC = Path("spec")
DEFAULT_UTILIZATION = 80
METRICS = "autoscaling.alpha.kubernetes.io/metrics"
"""The annotation in which ``autoscaling/v1`` has all metrics but the CPU utilization."""
_SHOWN_METRICS = 2
_UNKNOWN = "<unknown>"
_UP: Object = {
    "stabilizationWindowSeconds": 0,
    "selectPolicy": "Max",
    "policies": [
        {"type": "Pods", "value": 4, "periodSeconds": 15},
        {"type": "Percent", "value": 100, "periodSeconds": 15},
    ],
}
_DOWN: Object = {"selectPolicy": "Max", "policies": [{"type": "Percent", "value": 100, "periodSeconds": 15}]}
_SOURCES = {
    "ContainerResource": "containerResource",
    "External": "external",
    "Object": "object",
    "Pods": "pods",
    "Resource": "resource",
}


def default_autoscaler(obj: Object) -> None:
    spec = obj.setdefault("spec", {})
    setdefault(spec, "minReplicas", 1)
    if obj.get("apiVersion") == "autoscaling/v1":
        if METRICS not in ((obj.get("metadata") or {}).get("annotations") or ()):
            setdefault(spec, "targetCPUUtilizationPercentage", DEFAULT_UTILIZATION)
        return
    if not spec.get("metrics"):
        target = {"type": "Utilization", "averageUtilization": DEFAULT_UTILIZATION}
        spec["metrics"] = [{"type": "Resource", "resource": {"name": "cpu", "target": target}}]
    for metric in spec["metrics"]:
        _fill_selectors(metric)
    behavior = spec.get("behavior")
    if behavior is not None:
        behavior["scaleUp"] = _with_defaults(behavior.get("scaleUp"), _UP)
        behavior["scaleDown"] = _with_defaults(behavior.get("scaleDown"), _DOWN)


def _fill_selectors(metric: Object) -> None:
    """Go writes the key and operator of a requirement even if they are empty. No validation refuses these."""
    for source in ("external", "object", "pods"):
        selector = ((metric.get(source) or {}).get("metric") or {}).get("selector") or {}
        for requirement in selector.get("matchExpressions") or ():
            requirement.setdefault("key", "")
            requirement.setdefault("operator", "")


def _with_defaults(rules: Object | None, defaults: Object) -> Object:
    given = {key: value for key, value in (rules or {}).items() if value is not None}
    whole = {**defaults, **given}
    whole["policies"] = [dict(policy) for policy in whole["policies"]]
    return whole


def check_autoscaler(obj: Object) -> list[FieldError]:
    spec = obj.get("spec") or {}
    low, high = spec.get("minReplicas"), spec.get("maxReplicas") or 0
    errors: list[FieldError] = []
    if low is not None and low < 0:
        errors.append(invalid(_SPEC.child("minReplicas"), low, "must be greater than or equal to 0"))
    if high < 0:
        errors.append(invalid(_SPEC.child("maxReplicas"), high, "must be greater than or equal to 1"))
    if low is not None and high < low:
        errors.append(invalid(_SPEC.child("maxReplicas"), high, "must be greater than or equal to `minReplicas`"))
    errors.extend(_check_target(spec.get("scaleTargetRef") or {}, _SPEC.child("scaleTargetRef")))
    if not high:
        errors.append(required(_SPEC.child("maxReplicas")))
    for position, metric in enumerate(spec.get("metrics") or ()):
        _check_metric(metric, _SPEC.child("metrics").index(position), errors)
    if low == 0 and not any(metric.get("type") in ("Object", "External") for metric in spec.get("metrics") or ()):
        text = "must specify at least one Object or External metric to support scaling to zero replicas"
        errors.append(forbidden(_SPEC.child("metrics"), text))
    behavior = spec.get("behavior") or {}
    for key in ("scaleUp", "scaleDown"):
        if behavior.get(key):
            _check_scaling(behavior[key], _SPEC.child("behavior", key), errors)
    return errors


def _check_target(reference: Object, path: Path) -> list[FieldError]:
    errors: list[FieldError] = []
    version = reference.get("apiVersion") or ""
    if not version.rpartition("/")[0] and reference.get("kind") != "ReplicationController":
        errors.append(invalid(path.child("apiVersion"), version, "apiVersion must specify API group"))
    return errors + _check_names(reference, path)


def _check_names(reference: Object, path: Path) -> list[FieldError]:
    errors: list[FieldError] = []
    for key in ("kind", "name"):
        value = reference.get(key)
        if not value:
            errors.append(required(path.child(key)))
        else:
            errors.extend(invalid(path.child(key), value, text) for text in path_segment(value))
    return errors


_TARGETS = ("Utilization", "Value", "AverageValue")


def _check_metric(metric: Object, path: Path, errors: list[FieldError]) -> None:
    """Of several sources, only the first is validated, whichever the type names."""
    kind = metric.get("type")
    present = [key for key in _SOURCE_CHECKS if metric.get(key) is not None]
    if not kind:
        errors.append(required(path.child("type"), "must specify a metric source type"))
    elif kind not in _SOURCES:
        errors.append(not_supported(path.child("type"), kind, sorted(_SOURCES)))
    elif _SOURCES[kind] not in present:
        text = "must populate information for the given metric source"
        errors.append(required(path.child(_SOURCES[kind]), text))
    if present:
        source, place = metric[present[0]], path.child(present[0])
        errors.extend(_SOURCE_CHECKS[present[0]](source, place))
        _check_goal(source.get("target") or {}, place.child("target"), errors)
    if len(present) > 1:
        others = [key for key in present if key != _SOURCES.get(kind or "")]
        errors.extend(forbidden(path.child(key), "must populate the given metric source only") for key in others)


def _amounts(source: Object, *keys: str) -> int:
    """How many of these fields the target of a source sets."""
    return sum((source.get("target") or {}).get(key) is not None for key in keys)


def _check_resource(source: Object, path: Path) -> Iterator[FieldError]:
    if not source.get("name"):
        yield required(path.child("name"), "must specify a resource name")
    amounts = _amounts(source, "averageUtilization", "averageValue")
    if not amounts:
        text = "must set either a target raw value or a target utilization"
        yield required(path.child("target", "averageUtilization"), text)
    elif amounts > 1:
        text = "may not set both a target raw value and a target utilization"
        yield forbidden(path.child("target", "averageValue"), text)


def _check_metric_name(source: Object, path: Path) -> Iterator[FieldError]:
    if not (source.get("metric") or {}).get("name"):
        yield required(path.child("metric", "name"), "must specify a metric name")


def _check_object(source: Object, path: Path) -> Iterator[FieldError]:
    yield from _check_names(source.get("describedObject") or {}, path.child("describedObject"))
    yield from _check_metric_name(source, path)


def _check_external(source: Object, path: Path) -> Iterator[FieldError]:
    yield from _check_metric_name(source, path)
    if _amounts(source, "value", "averageValue") > 1:
        yield forbidden(
            path.child("target", "value"), "may not set both a target value for metric and a per-pod target"
        )


_SOURCE_CHECKS = {
    "object": _check_object,
    "external": _check_external,
    "pods": _check_metric_name,
    "resource": _check_resource,
    "containerResource": _check_resource,
}


def _check_goal(target: Object, path: Path, errors: list[FieldError]) -> None:
    kind, share = target.get("type") or "", target.get("averageUtilization")
    if not kind:
        errors.append(required(path.child("type"), "must specify a metric target type"))
    if kind not in _TARGETS:
        errors.append(invalid(path.child("type"), kind, "must be either Utilization, Value, or AverageValue"))
    for key in ("value", "averageValue"):
        if target.get(key) is not None and compare(target[key], "0") <= 0:
            errors.append(invalid(path.child(key), str(target[key]), "must be positive"))
    if share is not None and share < 1:
        errors.append(invalid(path.child("averageUtilization"), share, "must be greater than 0"))


def _check_scaling(rules: Object, path: Path, errors: list[FieldError]) -> None:
    window = rules.get("stabilizationWindowSeconds")
    if window is not None and window < 0:
        errors.append(invalid(path.child("stabilizationWindowSeconds"), window, NEGATIVE))
    elif window is not None and window > 3600:
        text = "must be less than or equal to 3600"
        errors.append(invalid(path.child("stabilizationWindowSeconds"), window, text))
    if rules.get("selectPolicy") not in (None, "Max", "Min", "Disabled"):
        errors.append(not_supported(path.child("selectPolicy"), rules["selectPolicy"], ("Disabled", "Max", "Min")))
    policies = rules.get("policies") or []
    if not policies:
        errors.append(required(path.child("policies"), "must specify at least one Policy"))
    for position, policy in enumerate(policies):
        place = path.child("policies").index(position)
        if policy.get("type") not in ("Percent", "Pods"):
            errors.append(not_supported(place.child("type"), policy.get("type") or "", ("Percent", "Pods")))
        for key in ("value", "periodSeconds"):
            if (policy.get(key) or 0) <= 0:
                errors.append(invalid(place.child(key), policy.get(key) or 0, "must be greater than zero"))


def _metrics_text(obj: Object) -> str:
    spec, status = obj.get("spec") or {}, obj.get("status") or {}
    specs, current = spec.get("metrics") or [], status.get("currentMetrics") or []
    if obj.get("apiVersion") == "autoscaling/v1":
        specs, current = _of_v1(spec, status)
    if not specs:
        return NONE
    words = [_metric_text(each, current[i] if i < len(current) else {}) for i, each in enumerate(specs)]
    text = ", ".join(words[:_SHOWN_METRICS])
    return f"{text} + {len(words) - _SHOWN_METRICS} more..." if len(words) > _SHOWN_METRICS else text


def _of_v1(spec: Object, status: Object) -> tuple[list[Object], list[Object]]:
    wanted = spec.get("targetCPUUtilizationPercentage", DEFAULT_UTILIZATION)
    have = status.get("currentCPUUtilizationPercentage")
    target = {"type": "Resource", "resource": {"name": "cpu", "target": {"averageUtilization": wanted}}}
    current = {} if have is None else {"averageUtilization": have}
    return [target], [{"resource": {"current": current}}]


def _metric_text(metric: Object, current: Object) -> str:
    key = _SOURCES.get(metric.get("type", ""))
    if key is None:
        return "<unknown type>"
    source = metric.get(key) or {}
    target, have = source.get("target") or {}, (current.get(key) or {}).get("current") or {}
    if key in ("resource", "containerResource"):
        if target.get("averageValue") is not None:
            return f"{source.get('name')}: {have.get('averageValue', _UNKNOWN)}/{target['averageValue']}"
        share = have.get("averageUtilization")
        wanted = target.get("averageUtilization")
        now, goal = _UNKNOWN if share is None else f"{share}%", "<auto>" if wanted is None else f"{wanted}%"
        return f"{source.get('name')}: {now}/{goal}"
    if key == "pods":
        return f"{have.get('averageValue', _UNKNOWN)}/{target.get('averageValue', '0')}"
    if target.get("averageValue") is not None:
        return f"{have.get('averageValue', _UNKNOWN)}/{target['averageValue']} (avg)"
    return f"{have.get('value', _UNKNOWN)}/{target.get('value', '0')}"


def _row(obj: Object, now: float) -> list[Any]:
    spec, status = obj.get("spec") or {}, obj.get("status") or {}
    target = spec.get("scaleTargetRef") or {}
    low = spec.get("minReplicas")
    return [
        name_of(obj),
        f"{target.get('kind', '')}/{target.get('name', '')}",
        _metrics_text(obj),
        UNSET if low is None else str(low),
        spec.get("maxReplicas") or 0,
        status.get("currentReplicas") or 0,
        age_of(obj, now),
    ]


RULES = (
    WorkloadRules(
        group="autoscaling",
        kind="HorizontalPodAutoscaler",
        has_status=True,
        counts=spec_changed,
        default=default_autoscaler,
        check=check_autoscaler,
        columns=columns("Name", "Reference", "Targets", "MinPods", "MaxPods", "Replicas", "Age"),
        row=_row,
    ),
)

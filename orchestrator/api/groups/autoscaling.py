"""Defaults, validation and table columns of HorizontalPodAutoscaler, v2 and v1."""

from collections.abc import Iterator
from typing import Any

from orchestrator.api.groups.core.resource_names import validate_container_resource_name
from orchestrator.api.groups.workload_rules import WorkloadRules
from orchestrator.api.groups.workload_validation import NEGATIVE, validate_non_negative
from orchestrator.api.ratcheting import ratchet
from orchestrator.api.strategy import setdefault, spec_changed
from orchestrator.api.table_cells import NONE, UNSET, format_object_age, name_of, parse_columns
from orchestrator.api.value_validation import validate_format, validate_required_format
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.field import FieldError, Path, forbidden, invalid, not_supported, required
from orchestrator.apimachinery.names import check_dns_label, check_path_segment
from orchestrator.apimachinery.quantity import compare_quantities

_SPEC = Path("spec")
DEFAULT_UTILIZATION = 80
METRICS = "autoscaling.alpha.kubernetes.io/metrics"
"""The annotation in which ``autoscaling/v1`` has all metrics but the CPU utilization."""
MAX_PERIOD_SECONDS = 1800
_MAX_LISTED_METRICS = 2
_UNKNOWN = "<unknown>"
_SCALE_UP_DEFAULTS: Object = {
    "stabilizationWindowSeconds": 0,
    "selectPolicy": "Max",
    "policies": [
        {"type": "Pods", "value": 4, "periodSeconds": 15},
        {"type": "Percent", "value": 100, "periodSeconds": 15},
    ],
}
_SCALE_DOWN_DEFAULTS: Object = {
    "selectPolicy": "Max",
    "policies": [{"type": "Percent", "value": 100, "periodSeconds": 15}],
}
_SOURCES = {
    "ContainerResource": "containerResource",
    "External": "external",
    "Object": "object",
    "Pods": "pods",
    "Resource": "resource",
}


def set_autoscaler_defaults(obj: Object) -> None:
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
        _fill_metric_selectors(metric)
    behavior = spec.get("behavior")
    if behavior is not None:
        behavior["scaleUp"] = _merge_scaling_defaults(behavior.get("scaleUp"), _SCALE_UP_DEFAULTS)
        behavior["scaleDown"] = _merge_scaling_defaults(behavior.get("scaleDown"), _SCALE_DOWN_DEFAULTS)


def _fill_metric_selectors(metric: Object) -> None:
    """Add an empty key and operator to selector requirements that lack them, as Go does. Validation accepts these."""
    for source in ("external", "object", "pods"):
        selector = ((metric.get(source) or {}).get("metric") or {}).get("selector") or {}
        for requirement in selector.get("matchExpressions") or ():
            requirement.setdefault("key", "")
            requirement.setdefault("operator", "")


def _merge_scaling_defaults(rules: Object | None, defaults: Object) -> Object:
    explicit = {key: value for key, value in (rules or {}).items() if value is not None}
    merged = {**defaults, **explicit}
    merged["policies"] = [dict(policy) for policy in merged["policies"]]
    return merged


def validate_autoscaler(obj: Object) -> list[FieldError]:
    spec = obj.get("spec") or {}
    minimum, maximum = spec.get("minReplicas"), spec.get("maxReplicas") or 0
    errors: list[FieldError] = []
    if minimum is not None and minimum < 0:
        errors.append(invalid(_SPEC.child("minReplicas"), minimum, "must be greater than or equal to 0"))
    if maximum < 0:
        errors.append(invalid(_SPEC.child("maxReplicas"), maximum, "must be greater than or equal to 1"))
    if minimum is not None and maximum < minimum:
        errors.append(invalid(_SPEC.child("maxReplicas"), maximum, "must be greater than or equal to `minReplicas`"))
    errors.extend(_validate_scale_target_ref(spec.get("scaleTargetRef") or {}, _SPEC.child("scaleTargetRef")))
    if not maximum:
        errors.append(required(_SPEC.child("maxReplicas")))
    for position, metric in enumerate(spec.get("metrics") or ()):
        _validate_metric_spec(metric, _SPEC.child("metrics").index(position), errors)
    if minimum == 0 and not any(metric.get("type") in ("Object", "External") for metric in spec.get("metrics") or ()):
        text = "must specify at least one Object or External metric to support scaling to zero replicas"
        errors.append(forbidden(_SPEC.child("metrics"), text))
    behavior = spec.get("behavior") or {}
    for key in ("scaleUp", "scaleDown"):
        if behavior.get(key):
            _validate_scaling_rules(behavior[key], _SPEC.child("behavior", key), errors)
    return errors


def _validate_status(new: Object, old: Object) -> list[FieldError]:
    status, path = new.get("status") or {}, Path("status")
    errors = validate_non_negative(status, path, "currentReplicas", "desiredReplicas")
    for position, condition in enumerate(status.get("conditions") or ()):
        errors += validate_non_negative(condition, path.child("conditions").index(position), "observedGeneration")
    return ratchet(errors)


def _validate_scale_target_ref(reference: Object, path: Path) -> list[FieldError]:
    errors: list[FieldError] = []
    version = reference.get("apiVersion") or ""
    if not version.rpartition("/")[0] and reference.get("kind") != "ReplicationController":
        errors.append(invalid(path.child("apiVersion"), version, "apiVersion must specify API group"))
    return errors + _validate_kind_and_name(reference, path)


def _validate_kind_and_name(reference: Object, path: Path) -> list[FieldError]:
    errors: list[FieldError] = []
    for key in ("kind", "name"):
        value = reference.get(key)
        if not value:
            errors.append(required(path.child(key)))
        else:
            errors.extend(invalid(path.child(key), value, text) for text in check_path_segment(value))
    if (version := reference.get("apiVersion") or "").count("/") > 1:
        errors += ratchet([invalid(path.child("apiVersion"), version, f"unexpected GroupVersion string: {version}")])
    return errors


_TARGETS = ("Utilization", "Value", "AverageValue")


def _validate_metric_spec(metric: Object, path: Path, errors: list[FieldError]) -> None:
    """Validate one metric. Of several sources, only the first is validated, whichever the type names."""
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
        source, source_path = metric[present[0]], path.child(present[0])
        errors.extend(_SOURCE_CHECKS[present[0]](source, source_path))
        _validate_metric_target(source.get("target") or {}, source_path.child("target"), errors)
    if len(present) > 1:
        others = [key for key in present if key != _SOURCES.get(kind or "")]
        errors.extend(forbidden(path.child(key), "must populate the given metric source only") for key in others)


def _count_target_fields(source: Object, *keys: str) -> int:
    """How many of these fields the target of a source sets."""
    return sum((source.get("target") or {}).get(key) is not None for key in keys)


def _validate_resource_source(source: Object, path: Path) -> Iterator[FieldError]:
    if not source.get("name"):
        yield required(path.child("name"), "must specify a resource name")
    amounts = _count_target_fields(source, "averageUtilization", "averageValue")
    if not amounts:
        text = "must set either a target raw value or a target utilization"
        yield required(path.child("target", "averageUtilization"), text)
    elif amounts > 1:
        text = "may not set both a target raw value and a target utilization"
        yield forbidden(path.child("target", "averageValue"), text)


def _validate_metric_name(source: Object, path: Path) -> Iterator[FieldError]:
    if not (source.get("metric") or {}).get("name"):
        yield required(path.child("metric", "name"), "must specify a metric name")
    else:
        yield from ratchet(validate_format(path.child("metric", "name"), source["metric"]["name"], check_path_segment))


def _validate_pods_source(source: Object, path: Path) -> Iterator[FieldError]:
    yield from _validate_metric_name(source, path)
    if not _count_target_fields(source, "averageValue"):
        yield from ratchet(
            [required(path.child("target", "averageValue"), "must specify a positive target averageValue")]
        )


def _validate_container_source(source: Object, path: Path) -> Iterator[FieldError]:
    yield from _validate_resource_source(source, path)
    if source.get("name"):
        yield from ratchet(validate_container_resource_name(source["name"], path.child("name")))
    yield from ratchet(validate_required_format(path.child("container"), source.get("container"), check_dns_label))


def _validate_object_source(source: Object, path: Path) -> Iterator[FieldError]:
    yield from _validate_kind_and_name(source.get("describedObject") or {}, path.child("describedObject"))
    yield from _validate_metric_name(source, path)
    if not _count_target_fields(source, "value", "averageValue"):
        yield required(path.child("target", "averageValue"), "must set either a target value or averageValue")


def _validate_external_source(source: Object, path: Path) -> Iterator[FieldError]:
    yield from _validate_metric_name(source, path)
    if not _count_target_fields(source, "value", "averageValue"):
        text = "must set either a target value for metric or a per-pod target"
        yield from ratchet([required(path.child("target", "averageValue"), text)])
    if _count_target_fields(source, "value", "averageValue") > 1:
        yield forbidden(
            path.child("target", "value"), "may not set both a target value for metric and a per-pod target"
        )


_SOURCE_CHECKS = {
    "object": _validate_object_source,
    "external": _validate_external_source,
    "pods": _validate_pods_source,
    "resource": _validate_resource_source,
    "containerResource": _validate_container_source,
}


def _validate_metric_target(target: Object, path: Path, errors: list[FieldError]) -> None:
    kind, utilization = target.get("type") or "", target.get("averageUtilization")
    if not kind:
        errors.append(required(path.child("type"), "must specify a metric target type"))
    if kind not in _TARGETS:
        errors.append(invalid(path.child("type"), kind, "must be either Utilization, Value, or AverageValue"))
    for key in ("value", "averageValue"):
        if target.get(key) is not None and compare_quantities(target[key], "0") <= 0:
            errors.append(invalid(path.child(key), str(target[key]), "must be positive"))
    if utilization is not None and utilization < 1:
        errors.append(invalid(path.child("averageUtilization"), utilization, "must be greater than 0"))


def _validate_scaling_rules(rules: Object, path: Path, errors: list[FieldError]) -> None:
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
        policy_path = path.child("policies").index(position)
        if policy.get("type") not in ("Percent", "Pods"):
            errors.append(not_supported(policy_path.child("type"), policy.get("type") or "", ("Percent", "Pods")))
        for key in ("value", "periodSeconds"):
            if (policy.get(key) or 0) <= 0:
                errors.append(invalid(policy_path.child(key), policy.get(key) or 0, "must be greater than zero"))
        if (period := policy.get("periodSeconds") or 0) > MAX_PERIOD_SECONDS:
            text = f"must be less than or equal to {MAX_PERIOD_SECONDS}"
            errors.extend(ratchet([invalid(policy_path.child("periodSeconds"), period, text)]))
    if compare_quantities(rules.get("tolerance") or "0", "0") < 0:
        errors.extend(ratchet([invalid(path.child("tolerance"), rules["tolerance"], NEGATIVE)]))


def _format_metrics(obj: Object) -> str:
    spec, status = obj.get("spec") or {}, obj.get("status") or {}
    specs, current = spec.get("metrics") or [], status.get("currentMetrics") or []
    if obj.get("apiVersion") == "autoscaling/v1":
        specs, current = _convert_v1_metrics(spec, status)
    if not specs:
        return NONE
    formatted = [_format_metric(metric, current[i] if i < len(current) else {}) for i, metric in enumerate(specs)]
    text = ", ".join(formatted[:_MAX_LISTED_METRICS])
    return f"{text} + {len(formatted) - _MAX_LISTED_METRICS} more..." if len(formatted) > _MAX_LISTED_METRICS else text


def _convert_v1_metrics(spec: Object, status: Object) -> tuple[list[Object], list[Object]]:
    target_utilization = spec.get("targetCPUUtilizationPercentage", DEFAULT_UTILIZATION)
    current_utilization = status.get("currentCPUUtilizationPercentage")
    target = {"type": "Resource", "resource": {"name": "cpu", "target": {"averageUtilization": target_utilization}}}
    current = {} if current_utilization is None else {"averageUtilization": current_utilization}
    return [target], [{"resource": {"current": current}}]


def _format_metric(metric: Object, current: Object) -> str:
    key = _SOURCES.get(metric.get("type", ""))
    if key is None:
        return "<unknown type>"
    source = metric.get(key) or {}
    target, observed = source.get("target") or {}, (current.get(key) or {}).get("current") or {}
    if key in ("resource", "containerResource"):
        if target.get("averageValue") is not None:
            return f"{source.get('name')}: {observed.get('averageValue', _UNKNOWN)}/{target['averageValue']}"
        utilization = observed.get("averageUtilization")
        target_utilization = target.get("averageUtilization")
        current_text, target_text = (
            _UNKNOWN if utilization is None else f"{utilization}%",
            "<auto>" if target_utilization is None else f"{target_utilization}%",
        )
        return f"{source.get('name')}: {current_text}/{target_text}"
    if key == "pods":
        return f"{observed.get('averageValue', _UNKNOWN)}/{target.get('averageValue', '0')}"
    if target.get("averageValue") is not None:
        return f"{observed.get('averageValue', _UNKNOWN)}/{target['averageValue']} (avg)"
    return f"{observed.get('value', _UNKNOWN)}/{target.get('value', '0')}"


def _build_autoscaler_row(obj: Object, now: float) -> list[Any]:
    spec, status = obj.get("spec") or {}, obj.get("status") or {}
    target = spec.get("scaleTargetRef") or {}
    minimum = spec.get("minReplicas")
    return [
        name_of(obj),
        f"{target.get('kind', '')}/{target.get('name', '')}",
        _format_metrics(obj),
        UNSET if minimum is None else str(minimum),
        spec.get("maxReplicas") or 0,
        status.get("currentReplicas") or 0,
        format_object_age(obj, now),
    ]


RULES = (
    WorkloadRules(
        group="autoscaling",
        kind="HorizontalPodAutoscaler",
        has_status=True,
        bumps_generation=spec_changed,
        default=set_autoscaler_defaults,
        check=validate_autoscaler,
        check_status=_validate_status,
        columns=parse_columns("Name", "Reference", "Targets", "MinPods", "MaxPods", "Replicas", "Age"),
        row=_build_autoscaler_row,
    ),
)

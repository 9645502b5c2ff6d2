"""LimitRanger: applies a namespace's LimitRanges: defaults for requests and limits, and their bounds."""

from collections.abc import Iterator

from orchestrator.api.pod_totals import sum_pod_resources
from orchestrator.api.reason import Reason
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.quantity import Quantity
from orchestrator.apiserver.mirror import ObjectMirror
from orchestrator.apiserver.writes.write import Write

ANNOTATION = "kubernetes.io/limit-ranger"
SINGULAR_NAMES = {"requests": "request", "limits": "limit"}


def apply_limit_range_defaults(mirror: ObjectMirror, write: Write) -> None:
    """Fill in the requests and limits that a new pod leaves out."""
    obj = write.new
    assert obj is not None
    notes: list[str] = []
    for limit_range in mirror.items("", "limitranges", write.call.namespace):
        for limit in _iter_limits_of_type(limit_range, "Container"):
            if write.wants_reasons:
                _record_defaults(write, limit_range["metadata"]["name"], limit, obj["spec"])
            _apply_pod_defaults(obj["spec"], limit, notes)
    if notes:
        annotations = obj["metadata"].get("annotations") or {}
        obj["metadata"]["annotations"] = annotations | {ANNOTATION: "LimitRanger plugin set: " + "; ".join(notes)}


def _record_defaults(write: Write, range_name: str, limit: Object, spec: Object) -> None:
    """Record the defaults that the pod is about to get, because validation or a quota may refuse their values."""
    containers = [*(spec.get("containers") or ()), *(spec.get("initContainers") or ())]
    for part, field in (("limits", "default"), ("requests", "defaultRequest")):
        for name, value in (limit.get(field) or {}).items():
            if any(name not in ((container.get("resources") or {}).get(part) or {}) for container in containers):
                text = f"the {name} {SINGULAR_NAMES[part]} {value} is the default of a LimitRange"
                remedy = f"Set resources.{part}.{name} in the template, or change limitrange/{range_name}."
                write.record_reason(Reason(text, f"spec.limits.{field}", f"limitrange/{range_name}", remedy), name)


def _record_bounds(write: Write, range_name: str) -> None:
    for field, keyword in (("min", "minimum "), ("max", "maximum "), ("maxLimitRequestRatio", "request ratio")):
        remedy = f"Change the resources in the template, or limitrange/{range_name}."
        reason = Reason("a LimitRange sets this bound", f"spec.limits.{field}", f"limitrange/{range_name}", remedy)
        write.record_reason(reason, keyword)


def _iter_limits_of_type(limit_range: Object, kind: str) -> Iterator[Object]:
    return (limit for limit in (limit_range.get("spec") or {}).get("limits") or () if limit.get("type") == kind)


def _apply_pod_defaults(spec: Object, limit: Object, notes: list[str]) -> None:
    """Set the missing values. ``notes`` gets a text for each container and kind of value, for the annotation."""
    defaults = {"requests": limit.get("defaultRequest") or {}, "limits": limit.get("default") or {}}
    for kind, label in (("containers", "container"), ("initContainers", "init container")):
        if kind in spec:
            spec[kind] = [_apply_container_defaults(container, defaults, label, notes) for container in spec[kind]]


def _apply_container_defaults(container: Object, defaults: dict[str, Object], label: str, notes: list[str]) -> Object:
    resources = dict(container.get("resources") or {})
    for part, values in defaults.items():
        missing = {name: value for name, value in values.items() if name not in (resources.get(part) or {})}
        if missing:
            resources[part] = (resources.get(part) or {}) | missing
            names = ", ".join(sorted(missing))
            notes.append(f"{names} {SINGULAR_NAMES[part]} for {label} {container.get('name', '')}")
    return container | {"resources": resources}


def check_limits(mirror: ObjectMirror, write: Write) -> None:
    """Check a new or resized pod, or a claim, against each LimitRange. Raises Forbidden with all violations."""
    assert write.new is not None
    if write.old is not None and write.old["metadata"].get("deletionTimestamp"):
        return  # A LimitRange must not prevent the removal of finalizers.
    for limit_range in mirror.items("", "limitranges", write.call.namespace):
        violations = list(dict.fromkeys(_find_violations(limit_range, write.new, write.resource.kind == "Pod")))
        if violations:
            text = violations[0] if len(violations) == 1 else f"[{', '.join(violations)}]"
            _record_bounds(write, limit_range["metadata"]["name"])
            raise write.forbidden(text)


def _find_violations(limit_range: Object, obj: Object, is_pod: bool) -> Iterator[str]:
    if not is_pod:
        requests = {"requests": (obj["spec"].get("resources") or {}).get("requests") or {}}
        for limit in _iter_limits_of_type(limit_range, "PersistentVolumeClaim"):
            yield from _check_bounds(limit, requests, "PersistentVolumeClaim", requests_only=True)
        return
    containers = [*(obj["spec"].get("containers") or ()), *(obj["spec"].get("initContainers") or ())]
    for limit in _iter_limits_of_type(limit_range, "Container"):
        for container in containers:
            yield from _check_bounds(limit, container.get("resources") or {}, "Container")
    for limit in _iter_limits_of_type(limit_range, "Pod"):
        yield from _check_bounds(limit, sum_pod_resources(obj["spec"] | {"overhead": None}), "Pod")


def _check_bounds(limit: Object, resources: Object, kind: str, requests_only: bool = False) -> Iterator[str]:
    requests, limits = resources.get("requests") or {}, resources.get("limits") or {}
    for name, minimum in sorted((limit.get("min") or {}).items()):
        violation = next(_check_minimum(name, minimum, requests, "request", kind), "")
        if not violation and not requests_only and name in limits:
            violation = next(_check_minimum(name, minimum, limits, "limit", kind), "")
        if violation:
            yield violation
    for name, maximum in sorted((limit.get("max") or {}).items()):
        amounts = requests if requests_only else limits
        label = "request" if requests_only else "limit"
        if name not in amounts:
            yield f"maximum {name} usage per {kind} is {maximum}.  No {label} is specified"
        elif _is_less(maximum, amounts[name]):
            yield f"maximum {name} usage per {kind} is {maximum}, but {label} is {amounts[name]}"
        elif name in requests and _is_less(maximum, requests[name]):
            yield f"maximum {name} usage per {kind} is {maximum}, but request is {requests[name]}"
    if requests_only:
        return
    for name, ratio in sorted((limit.get("maxLimitRequestRatio") or {}).items()):
        yield from _check_ratio(name, ratio, requests, limits, kind)


def _check_minimum(name: str, minimum: str, amounts: Object, label: str, kind: str) -> Iterator[str]:
    if name not in amounts:
        yield f"minimum {name} usage per {kind} is {minimum}.  No {label} is specified"
    elif _is_less(amounts[name], minimum):
        yield f"minimum {name} usage per {kind} is {minimum}, but {label} is {amounts[name]}"


def _check_ratio(name: str, ratio: str, requests: Object, limits: Object, kind: str) -> Iterator[str]:
    head = f"{name} max limit to request ratio per {kind} is {ratio}"
    request, limit = Quantity.parse(requests.get(name, "0")), Quantity.parse(limits.get(name, "0"))
    if not request or not limit:
        yield (
            f"{head}, but no request is specified or request is 0"
            if not request
            else f"{head}, but no limit is specified or limit is 0"
        )
    elif limit.milli() * 1000 > request.milli() * Quantity.parse(ratio).milli():
        yield f"{head}, but provided ratio is {limit.as_float() / request.as_float():f}"


def _is_less(left: str, right: str) -> bool:
    return Quantity.parse(left) < Quantity.parse(right)

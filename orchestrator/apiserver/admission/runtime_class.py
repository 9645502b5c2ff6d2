"""RuntimeClass: gives a new pod the overhead and the scheduling constraints of the RuntimeClass that it names."""

from orchestrator.api.reason import Reason
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.quantity import Quantity
from orchestrator.apiserver.keys import object_key
from orchestrator.apiserver.mirror import ObjectMirror
from orchestrator.apiserver.writes.write import Write

GROUP = "node.k8s.io"


def set_runtime_class(mirror: ObjectMirror, write: Write) -> None:
    """Sets the overhead and the scheduling constraints of a new pod from its RuntimeClass.

    Raises Forbidden if the class does not exist, or if the pod contradicts it.
    """
    obj = write.new
    assert obj is not None
    spec = obj["spec"]
    name = spec.get("runtimeClassName")
    if name is None:
        return
    runtime_class = _get_runtime_class(mirror, write, name)
    if (overhead := runtime_class.get("overhead")) is not None:
        fixed = overhead.get("podFixed") or {}
        if spec.get("overhead"):
            _require_equal_overhead(write, spec["overhead"], fixed)
        if fixed:
            spec["overhead"] = {name: str(amount) for name, amount in _parse_amounts(fixed).items()}
    scheduling = runtime_class.get("scheduling")
    if scheduling is not None:
        _set_node_selector(write, spec, scheduling.get("nodeSelector") or {})
        merged = merge_tolerations([*(spec.get("tolerations") or ()), *(scheduling.get("tolerations") or ())])
        if merged:
            spec["tolerations"] = merged


def check_overhead(mirror: ObjectMirror, write: Write) -> None:
    """Checks that the pod, after all mutations, has exactly the overhead of its class. Raises Forbidden otherwise."""
    assert write.new is not None
    spec = write.new["spec"]
    name, pod_overhead = spec.get("runtimeClassName"), spec.get("overhead")
    overhead = None if name is None else _get_runtime_class(mirror, write, name).get("overhead")
    if overhead is not None:
        _require_equal_overhead(write, pod_overhead or {}, overhead.get("podFixed") or {})
    elif pod_overhead is not None:
        raise write.forbidden("pod rejected: Pod Overhead set without corresponding RuntimeClass defined Overhead")


def _get_runtime_class(mirror: ObjectMirror, write: Write, name: str) -> Object:
    runtime_class = mirror.get(object_key(GROUP, "runtimeclasses", "", name))
    if runtime_class is None:
        remedy = f"Create runtimeclass/{name}, or correct the name."
        decision = Reason("the pod names that class", "spec.runtimeClassName", remedy=remedy)
        raise write.forbidden(f'pod rejected: RuntimeClass "{name}" not found', decision)
    return runtime_class


def _require_equal_overhead(write: Write, pod_overhead: Object, class_overhead: Object) -> None:
    if _parse_amounts(pod_overhead) != _parse_amounts(class_overhead):
        raise write.forbidden("pod rejected: Pod's Overhead doesn't match RuntimeClass's defined Overhead")


def _parse_amounts(resources: Object) -> dict[str, Quantity]:
    return {name: Quantity.parse(amount) for name, amount in resources.items()}


def _set_node_selector(write: Write, spec: Object, selector: Object) -> None:
    pod_selector = spec.get("nodeSelector") or {}
    for key, value in selector.items():
        if pod_selector.get(key, value) != value:
            raise write.forbidden(
                f"conflict: runtimeClass.scheduling.nodeSelector[{key}] = {value}; "
                f"pod.spec.nodeSelector[{key}] = {pod_selector[key]}"
            )
    if selector:
        spec["nodeSelector"] = {**pod_selector, **selector}


def merge_tolerations(tolerations: list[Object]) -> list[Object]:
    """The tolerations without those that another one covers; of equal ones the first stays."""
    merged: list[Object] = []
    for position, toleration in enumerate(tolerations):
        if any(_is_superset_toleration(other, toleration) for other in merged):
            continue
        later = tolerations[position + 1 :]
        if not any(
            _is_superset_toleration(other, toleration) and not _is_superset_toleration(toleration, other)
            for other in later
        ):
            merged.append(toleration)
    return merged


def _is_superset_toleration(wide: Object, narrow: Object) -> bool:
    """Whether ``wide`` tolerates every taint that ``narrow`` tolerates, for at least as long."""
    exists = wide.get("operator") == "Exists"
    if wide.get("key", "") != narrow.get("key", "") and (wide.get("key") or not exists):
        return False
    if wide.get("effect") and wide["effect"] != narrow.get("effect"):
        return False
    limit, seconds = wide.get("tolerationSeconds"), narrow.get("tolerationSeconds")
    if limit is not None and (seconds is None or seconds > limit):
        return False
    return exists or (narrow.get("operator") != "Exists" and wide.get("value", "") == narrow.get("value", ""))

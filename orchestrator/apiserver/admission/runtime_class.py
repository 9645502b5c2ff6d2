"""RuntimeClass: gives a new pod the overhead and the scheduling constraints of the RuntimeClass that it names."""

from __future__ import annotations

from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.quantity import Quantity
from orchestrator.apiserver.keys import object_key
from orchestrator.apiserver.mirror import Mirror
from orchestrator.apiserver.writes.write import Write

GROUP = "node.k8s.io"


def set_runtime_class(mirror: Mirror, write: Write) -> None:
    """Raises Forbidden if the class does not exist, or if the pod contradicts it."""
    obj = write.new
    assert obj is not None
    spec = obj["spec"]
    name = spec.get("runtimeClassName")
    if name is None:
        return
    runtime_class = _named(mirror, write, name)
    if (overhead := runtime_class.get("overhead")) is not None:
        fixed = overhead.get("podFixed") or {}
        if spec.get("overhead"):
            _compare_overhead(write, spec["overhead"], fixed)
        if fixed:
            spec["overhead"] = {name: str(amount) for name, amount in _amounts(fixed).items()}
    scheduling = runtime_class.get("scheduling")
    if scheduling is not None:
        _set_node_selector(write, spec, scheduling.get("nodeSelector") or {})
        merged = merge_tolerations([*(spec.get("tolerations") or ()), *(scheduling.get("tolerations") or ())])
        if merged:
            spec["tolerations"] = merged


def check_overhead(mirror: Mirror, write: Write) -> None:
    """Raises Forbidden unless the pod, after all mutations, has exactly the overhead of its class."""
    assert write.new is not None
    spec = write.new["spec"]
    name, given = spec.get("runtimeClassName"), spec.get("overhead")
    overhead = None if name is None else _named(mirror, write, name).get("overhead")
    if overhead is not None:
        _compare_overhead(write, given or {}, overhead.get("podFixed") or {})
    elif given is not None:
        raise write.forbidden("pod rejected: Pod Overhead set without corresponding RuntimeClass defined Overhead")


def _named(mirror: Mirror, write: Write, name: str) -> Object:
    found = mirror.get(object_key(GROUP, "runtimeclasses", "", name))
    if found is None:
        raise write.forbidden(f'pod rejected: RuntimeClass "{name}" not found')
    return found


def _compare_overhead(write: Write, given: Object, fixed: Object) -> None:
    if _amounts(given) != _amounts(fixed):
        raise write.forbidden("pod rejected: Pod's Overhead doesn't match RuntimeClass's defined Overhead")


def _amounts(resources: Object) -> dict[str, Quantity]:
    return {name: Quantity.parse(amount) for name, amount in resources.items()}


def _set_node_selector(write: Write, spec: Object, selector: Object) -> None:
    own = spec.get("nodeSelector") or {}
    for key, value in selector.items():
        if own.get(key, value) != value:
            raise write.forbidden(
                f"conflict: runtimeClass.scheduling.nodeSelector[{key}] = {value}; "
                f"pod.spec.nodeSelector[{key}] = {own[key]}"
            )
    if selector:
        spec["nodeSelector"] = {**own, **selector}


def merge_tolerations(tolerations: list[Object]) -> list[Object]:
    """The tolerations without those that another one covers; of equal ones the first stays."""
    merged: list[Object] = []
    for position, toleration in enumerate(tolerations):
        if any(_covers(other, toleration) for other in merged):
            continue
        later = tolerations[position + 1 :]
        if not any(_covers(other, toleration) and not _covers(toleration, other) for other in later):
            merged.append(toleration)
    return merged


def _covers(wide: Object, narrow: Object) -> bool:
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

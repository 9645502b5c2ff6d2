"""The requests and limits of a whole pod. Pure."""

from __future__ import annotations

from orchestrator.apimachinery import conditions
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.quantity import Quantity

POD_LEVEL_PREFIXES = ("cpu", "memory", "hugepages-")
"""The name prefixes of the resources that can be set at pod level."""
RESIZABLE = ("cpu", "memory")
ZERO = Quantity.from_units(0)


def sum_pod_resources(spec: Object) -> Object:
    """Requests and limits of a whole pod, with its overhead.

    A pod-level value takes precedence. Otherwise the value is the sum over all containers and sidecars or, if that is
    more, the most that one init container needs together with the sidecars that start before it.
    """
    total: Object = {}
    for part in ("requests", "limits"):
        sums: dict[str, Quantity] = {}
        for container in spec.get("containers") or ():
            _add_amounts(sums, _read_amounts(container, part))
        sidecars: dict[str, Quantity] = {}
        peak: dict[str, Quantity] = {}
        for container in spec.get("initContainers") or ():
            needed = dict(sidecars)
            _add_amounts(needed, _read_amounts(container, part))
            peak |= {name: max(peak.get(name, ZERO), value) for name, value in needed.items()}
            if container.get("restartPolicy") == "Always":
                _add_amounts(sums, _read_amounts(container, part))
                sidecars = needed
        sums |= {name: max(sums.get(name, ZERO), value) for name, value in peak.items()}
        sums |= {
            name: value for name, value in _read_amounts(spec, part).items() if name.startswith(POD_LEVEL_PREFIXES)
        }
        overhead = {name: Quantity.parse(value) for name, value in (spec.get("overhead") or {}).items()}
        _add_amounts(sums, {name: value for name, value in overhead.items() if part == "requests" or name in sums})
        total[part] = {name: str(value) for name, value in sums.items()}
    return total


def include_actual_resources(spec: Object, status: Object, generation: int) -> Object:
    """The spec with the resources that a pod occupies during a resize.

    A container occupies the larger of its desired and its actual resources, because only a finished resize frees any.
    A resize that the node has refused as infeasible occupies nothing.
    """
    statuses = (*(status.get("containerStatuses") or ()), *(status.get("initContainerStatuses") or ()))
    actual = {entry.get("name"): entry["resources"] for entry in statuses if entry.get("resources")}
    if not actual:
        return spec
    infeasible = is_resize_infeasible(status, generation)
    return spec | {
        key: [_merge_resources(container, actual.get(container["name"], {}), infeasible) for container in spec[key]]
        for key in ("containers", "initContainers")
        if spec.get(key)
    }


def is_resize_infeasible(status: Object, generation: int) -> bool:
    """Whether the node has refused the resize that the pod's current spec asks for."""
    pending = conditions.find(status.get("conditions") or (), "PodResizePending") or {}
    return bool(pending.get("reason") == "Infeasible" and pending.get("observedGeneration", generation) == generation)


def _merge_resources(container: Object, actual: Object, infeasible: bool) -> Object:
    if not actual:
        return container
    resources = dict(container.get("resources") or {})
    for part in ("requests", "limits"):
        desired = resources.pop(part, None) or {}
        amounts = {name: amount for name, amount in desired.items() if not (infeasible and name in RESIZABLE)}
        for name, amount in (actual.get(part) or {}).items():
            amounts[name] = max(amounts.get(name, amount), amount, key=Quantity.parse)
        if amounts:
            resources[part] = amounts
    return container | {"resources": resources}


def _read_amounts(holder: Object, part: str) -> dict[str, Quantity]:
    """The requests or limits of a container or pod."""
    return {name: Quantity.parse(value) for name, value in ((holder.get("resources") or {}).get(part) or {}).items()}


def _add_amounts(sums: dict[str, Quantity], amounts: dict[str, Quantity]) -> None:
    for name, value in amounts.items():
        sums[name] = sums.get(name, ZERO) + value

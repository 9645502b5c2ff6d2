"""The requests and limits of a whole pod. Pure."""

from __future__ import annotations

from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.quantity import Quantity

POD_LEVEL_PREFIXES = ("cpu", "memory", "hugepages-")
"""The name prefixes of the resources that can be set at pod level."""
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


def _read_amounts(holder: Object, part: str) -> dict[str, Quantity]:
    """The requests or limits of a container or pod."""
    return {name: Quantity.parse(value) for name, value in ((holder.get("resources") or {}).get(part) or {}).items()}


def _add_amounts(sums: dict[str, Quantity], amounts: dict[str, Quantity]) -> None:
    for name, value in amounts.items():
        sums[name] = sums.get(name, ZERO) + value

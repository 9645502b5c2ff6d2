"""Defaults and validation of ``spec.resources``, the requests and limits of a whole pod (KEP-2837)."""

from orchestrator.api.groups.core.resource_names import HUGE_PAGES
from orchestrator.api.pod_totals import sum_containers
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.field import FieldError, Path, forbidden, invalid, not_supported
from orchestrator.apimachinery.quantity import Quantity, QuantityError

_SHARED = ("cpu", "memory")
_PATH = Path("spec", "resources")

Amounts = dict[str, Quantity]


def default_pod_resources(spec: Object) -> None:
    """Completes a new pod's requests and limits from those of its containers, if it has any of its own."""
    pod_resources = spec.get("resources") or {}
    requests, limits = dict(pod_resources.get("requests") or {}), dict(pod_resources.get("limits") or {})
    if not requests and not limits:
        return
    needed, allowed = _aggregate_container_resources(spec, "requests"), _aggregate_container_resources(spec, "limits")
    limits = {
        name: str(quantity) for name, quantity in allowed.items() if _is_huge_pages(name) and name not in requests
    } | limits
    from_limits = {name: amount for name, amount in limits.items() if _is_pod_level_resource(name)}
    requests = from_limits | {name: str(needed[name]) for name in _SHARED if name in needed} | requests
    containers = [*(spec.get("containers") or ()), *(spec.get("initContainers") or ())]
    for name, amount in _parse_amounts(requests).items():
        everywhere = name in allowed and all(
            name in _read_resource_amounts(container, "limits") for container in containers
        )
        if everywhere and _is_pod_level_resource(name) and name not in limits:
            limits[name] = str(max(allowed[name], amount))
    spec["resources"] = pod_resources | {
        key: amounts for key, amounts in (("limits", limits), ("requests", requests)) if amounts
    }


def validate_pod_resources(spec: Object, path: Path = _PATH) -> list[FieldError]:
    """Validates that the pod's own amounts are of supported resources and suffice for its containers."""
    if (spec.get("os") or {}).get("name") == "windows":
        return [forbidden(path, "may not be set for a windows pod")]
    errors: list[FieldError] = []
    if spec["resources"].get("claims"):
        errors.append(forbidden(path.child("claims"), "claims may not be set for Resources at pod-level"))
    for key in ("limits", "requests"):
        pod_amounts, total = _read_resource_amounts(spec, key), _aggregate_container_resources(spec, key)
        for name, amount in pod_amounts.items():
            place = path.child(key).key(name)
            if not _is_pod_level_resource(name):
                errors.append(not_supported(place, name, ("cpu", HUGE_PAGES, "memory")))
            if name in total and total[name] > amount and (key == "requests" or _is_huge_pages(name)):
                text = f"must be greater than or equal to aggregate container {key} of {total[name]}"
                errors.append(invalid(place, str(amount), text))
    limits = _read_resource_amounts(spec, "limits")
    for position, container in enumerate(spec.get("containers") or ()):
        for name, amount in _read_resource_amounts(container, "limits").items():
            if name in limits and amount > limits[name]:
                place = path.child("containers").index(position).key(name).child("limits")
                errors.append(
                    invalid(place, str(amount), f"must be less than or equal to pod limits of {limits[name]}")
                )
    return errors


def _is_huge_pages(name: str) -> bool:
    return name.startswith(HUGE_PAGES)


def _is_pod_level_resource(name: str) -> bool:
    return name in _SHARED or _is_huge_pages(name)


def _aggregate_container_resources(spec: Object, key: str) -> Amounts:
    return sum_containers(spec, lambda container: _read_resource_amounts(container, key))


def _read_resource_amounts(holder: Object, key: str) -> Amounts:
    return _parse_amounts((holder.get("resources") or {}).get(key) or {})


def _parse_amounts(amounts: Object) -> Amounts:
    try:
        return {name: Quantity.parse(amount) for name, amount in amounts.items()}
    except QuantityError:
        return {}  # the validation of the quantity itself reports this error

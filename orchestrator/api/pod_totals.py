"""The requests and limits of a whole pod. Pure."""

from collections.abc import Callable
from functools import partial
from itertools import product

from orchestrator.apimachinery import conditions
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.quantity import Quantity

POD_LEVEL_PREFIXES = ("cpu", "memory", "hugepages-")
"""The name prefixes of the resources that can be set at pod level."""
RESIZABLE = ("cpu", "memory")


def sum_pod_resources(spec: Object) -> Object:
    """Requests and limits of a whole pod, in their JSON form."""
    return {part: {name: str(value) for name, value in sum_pod(spec, part).items()} for part in ("requests", "limits")}


def sum_pod(spec: Object, part: str) -> dict[str, Quantity]:
    """The requests or limits of a whole pod, with its overhead. A pod-level value replaces that of the containers."""
    sums = sum_containers(spec, partial(_read_amounts, part=part))
    sums |= {name: value for name, value in _read_amounts(spec, part).items() if name.startswith(POD_LEVEL_PREFIXES)}
    overhead = {name: Quantity.parse(value) for name, value in (spec.get("overhead") or {}).items()}
    add_amounts(sums, {name: value for name, value in overhead.items() if part == "requests" or sums.get(name)})
    return sums


def sum_containers[Amount: (Quantity, int)](
    spec: Object, read_amounts: Callable[[Object], dict[str, Amount]]
) -> dict[str, Amount]:
    """The most that the containers have at one time. A sidecar runs beside all containers that start after it."""
    total: dict[str, Amount] = {}
    for container in spec.get("containers") or ():
        add_amounts(total, read_amounts(container))
    sidecars: dict[str, Amount] = {}
    init_stages = []
    for container in spec.get("initContainers") or ():
        amounts = dict(read_amounts(container))
        if container.get("restartPolicy") == "Always":
            add_amounts(total, amounts)
            add_amounts(sidecars, amounts)
        else:
            add_amounts(amounts, sidecars)
            init_stages.append(amounts)
    for stage in init_stages:
        total |= {name: amount for name, amount in stage.items() if name not in total or amount > total[name]}
    return total


def include_actual_resources(spec: Object, status: Object, generation: int) -> Object:
    """The spec with the resources that a pod occupies during a resize.

    Only a finished resize frees resources. For each resource, the pod therefore occupies the largest of its desired,
    allocated and actual totals. A resize that the node has refused as infeasible occupies nothing.
    """
    versions = [_apply_reported_resources(spec, status, is_actual=is_actual) for is_actual in (False, True)]
    if all(version == spec for version in versions):
        return spec
    if not is_resize_infeasible(status, generation):
        versions.insert(0, spec)
    totals = [sum_pod_resources(version) for version in versions]
    occupied = _copy_resources(spec)
    for part, name in product(("requests", "limits"), RESIZABLE):
        amounts = [Quantity.parse(total[part].get(name, "0")) for total in totals]
        largest = versions[amounts.index(max(amounts))]
        for holder, source in zip(_list_holders(occupied), _list_holders(largest), strict=True):
            _set_amount(holder, part, name, ((source.get("resources") or {}).get(part) or {}).get(name))
    return occupied


def is_resize_infeasible(status: Object, generation: int) -> bool:
    """Whether the node has refused the resize that the pod's current spec asks for."""
    pending = conditions.find(status.get("conditions") or (), "PodResizePending") or {}
    return bool(pending.get("reason") == "Infeasible" and pending.get("observedGeneration", generation) == generation)


def _apply_reported_resources(spec: Object, status: Object, *, is_actual: bool) -> Object:
    """The spec with the resources that the node has allocated or, if ``is_actual``, put into effect."""
    statuses = (*(status.get("containerStatuses") or ()), *(status.get("initContainerStatuses") or ()))
    reports = {entry.get("name"): entry for entry in statuses}
    if not reports and not status.get("resources"):
        return spec
    version = _copy_resources(spec)
    for holder in _list_holders(version):
        report = status if holder is version else reports.get(holder.get("name"), {})
        actual, allocated = report.get("resources") or {}, report.get("allocatedResources")
        requests = actual.get("requests") or allocated if is_actual else allocated or actual.get("requests")
        for part, amounts in (("requests", requests or {}), ("limits", actual.get("limits") or {})):
            # The status of a pod also reports totals for which the pod has no pod-level value.
            names = RESIZABLE if holder is not version else _read_amounts(spec, part).keys() & RESIZABLE
            for name in names if amounts else ():
                _set_amount(holder, part, name, amounts.get(name))
    return version


def _copy_resources(spec: Object) -> Object:
    """A copy of the spec in which ``_set_amount`` may change the pod and its containers."""
    return spec | {
        key: [dict(entry) for entry in spec[key]] for key in ("containers", "initContainers") if spec.get(key)
    }


def _list_holders(spec: Object) -> list[Object]:
    """The pod and its containers, each of which may have ``resources``."""
    return [spec, *(spec.get("containers") or ()), *(spec.get("initContainers") or ())]


def _set_amount(holder: Object, part: str, name: str, amount: str | None) -> None:
    resources = holder.get("resources") or {}
    amounts = resources.get(part) or {}
    if amounts.get(name) != amount:
        others = {key: value for key, value in amounts.items() if key != name}
        holder["resources"] = resources | {part: others if amount is None else others | {name: amount}}


def _read_amounts(holder: Object, part: str) -> dict[str, Quantity]:
    """The requests or limits of a container or pod."""
    return {name: Quantity.parse(value) for name, value in ((holder.get("resources") or {}).get(part) or {}).items()}


def add_amounts[Amount: (Quantity, int)](sums: dict[str, Amount], amounts: dict[str, Amount]) -> None:
    for name, value in amounts.items():
        sums[name] = sums[name] + value if name in sums else value

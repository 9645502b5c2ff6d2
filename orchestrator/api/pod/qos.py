"""The quality of service (QoS) class of a pod, which decides how early it is evicted."""

from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.quantity import Quantity, QuantityError

_QOS_RESOURCES = ("cpu", "memory")


def qos_class(spec: Object) -> str:
    """The QoS class (``Guaranteed``, ``Burstable`` or ``BestEffort``), from cpu and memory requests and limits."""
    pod_resources = spec.get("resources")
    if pod_resources and (pod_resources.get("requests") or pod_resources.get("limits")):
        return _classify_resources([pod_resources])
    containers = [*(spec.get("containers") or ()), *(spec.get("initContainers") or ())]
    resources = [container.get("resources") or {} for container in containers]
    if not any(resources):
        return "BestEffort"
    return _classify_resources(resources)


def _classify_resources(resources: list[Object]) -> str:
    requests: dict[str, int] = {}
    limits: dict[str, int] = {}
    all_limited = True
    for requirements in resources:
        _add_quantities(requirements.get("requests"), requests)
        limited = _add_quantities(requirements.get("limits"), limits)
        all_limited = all_limited and limited == len(_QOS_RESOURCES)
    if not requests and not limits:
        return "BestEffort"
    return "Guaranteed" if all_limited and requests == limits else "Burstable"


def _add_quantities(amounts: Object | None, sums: dict[str, int]) -> int:
    """Adds the positive amounts to ``sums``. Returns how many there were."""
    count = 0
    for name in _QOS_RESOURCES:
        amount = (amounts or {}).get(name)
        if amount is None:
            continue
        try:
            nanos = Quantity.parse(amount).nanos
        except QuantityError:
            continue
        if nanos > 0:
            sums[name] = sums.get(name, 0) + nanos
            count += 1
    return count

"""The resources that a pod requests: the sum of its containers, the peak of its init containers, and its overhead.

Amounts are integers: milli-units for cpu, units (bytes, counts) for everything else. The formula is that of KEP-753
(sidecar containers) and KEP-2837 (pod-level resources).
"""

from collections.abc import Mapping
from typing import Any

from orchestrator.api.pod_totals import POD_LEVEL_PREFIXES, add_amounts, sum_containers
from orchestrator.apimachinery.bounded_cache import bounded_cache
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.quantity import Quantity

Amounts = dict[str, int]

SCORED_CPU_MILLI = 100
"""The request that scoring assumes for a container without a cpu request, so that such pods spread too."""
SCORED_MEMORY_BYTES = 200 * 1024 * 1024
"""The request that scoring assumes for a container without a memory request."""
MAX_AMOUNT = 2**61
"""Larger amounts count as this amount, because the snapshot has 64-bit integers. A larger request fits no node."""
QUANTITY_CACHE = 4096
"""The most parsed quantities that are cached."""

_SCORED_DEFAULTS = {"cpu": SCORED_CPU_MILLI, "memory": SCORED_MEMORY_BYTES}


@bounded_cache(QUANTITY_CACHE)
def _parse_amount(resource: str, text: str) -> int:
    quantity = Quantity.parse(text)
    return min(quantity.milli() if resource == "cpu" else quantity.value(), MAX_AMOUNT)


def parse_amounts(resources: Mapping[str, Any] | None) -> Amounts:
    """A resource list with integer amounts."""
    return {name: _parse_amount(name, str(text)) for name, text in (resources or {}).items()}


def format_amount(resource: str, amount: int) -> str:
    """An amount as a quantity, such as ``500m`` or ``2Gi``."""
    if resource == "cpu":
        return f"{amount}m" if amount % 1000 else str(amount // 1000)
    for suffix, factor in (("Gi", 2**30), ("Mi", 2**20), ("Ki", 2**10)):
        if amount and not amount % factor and "/" not in resource:
            return f"{amount // factor}{suffix}"
    return str(amount)


def pod_requests(spec: Object) -> Amounts:
    """What the pod takes from a node's allocatable resources. Zero amounts are left out."""
    return {name: amount for name, amount in _sum_pod_requests(spec, {}).items() if amount}


def scored_requests(spec: Object) -> tuple[int, int]:
    """(cpu, memory) for scoring: a container without a request counts with a small default."""
    total = _sum_pod_requests(spec, _SCORED_DEFAULTS)
    return total.get("cpu", 0), total.get("memory", 0)


def _sum_pod_requests(spec: Object, defaults: Amounts) -> Amounts:
    total = sum_containers(spec, lambda container: _read_container_requests(container, defaults))
    pod_level = parse_amounts((spec.get("resources") or {}).get("requests"))
    total.update((name, amount) for name, amount in pod_level.items() if name.startswith(POD_LEVEL_PREFIXES))
    add_amounts(total, parse_amounts(spec.get("overhead")))
    return {name: amount if amount < MAX_AMOUNT else MAX_AMOUNT + 1 for name, amount in total.items()}


def _read_container_requests(container: Object, defaults: Amounts) -> Amounts:
    requests = parse_amounts((container.get("resources") or {}).get("requests"))
    return {**defaults, **requests} if defaults else requests

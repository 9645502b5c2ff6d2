"""Topology aware routing (KEP-2433): the ready endpoints of a Service are divided among zones by CPU. Pure."""

import math
from collections import Counter
from collections.abc import Iterable, Mapping
from heapq import heappop, heappush

import msgspec

from orchestrator.apimachinery import conditions
from orchestrator.apimachinery.quantity import Quantity
from orchestrator.client.view import View

ZONE_LABEL = "topology.kubernetes.io/zone"
MODE_ANNOTATIONS = ("service.kubernetes.io/topology-aware-hints", "service.kubernetes.io/topology-mode")
"""The annotations that turn the feature on. The deprecated first annotation takes precedence."""
CONTROL_PLANE_LABELS = ("node-role.kubernetes.io/control-plane", "node-role.kubernetes.io/master")
MAX_OVERLOAD = 1.2
"""There are no hints if the endpoints of a zone would get more than this multiple of an even share of the traffic."""


class ZoneAllocation(msgspec.Struct, frozen=True):
    """The zone that each endpoint serves, or the reason why the Service gets no hints."""

    zones: Mapping[str, str] = {}
    problem: str = ""


def has_automatic_hints(service: View) -> bool:
    annotations = service.annotations
    return next((annotations[key] for key in MODE_ANNOTATIONS if key in annotations), "") in ("Auto", "auto")


def read_zone_cpu(node: View) -> tuple[str, int] | None:
    """The zone and the allocatable millicores of a node; None for an unready node or a node of the control plane."""
    is_ready = conditions.is_true(node.status.get("conditions") or (), "Ready")
    if not is_ready or any(label in node.labels for label in CONTROL_PLANE_LABELS):
        return None
    cpu = Quantity.parse((node.status.get("allocatable") or {}).get("cpu", "0"))
    return node.labels.get(ZONE_LABEL, ""), cpu.milli()


def compute_zone_shares(nodes: Iterable[View]) -> dict[str, float]:
    """Each zone's fraction of all CPU; empty if a node has no zone or no CPU."""
    cpu_by_zone: Counter[str] = Counter()
    for zone, cpu in filter(None, (node.memoize(read_zone_cpu) for node in nodes)):
        if not zone or not cpu:
            return {}
        cpu_by_zone[zone] += cpu
    return {zone: cpu / cpu_by_zone.total() for zone, cpu in sorted(cpu_by_zone.items())}


def allocate_zones(home_zones: Mapping[str, str], shares: Mapping[str, float]) -> ZoneAllocation:
    """Assign a zone to each ready endpoint. ``home_zones`` has the zone in which each endpoint runs, "" if unknown."""
    count = len(home_zones)
    sizes = f"({count} endpoints, {len(shares)} zones)"
    if len(shares) < 2:
        text = "Insufficient Node information: allocatable CPU or zone not specified on one or more nodes"
        return ZoneAllocation(problem=text)
    if count < len(shares):
        return ZoneAllocation(problem=f"Insufficient number of endpoints {sizes}")
    minimums = {zone: math.ceil(share * count / MAX_OVERLOAD) for zone, share in shares.items()}
    if sum(minimums.values()) > count:
        text = "Unable to allocate minimum required endpoints to each zone without exceeding overload threshold"
        return ZoneAllocation(problem=f"{text} {sizes}")
    if not all(home_zones.values()):
        return ZoneAllocation(problem="One or more endpoints do not have a zone specified")
    return ZoneAllocation(_rebalance(home_zones, {zone: max(shares[zone] * count, minimums[zone]) for zone in shares}))


def _rebalance(home_zones: Mapping[str, str], targets: Mapping[str, float]) -> dict[str, str]:
    """Lend endpoints from the zone with the largest surplus to the zone with the largest deficit, while that helps."""
    zones = dict(sorted(home_zones.items()))
    heaps = {zone: [endpoint for endpoint, home in zones.items() if home == zone] for zone in targets}
    surplus = {zone: len(heaps[zone]) - target for zone, target in targets.items()}
    while True:
        lender, borrower = max(surplus, key=surplus.__getitem__), min(surplus, key=surplus.__getitem__)
        amounts = (surplus[lender], -surplus[borrower])
        if min(amounts) < 0.5 or max(amounts) < 1:
            return zones
        endpoint = heappop(heaps[lender])
        heappush(heaps[borrower], endpoint)
        zones[endpoint] = borrower
        surplus[lender] -= 1
        surplus[borrower] += 1

"""Limits how fast unready nodes get the NoExecute taint that evicts their pods. Pure.

When many nodes fail together, the cause is more likely the network or the control plane than the nodes, and evictions
would do harm. The limits are the defaults of kube-controller-manager.
"""

import math
from collections.abc import Collection, Iterable

from orchestrator.client.view import View

NORMAL_INTERVAL_SECONDS = 10.0
"""The time between the NoExecute taints of two nodes of one zone."""
UNHEALTHY_INTERVAL_SECONDS = 100.0
"""The same interval in a large unhealthy zone. In a small unhealthy zone, no further node is tainted."""
MAX_SMALL_ZONE_NODES = 50
UNHEALTHY_SHARE = 0.55
MIN_UNHEALTHY_NODES = 3
"""A zone is unhealthy if at least this many nodes and ``UNHEALTHY_SHARE`` of its nodes are unready, but not all."""
EXCLUSION_LABEL = "node.kubernetes.io/exclude-disruption"
"""A node with this label does not count towards the health of its zone."""

Zone = tuple[str, str]
"""The region and the zone of a node."""


def get_zone(node: View) -> Zone:
    region, zone = (
        node.labels.get(f"failure-domain.beta.kubernetes.io/{name}")
        or node.labels.get(f"topology.kubernetes.io/{name}", "")
        for name in ("region", "zone")
    )
    return region, zone


def compute_taint_intervals(nodes: Iterable[View], unready_names: Collection[str]) -> dict[Zone, float] | None:
    """Return the seconds between two NoExecute taints in each zone, or None if no node of the cluster is ready."""
    unready_by_zone: dict[Zone, list[bool]] = {}
    for node in nodes:
        if EXCLUSION_LABEL not in node.labels:
            unready_by_zone.setdefault(get_zone(node), []).append(node.name in unready_names)
    if all(all(flags) for flags in unready_by_zone.values()):
        return None
    return {zone: _compute_zone_interval(sum(flags), len(flags)) for zone, flags in unready_by_zone.items()}


def _compute_zone_interval(unready_count: int, node_count: int) -> float:
    if not MIN_UNHEALTHY_NODES <= unready_count < node_count or unready_count / node_count < UNHEALTHY_SHARE:
        return NORMAL_INTERVAL_SECONDS
    return UNHEALTHY_INTERVAL_SECONDS if node_count > MAX_SMALL_ZONE_NODES else math.inf

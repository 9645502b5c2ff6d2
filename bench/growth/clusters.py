"""Clusters in virtual time, and the check of a workload's end state."""

from collections.abc import Callable
from typing import Any

from bench.growth.objects import Object
from podium import Cluster

PODS_PER_NODE = 50
WAIT_SECONDS = (2, 8, 32, 128, 512, 2048)
"""The waits grow, so that the lists which check the end state stay a small part of the cost."""


def build_cluster(*, pods: int = 0, **options: Any) -> Cluster:
    """Build a cluster with enough nodes for ``pods`` small pods, unless ``options`` give the number of nodes."""
    defaults: dict[str, Any] = {"nodes": 1 + pods // PODS_PER_NODE, "cpu": 4, "clock": "virtual"}
    return Cluster(**(defaults | options))


async def wait_for_count(cluster: Cluster, kind: str, count: int, matches: Callable[[Object], object] = bool) -> None:
    """Advance the clock until exactly ``count`` objects of a kind match, in all namespaces."""
    for seconds in WAIT_SECONDS:
        await cluster.advance(seconds)
        found = sum(1 for item in await cluster.list(kind, namespace=None) if matches(item))
        if found == count:
            return
    raise AssertionError(f"expected {count} matching {kind}, found {found}")


def is_running(pod: Object) -> bool:
    return bool(pod["status"].get("phase") == "Running")

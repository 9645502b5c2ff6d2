"""Node IPAM: gives each node of another machine a range of addresses for its pods (``spec.podCIDR``), and in clusters
with two IP families one of each (``spec.podCIDRs``)."""

from __future__ import annotations

import ipaddress
from collections.abc import Iterable, Iterator
from typing import Any

from orchestrator.client.joining import NETWORKS, POD_POOL, POD_PREFIX, SERVING
from orchestrator.client.kinds import NODES
from orchestrator.client.requests import patch
from orchestrator.client.view import View
from orchestrator.controllers.machinery.controller import Controller
from orchestrator.controllers.machinery.keys import Watched
from orchestrator.controllers.machinery.outcome import DONE, Outcome, refusals, requeue_after, retry

Network = ipaddress.IPv4Network
ALL = ("ranges",)
"""The only key: ranges are assigned one after the other, so that no two nodes get the same."""
PATIENCE_SECONDS = 0.5


def is_waiting(node: View) -> bool:
    """Whether the node belongs to another machine and has no range yet."""
    return SERVING in node.annotations and not node.spec.get("podCIDR") and not node.deleting


def networks(node: View) -> Iterator[Network]:
    """The ranges that a node's machine uses already."""
    named = (node.annotations.get(NETWORKS) or "").split(",")
    for text in filter(None, (node.spec.get("podCIDR"), *named)):
        if ":" not in text:
            yield Network(text, strict=False)


def free(used: Iterable[Network]) -> Network | None:
    """The first range that overlaps no used one."""
    held = list(used)
    pool = Network(POD_POOL).subnets(new_prefix=POD_PREFIX)
    return next((one for one in pool if not any(one.overlaps(other) for other in held)), None)


def second_of(first: Network, pool: ipaddress.IPv6Network) -> ipaddress.IPv6Network:
    """The IPv6 /64 that has the same position in ``pool`` as the IPv4 range ``first`` has in ``POD_POOL``."""
    number = (int(first.network_address) - int(Network(POD_POOL).network_address)) >> (32 - POD_PREFIX)
    return ipaddress.IPv6Network((int(pool.network_address) + (number << 64), 64))


def keys(old: View | None, new: View | None) -> Iterable[str]:
    return ALL if new is not None and is_waiting(new) else ()


class PodRanges(Controller, kind=NODES):
    def __init__(self, *args: Any, second_pool: ipaddress.IPv6Network | None = None, **options: Any) -> None:
        """``second_pool`` has the IPv6 ranges; None in clusters with one IP family."""
        super().__init__(*args, **options)
        self._second_pool = second_pool

    def watches(self) -> list[Watched]:
        return [Watched(NODES, keys)]

    async def reconcile(self, key: str) -> Outcome:
        nodes = self.cache(NODES).list()
        waiting = [node for node in nodes if is_waiting(node)]
        if not waiting:
            return DONE
        if any(_is_untold(node) for node in nodes):
            return requeue_after(PATIENCE_SECONDS)
        used = [network for node in nodes for network in networks(node)]
        requests = []
        for node in waiting:
            found = free(used)
            if found is None:
                self.event(NODES, node, "CIDRNotAvailable", f"every range of {POD_POOL} is in use", warning=True)
                continue
            used.append(found)
            ranges = [str(found), *([str(second_of(found, self._second_pool))] if self._second_pool else ())]
            requests.append(patch(NODES, node.name, "", {"spec": {"podCIDR": ranges[0], "podCIDRs": ranges}}))
        refused = refusals(await self.write(key, NODES, requests))
        return retry(refused[0][2]) if refused else DONE


def _is_untold(node: View) -> bool:
    """Whether a ready node on the API server's machine has yet to publish the networks that the machine uses.

    It publishes them in an annotation when other machines join.
    """
    status = node.status
    simulated = str((status.get("nodeInfo") or {}).get("containerRuntimeVersion")).startswith("simulated:")
    ready = any(one["type"] == "Ready" and one["status"] == "True" for one in status.get("conditions") or ())
    return ready and not simulated and SERVING not in node.annotations and NETWORKS not in node.annotations

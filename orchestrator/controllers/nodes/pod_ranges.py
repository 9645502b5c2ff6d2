"""Node IPAM: gives each node of another machine a range of addresses for its pods (``spec.podCIDR``), and in clusters
with two IP families one of each (``spec.podCIDRs``)."""

import ipaddress
from collections.abc import Iterable, Iterator
from contextlib import suppress
from typing import Any

from orchestrator.apimachinery import conditions
from orchestrator.client.kinds import NODES
from orchestrator.client.nodes.joining import (
    KUBELET_AUTHORITY_ANNOTATION,
    NETWORKS_ANNOTATION,
    POD_POOL,
    POD_PREFIX,
    REACHED_NETWORKS_ANNOTATION,
)
from orchestrator.client.requests import patch
from orchestrator.client.view import View
from orchestrator.controllers.framework.controller import Controller
from orchestrator.controllers.framework.keys import WatchedKind
from orchestrator.controllers.framework.outcome import DONE, Outcome, list_failed_writes, requeue_after, retry
from orchestrator.machine_network.ranges import Pool, choose_range
from orchestrator.machine_network.usage import Usage, UsedNetwork

Network = ipaddress.IPv4Network
RANGES_KEYS = ("ranges",)
"""The only key: ranges are assigned one after the other, so that no two nodes get the same."""
RECHECK_SECONDS = 0.5
DEFAULT_POOL = Pool(POD_POOL, POD_PREFIX)


def needs_pod_cidr(node: View) -> bool:
    """Whether the node belongs to another machine and has no range yet."""
    return KUBELET_AUTHORITY_ANNOTATION in node.annotations and not node.spec.get("podCIDR") and not node.deleting


def iter_used_networks(node: View) -> Iterator[Network]:
    """The ranges that a node's machine uses already."""
    for text in _list_used_texts(node):
        with suppress(ValueError):
            yield Network(text, strict=False)


def describe_malformed_network(node: View) -> str:
    """Why the ranges that a node's machine uses cannot be read; "" if they can."""
    try:
        for text in _list_used_texts(node):
            ipaddress.ip_network(text, strict=False)
    except ValueError as error:
        return f"the annotation {NETWORKS_ANNOTATION} is malformed: {error}"
    return ""


def _list_used_texts(node: View) -> list[str]:
    published = (node.annotations.get(NETWORKS_ANNOTATION) or "").split(",")
    return list(filter(None, (node.spec.get("podCIDR"), *map(str.strip, published))))


def iter_reached_networks(node: View) -> Iterator[Network]:
    """The networks in which a node's machine reaches other hosts."""
    for text in (node.annotations.get(REACHED_NETWORKS_ANNOTATION) or "").split(","):
        with suppress(ValueError):
            yield Network(text)


def find_free_range(
    used: Iterable[Network], reached: Iterable[Network] = (), pool: Pool = DEFAULT_POOL
) -> Network | None:
    """The first range that overlaps no used range and, if possible, no ``reached`` network.

    The networks of one machine must not keep all other machines from joining.
    """
    taken = set(used)
    avoided = [*map(UsedNetwork, taken), *(UsedNetwork(network, Usage.SUMMARY) for network in reached)]
    try:
        return choose_range([network for network in pool.list_ranges() if network not in taken], avoided)
    except OSError:
        return None


def derive_ipv6_range(
    first: Network, pool: ipaddress.IPv6Network, first_pool: Pool = DEFAULT_POOL
) -> ipaddress.IPv6Network:
    """The IPv6 /64 that has the same position in ``pool`` as the IPv4 range ``first`` has in ``first_pool``."""
    offset = int(first.network_address) - int(Network(first_pool.network).network_address)
    number = offset >> (32 - first_pool.prefix_length)
    return ipaddress.IPv6Network((int(pool.network_address) + (number << 64), 64))


def keys_if_needs_cidr(old: View | None, new: View | None) -> Iterable[str]:
    return RANGES_KEYS if new is not None and needs_pod_cidr(new) else ()


class NodeIpamController(Controller, kind=NODES):
    def __init__(
        self,
        *args: Any,
        first_pool: Pool | None = None,
        second_pool: ipaddress.IPv6Network | None = None,
        **options: Any,
    ) -> None:
        """Create the controller. ``second_pool`` has the IPv6 ranges; it is None in clusters with one IP family."""
        super().__init__(*args, **options)
        self._pool = first_pool or DEFAULT_POOL
        self._ipv6_pool = second_pool

    def watches(self) -> list[WatchedKind]:
        return [WatchedKind(NODES, keys_if_needs_cidr)]

    async def reconcile(self, key: str) -> Outcome:
        nodes = self.cache(NODES).list()
        waiting = [node for node in nodes if needs_pod_cidr(node)]
        if not waiting:
            return DONE
        if any(_has_unpublished_networks(node) for node in nodes):
            return requeue_after(RECHECK_SECONDS)
        used = [network for node in nodes for network in iter_used_networks(node)]
        reached = {network for node in nodes for network in iter_reached_networks(node)}
        requests = []
        for node in waiting:
            if problem := describe_malformed_network(node):
                self.event(NODES, node, "CIDRAssignmentFailed", problem, warning=True)
                continue
            free_range = find_free_range(used, reached, self._pool)
            if free_range is None:
                self.event(
                    NODES, node, "CIDRNotAvailable", f"every range of {self._pool.network} is in use", warning=True
                )
                continue
            used.append(free_range)
            ranges = [
                str(free_range),
                *([str(derive_ipv6_range(free_range, self._ipv6_pool, self._pool))] if self._ipv6_pool else ()),
            ]
            requests.append(patch(NODES, node.name, "", {"spec": {"podCIDR": ranges[0], "podCIDRs": ranges}}))
        failures = list_failed_writes(await self.write(key, NODES, requests))
        return retry(failures[0][2]) if failures else DONE


def _has_unpublished_networks(node: View) -> bool:
    """Whether a ready node on the API server's machine has yet to publish the networks that the machine uses.

    It publishes them in an annotation when other machines join.
    """
    status = node.status
    simulated = str((status.get("nodeInfo") or {}).get("containerRuntimeVersion")).startswith("simulated:")
    ready = conditions.is_true(status.get("conditions") or (), "Ready")
    return (
        ready
        and not simulated
        and KUBELET_AUTHORITY_ANNOTATION not in node.annotations
        and NETWORKS_ANNOTATION not in node.annotations
    )

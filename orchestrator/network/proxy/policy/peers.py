"""The addresses of a policy rule's peers. Pure."""

from __future__ import annotations

import ipaddress
from collections.abc import Iterable, Iterator, Mapping
from typing import Any

from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.selectors import Selector, from_label_selector
from orchestrator.network.proxy.policy.pod import PolicyPod

Network = ipaddress.IPv4Network | ipaddress.IPv6Network
Labels = tuple[tuple[str, str], ...]


class PodIndex:
    """All pods, grouped by namespace and labels: a selector is compared with each group, not with each pod."""

    def __init__(self, pods: Iterable[PolicyPod], namespaces: Mapping[str, Mapping[str, str]]) -> None:
        self._namespaces = namespaces
        self._groups: dict[str, dict[Labels, list[PolicyPod]]] = {}
        for pod in pods:
            self._groups.setdefault(pod.namespace, {}).setdefault(pod.labels, []).append(pod)

    def select_pods(self, namespace: str, selector: Selector) -> Iterator[PolicyPod]:
        for labels, pods in self._groups.get(namespace, {}).items():
            if selector.matches(dict(labels)):
                yield from pods

    def select_peer_pods(self, policy_namespace: str, peer: Object) -> Iterator[PolicyPod]:
        """The pods that a peer of a policy in the namespace ``policy_namespace`` selects."""
        pod_selector = peer.get("podSelector")
        selector = from_label_selector(pod_selector if pod_selector is not None else {})
        if peer.get("namespaceSelector") is None:
            yield from self.select_pods(policy_namespace, selector)
            return
        namespace_selector = from_label_selector(peer["namespaceSelector"])
        for namespace in self._groups:
            if namespace_selector.matches(self._namespaces.get(namespace, {})):
                yield from self.select_pods(namespace, selector)


def expand_ip_block(block: Object) -> tuple[int, list[str]]:
    """The IP version of an ``ipBlock``, and the networks that remain of it without its exceptions."""
    cidr = ipaddress.ip_network(block["cidr"], strict=False)
    remaining: list[Network] = [cidr]
    for text in block.get("except") or ():
        excluded = ipaddress.ip_network(text, strict=False)
        remaining = [part for network in remaining for part in _subtract_network(network, excluded)]
    return cidr.version, [
        str(network) for network in sorted(remaining, key=lambda network: network.network_address.packed)
    ]


def _subtract_network(network: Network, excluded: Network) -> list[Network]:
    if isinstance(network, ipaddress.IPv4Network) and isinstance(excluded, ipaddress.IPv4Network):
        return _subtract_same_family(network, excluded)
    if isinstance(network, ipaddress.IPv6Network) and isinstance(excluded, ipaddress.IPv6Network):
        return _subtract_same_family(network, excluded)
    return [network]


def _subtract_same_family(network: Any, excluded: Any) -> list[Network]:
    if not network.overlaps(excluded):
        return [network]
    return [] if excluded.prefixlen <= network.prefixlen else list(network.address_exclude(excluded))

"""The addresses of a policy rule's peers. Pure."""

from __future__ import annotations

import ipaddress
from collections.abc import Iterable, Iterator, Mapping

from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.selectors import Selector, from_label_selector
from orchestrator.network.proxy.policy.pod import PolicyPod

Network = ipaddress.IPv4Network | ipaddress.IPv6Network
AddressRange = tuple[int, int]
"""The first address of a range, and the address after its last."""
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
    exceptions = (ipaddress.ip_network(text, strict=False) for text in block.get("except") or ())
    excluded = sorted(_get_address_range(network) for network in exceptions if network.version == cidr.version)
    address_type = type(cidr.network_address)
    return cidr.version, [
        str(network)
        for start, end in _subtract_ranges(_get_address_range(cidr), excluded)
        for network in ipaddress.summarize_address_range(address_type(start), address_type(end - 1))
    ]


def _get_address_range(network: Network) -> AddressRange:
    start = int(network.network_address)
    return start, start + network.num_addresses


def _subtract_ranges(whole: AddressRange, excluded: Iterable[AddressRange]) -> Iterator[AddressRange]:
    """The parts of a range that remain without the ``excluded`` ranges, which must be sorted."""
    start, end = whole
    for excluded_start, excluded_end in (*excluded, (end, end)):
        if start < min(excluded_start, end):
            yield start, min(excluded_start, end)
        start = max(start, excluded_end)

"""The pods and addresses of a policy rule's peers. Pure."""

import ipaddress
from collections.abc import Iterable, Iterator, Mapping
from copy import copy
from typing import NamedTuple

from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.selectors import Requirement, Selector, from_label_selector
from orchestrator.network.proxy.policy.pod import PolicyPod

Network = ipaddress.IPv4Network | ipaddress.IPv6Network
AddressRange = tuple[int, int]
"""The first address of a range, and the address after its last."""
NAMESPACE_LABEL, PORT_LABEL = "namespace:", "port:"
"""Prefixes that turn the labels of a pod's namespace, and its named ports, into labels. No real label has a colon."""


class PodSelection(NamedTuple):
    """A selector for the result of ``combine_labels``, in one namespace or in all namespaces."""

    selector: Selector
    namespace: str | None


def combine_labels(pod: PolicyPod, namespace_labels: Mapping[str, str]) -> dict[str, str]:
    """Everything by which a policy can select a pod, so that one index finds the pods of any peer."""
    return {
        **dict(pod.labels),
        **{NAMESPACE_LABEL + key: value for key, value in namespace_labels.items()},
        **{f"{PORT_LABEL}{port.protocol}/{port.name}": "" for port in pod.ports},
    }


def parse_peer(policy_namespace: str, peer: Object) -> PodSelection:
    selector = from_label_selector(peer.get("podSelector") or {})
    if peer.get("namespaceSelector") is None:
        return PodSelection(selector, policy_namespace)
    requirements = from_label_selector(peer["namespaceSelector"]).requirements
    renamed = (_replace_key(requirement, NAMESPACE_LABEL + requirement.key) for requirement in requirements)
    return PodSelection(Selector([*selector.requirements, *renamed]), None)


def select_named_port(protocol: str, name: str) -> PodSelection:
    return PodSelection(Selector([_replace_key(Requirement("port", "exists"), f"{PORT_LABEL}{protocol}/{name}")]), None)


def _replace_key(requirement: Requirement, key: str) -> Requirement:
    """The constructor would refuse a key with a colon."""
    renamed = copy(requirement)
    renamed.key = key
    return renamed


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

"""The nftables rules (DNAT) that send traffic from pods to a Service address on to an endpoint. Pure.

The endpoint then sees the pod's own address, and so do the rules of NetworkPolicies. Programs of this machine connect
to the listeners of the userspace dataplane, as pods do for service ports without such rules.

| name | kind | contents |
|---|---|---|
| ``fronts`` | map | where to go for each address and port |
| ``choose/N`` | chain | one of N endpoints, at random |
| ``at/I`` | chain, map | the endpoint with the number I of each address and port |
| ``own/I`` | set | detects a client pod that is itself endpoint I |
| ``service/...`` | chain | a Service with session affinity, or whose endpoints or admission depend on the client |
| ``pods/NODE`` | set | the addresses of a node's pods, where they matter |

So a usual Service has no chain of its own: the kernel loads map elements much faster. The names for IPv6 begin with
``six/``.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from functools import lru_cache
from typing import NamedTuple

from orchestrator.network.proxy.nftables.ruleset import ChainHook, NftLookup, Ruleset
from orchestrator.network.proxy.service_ports import Endpoint, ServicePort

HOOKS = {"services": ChainHook("nat", "prerouting", -100)}
"""The base chains, at nftables' standard priority for destination NAT."""
CACHE_SIZE = 16_384


class IpFamily(NamedTuple):
    """How rules name an IP family. ``prefix`` begins the names of its chains, sets and maps."""

    keyword: str
    address: str
    prefix: str

    @property
    def key(self) -> str:
        return f"{self.keyword} daddr . meta l4proto . th dport"

    @property
    def frontend_type(self) -> str:
        """The nftables type of a lookup key that consists of address, protocol and port."""
        return f"{self.address} . inet_proto . inet_service"


IPV4, IPV6 = IpFamily("ip", "ipv4_addr", ""), IpFamily("ip6", "ipv6_addr", "six/")

Chains = tuple[tuple[str, tuple[str, ...]], ...]
EndpointElements = tuple[tuple[str, str], ...]
"""For each endpoint the address and port to send to, and the key in ``own/I``."""


def build_dnat_ruleset(
    service_ports: Iterable[ServicePort], pods: Mapping[str, Collection[str]] | None = None
) -> Ruleset:
    """Build the DNAT rule set for the service ports; without any it is empty.

    ``pods`` holds the addresses of each node's pods.
    """
    all_ports = list(service_ports)
    ipv6_ports = [port for port in all_ports if ":" in port.frontend.address]
    if not ipv6_ports:
        return _build_family_ruleset(all_ports, pods or {}, IPV4)
    ipv4_rules = _build_family_ruleset(
        [port for port in all_ports if ":" not in port.frontend.address], pods or {}, IPV4
    )
    ipv6_rules = _build_family_ruleset(ipv6_ports, pods or {}, IPV6)
    entry = (*ipv4_rules.chains.get("services", ()), *ipv6_rules.chains["services"])
    return Ruleset(
        HOOKS,
        {**ipv4_rules.chains, **ipv6_rules.chains, "services": entry},
        {**ipv4_rules.lookups, **ipv6_rules.lookups},
    )


def _build_family_ruleset(
    service_ports: Iterable[ServicePort], pods: Mapping[str, Collection[str]], family: IpFamily
) -> Ruleset:
    """The rules for service ports of one IP family."""
    prefix = family.prefix
    frontends: dict[str, str] = {}
    targets: list[dict[str, str]] = []
    owners: list[dict[str, str]] = []
    chains: dict[str, tuple[str, ...]] = {}
    lookups: dict[str, NftLookup] = {}
    for service_port in service_ports:
        key, endpoint_elements = _build_map_elements(service_port)
        if service_port.affinity_seconds or service_port.endpoints_by_node or service_port.source_ranges:
            frontends[key] = f"goto {_service_chain_name(service_port)}"
            chains.update(_build_service_chains(service_port))
            lookups.update(_build_affinity_sets(service_port))
            for node, _ in service_port.endpoints_by_node:
                pod_ips = [address for address in pods.get(node, ()) if (":" in address) == (family is IPV6)]
                lookups[f"{prefix}pods/{node}"] = NftLookup(family.address, dict.fromkeys(pod_ips, ""))
            continue
        frontends[key] = f"goto {prefix}choose/{len(endpoint_elements)}"
        while len(targets) < len(endpoint_elements):
            targets.append({})
            owners.append({})
        for index, (target, owner) in enumerate(endpoint_elements):
            targets[index][key] = target
            owners[index][owner] = ""
    if not frontends:
        return Ruleset()
    chains["services"] = (f"{family.key} vmap @{prefix}fronts",)
    choose = f"goto {prefix}choose/"
    for count in {int(verdict.removeprefix(choose)) for verdict in frontends.values() if verdict.startswith(choose)}:
        chains[f"{prefix}choose/{count}"] = _build_random_choice([f"{prefix}at/{index}" for index in range(count)])
    for index, target_map in enumerate(targets):
        chains[f"{prefix}at/{index}"] = (
            f"{family.keyword} saddr . {family.key} @{prefix}own/{index} return",
            f"meta l4proto {{ tcp, udp, sctp }} dnat {family.keyword} to {family.key} map @{prefix}at/{index}",
        )
        lookups[f"{prefix}at/{index}"] = NftLookup(
            f"{family.frontend_type} : {family.address} . inet_service", target_map
        )
        lookups[f"{prefix}own/{index}"] = NftLookup(f"{family.address} . {family.frontend_type}", owners[index])
    return Ruleset(
        HOOKS, chains, {f"{prefix}fronts": NftLookup(f"{family.frontend_type} : verdict", frontends), **lookups}
    )


def _ip_family(service_port: ServicePort) -> IpFamily:
    return IPV6 if ":" in service_port.frontend.address else IPV4


@lru_cache(CACHE_SIZE)
def _build_map_elements(service_port: ServicePort) -> tuple[str, EndpointElements]:
    """The service port's map key, and for each endpoint its target and its key in ``own/I``.

    ``own/I`` detects a pod that would be sent to itself. That pod goes to the userspace listener instead, because a
    bridge sends no packet back to its origin.
    """
    frontend = service_port.frontend
    key = f"{frontend.address} . {frontend.protocol.lower()} . {frontend.port}"
    return key, tuple(
        (f"{endpoint.address} . {endpoint.port}", f"{endpoint.address} . {key}") for endpoint in service_port.endpoints
    )


def _build_random_choice(targets: Sequence[str]) -> tuple[str, ...]:
    if len(targets) == 1:
        return (f"goto {targets[0]}",)
    branches = ", ".join(f"{index} : goto {target}" for index, target in enumerate(targets))
    return (f"numgen random mod {len(targets)} vmap {{ {branches} }}",)


def _service_chain_name(service_port: ServicePort) -> str:
    frontend = service_port.frontend
    address = _escape_address(frontend.address)
    return f"service/{service_port.service}/{frontend.protocol.lower()}/{address}/{frontend.port}"


def _escape_address(address: str) -> str:
    """The address as part of a chain or set name, which must not contain colons."""
    return address.replace(":", "_")


@lru_cache(CACHE_SIZE)
def _build_service_chains(service_port: ServicePort) -> Chains:
    """The nftables chains of a Service port that cannot use the shared chains.

    As in kube-proxy, packets from pods whose node has no endpoint are dropped.
    """
    name = _service_chain_name(service_port)
    keyword, _, prefix = _ip_family(service_port)
    node_rules = tuple(
        f"{keyword} saddr @{prefix}pods/{node} {f'goto {name}/{node}' if node_endpoints else 'drop'}"
        for node, node_endpoints in service_port.endpoints_by_node
    )
    source_filter = (
        (f"{keyword} saddr != {{ {', '.join(service_port.source_ranges)} }} drop",)
        if service_port.source_ranges
        else ()
    )
    all_endpoints = {
        endpoint for _, node_endpoints in service_port.endpoints_by_node for endpoint in node_endpoints
    } | set(service_port.endpoints)
    return (
        (name, (*source_filter, *node_rules, *_build_selection_rules(service_port, service_port.endpoints))),
        *(
            (f"{name}/{node}", _build_selection_rules(service_port, node_endpoints))
            for node, node_endpoints in service_port.endpoints_by_node
            if node_endpoints
        ),
        *(
            (_endpoint_chain_name(service_port, endpoint), tuple(_build_endpoint_rules(service_port, endpoint)))
            for endpoint in sorted(all_endpoints)
        ),
    )


def _build_selection_rules(service_port: ServicePort, endpoints: Sequence[Endpoint]) -> tuple[str, ...]:
    """Rules that choose a random endpoint or, with session affinity, the endpoint that the client used before."""
    targets = [_endpoint_chain_name(service_port, endpoint) for endpoint in endpoints]
    affinity_rules = (
        f"{_ip_family(service_port).keyword} saddr @{_affinity_set_name(service_port, endpoint)} goto {target}"
        for endpoint, target in zip(endpoints, targets, strict=True)
        if service_port.affinity_seconds
    )
    return (*affinity_rules, *(_build_random_choice(targets) if targets else ()))


def _build_endpoint_rules(service_port: ServicePort, endpoint: Endpoint) -> Iterator[str]:
    protocol, keyword = service_port.frontend.protocol.lower(), _ip_family(service_port).keyword
    if service_port.affinity_seconds:
        yield f"update @{_affinity_set_name(service_port, endpoint)} {{ {keyword} saddr }}"
    address = endpoint.address
    target = f"{f'[{address}]' if ':' in address else address}:{endpoint.port}"
    yield f"{keyword} saddr != {address} meta l4proto {protocol} dnat {keyword} to {target}"


def _endpoint_chain_name(service_port: ServicePort, endpoint: Endpoint) -> str:
    owner = f"{service_port.service}/{service_port.frontend.port}/" if service_port.affinity_seconds else ""
    return (
        f"endpoint/{owner}{service_port.frontend.protocol.lower()}/{_escape_address(endpoint.address)}/{endpoint.port}"
    )


def _build_affinity_sets(service_port: ServicePort) -> dict[str, NftLookup]:
    """For session affinity, the clients of each endpoint; the kernel adds and removes them."""
    seconds = service_port.affinity_seconds
    if not seconds:
        return {}
    client_set = NftLookup(f"{_ip_family(service_port).address}; flags dynamic, timeout; timeout {seconds}s")
    all_endpoints = {
        endpoint for _, node_endpoints in service_port.endpoints_by_node for endpoint in node_endpoints
    } | set(service_port.endpoints)
    return {_affinity_set_name(service_port, endpoint): client_set for endpoint in sorted(all_endpoints)}


def _affinity_set_name(service_port: ServicePort, endpoint: Endpoint) -> str:
    return f"clients{service_port.affinity_seconds}/{_endpoint_chain_name(service_port, endpoint)}"

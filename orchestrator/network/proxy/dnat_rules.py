"""The nftables rules (DNAT) that send traffic for a Service address on to an endpoint. Pure.

``entry_rules`` decides which connections enter these rules. The endpoint sees the same source address as with
kube-proxy. A pod that is sent to itself is always masqueraded, or it would reply directly.

| destination | a pod of this machine | any other client |
|---|---|---|
| ClusterIP | preserved | masqueraded |
| external address, policy Cluster | masqueraded | masqueraded |
| external address, policy Local | preserved; endpoints of all nodes | preserved; endpoints of this node, else dropped |

| name | kind | contents |
|---|---|---|
| ``fronts`` | map | where to go for each address and port |
| ``choose/N`` | chain | one of N endpoints, at random |
| ``at/I`` | chain, map | the endpoint with the number I of each address and port |
| ``own/I`` | set | detects a client pod that is itself endpoint I |
| ``served`` | set | the keys of ``fronts``, for rules that need no verdict |
| ``external`` | set | the addresses and ports at which pods are masqueraded too |
| ``service/...`` | chain | a Service with session affinity, or whose endpoints or admission depend on the client |
| ``pods/NODE`` | set | the addresses of a node's pods, where they matter |

So a usual Service has no chain of its own: the kernel loads map elements much faster. The names for IPv6 begin with
``six/``.
"""

from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from typing import NamedTuple

from orchestrator.apimachinery.addresses import MASQUERADE_MARK, format_url_host
from orchestrator.apimachinery.bounded_cache import bounded_cache
from orchestrator.network.proxy.candidates import Endpoint
from orchestrator.network.proxy.nftables.ruleset import NftLookup, Ruleset
from orchestrator.network.proxy.service_ports import Frontend, ServicePort

SET_MARK = f"ct mark set ct mark | {MASQUERADE_MARK:#x}"
"""Has a connection masqueraded."""
FROM_MACHINE = "fib saddr type local"
"""Matches the connections of this machine's programs."""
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
    service_ports: Iterable[ServicePort],
    pods: Mapping[str, Collection[str]] | None = None,
    pod_ranges: Sequence[str] = (),
) -> Ruleset:
    """Build the chains and maps for the service ports; without any they are empty.

    ``pods`` holds the addresses of each node's pods, and ``pod_ranges`` the networks of this machine's pods. Without
    ``pod_ranges``, only the programs of this machine are masqueraded at a ClusterIP.
    """
    builders = {family: _FamilyRulesBuilder(family, pods or {}, pod_ranges) for family in (IPV4, IPV6)}
    for service_port in service_ports:
        builders[_ip_family(service_port)].add_service_port(service_port)
    rulesets = [ruleset for builder in builders.values() if (ruleset := builder.build_ruleset())]
    chains = {name: rules for ruleset in rulesets for name, rules in ruleset.chains.items()}
    return Ruleset({}, chains, {name: lookup for ruleset in rulesets for name, lookup in ruleset.lookups.items()})


class _FamilyRulesBuilder:
    """Collects the rules for the service ports of one IP family."""

    def __init__(self, family: IpFamily, pods: Mapping[str, Collection[str]], pod_ranges: Sequence[str]) -> None:
        self._family = family
        self._pods = pods
        self._pod_ranges = ", ".join(filter(self._has_family, pod_ranges))
        self._frontends: dict[str, str] = {}
        self._targets: list[dict[str, str]] = []
        self._owners: list[dict[str, str]] = []
        self._endpoint_counts: set[int] = set()
        self._external: dict[str, str] = {}
        self._chains: dict[str, tuple[str, ...]] = {}
        self._lookups: dict[str, NftLookup] = {}

    def _has_family(self, address: str) -> bool:
        return (":" in address) is (self._family is IPV6)

    def add_service_port(self, service_port: ServicePort) -> None:
        key, endpoint_elements = _build_map_elements(service_port)
        policy = service_port.external
        is_local = policy is not None and policy.inside_endpoints
        if is_local or service_port.affinity_seconds or service_port.endpoints_by_node or service_port.source_ranges:
            self._add_own_chains(key, service_port)
            return
        if policy is not None:
            self._external[key] = ""
        self._frontends[key] = f"goto {self._family.prefix}choose/{len(endpoint_elements)}"
        self._endpoint_counts.add(len(endpoint_elements))
        while len(self._targets) < len(endpoint_elements):
            self._targets.append({})
            self._owners.append({})
        for index, (target, owner) in enumerate(endpoint_elements):
            self._targets[index][key] = target
            self._owners[index][owner] = ""

    def _add_own_chains(self, key: str, service_port: ServicePort) -> None:
        self._frontends[key] = f"goto {_service_chain_name(service_port)}"
        self._chains.update(_build_service_chains(service_port, self._pod_ranges))
        self._lookups.update(_build_affinity_sets(service_port))
        for node, _ in service_port.endpoints_by_node:
            pod_ips = dict.fromkeys(filter(self._has_family, self._pods.get(node, ())), "")
            self._lookups[f"{self._family.prefix}pods/{node}"] = NftLookup(self._family.address, pod_ips)

    def build_ruleset(self) -> Ruleset:
        if not self._frontends:
            return Ruleset()
        family, chains, lookups = self._family, self._chains, self._lookups
        prefix, target_type = family.prefix, f"{family.frontend_type} : {family.address} . inet_service"
        dnat = f"meta l4proto {{ tcp, udp, sctp }} dnat {family.keyword} to {family.key} map"
        marks = (_build_outsider_mark(family, self._pod_ranges), f"{family.key} @{prefix}external {SET_MARK}")
        lookups[f"{prefix}fronts"] = NftLookup(f"{family.frontend_type} : verdict", self._frontends)
        lookups[f"{prefix}served"] = NftLookup(family.frontend_type, dict.fromkeys(self._frontends, ""))
        lookups[f"{prefix}external"] = NftLookup(family.frontend_type, self._external)
        for count in self._endpoint_counts:
            choice = _build_random_choice([f"{prefix}at/{index}" for index in range(count)])
            chains[f"{prefix}choose/{count}"] = (*marks, *choice)
        for index, (targets, owners) in enumerate(zip(self._targets, self._owners, strict=True)):
            chains[f"{prefix}at/{index}"] = (
                f"{family.keyword} saddr . {family.key} @{prefix}own/{index} {SET_MARK}",
                f"{dnat} @{prefix}at/{index}",
            )
            lookups[f"{prefix}at/{index}"] = NftLookup(target_type, targets)
            lookups[f"{prefix}own/{index}"] = NftLookup(f"{family.address} . {family.frontend_type}", owners)
        return Ruleset({}, chains, lookups)


def _build_outsider_mark(family: IpFamily, pod_ranges: str) -> str:
    """The rule that has every client masqueraded except the pods of this machine."""
    return f"{family.keyword} saddr != {{ {pod_ranges} }} {SET_MARK}" if pod_ranges else f"{FROM_MACHINE} {SET_MARK}"


def find_family(address: str) -> IpFamily:
    return IPV6 if ":" in address else IPV4


def _ip_family(service_port: ServicePort) -> IpFamily:
    return find_family(service_port.frontend.address)


def format_key(frontend: Frontend) -> str:
    """The frontend as an element of a set or map of the type ``IpFamily.frontend_type``."""
    return f"{frontend.address} . {frontend.protocol.lower()} . {frontend.port}"


def _build_map_elements(service_port: ServicePort) -> tuple[str, EndpointElements]:
    """The service port's map key, and for each endpoint its target and its key in ``own/I``."""
    key = format_key(service_port.frontend)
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


@bounded_cache(CACHE_SIZE)
def _build_service_chains(service_port: ServicePort, pod_ranges: str) -> Chains:
    """The nftables chains of a Service port that cannot use the shared chains.

    As in kube-proxy, packets are dropped if a traffic policy leaves no endpoint for their client.
    """
    name, family, policy = _service_chain_name(service_port), _ip_family(service_port), service_port.external
    groups = [
        (f"{family.keyword} saddr @{family.prefix}pods/{node}", f"{name}/{node}", endpoints)
        for node, endpoints in service_port.endpoints_by_node
    ]
    if policy is not None and policy.inside_endpoints and pod_ranges:
        groups.append((f"{family.keyword} saddr {{ {pod_ranges} }}", f"{name}/inside", policy.inside_endpoints))
    if policy is not None and policy.host_is_inside:
        groups.append((FROM_MACHINE, f"{name}/inside", policy.inside_endpoints))
    rules = []
    if service_port.source_ranges:
        rules.append(f"{family.keyword} saddr != {{ {', '.join(service_port.source_ranges)} }} drop")
    rules.append(f"{FROM_MACHINE} {SET_MARK}")
    rules += (f"{clients} {f'goto {chain}' if endpoints else 'drop'}" for clients, chain, endpoints in groups)
    if policy is None:
        rules.append(_build_outsider_mark(family, pod_ranges))
    elif policy.masquerade:
        rules.append(SET_MARK)
    rules += _build_selection_rules(service_port, service_port.endpoints) or ("drop",)
    return (
        (name, tuple(rules)),
        *((chain, _build_selection_rules(service_port, endpoints)) for _, chain, endpoints in groups if endpoints),
        *(
            (_endpoint_chain_name(service_port, endpoint), tuple(_build_endpoint_rules(service_port, endpoint)))
            for endpoint in service_port.list_all_endpoints()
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
    target = f"{format_url_host(address)}:{endpoint.port}"
    yield f"{keyword} saddr {address} {SET_MARK}"
    yield f"meta l4proto {protocol} dnat {keyword} to {target}"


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
    return {_affinity_set_name(service_port, endpoint): client_set for endpoint in service_port.list_all_endpoints()}


def _affinity_set_name(service_port: ServicePort, endpoint: Endpoint) -> str:
    return f"clients{service_port.affinity_seconds}/{_endpoint_chain_name(service_port, endpoint)}"

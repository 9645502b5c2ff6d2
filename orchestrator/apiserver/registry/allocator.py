"""Allocates cluster addresses and node ports to Services.

The mirrored Services say what is in use, so there is no second record that could differ from them. A reservation covers
the time between the allocation and the commit of the Service.
"""

import ipaddress
import random
from itertools import chain

from orchestrator.apimachinery import conditions
from orchestrator.apimachinery.addresses import parse_networks
from orchestrator.apimachinery.encoded import Object

RESERVED_LOW = 256
"""The most addresses at the start of a range that are set aside for Services with an explicit IP, as upstream."""
MIN_RESERVED = 16
MAX_SIZE = 2**20
"""The most addresses of one network that the allocator uses."""


Network = ipaddress.IPv4Network | ipaddress.IPv6Network


class AllocationError(Exception):
    """The requested address or port belongs to another Service, or lies outside of the range."""


class ServiceAllocator:
    """Allocates addresses and ports at random, as upstream, so that none is reused soon.

    The addresses are those of ``cidr``, and when it is full those of the ServiceCIDRs that are ready. ``cidr`` is one
    network, or with a comma one of each IP family.
    """

    def __init__(self, cidr: str, first_port: int, last_port: int, source: random.Random) -> None:
        self._primary_networks = {f"IPv{network.version}": network for network in parse_networks(cidr)}
        """The network of each IP family in ``cidr``, the default family first."""
        self._extra_networks: dict[str, list[Network]] = {}
        """The networks of each ServiceCIDR that is ready, by its key."""
        self._ports = range(first_port, last_port + 1)
        self._random = source
        self._addresses: dict[str, str] = {}
        self._taken_ports: dict[int, str] = {}

    def on_service_changed(self, key: str, before: Object | None, after: Object | None) -> None:
        """Called by the mirror when a Service changes."""
        for address in list_cluster_ips(before or {}):
            self.release_address(address, key)
        for port in list_node_ports(before or {}):
            self.release_port(port, key)
        for address in list_cluster_ips(after or {}):
            self._addresses[address] = key
        for port in list_node_ports(after or {}):
            self._taken_ports[port] = key

    def on_service_cidr_changed(self, key: str, before: Object | None, after: Object | None) -> None:
        """Called by the mirror when a ServiceCIDR changes. Those of the other IP family are not used."""
        self._extra_networks.pop(key, None)
        if after is None or not _is_ready(after):
            return
        networks = [ipaddress.ip_network(text) for text in (after.get("spec") or {}).get("cidrs") or ()]
        extra = [
            network for network in networks if self._primary_networks.get(f"IPv{network.version}", network) != network
        ]
        if extra:
            self._extra_networks[key] = extra

    @property
    def families(self) -> tuple[str, ...]:
        """The IP families of Services, the default one first."""
        return tuple(self._primary_networks)

    def _list_networks(self, family: str) -> dict[Network, None]:
        primary = self._primary_networks[family]
        extra = (
            network
            for networks in self._extra_networks.values()
            for network in networks
            if network.version == primary.version
        )
        return dict.fromkeys((primary, *extra))

    def reserve_address(self, key: str, wanted: str = "", family: str = "", *, fresh: bool = False) -> str:
        """Reserve the address ``wanted`` for the Service ``key``, or any free address of ``family`` ("": the default
        family). With ``fresh``, an address that this Service already holds is refused too. Raises
        ``AllocationError``."""
        family = family or self.families[0]
        if wanted:
            holder = self._addresses.get(wanted)
            if holder is not None and (fresh or holder != key):
                raise AllocationError("provided IP is already allocated")
            address = ipaddress.ip_address(wanted)
            if holder is None and not any(address in network for network in self._list_networks(family)):
                reason = f"the provided IP ({wanted}) is not in the valid range"
                raise AllocationError(f"{reason}. The range of valid IPs is {self._primary_networks[family]}")
            self._addresses[wanted] = key
            return wanted
        free = next(filter(None, map(self._find_free_address, self._list_networks(family))), "")
        if not free:
            raise AllocationError("range is full")
        self._addresses[free] = key
        return free

    def reserve_port(self, key: str, wanted: int = 0, *, fresh: bool = False) -> int:
        """Reserve the port ``wanted`` for the Service ``key``, or any free port. With ``fresh``, a port that this
        Service already holds is refused too. Raises ``AllocationError``."""
        if wanted:
            if wanted not in self._ports:
                low, high = self._ports[0], self._ports[-1]
                raise AllocationError(
                    f"provided port is not in the valid range. The range of valid ports is {low}-{high}"
                )
            holder = self._taken_ports.get(wanted)
            if holder is not None and (fresh or holder != key):
                raise AllocationError("provided port is already allocated")
            self._taken_ports[wanted] = key
            return wanted
        start = self._random.randrange(len(self._ports))
        for step in range(len(self._ports)):
            port = self._ports[(start + step) % len(self._ports)]
            if port not in self._taken_ports:
                self._taken_ports[port] = key
                return port
        raise AllocationError("range is full")

    def release_address(self, address: str, key: str) -> None:
        if self._addresses.get(address) == key:
            del self._addresses[address]

    def release_port(self, port: int, key: str) -> None:
        if self._taken_ports.get(port) == key:
            del self._taken_ports[port]

    def _find_free_address(self, network: Network) -> str:
        """A free address, preferably above the low addresses that are set aside for explicit IPs; "" if there is none.
        The first and last address of the network are never used."""
        size = min(network.num_addresses, MAX_SIZE)
        low = min(max(MIN_RESERVED, size // 16), RESERVED_LOW) if size > MIN_RESERVED * 4 else 1
        last = size - 1
        if last <= low:
            return ""
        start = self._random.randrange(low, last)
        free = (str(network[index]) for index in chain(range(start, last), range(low, start), range(1, low)))
        return next((address for address in free if address not in self._addresses), "")


def _is_ready(service_cidr: Object) -> bool:
    status_conditions = (service_cidr.get("status") or {}).get("conditions") or ()
    return not service_cidr["metadata"].get("deletionTimestamp") and conditions.is_true(status_conditions, "Ready")


def list_cluster_ips(service: Object) -> list[str]:
    spec = service.get("spec") or {}
    addresses = spec.get("clusterIPs") or [spec.get("clusterIP") or "None"]
    return [address for address in addresses if address and address != "None"]


def list_node_ports(service: Object) -> list[int]:
    spec = service.get("spec") or {}
    node_ports = [port["nodePort"] for port in spec.get("ports") or () if port.get("nodePort")]
    health = spec.get("healthCheckNodePort")
    return [*node_ports, health] if health else node_ports

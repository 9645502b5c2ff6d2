"""Derives the IPv4 networks that this machine uses from its addresses, routes, rules and name servers."""

import errno
import re
import socket
from collections.abc import Iterator
from contextlib import suppress
from enum import Enum, auto
from ipaddress import IPv4Network
from pathlib import Path
from typing import NamedTuple

from orchestrator.machine_network import netlink

MIN_PREFIX_LENGTH = 8
"""A shorter prefix stands for "everything else": the default route, or the parts into which a VPN splits it."""
PRIVATE_BLOCKS = frozenset(map(IPv4Network, ("10.0.0.0/8", "172.16.0.0/12", "192.168.0.0/16")))
PODIUM_INTERFACE_PATTERN = re.compile(r"pd[ct]?[0-9a-f]{8,12}")
RESOLVER_FILES = (Path("/etc/resolv.conf"), Path("/run/systemd/resolve/resolv.conf"))


class Usage(Enum):
    REACHED = auto()
    """The machine reaches other hosts in the network, so an address that Podium takes there is a conflict."""
    RESERVED = auto()
    """New ranges avoid the network, but it may be a cluster's own range, or a setting that a user made for it."""
    SUMMARY = auto()
    """A whole private block, as company VPNs route it. The route does not say which parts have hosts."""


class UsedNetwork(NamedTuple):
    network: IPv4Network
    usage: Usage = Usage.REACHED
    interface: str = ""

    def __str__(self) -> str:
        return f"{self.network} on {self.interface}" if self.interface else str(self.network)


def read_used_networks() -> list[UsedNetwork]:
    """The networks in use, the largest first. Omits what the kernel does not support or reveal. Blocking."""
    used: list[UsedNetwork] = []
    for read in (_read_addresses, _read_routes, _read_rules, _read_nameservers):
        with suppress(OSError):
            used.extend(entry for entry in read() if entry.network.prefixlen >= MIN_PREFIX_LENGTH)
    return sorted(dict.fromkeys(used), key=lambda entry: entry.network.prefixlen)


def _classify_network(network: IPv4Network, interface: str = "", *, is_reached: bool = True) -> UsedNetwork:
    if network in PRIVATE_BLOCKS:
        return UsedNetwork(network, Usage.SUMMARY, interface)
    is_foreign = is_reached and not network.is_loopback and not PODIUM_INTERFACE_PATTERN.fullmatch(interface)
    return UsedNetwork(network, Usage.REACHED if is_foreign else Usage.RESERVED, interface)


def _read_addresses() -> Iterator[UsedNetwork]:
    names = dict(socket.if_nameindex())
    for network, index in netlink.read_interface_networks():
        yield _classify_network(network, names.get(index, ""))


def _read_routes() -> Iterator[UsedNetwork]:
    names = dict(socket.if_nameindex())
    for route in netlink.read_routes():
        delivers = route.type in (netlink.RTN_UNICAST, netlink.RTN_LOCAL)
        is_reached = delivers and route.protocol not in netlink.PODIUM_PROTOCOLS
        for text in filter(None, (route.destination, route.gateway)):
            yield _classify_network(IPv4Network(text), names.get(route.interface_index, ""), is_reached=is_reached)


def _read_rules() -> Iterator[UsedNetwork]:
    for network, table in netlink.read_rule_destinations():
        yield _classify_network(network, is_reached=table not in (0, netlink.MAIN_TABLE))


def _read_nameservers() -> Iterator[UsedNetwork]:
    """In a pod of another cluster, only the name server reveals the Service range of that cluster."""
    for path in filter(Path.exists, RESOLVER_FILES):
        for address in re.findall(r"^nameserver\s+([\d.]+)", path.read_text(errors="replace"), re.MULTILINE):
            with suppress(ValueError):
                yield UsedNetwork(IPv4Network(address), Usage.RESERVED)


def is_local_address(address: str) -> bool:
    """Whether this machine can bind ``address``."""
    with socket.socket(socket.AF_INET6 if ":" in address else socket.AF_INET, socket.SOCK_DGRAM) as probe:
        try:
            probe.bind((address, 0))
        except OSError as error:
            if error.errno == errno.EADDRNOTAVAIL:
                return False
            raise
    return True


def has_interface(name: str) -> bool:
    """Asks the kernel, because ``/sys/class/net`` may show another network namespace."""
    try:
        return bool(socket.if_nametoindex(name))
    except OSError:
        return False

"""The names and addresses by which other machines may know this one."""

import ipaddress
import socket
import struct
from pathlib import Path
from typing import Any

SIOCGIFADDR = 0x8915
"""The request for the IPv4 address of an interface (netdevice(7))."""
DISCARD_PORT = 9
"""Any port serves to look up a route with a UDP socket."""
IPV6_ADDRESSES_PATH = Path("/proc/net/if_inet6")
INTERNAL_INTERFACE_PREFIXES = ("br-", "docker", "lo", "pd", "veth", "virbr")
"""Name prefixes of loopback, container and VM interfaces. Container addresses change as containers come and go."""
TRANSIENT_FLAGS = 0x01 | 0x08 | 0x20
"""Flags of IPv6 addresses that are temporary, in use by another machine, or no longer preferred (linux/if_addr.h)."""


def list_host_names_and_addresses() -> list[str]:
    """The host name, and the address of each interface that leads outside."""
    return [socket.gethostname(), *_list_ipv4_addresses(), *_list_ipv6_addresses()]


def external_address() -> str:
    """The first address of the machine that others may reach; "" if it has only its loopback."""
    return next(iter((*_list_ipv4_addresses(), *_list_ipv6_addresses())), "")


def find_external_ipv6_address() -> str:
    """An IPv6 address at which other machines may reach this one, preferably a global one; "" if there is none."""
    stable = [ipaddress.IPv6Address(address) for address in _list_ipv6_addresses(include_transient=False)]
    return str(min(stable, key=lambda candidate: not candidate.is_global)) if stable else ""


def _look_up(host: str, port: int = 0) -> tuple[socket.AddressFamily, Any]:
    """The family and socket address for ``host``. IPv4 comes first, because the routes between machines need it."""
    entries = socket.getaddrinfo(host, port, type=socket.SOCK_DGRAM)
    family, _, _, _, socket_address = min(entries, key=lambda entry: not _is_routed_ipv4(entry[4][0]))
    return family, socket_address


def _is_routed_ipv4(address: object) -> bool:
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as probe:
        return ":" not in str(address) and probe.connect_ex((address, DISCARD_PORT)) == 0


def resolve_host(host: str) -> str:
    """The first IP address for which ``host`` stands; "" if it has none."""
    try:
        return str(_look_up(host)[1][0])
    except OSError, UnicodeError:
        return ""


def resolve_local_address(host: str) -> str:
    """The IP address for which ``host`` stands, if this machine has that address now; else ""."""
    try:
        family, socket_address = _look_up(host)
        with socket.socket(family, socket.SOCK_DGRAM) as probe:
            probe.bind(socket_address)
            if ipaddress.ip_address(socket_address[0]).is_unspecified:
                return ""
            # With the sysctl ip_nonlocal_bind, any address can be bound, but only an own address can be a source.
            probe.connect((socket_address[0], DISCARD_PORT, *socket_address[2:]))
    except OSError, UnicodeError:
        return ""
    return str(socket_address[0])


def find_source_address(host: str) -> str:
    """The address from which this machine reaches ``host``; "" if it has no route. Sends no packet to the host."""
    try:
        family, socket_address = _look_up(host, DISCARD_PORT)
        with socket.socket(family, socket.SOCK_DGRAM) as probe:
            probe.connect(socket_address)
            return str(probe.getsockname()[0])
    except OSError, UnicodeError:
        return ""


def is_loopback_host(host: str) -> bool:
    try:
        return ipaddress.ip_address(host).is_loopback
    except ValueError:
        return host == "localhost"


def _list_ipv4_addresses() -> list[str]:
    try:
        import fcntl
    except ImportError:  # Windows
        return []
    addresses = []
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as probe:
        for _, interface in socket.if_nameindex():
            if interface.startswith(INTERNAL_INTERFACE_PREFIXES):
                continue
            request = struct.pack("256s", interface.encode()[:15])
            try:
                response = fcntl.ioctl(probe.fileno(), SIOCGIFADDR, request)
            except OSError:
                continue  # the interface has no IPv4 address
            addresses.append(socket.inet_ntoa(response[20:24]))
    return addresses


def _list_ipv6_addresses(*, include_transient: bool = True) -> list[str]:
    """The machine's IPv6 addresses, except link-local ones. ``include_transient=False`` also omits those with
    ``TRANSIENT_FLAGS``."""
    if not IPV6_ADDRESSES_PATH.exists():
        return []
    rows = [line.split() for line in IPV6_ADDRESSES_PATH.read_text().splitlines()]
    addresses = [
        ipaddress.IPv6Address(int(row[0], 16))
        for row in rows
        if not row[-1].startswith(INTERNAL_INTERFACE_PREFIXES)
        and (include_transient or not int(row[4], 16) & TRANSIENT_FLAGS)
    ]
    return [str(address) for address in addresses if not address.is_link_local]

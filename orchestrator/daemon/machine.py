"""The names and addresses by which other machines may know this one."""

from __future__ import annotations

import fcntl
import ipaddress
import socket
import struct
from pathlib import Path

SIOCGIFADDR = 0x8915
"""The request for the IPv4 address of an interface (netdevice(7))."""
IPV6_ADDRESSES = Path("/proc/net/if_inet6")
INTERNAL = ("br-", "docker", "lo", "pd", "veth", "virbr")
"""Name prefixes of loopback, container and VM interfaces. Container addresses change as containers come and go."""
PASSING = 0x01 | 0x08 | 0x20
"""Flags of IPv6 addresses that are temporary, in use by another machine, or no longer preferred (linux/if_addr.h)."""


def names() -> list[str]:
    """The host name, and the address of each interface that leads outside."""
    return [socket.gethostname(), *_ipv4(), *_ipv6()]


def address() -> str:
    """The first address of the machine that others may reach; "" if it has only its loopback."""
    return next(iter((*_ipv4(), *_ipv6())), "")


def ipv6_address() -> str:
    """An IPv6 address at which other machines may reach this one, preferably a global one; "" if there is none."""
    lasting = [ipaddress.IPv6Address(address) for address in _ipv6(passing=False)]
    return str(min(lasting, key=lambda one: not one.is_global)) if lasting else ""


def _ipv4() -> list[str]:
    found = []
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as probe:
        for _, interface in socket.if_nameindex():
            if interface.startswith(INTERNAL):
                continue
            request = struct.pack("256s", interface.encode()[:15])
            try:
                answer = fcntl.ioctl(probe.fileno(), SIOCGIFADDR, request)
            except OSError:
                continue  # the interface has no IPv4 address
            found.append(socket.inet_ntoa(answer[20:24]))
    return found


def _ipv6(*, passing: bool = True) -> list[str]:
    """The machine's IPv6 addresses, except link-local ones. ``passing=False`` also omits those flagged ``PASSING``."""
    if not IPV6_ADDRESSES.exists():
        return []
    rows = [line.split() for line in IPV6_ADDRESSES.read_text().splitlines()]
    addresses = [
        ipaddress.IPv6Address(int(row[0], 16))
        for row in rows
        if not row[-1].startswith(INTERNAL) and (passing or not int(row[4], 16) & PASSING)
    ]
    return [str(address) for address in addresses if not address.is_link_local]

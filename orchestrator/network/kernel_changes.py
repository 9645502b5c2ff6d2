"""Notices changes of the kernel's interfaces, addresses, routes, forwarding settings and firewall. Linux only.

A look takes a few system calls, whereas a comparison of the rules starts a dozen programs.
"""

import asyncio
import socket
import struct
from pathlib import Path

from orchestrator.machine_network.netlink import (
    NETLINK_NETFILTER,
    PODIUM_PROTOCOLS,
    read_interface_networks,
    read_routes,
)

ROUTE_GROUPS = sum(1 << (group - 1) for group in (1, 5, 7, 9, 11, 24, 25))
"""RTNLGRP_LINK, and IFADDR, ROUTE and NETCONF of both IP families, from linux/rtnetlink.h."""
GET_GENERATION = struct.pack("=IHHII4x", 20, 10 << 8 | 16, 1, 0, 0)
"""The request NFT_MSG_GETGEN. The generation counts the transactions of nftables, which iptables normally uses too."""
GENERATION_BYTES = slice(24, 28)
"""The first attribute of the response, after the headers of netlink, of nfnetlink and of the attribute."""
LEGACY_TABLES = Path("/proc/net/ip_tables_names")
"""The tables of iptables-legacy, whose changes the kernel does not announce."""


class KernelChanges:
    def __init__(self) -> None:
        self._notifications: socket.socket | None = None
        self._generation = b""
        self._known_state: set[str] | None = None
        """The result of ``_read_state``, unless the kernel has announced a change since."""

    def poll(self) -> bool:
        """Whether something may have changed since the last call. The first call returns True."""
        try:
            has_notifications = self._drain_notifications()
            previous, self._generation = self._generation, _read_generation()
            uses_legacy_tables = LEGACY_TABLES.exists() and bool(LEGACY_TABLES.read_bytes())
        except OSError:  # The kernel does not tell, or has dropped notifications.
            return True
        return has_notifications or previous != self._generation or uses_legacy_tables

    async def find_unannounced_change(self) -> str:
        """An interface, address or route that has come or gone since the last call without a notification, or "".

        The firewall needs no comparison, because ``poll`` reads its generation.
        """
        known, self._known_state = self._known_state, None
        try:
            state = await asyncio.to_thread(_read_state)
        except OSError:
            return ""  # Without netlink, ``poll`` always reports a change.
        if self._has_notifications():
            return ""
        self._known_state = state
        if known is None or known == state:
            return ""
        entry = min(known ^ state)
        return f"{entry} was {'added' if entry in state else 'removed'}"

    def close(self) -> None:
        self._known_state = None
        if self._notifications is not None:
            self._notifications.close()
            self._notifications = None

    def _has_notifications(self) -> bool:
        if self._notifications is not None:
            try:
                self._notifications.recv(1, socket.MSG_DONTWAIT | socket.MSG_PEEK)
            except BlockingIOError:
                return False
            except OSError:
                pass  # ENOBUFS: there were more notifications than the socket holds.
        return True

    def _drain_notifications(self) -> bool:
        if not self._has_notifications():
            return False
        self.close()  # A new socket is cheaper than reading the remaining notifications.
        self._notifications = socket.socket(socket.AF_NETLINK, socket.SOCK_RAW, socket.NETLINK_ROUTE)
        self._notifications.bind((0, ROUTE_GROUPS))
        return True


def _read_state() -> set[str]:
    """The interfaces, their IPv4 networks and Podium's IPv4 routes. The list of IPv6 routes also has cache entries."""
    return {
        *(f"the interface {name}" for _, name in socket.if_nameindex()),
        *(f"an address in {network}" for network, _ in read_interface_networks()),
        *(f"the route to {route.destination}" for route in read_routes() if route.protocol in PODIUM_PROTOCOLS),
    }


def _read_generation() -> bytes:
    with socket.socket(socket.AF_NETLINK, socket.SOCK_RAW, NETLINK_NETFILTER) as netfilter:
        netfilter.send(GET_GENERATION)
        return netfilter.recv(4096, socket.MSG_DONTWAIT)[GENERATION_BYTES]

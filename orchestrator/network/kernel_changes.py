"""Notices changes of the kernel's interfaces, addresses, routes, forwarding settings and firewall. Linux only.

A look takes a few system calls, whereas a comparison of the rules starts a dozen programs.
"""

from __future__ import annotations

import socket
import struct
from pathlib import Path

ROUTE_GROUPS = sum(1 << (group - 1) for group in (1, 5, 7, 9, 11, 24, 25))
"""RTNLGRP_LINK, and IFADDR, ROUTE and NETCONF of both IP families, from linux/rtnetlink.h."""
NETLINK_NETFILTER = 12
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

    def poll(self) -> bool:
        """Whether something may have changed since the last call. The first call returns True."""
        try:
            has_notifications = self._drain_notifications()
            previous, self._generation = self._generation, _read_generation()
            uses_legacy_tables = LEGACY_TABLES.exists() and bool(LEGACY_TABLES.read_bytes())
        except OSError:  # The kernel does not tell, or has dropped notifications.
            return True
        return has_notifications or previous != self._generation or uses_legacy_tables

    def close(self) -> None:
        if self._notifications is not None:
            self._notifications.close()
            self._notifications = None

    def _drain_notifications(self) -> bool:
        if self._notifications is not None:
            try:
                self._notifications.recv(1, socket.MSG_DONTWAIT)
            except BlockingIOError:
                return False
            except OSError:
                pass  # ENOBUFS: there were more notifications than the socket holds.
        self.close()  # A new socket is cheaper than reading the remaining notifications.
        self._notifications = socket.socket(socket.AF_NETLINK, socket.SOCK_RAW, socket.NETLINK_ROUTE)
        self._notifications.bind((0, ROUTE_GROUPS))
        return True


def _read_generation() -> bytes:
    with socket.socket(socket.AF_NETLINK, socket.SOCK_RAW, NETLINK_NETFILTER) as netfilter:
        netfilter.send(GET_GENERATION)
        return netfilter.recv(4096, socket.MSG_DONTWAIT)[GENERATION_BYTES]

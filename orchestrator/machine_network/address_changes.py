"""Notices when the machine gains or loses an address, as a laptop does in another network."""

import asyncio
import socket
from collections.abc import Callable
from contextlib import suppress

from orchestrator.machine_network.netlink import NETLINK_ROUTE, RECEIVE_BYTES, read_interface_addresses

ADDRESS_GROUPS = 0x10 | 0x100
"""RTMGRP_IPV4_IFADDR and RTMGRP_IPV6_IFADDR, from linux/rtnetlink.h."""
RETRY_SECONDS = 5.0
LINK_LOCAL_PREFIX = "fe80:"
"""The interface of each new pod gets such an address."""


def read_machine_addresses() -> frozenset[str]:
    """The addresses of the interfaces, except IPv6 link-local addresses. Raises ``OSError``."""
    return frozenset(address for address in read_interface_addresses() if not address.startswith(LINK_LOCAL_PREFIX))


async def watch_machine_addresses(on_change: Callable[[frozenset[str]], object]) -> None:
    """Call ``on_change`` with the machine's addresses, at first and after each change. Needs no privileges."""
    loop, known = asyncio.get_running_loop(), None
    while hasattr(socket, "AF_NETLINK"):
        with suppress(OSError), socket.socket(socket.AF_NETLINK, socket.SOCK_RAW, NETLINK_ROUTE) as notifications:
            notifications.bind((0, ADDRESS_GROUPS))
            notifications.setblocking(False)
            while True:
                if (current := read_machine_addresses()) != known:
                    on_change(known := current)
                await loop.sock_recv(notifications, RECEIVE_BYTES)
        await asyncio.sleep(RETRY_SECONDS)  # The socket may have overflowed, or the process may lack descriptors.

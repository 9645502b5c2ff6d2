"""Tells the neighbours that this machine now answers for an address, by gratuitous ARP (RFC 5227). Linux only.

Without the announcement, a neighbour keeps sending to the previous machine until its ARP entry expires.
"""

import socket
import struct
from collections.abc import Iterable

from actors.log import Log
from orchestrator.network.proxy.nftables.bridges import find_interface, read_routes

ETHERTYPE_ARP, ETHERTYPE_IPV4 = 0x0806, 0x0800
ETHERNET, REQUEST = 1, 1
"""The hardware type and the operation of an announcement."""
BROADCAST = b"\xff" * 6

log = Log(name="orchestrator.proxy")


def announce_addresses(addresses: Iterable[str]) -> None:
    """Announce the IPv4 addresses that belong to the network of an Ethernet interface. Blocking."""
    routes = read_routes()
    for address in addresses:
        if ":" not in address and (interface := find_interface(address, routes)):
            try:
                _send_announcement(interface, socket.inet_aton(address))
            except OSError as error:
                log.warning("neighbours learn late that an address has moved", address=address, reason=str(error))


def _send_announcement(interface: str, address: bytes) -> None:
    with socket.socket(socket.AF_PACKET, socket.SOCK_DGRAM) as link:
        link.bind((interface, ETHERTYPE_ARP))
        *_, hardware_type, mac_address = link.getsockname()
        if hardware_type == ETHERNET:
            header = struct.pack("!HHBBH", ETHERNET, ETHERTYPE_IPV4, len(mac_address), len(address), REQUEST)
            link.sendto(
                header + mac_address + address + bytes(6) + address, (interface, ETHERTYPE_ARP, 0, 0, BROADCAST)
            )

"""Reads the kernel's routes, routing rules and addresses (rtnetlink(7)). Needs no privileges. Raises ``OSError``.

Each Service has a route, and the routes are read after every change of the network. pyroute2, which Podium uses for
most changes, is too slow for that. Other modules build further requests from ``dump_entries`` and ``send_change``.
Changes, and dumps of nftables, need CAP_NET_ADMIN.
"""

import errno
import os
import socket
import struct
import sys
from collections.abc import Container, Iterator
from ipaddress import IPv4Network
from typing import NamedTuple

MESSAGE_HEADER, ATTRIBUTE_HEADER = struct.Struct("=IHHII"), struct.Struct("=HH")
NLMSG_ERROR, NLMSG_DONE = 2, 3
DUMP_FLAGS = 0x301
"""NLM_F_REQUEST and NLM_F_DUMP."""
CHANGE_FLAGS = 0x5
"""NLM_F_REQUEST and NLM_F_ACK."""
NLA_F_NESTED = 0x8000
RTM_GETLINK, RTM_SETLINK, RTM_GETADDR, RTM_GETROUTE, RTM_GETRULE = 18, 19, 22, 26, 34
NETLINK_ROUTE, NETLINK_NETFILTER = 0, 12
NFT_GETTABLE, NFT_GETRULE = 10 << 8 | 1, 10 << 8 | 7
BODY_BYTES = {RTM_GETLINK: 16, RTM_GETADDR: 8, RTM_GETROUTE: 12, RTM_GETRULE: 12, NFT_GETTABLE: 4, NFT_GETRULE: 4}
"""The sizes of ``ifinfomsg``, ``ifaddrmsg``, ``rtmsg``, ``fib_rule_hdr`` and ``nfgenmsg``. The family comes first."""
RTA_DST, RTA_OIF, RTA_GATEWAY, RTA_PRIORITY = 1, 4, 5, 6
AF_BRIDGE = 7
IFLA_IFNAME, IFLA_MASTER = 3, 10
IFA_ADDRESS = FRA_DST = 1
IFA_LOCAL = 2
RTN_UNICAST, RTN_LOCAL = 1, 2
MAIN_TABLE, LOCAL_TABLE = 254, 255
RECEIVE_BYTES = 65536

MACHINES_PROTOCOL, NODES_PROTOCOL, SERVICES_PROTOCOL, PODS_PROTOCOL = PODIUM_PROTOCOLS = (191, 192, 193, 194)
"""The protocol numbers that mark Podium's routes. No routing daemon uses them."""


class Route(NamedTuple):
    destination: str
    table: int
    """252 stands for all tables above 255."""
    protocol: int
    type: int
    metric: int
    interface_index: int
    gateway: str


def read_routes(family: socket.AddressFamily = socket.AF_INET) -> list[Route]:
    """The routes of all tables."""
    unspecified = bytes(4 if family == socket.AF_INET else 16)
    return [
        Route(
            destination=f"{socket.inet_ntop(family, attributes.get(RTA_DST, unspecified))}/{body[1]}",
            table=body[4],
            protocol=body[5],
            type=body[7],
            metric=int.from_bytes(attributes.get(RTA_PRIORITY, b""), sys.byteorder),
            interface_index=int.from_bytes(attributes.get(RTA_OIF, b""), sys.byteorder),
            gateway=socket.inet_ntop(family, attributes[RTA_GATEWAY]) if RTA_GATEWAY in attributes else "",
        )
        for body, attributes in dump_entries(RTM_GETROUTE, family)
    ]


def read_marked_routes(protocol: int, metric: int) -> dict[str, Route]:
    """The routes of both IP families that have this protocol and metric, by destination."""
    routes = (*read_routes(socket.AF_INET), *read_routes(socket.AF_INET6))
    return {route.destination: route for route in routes if (route.protocol, route.metric) == (protocol, metric)}


def read_rule_destinations() -> list[tuple[IPv4Network, int]]:
    """The network and the table of each rule that selects packets by their destination."""
    return [
        (IPv4Network((attributes[FRA_DST], body[1]), strict=False), body[4])
        for body, attributes in dump_entries(RTM_GETRULE, socket.AF_INET)
        if FRA_DST in attributes
    ]


def read_interface_networks() -> list[tuple[IPv4Network, int]]:
    """The network and the interface index of each IPv4 address."""
    return [
        (IPv4Network((attributes[IFA_ADDRESS], body[1]), strict=False), int.from_bytes(body[4:], sys.byteorder))
        for body, attributes in dump_entries(RTM_GETADDR, socket.AF_INET)
        if IFA_ADDRESS in attributes
    ]


def read_interface_addresses() -> set[str]:
    """The addresses of both IP families that are assigned to interfaces."""
    return {
        socket.inet_ntop(family, attributes.get(IFA_LOCAL) or attributes[IFA_ADDRESS])
        for family in (socket.AF_INET, socket.AF_INET6)
        for _, attributes in dump_entries(RTM_GETADDR, family)
    }


def read_bridge_ports(bridges: Container[int]) -> dict[str, tuple[bytes, dict[int, bytes]]]:
    """The entries of the ports of the bridges with these indexes, by name.

    ``/sys/class/net`` is no substitute, because it may show another network namespace.
    """
    return {
        attributes[IFLA_IFNAME].rstrip(b"\0").decode(errors="replace"): (link, attributes)
        for link, attributes in dump_entries(RTM_GETLINK, AF_BRIDGE)
        if int.from_bytes(attributes.get(IFLA_MASTER, b""), sys.byteorder) in bridges
    }


def dump_entries(
    request: int, family: int, protocol: int = NETLINK_ROUTE, selector: bytes = b""
) -> Iterator[tuple[bytes, dict[int, bytes]]]:
    """The fixed part and the attributes of each entry. ``selector`` has the attributes of the request."""
    if not hasattr(socket, "AF_NETLINK"):
        raise OSError(errno.EAFNOSUPPORT, "only Linux has netlink")
    size = BODY_BYTES[request]
    with socket.socket(socket.AF_NETLINK, socket.SOCK_RAW, protocol) as netlink:
        header = MESSAGE_HEADER.pack(MESSAGE_HEADER.size + size + len(selector), request, DUMP_FLAGS, 0, 0)
        netlink.send(header + bytes([family]).ljust(size, b"\0") + selector)
        while True:
            for message_type, payload in _split_records(netlink.recv(RECEIVE_BYTES), MESSAGE_HEADER):
                if message_type in (NLMSG_DONE, NLMSG_ERROR):
                    _raise_error_code(payload)
                    return
                if payload[0] == family:  # A kernel without IPv6 answers with the entries of all other families.
                    yield payload[:size], split_attributes(payload[size:])


def send_change(request: int, payload: bytes) -> None:
    """Send one message, and wait until the kernel has executed it."""
    with socket.socket(socket.AF_NETLINK, socket.SOCK_RAW, NETLINK_ROUTE) as netlink:
        netlink.send(pack_message(request, CHANGE_FLAGS, payload))
        _raise_error_code(netlink.recv(RECEIVE_BYTES)[MESSAGE_HEADER.size :])


def _raise_error_code(payload: bytes) -> None:
    if code := -int.from_bytes(payload[:4], sys.byteorder, signed=True):
        raise OSError(code, os.strerror(code))


def pack_message(message_type: int, flags: int, payload: bytes) -> bytes:
    return MESSAGE_HEADER.pack(MESSAGE_HEADER.size + len(payload), message_type, flags, 0, 0) + payload


def split_replies(data: bytes) -> list[bytes]:
    """The payloads in the kernel's whole reply to one request."""
    *payloads, outcome = (payload for _, payload in _split_records(data, MESSAGE_HEADER))
    _raise_error_code(outcome)
    return payloads


def pack_attribute(attribute_type: int, value: bytes) -> bytes:
    return ATTRIBUTE_HEADER.pack(ATTRIBUTE_HEADER.size + len(value), attribute_type) + value + bytes(-len(value) % 4)


def split_attributes(data: bytes) -> dict[int, bytes]:
    return dict(_split_records(data, ATTRIBUTE_HEADER))


def _split_records(data: bytes, header: struct.Struct) -> Iterator[tuple[int, bytes]]:
    """The type and the payload of each message or attribute. Both are aligned to four bytes."""
    offset = 0
    while offset < len(data):
        length, record_type = header.unpack_from(data, offset)[:2]
        yield record_type, data[offset + header.size : offset + length]
        offset += (length + 3) & ~3

"""Packs tables of nftables into netlink messages, for sandboxes, which have no ``nft``. Pure.

The numbers are those of linux/netfilter/nf_tables.h.
"""

import socket
import struct
from collections.abc import Iterable, Sequence
from ipaddress import IPv4Address, IPv4Network
from typing import NamedTuple

from orchestrator.machine_network.netlink import NETLINK_NETFILTER, NLA_F_NESTED, pack_attribute, pack_message

REQUEST, CREATE, APPEND = 0x1, 0x401, 0xC01
"""NLM_F_REQUEST, with NLM_F_CREATE, and with NLM_F_APPEND too."""
BATCH_BEGIN, BATCH_END, NFTABLES = 16, 17, 10
NFT_NEWTABLE, NFT_DELTABLE, NFT_NEWCHAIN, NFT_NEWRULE = (NFTABLES << 8 | number for number in (0, 2, 3, 6))
NFPROTO_INET, NFPROTO_IPV4, NFPROTO_NETDEV = 1, 2, 5
INPUT_HOOK, OUTPUT_HOOK, EGRESS_HOOK = 1, 3, 1
REGISTER, LINK_HEADER, NETWORK_HEADER, EQUALS, DIFFERS = 1, 0, 1, 0, 1
TABLE, INTERFACE = "podium", "eth0"


class Chain(NamedTuple):
    """A base chain. Each rule is a sequence of packed expressions."""

    name: str
    type: str
    hook: tuple[int, int] | tuple[int, int, str]
    """The hook's number, the priority and, in the family ``netdev``, the interface."""
    rules: Sequence[bytes]


def pack_batch(changes: bytes) -> dict[int, bytes]:
    """One transaction, by netlink protocol."""
    header = struct.pack("!BBH", socket.AF_INET, 0, NFTABLES)
    batch = pack_message(BATCH_BEGIN, REQUEST, header) + changes + pack_message(BATCH_END, REQUEST, header)
    return {NETLINK_NETFILTER: batch} if changes else {}


def pack_table(family: int, chains: Iterable[Chain]) -> bytes:
    """The changes that create the family's table, or replace it."""
    changes = [pack_table_removal(family), _pack_change(family, NFT_NEWTABLE, CREATE)]
    for name, chain_type, hook, rules in chains:
        changes += [
            _pack_change(family, NFT_NEWCHAIN, CREATE, None, name, pack_fields(*hook), None, None, chain_type),
            *(_pack_change(family, NFT_NEWRULE, APPEND, name, None, rule) for rule in rules),
        ]
    return b"".join(changes)


def pack_table_removal(family: int) -> bytes:
    """The table is created first, because the kernel refuses to delete a missing table."""
    return _pack_change(family, NFT_NEWTABLE, CREATE) + _pack_change(family, NFT_DELTABLE, REQUEST)


def _pack_change(family: int, kind: int, flags: int, *fields: str | bytes | None) -> bytes:
    return pack_message(kind, flags, struct.pack("!BBH", family, 0, NFTABLES) + pack_fields(TABLE, *fields))


def compare_register(operator: int, value: bytes) -> bytes:
    return pack_expression("cmp", REGISTER, operator, pack_attribute(1, value))


def compare_network(operator: int, network: IPv4Network) -> bytes:
    return mask_register(network.netmask, IPv4Address(0)) + compare_register(operator, network[0].packed)


def mask_register(mask: IPv4Address, xor: IPv4Address) -> bytes:
    """Replace the address in the register with ``address & mask ^ xor``."""
    operands = (pack_attribute(1, address.packed) for address in (mask, xor))
    return pack_expression("bitwise", REGISTER, REGISTER, len(mask.packed), *operands)


def load_constant(value: bytes, register: int = REGISTER) -> bytes:
    return pack_expression("immediate", register, pack_attribute(1, value))


def pack_expression(name: str, *fields: int | bytes | None) -> bytes:
    return pack_fields(pack_fields(name, pack_fields(*fields)))


def pack_fields(*values: int | str | bytes | None) -> bytes:
    """Attributes of nftables, numbered from 1. Bytes are nested attributes, and None skips a number."""
    packed = b""
    for number, value in enumerate(values, 1):
        match value:
            case int():
                packed += pack_attribute(number, struct.pack("!i", value))
            case str():
                packed += pack_attribute(number, value.encode() + b"\0")
            case bytes():
                packed += pack_attribute(number | NLA_F_NESTED, value)
    return packed

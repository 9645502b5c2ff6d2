"""Validation of IP addresses and networks, strict as since Kubernetes 1.36 (KEP-4858)."""

import re
from ipaddress import (
    IPv4Address,
    IPv4Network,
    IPv6Address,
    IPv6Network,
    collapse_addresses,
    ip_address,
    ip_network,
    summarize_address_range,
)

from orchestrator.apimachinery.bounded_cache import bounded_cache
from orchestrator.apimachinery.field import FieldError, Path, invalid
from orchestrator.apimachinery.limits import is_decimal

CACHE_SIZE = 4096
ADDRESS_TEXT = "must be a valid IP address, (e.g. 10.9.8.7 or 2001:db8::ffff)"
NETWORK_TEXT = "must be a valid CIDR value, (e.g. 10.9.8.0/24 or 2001:db8::/64)"
_LEADING_ZEROS = re.compile(r"(?<![0-9a-fA-F:])0+(?=[0-9])")
MASQUERADE_MARK = 0x4000
"""The bit of the conntrack mark that the rules of Services set for the connections that they masquerade."""


def validate_ip(path: Path, text: str, *, canonical: bool = False) -> list[FieldError]:
    """The errors in an IP address.

    With ``canonical``, only the canonical form is valid, such as ``fe80::1``. Fields that are newer than this
    validation require that form.
    """
    return [invalid(path, text, message) for message in _check_address(text, canonical)]


def validate_cidr(path: Path, text: str, *, canonical: bool = False) -> list[FieldError]:
    return [invalid(path, text, message) for message in _check_network(text, canonical)]


def validate_endpoint_ip(path: Path, text: str) -> list[FieldError]:
    """The errors for an IP address that cannot be the destination of traffic.

    Upstream refuses loopback addresses too, but in Podium a pod may have one.
    """
    return [invalid(path, text, message) for message in _check_endpoint_address(text)]


def parse_network(text: str) -> IPv4Network | IPv6Network | None:
    try:
        return ip_network(text, strict=False) if "/" in text else None
    except ValueError:
        return None


def parse_networks(text: str) -> tuple[IPv4Network | IPv6Network, ...]:
    """Parses one network, or two separated by a comma (one of each IP family). Raises ``ValueError``."""
    return tuple(ip_network(cidr.strip()) for cidr in text.split(","))


def parse_address_pool(text: str) -> tuple[IPv4Network, ...]:
    """Parses a comma-separated list of IPv4 networks, single addresses and ranges (``FIRST-LAST``).

    Raises ``ValueError``.
    """
    networks: list[IPv4Network] = []
    for entry in text.split(","):
        first, dash, last = entry.partition("-")
        if dash:
            networks += summarize_address_range(IPv4Address(first.strip()), IPv4Address(last.strip()))
        else:
            networks.append(IPv4Network(first.strip()))
    return tuple(collapse_addresses(networks))


def format_url_host(address: str) -> str:
    """The address as the host part of a URL: an IPv6 address gets brackets."""
    return f"[{address}]" if ":" in address else address


def _parse_address(text: str) -> IPv4Address | IPv6Address | None:
    try:
        return ip_address(text) if "%" not in text else None
    except ValueError:
        return None


@bounded_cache(CACHE_SIZE)
def _check_address(text: str, canonical: bool) -> tuple[str, ...]:
    address = _parse_address(text)
    if address is None:
        return ("must not have leading 0s" if _parse_address(_LEADING_ZEROS.sub("", text)) else ADDRESS_TEXT,)
    if isinstance(address, IPv6Address) and address.ipv4_mapped:
        return ("must not be an IPv4-mapped IPv6 address",)
    return (f'must be in canonical form ("{address}")',) if canonical and str(address) != text else ()


@bounded_cache(CACHE_SIZE)
def _check_network(text: str, canonical: bool) -> tuple[str, ...]:
    network = parse_network(text)
    head, _, length = text.partition("/")
    if network is None or not is_decimal(length):
        zeros = parse_network(_LEADING_ZEROS.sub("", text)) is not None and is_decimal(length)
        return ("must not have leading 0s in IP or prefix length" if zeros else NETWORK_TEXT,)
    if length != str(network.prefixlen):
        return ("must not have leading 0s in IP or prefix length",)
    address = _parse_address(head)
    if isinstance(address, IPv6Address) and address.ipv4_mapped:
        return ("must not have an IPv4-mapped IPv6 address",)
    if address != network.network_address:
        return ("must not have bits set beyond the prefix length",)
    return (f'must be in canonical form ("{network}")',) if canonical and str(network) != text else ()


@bounded_cache(CACHE_SIZE)
def _check_endpoint_address(text: str) -> tuple[str, ...]:
    address = _parse_address(text)
    if address is None:
        return ()
    if address.is_unspecified:
        return (f"may not be unspecified ({text})",)
    if address.is_link_local:
        return ("may not be in the link-local range (169.254.0.0/16, fe80::/10)",)
    if address in _LINK_MULTICAST[address.version]:
        return ("may not be in the link-local multicast range (224.0.0.0/24, ff02::/10)",)
    return ()


_LINK_MULTICAST = {4: ip_network("224.0.0.0/24"), 6: ip_network("ff02::/16")}

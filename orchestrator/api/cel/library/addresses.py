"""IP addresses (``ip``) and networks (``cidr``)."""

from ipaddress import IPv4Address, IPv4Interface, IPv6Address, IPv6Interface, ip_address, ip_interface

from orchestrator.api.cel.errors import EvaluationError
from orchestrator.api.cel.library.overloads import declare_function, declare_method
from orchestrator.apimachinery.limits import is_decimal
from orchestrator.apimachinery.quoting import quote

Address = IPv4Address | IPv6Address
Network = IPv4Interface | IPv6Interface

_NETWORK = "network address parse error during conversion from string: "
BROADCAST = IPv4Address("255.255.255.255")


def parse_ip(text: str) -> Address:
    try:
        address = ip_address(text)
    except ValueError as error:
        reason = f"ParseAddr({quote(text)}): {_explain_invalid_ip(text)}"
        raise EvaluationError(
            f"IP Address {quote(text)} parse error during conversion from string: {reason}"
        ) from error
    if isinstance(address, IPv6Address):
        if address.scope_id:
            raise EvaluationError(f"IP address {quote(text)} with zone value is not allowed")
        if address.ipv4_mapped:
            raise EvaluationError(f"IPv4-mapped IPv6 address {quote(text)} is not allowed")
    return address


def _explain_invalid_ip(text: str) -> str:
    """Why the text is no address, in the words of Go's package."""
    if "." not in text or ":" in text:
        return "unable to parse IP"
    parts = text.split(".")
    if not all(is_decimal(part) for part in parts):
        return "unexpected character" if all(parts) else "IPv4 field must have at least one digit"
    if any(len(part) > 1 and part[0] == "0" for part in parts):
        return "IPv4 field has octet with leading zero"
    if any(int(part) > 255 for part in parts):
        return "IPv4 field has value >255"
    return "IPv4 address too long" if len(parts) > 4 else "IPv4 address too short"


def parse_cidr(text: str) -> Network:
    address, slash, length = text.partition("/")
    reason = ""
    if not slash:
        reason = "no '/'"
    elif not is_decimal(length) or (len(length) > 1 and length[0] == "0"):
        reason = f"bad bits after slash: {quote(length)}"
    try:
        if not reason:
            parse_ip(address)
            return ip_interface(text)
    except ValueError:
        reason = "prefix length out of range"
    except EvaluationError as error:
        if "mapped" in str(error):
            raise EvaluationError(f"{_NETWORK}{error}") from error
        reason = f"ParseAddr({quote(address)}): {_explain_invalid_ip(address)}"
    raise EvaluationError(f"{_NETWORK}{_NETWORK}netip.ParsePrefix({quote(text)}): {reason}")


def _is_ip(text: str) -> bool:
    try:
        parse_ip(text)
    except EvaluationError:
        return False
    return True


def _is_cidr(text: str) -> bool:
    try:
        parse_cidr(text)
    except EvaluationError:
        return False
    return True


def _is_link_local_multicast(address: Address) -> bool:
    packed = address.packed
    if len(packed) == 4:
        return packed[:3] == b"\xe0\x00\x00"
    return packed[0] == 0xFF and packed[1] & 0x0F == 0x02


def _is_global_unicast(address: Address) -> bool:
    special = address.is_unspecified or address.is_loopback or address.is_multicast or address.is_link_local
    return not special and address != BROADCAST


def _contains_ip(network: Network, address: Address | str) -> bool:
    return (parse_ip(address) if isinstance(address, str) else address) in network.network


def _contains_cidr(network: Network, other: Network | str) -> bool:
    outer = network.network
    inner = (parse_cidr(other) if isinstance(other, str) else other).network
    return outer.version == inner.version and inner.network_address in outer and outer.prefixlen <= inner.prefixlen


ADDRESSES = (
    declare_function("ip", "string_to_ip", "string -> ip", parse_ip),
    declare_function("isIP", "is_ip", "string -> bool", _is_ip),
    declare_function("ip.isCanonical", "ip_is_canonical", "string -> bool", lambda text: str(parse_ip(text)) == text),
    declare_function("string", "ip_to_string", "ip -> string", str),
    declare_method("family", "ip_family", "ip -> int", lambda address: address.version),
    declare_method("isUnspecified", "ip_is_unspecified", "ip -> bool", lambda address: address.is_unspecified),
    declare_method("isLoopback", "ip_is_loopback", "ip -> bool", lambda address: address.is_loopback),
    declare_method("isLinkLocalMulticast", "ip_is_link_local_multicast", "ip -> bool", _is_link_local_multicast),
    declare_method(
        "isLinkLocalUnicast", "ip_is_link_local_unicast", "ip -> bool", lambda address: address.is_link_local
    ),
    declare_method("isGlobalUnicast", "ip_is_global_unicast", "ip -> bool", _is_global_unicast),
    declare_function("cidr", "string_to_cidr", "string -> cidr", parse_cidr),
    declare_function("isCIDR", "is_cidr", "string -> bool", _is_cidr),
    declare_function("string", "cidr_to_string", "cidr -> string", str),
    declare_method("containsIP", "cidr_contains_ip_string", "cidr string -> bool", _contains_ip),
    declare_method("containsIP", "cidr_contains_ip_ip", "cidr ip -> bool", _contains_ip),
    declare_method("containsCIDR", "cidr_contains_cidr_string", "cidr string -> bool", _contains_cidr),
    declare_method("containsCIDR", "cidr_contains_cidr", "cidr cidr -> bool", _contains_cidr),
    declare_method("ip", "cidr_ip", "cidr -> ip", lambda network: network.ip),
    declare_method("prefixLength", "cidr_prefix_length", "cidr -> int", lambda network: network.network.prefixlen),
    declare_method("masked", "cidr_masked", "cidr -> cidr", lambda network: ip_interface(network.network)),
)

"""The headers of a forwarded HTTP message. Pure."""

from collections.abc import Mapping

from multidict import CIMultiDict, CIMultiDictProxy

HOP_BY_HOP = (
    "Connection",
    "Keep-Alive",
    "Proxy-Authenticate",
    "Proxy-Authorization",
    "Proxy-Connection",
    "Te",
    "Trailer",
    "Transfer-Encoding",
    "Upgrade",
)
"""Headers that concern a single connection (RFC 9110, section 7.6.1)."""


def get_upgrade_protocol(headers: Mapping[str, str]) -> str:
    """The protocol that a request or response switches to; "" for a plain one."""
    tokens = headers.get("Connection", "").lower().split(",")
    return headers.get("Upgrade", "") if "upgrade" in (token.strip() for token in tokens) else ""


def add_upgrade_headers(headers: CIMultiDict[str], protocol: str) -> CIMultiDict[str]:
    """Add the headers that switch to ``protocol``, if it is not ""."""
    if protocol:
        headers.update({"Connection": "Upgrade", "Upgrade": protocol})
    return headers


def strip_hop_by_hop(headers: CIMultiDictProxy[str]) -> CIMultiDict[str]:
    """A copy without the headers that concern the connection, those named by ``Connection`` included."""
    stripped = headers.copy()
    named = [name.strip() for line in headers.getall("Connection", []) for name in line.split(",")]
    for name in (*HOP_BY_HOP, *named):
        stripped.popall(name, None)
    return stripped


def extend_forwarded_for(headers: CIMultiDict[str], client: str) -> str:
    """The value of ``X-Forwarded-For`` with ``client`` added; removes the old value from ``headers``."""
    return ", ".join([*headers.popall("X-Forwarded-For", []), client])

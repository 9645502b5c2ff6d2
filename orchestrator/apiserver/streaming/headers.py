"""The headers that a proxied request and its response keep. Pure."""

from collections.abc import Mapping

from multidict import CIMultiDict, CIMultiDictProxy

from orchestrator.http.headers import add_upgrade_headers, extend_forwarded_for, get_upgrade_protocol, strip_hop_by_hop

CREDENTIALS = "Authorization"
TOKEN_PROTOCOL = "base64url.bearer.authorization.k8s.io."
"""The prefix of the WebSocket subprotocol in which browsers send their bearer token."""
CROSS_ORIGIN = tuple(f"Access-Control-Allow-{name}" for name in ("Credentials", "Headers", "Methods", "Origin"))
"""A backend must not open the API server to other origins."""


def build_backend_headers(
    headers: CIMultiDictProxy[str], client: str, forwarded: Mapping[str, str]
) -> CIMultiDict[str]:
    """The headers for the backend: without credentials, with the client's address and those in ``forwarded``."""
    outgoing = strip_hop_by_hop(headers)
    for name in {name for name in outgoing if name.lower().startswith("impersonate-")} | {CREDENTIALS, "Expect"}:
        outgoing.popall(name, None)
    protocols = outgoing.popall("Sec-WebSocket-Protocol", [])
    names = [name.strip() for line in protocols for name in line.split(",")]
    names = [name for name in names if not name.startswith(TOKEN_PROTOCOL)]
    if names:
        outgoing["Sec-WebSocket-Protocol"] = ", ".join(names)
    outgoing["X-Forwarded-For"] = extend_forwarded_for(outgoing, client)
    outgoing.update(forwarded)
    return add_upgrade_headers(outgoing, get_upgrade_protocol(headers))


def filter_response_headers(headers: CIMultiDictProxy[str]) -> CIMultiDict[str]:
    outgoing = strip_hop_by_hop(headers)
    for name in CROSS_ORIGIN:
        outgoing.popall(name, None)
    return outgoing


def build_upgrade_headers(headers: CIMultiDictProxy[str]) -> CIMultiDict[str]:
    """The headers of a response that switches protocols."""
    return add_upgrade_headers(strip_hop_by_hop(headers), get_upgrade_protocol(headers))

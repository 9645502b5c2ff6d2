"""The headers that a proxied request and its response keep. Pure."""

from __future__ import annotations

from collections.abc import Mapping

from multidict import CIMultiDict, CIMultiDictProxy

from orchestrator.forwarding.headers import end_to_end, forwarded_for, switching, upgrade_of

CREDENTIALS = "Authorization"
TOKEN_PROTOCOL = "base64url.bearer.authorization.k8s.io."
"""The prefix of the WebSocket subprotocol in which browsers send their bearer token."""
CROSS_ORIGIN = tuple(f"Access-Control-Allow-{name}" for name in ("Credentials", "Headers", "Methods", "Origin"))
"""A backend must not open the API server to other origins."""


def request_headers(headers: CIMultiDictProxy[str], client: str, forwarded: Mapping[str, str]) -> CIMultiDict[str]:
    """The headers for the backend: without credentials, with the client's address and those in ``forwarded``."""
    kept = end_to_end(headers)
    for name in {name for name in kept if name.lower().startswith("impersonate-")} | {CREDENTIALS, "Expect"}:
        kept.popall(name, None)
    protocols = kept.popall("Sec-WebSocket-Protocol", [])
    names = [name.strip() for line in protocols for name in line.split(",")]
    names = [name for name in names if not name.startswith(TOKEN_PROTOCOL)]
    if names:
        kept["Sec-WebSocket-Protocol"] = ", ".join(names)
    kept["X-Forwarded-For"] = forwarded_for(kept, client)
    kept.update(forwarded)
    return switching(kept, upgrade_of(headers))


def response_headers(headers: CIMultiDictProxy[str]) -> CIMultiDict[str]:
    kept = end_to_end(headers)
    for name in CROSS_ORIGIN:
        kept.popall(name, None)
    return kept


def switching_headers(headers: CIMultiDictProxy[str]) -> CIMultiDict[str]:
    """The headers of a response that switches protocols."""
    return switching(end_to_end(headers), upgrade_of(headers))

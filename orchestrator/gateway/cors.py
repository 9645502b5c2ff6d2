"""The CORS filter of HTTPRoutes, which decides which origins may read the responses. Pure."""

from __future__ import annotations

import re
from collections.abc import Iterable, Mapping, Sequence

from orchestrator.apimachinery.encoded import Object

ANY = "*"
MAX_AGE_SECONDS = 5
"""How long a browser may cache a preflight response, unless the route sets another time."""


def cors_of(filters: Iterable[Object]) -> Object | None:
    return next((one["cors"] for one in filters if one["type"] == "CORS"), None)


def is_preflight(method: str, headers: Mapping[str, str]) -> bool:
    """Whether this is a preflight request of a browser."""
    return method == "OPTIONS" and "Origin" in headers and "Access-Control-Request-Method" in headers


def allowance(cors: Object, headers: Mapping[str, str]) -> dict[str, str]:
    """The CORS headers of a response. Empty if the request's origin is not allowed."""
    origin = headers.get("Origin", "")
    if not any(_allows(pattern, origin) for pattern in cors.get("allowOrigins") or ()):
        return {}
    found = {"Access-Control-Allow-Origin": origin, "Vary": "Origin"}
    if cors.get("allowCredentials"):
        found["Access-Control-Allow-Credentials"] = "true"
    if cors.get("exposeHeaders"):
        found["Access-Control-Expose-Headers"] = ", ".join(cors["exposeHeaders"])
    return found


def preflight(cors: Object, headers: Mapping[str, str]) -> dict[str, str]:
    """The headers of the answer to a preflight request."""
    found = allowance(cors, headers)
    if found:
        methods = _named(cors.get("allowMethods"), headers["Access-Control-Request-Method"])
        allowed = _named(cors.get("allowHeaders"), headers.get("Access-Control-Request-Headers", ""))
        found |= {"Access-Control-Allow-Methods": methods} if methods else {}
        found |= {"Access-Control-Allow-Headers": allowed} if allowed else {}
        found["Access-Control-Max-Age"] = str(cors.get("maxAge") or MAX_AGE_SECONDS)
    return found


def _named(allowed: Sequence[str] | None, asked: str) -> str:
    """The value of an allow header. For ``*`` it echoes ``asked``: browsers ignore ``*`` in credentialed requests."""
    return asked if ANY in (allowed or ()) else ", ".join(allowed or ())


def _allows(pattern: str, origin: str) -> bool:
    """Whether an allowed origin matches the request's origin.

    ``*`` matches any origin, or one or more labels of a host.
    """
    if pattern == ANY:
        return bool(origin)
    return re.fullmatch(re.escape(pattern.lower()).replace(r"\*", "[^/:]+"), origin.lower()) is not None

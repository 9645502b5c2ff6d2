"""The CORS filter of HTTPRoutes, which decides which origins may read the responses. Pure."""

import re
from collections.abc import Iterable, Mapping, Sequence

from orchestrator.apimachinery.encoded import Object

WILDCARD = "*"
MAX_AGE_SECONDS = 5
"""How long a browser may cache a preflight response, unless the route sets another time."""


def find_cors_filter(filters: Iterable[Object]) -> Object | None:
    return next((route_filter["cors"] for route_filter in filters if route_filter["type"] == "CORS"), None)


def is_preflight(method: str, headers: Mapping[str, str]) -> bool:
    """Whether this is a preflight request of a browser."""
    return method == "OPTIONS" and "Origin" in headers and "Access-Control-Request-Method" in headers


def cors_response_headers(cors: Object, headers: Mapping[str, str]) -> dict[str, str]:
    """The CORS headers of a response. Empty if the request's origin is not allowed."""
    origin = headers.get("Origin", "")
    if not any(_origin_matches(pattern, origin) for pattern in cors.get("allowOrigins") or ()):
        return {}
    cors_headers = {"Access-Control-Allow-Origin": origin, "Vary": "Origin"}
    if cors.get("allowCredentials"):
        cors_headers["Access-Control-Allow-Credentials"] = "true"
    if cors.get("exposeHeaders"):
        cors_headers["Access-Control-Expose-Headers"] = ", ".join(cors["exposeHeaders"])
    return cors_headers


def preflight_response_headers(cors: Object, headers: Mapping[str, str]) -> dict[str, str]:
    """The headers of the response to a preflight request."""
    cors_headers = cors_response_headers(cors, headers)
    if cors_headers:
        methods = _allow_header_value(cors.get("allowMethods"), headers["Access-Control-Request-Method"])
        allowed = _allow_header_value(cors.get("allowHeaders"), headers.get("Access-Control-Request-Headers", ""))
        cors_headers |= {"Access-Control-Allow-Methods": methods} if methods else {}
        cors_headers |= {"Access-Control-Allow-Headers": allowed} if allowed else {}
        cors_headers["Access-Control-Max-Age"] = str(cors.get("maxAge") or MAX_AGE_SECONDS)
    return cors_headers


def _allow_header_value(allowed: Sequence[str] | None, requested: str) -> str:
    """The value of an allow header. For ``*`` it echoes ``requested``: browsers ignore ``*`` in credentialed
    requests."""
    return requested if WILDCARD in (allowed or ()) else ", ".join(allowed or ())


def _origin_matches(pattern: str, origin: str) -> bool:
    """Whether an allowed origin matches the request's origin.

    ``*`` matches any origin, or one or more labels of a host.
    """
    if pattern == WILDCARD:
        return bool(origin)
    return re.fullmatch(re.escape(pattern.lower()).replace(r"\*", "[^/:]+"), origin.lower()) is not None

"""The redirects, rewrites and CORS headers that annotations of ingress-nginx ask for. Pure."""

import re
from collections.abc import Mapping, Sequence
from urllib.parse import quote

from orchestrator.api.ingress import NGINX, IngressOptions
from orchestrator.apimachinery.encoded import Object
from orchestrator.network.ingress.cors import WILDCARD, cors_response_headers, preflight_response_headers

VARIABLE = re.compile(r"\$([1-9]|request_uri)")
PATH_CHARACTERS = "/:@!$&'()*+,;="
"""The reserved characters that need no escaping in a path."""
REDIRECT_CODES = {"temporal-redirect": 302, "permanent-redirect": 301}
"""The default status of each annotation, in the order of precedence."""
CORS_DEFAULTS = {
    "cors-allow-origin": WILDCARD,
    "cors-allow-methods": "GET,PUT,POST,DELETE,PATCH,OPTIONS",
    "cors-allow-headers": "DNT,Keep-Alive,User-Agent,X-Requested-With,If-Modified-Since,Cache-Control,Content-Type,"
    "Range,Authorization",
    "cors-expose-headers": "",
}


def expand_variables(template: str, groups: Sequence[str], target: str) -> str:
    """Fill in the ``groups`` of the decoded path, escaped again, and ``target``, the request's path with its query."""
    query_start = len(template.partition("?")[0])

    def get_value(variable: re.Match[str]) -> str:
        if not variable[1].isdecimal():
            return target
        number = int(variable[1])
        safe = PATH_CHARACTERS if variable.start() < query_start else "/"
        return quote(groups[number - 1], safe) if number <= len(groups) else ""

    return VARIABLE.sub(get_value, template)


def rewrite_target(template: str, groups: Sequence[str], target: str) -> str:
    """The path and query for the backend. The request's query follows that of ``template``, unless it ends in "?"."""
    rewritten = expand_variables(template.removesuffix("?"), groups, target)
    if (query := target.partition("?")[2]) and not template.endswith("?") and "$request_uri" not in template:
        rewritten += f"{'&' if '?' in rewritten else '?'}{query}"
    return rewritten if rewritten.startswith("/") else f"/{rewritten}"


def find_redirect(options: IngressOptions, path: str, groups: Sequence[str], target: str) -> tuple[int, str] | None:
    """The status and the location of a redirect to a fixed place."""
    if path == "/" and options.values.get("app-root", "/") != "/":
        return 302, options.values["app-root"]
    for name, code in REDIRECT_CODES.items():
        if name in options.values:
            return int(options.values.get(f"{name}-code", code)), expand_variables(options.values[name], groups, target)
    return None


def build_cors_filter(options: IngressOptions) -> Object | None:
    """The CORS annotations as the CORS filter of an HTTPRoute."""
    if not options.is_on("enable-cors"):
        return None
    origins, methods, headers, exposed = (
        (options.values.get(name) or default).replace(",", " ").split() for name, default in CORS_DEFAULTS.items()
    )
    return {
        "allowOrigins": [] if f"{NGINX}cors-allow-origin" in options.ignored else origins,
        "allowMethods": methods,
        "allowHeaders": headers,
        "exposeHeaders": exposed,
        "allowCredentials": options.is_on("cors-allow-credentials", default=True),
        "maxAge": options.values.get("cors-max-age", "1728000"),
    }


def build_cors_headers(cors: Object, request_headers: Mapping[str, str], *, is_preflight: bool) -> dict[str, str]:
    headers = (preflight_response_headers if is_preflight else cors_response_headers)(cors, request_headers)
    if headers and WILDCARD in cors["allowOrigins"]:
        # Credentials are allowed by default, so echoing the origin would let every site use a visitor's cookies.
        headers["Access-Control-Allow-Origin"] = WILDCARD
    return headers

"""The filters of HTTPRoutes: redirects, rewritten paths and changed headers. Pure."""

from collections.abc import Iterable, Sequence
from typing import NamedTuple

from multidict import CIMultiDict

from orchestrator.apimachinery.addresses import format_url_host
from orchestrator.apimachinery.encoded import Object

DEFAULT_PORTS = {"http": 80, "https": 443}


class Redirect(NamedTuple):
    code: int
    location: str


def build_redirect(
    filters: Iterable[Object], scheme: str, port: int, host: str, target: str, prefix: str
) -> Redirect | None:
    """The response of a RequestRedirect. ``port`` is that of the listener, ``target`` the path with its query."""
    for route_filter in filters:
        if route_filter["type"] != "RequestRedirect":
            continue
        config = route_filter["requestRedirect"]
        new_scheme = config.get("scheme") or scheme
        new_port = config.get("port") or (DEFAULT_PORTS[new_scheme] if config.get("scheme") else port)
        name = config.get("hostname") or host
        name = format_url_host(name)
        authority = name if DEFAULT_PORTS.get(new_scheme) == new_port else f"{name}:{new_port}"
        path = _apply_path_modifier(target, config.get("path"), prefix)
        return Redirect(config.get("statusCode") or 302, f"{new_scheme}://{authority}{path}")
    return None


class RewrittenUrl(NamedTuple):
    """The result of rewriting a URL. ``target`` is the path with its query; an empty ``host`` keeps the Host header."""

    target: str
    host: str


def rewrite_url(filters: Iterable[Object], target: str, prefix: str) -> RewrittenUrl:
    host = ""
    for route_filter in filters:
        if route_filter["type"] == "URLRewrite":
            config = route_filter["urlRewrite"]
            host = config.get("hostname") or host
            target = _apply_path_modifier(target, config.get("path"), prefix)
    return RewrittenUrl(target, host)


def _apply_path_modifier(target: str, path: Object | None, prefix: str) -> str:
    """Applies the path modifier ``path`` to ``target``: it replaces the whole path or only the matched ``prefix``."""
    if path is None:
        return target
    old, separator, query = target.partition("?")
    if path["type"] == "ReplaceFullPath":
        return (path.get("replaceFullPath") or "/") + separator + query
    rest = old[len(prefix.rstrip("/")) :]
    new = (path.get("replacePrefixMatch") or "").rstrip("/") + rest
    return (new if new.startswith("/") else f"/{new}") + separator + query


def change_headers(kind: str, filters: Sequence[Object], headers: CIMultiDict[str]) -> None:
    """Apply the filters of ``kind``: RequestHeaderModifier or ResponseHeaderModifier."""
    field = kind[0].lower() + kind[1:]
    for route_filter in filters:
        if route_filter["type"] != kind:
            continue
        config = route_filter[field]
        for header in config.get("set") or ():
            headers[header["name"]] = header["value"]
        for header in config.get("add") or ():
            existing = headers.get(header["name"])
            headers[header["name"]] = header["value"] if existing is None else f"{existing},{header['value']}"
        for name in config.get("remove") or ():
            headers.popall(name, None)

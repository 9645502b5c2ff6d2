"""The filters of HTTPRoutes: redirects, rewritten paths and changed headers. Pure."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from typing import NamedTuple

from multidict import CIMultiDict

from orchestrator.apimachinery.encoded import Object

WELL_KNOWN = {"http": 80, "https": 443}


class Redirect(NamedTuple):
    code: int
    location: str


def redirect(filters: Iterable[Object], scheme: str, port: int, host: str, target: str, prefix: str) -> Redirect | None:
    """The answer of a RequestRedirect. ``port`` is that of the listener, ``target`` the path with its query."""
    for each in filters:
        if each["type"] != "RequestRedirect":
            continue
        wanted = each["requestRedirect"]
        new_scheme = wanted.get("scheme") or scheme
        new_port = wanted.get("port") or (WELL_KNOWN[new_scheme] if wanted.get("scheme") else port)
        name = wanted.get("hostname") or host
        name = f"[{name}]" if ":" in name else name
        place = name if WELL_KNOWN.get(new_scheme) == new_port else f"{name}:{new_port}"
        path = _replaced(target, wanted.get("path"), prefix)
        return Redirect(wanted.get("statusCode") or 302, f"{new_scheme}://{place}{path}")
    return None


class Rewrite(NamedTuple):
    """The result of rewriting a URL. ``target`` is the path with its query; an empty ``host`` keeps the Host header."""

    target: str
    host: str


def rewrite(filters: Iterable[Object], target: str, prefix: str) -> Rewrite:
    host = ""
    for each in filters:
        if each["type"] == "URLRewrite":
            wanted = each["urlRewrite"]
            host = wanted.get("hostname") or host
            target = _replaced(target, wanted.get("path"), prefix)
    return Rewrite(target, host)


def _replaced(target: str, path: Object | None, prefix: str) -> str:
    """Applies the path modifier ``path`` to ``target``: it replaces the whole path or only the matched ``prefix``."""
    if path is None:
        return target
    old, mark, query = target.partition("?")
    if path["type"] == "ReplaceFullPath":
        return (path.get("replaceFullPath") or "/") + mark + query
    rest = old[len(prefix.rstrip("/")) :]
    new = (path.get("replacePrefixMatch") or "").rstrip("/") + rest
    return (new if new.startswith("/") else f"/{new}") + mark + query


def change_headers(kind: str, filters: Sequence[Object], headers: CIMultiDict[str]) -> None:
    """Apply the filters of ``kind``: RequestHeaderModifier or ResponseHeaderModifier."""
    field = kind[0].lower() + kind[1:]
    for each in filters:
        if each["type"] != kind:
            continue
        wanted = each[field]
        for one in wanted.get("set") or ():
            headers[one["name"]] = one["value"]
        for one in wanted.get("add") or ():
            held = headers.get(one["name"])
            headers[one["name"]] = one["value"] if held is None else f"{held},{one['value']}"
        for name in wanted.get("remove") or ():
            headers.popall(name, None)

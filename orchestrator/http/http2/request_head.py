"""Checks the headers of a request (RFC 9113, sections 8.2 and 8.3), and converts them for aiohttp. Pure."""

import re
from collections.abc import Iterable

from aiohttp import HttpVersion
from aiohttp.http_parser import RawRequestMessage
from multidict import CIMultiDict, CIMultiDictProxy
from yarl import URL

HTTP2 = HttpVersion(2, 0)
PSEUDO_HEADERS = frozenset((b":method", b":scheme", b":authority", b":path"))
CONNECTION_HEADERS = frozenset((b"connection", b"keep-alive", b"proxy-connection", b"transfer-encoding", b"upgrade"))
_match_target = re.compile(r"/[!-~\x80-\U0010ffff]*|\*").fullmatch
_match_method = re.compile(r"[!#$%&'*+.^_`|~0-9A-Za-z-]+").fullmatch
_match_name = re.compile(rb"[!#$%&'*+.^_`|~0-9a-z-]+").fullmatch


def parse_request_head(fields: Iterable[tuple[bytes, bytes]]) -> RawRequestMessage | None:
    """The request as an HTTP/1.1 message; None if the request is malformed or HTTP/1.1 cannot express it."""
    pseudo_headers: dict[bytes, str] = {}
    headers: CIMultiDict[str] = CIMultiDict()
    for name, raw_value in fields:
        value = raw_value.decode("utf-8", "surrogateescape")
        if "\n" in value or "\r" in value or "\0" in value:
            return None
        if name in PSEUDO_HEADERS and not headers and name not in pseudo_headers:
            pseudo_headers[name] = value
        elif _match_name(name) and name not in CONNECTION_HEADERS and (name != b"te" or value.lower() == "trailers"):
            headers.add(name.decode(), value.strip(" \t"))  # Go sends the spaces that it strips in HTTP/1.1.
        else:
            return None
    method, target = pseudo_headers.get(b":method", ""), pseudo_headers.get(b":path", "")
    hosts = set(headers.getall("Host", ()))
    if b":authority" in pseudo_headers:
        hosts.add(pseudo_headers[b":authority"])
    if not _match_method(method) or not _match_target(target) or b":scheme" not in pseudo_headers or len(hosts) != 1:
        return None
    headers["Host"] = hosts.pop()
    if "cookie" in headers:
        headers["cookie"] = "; ".join(headers.getall("cookie"))
    path, _, query = target.partition("?")
    url = URL.build(path=path, query_string=query, encoded=True)
    return RawRequestMessage(method, target, HTTP2, CIMultiDictProxy(headers), (), False, None, False, False, url)

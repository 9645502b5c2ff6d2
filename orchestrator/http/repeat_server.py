"""An aiohttp server that can answer a GET in the callback that has received it, without aiohttp's parser or a task.

A client sends the same query and headers with most GET requests of a connection, and only the path differs. aiohttp
serves the first such request. The connection remembers the request, and offers each later request that differs only in
its path to a responder. If the responder declines, aiohttp serves that request too.
"""

from __future__ import annotations

import re
from collections.abc import Callable
from typing import Any

from aiohttp import web
from aiohttp.http import HttpVersion11, RawRequestMessage

from orchestrator.http.limits.web_server import LimitedConnection, LimitedWebServer
from orchestrator.http.proxying import RequestHandler

Responder = Callable[[str], bytes | None]
"""Returns the whole response to the GET of a path, or None to decline without any effect."""

_match_plain_get = re.compile(rb"GET ((?:/[a-zA-Z0-9_:-][a-zA-Z0-9_:.-]{0,252}){1,8})(?=[ ?])").match
"""Matches the start of a GET whose path needs no decoding or normalization."""
_END_OF_HEAD = b"\r\n\r\n"


class RepeatWebServer(LimitedWebServer):
    """``build_responder`` gets a request that was served, and returns the responder for its repeats or None."""

    def __init__(self, handle: RequestHandler, build_responder: Callable[[web.BaseRequest], Responder | None]) -> None:
        super().__init__(handle)
        self.build_responder = build_responder

    def __call__(self) -> Any:
        return RepeatConnection(self)

    def _create_request(self, *args: Any) -> web.BaseRequest:
        request = super()._create_request(*args)
        connection: RepeatConnection = args[2]
        if args[0] is connection.last_get:
            connection.last_request = request
        return request


class RepeatConnection(LimitedConnection):
    """A connection that remembers its last GET while aiohttp's parser is known to be between two requests."""

    _server: RepeatWebServer

    def __init__(self, server: RepeatWebServer) -> None:
        super().__init__(server)
        self.last_get: RawRequestMessage | None = None
        self.last_request: web.BaseRequest | None = None
        """The request of ``last_get``, until the responder is built from it."""
        self._bytes_after_path = b""
        """The query, the HTTP version and the headers of ``last_get``."""
        self._responder: Responder | None = None

    def connection_lost(self, exc: BaseException | None) -> None:
        self._remember_get(None, b"")  # The request refers to this connection.
        super().connection_lost(exc)

    def data_received(self, data: bytes) -> None:
        if not data:  # aiohttp resumes its parser in this way.
            super().data_received(data)
            return
        # A fast client sends its next request before aiohttp's task has resumed after the previous response.
        is_between_requests = not self._is_serving and not self._messages
        start = _match_plain_get(data) if is_between_requests else None
        is_repeat = start is not None and self.last_get is not None and data[start.end() :] == self._bytes_after_path
        if start is not None and is_repeat and self._respond(start[1].decode()):
            return
        super().data_received(data)
        message = self._messages[0][0] if is_between_requests and len(self._messages) == 1 else None
        if not isinstance(message, RawRequestMessage) or not _is_whole_request(data, message):
            self._remember_get(None, b"")
        elif start is not None and not is_repeat and data.endswith(_END_OF_HEAD) and _has_no_body(message):
            self._remember_get(message, data[start.end() :])

    def _remember_get(self, message: RawRequestMessage | None, bytes_after_path: bytes) -> None:
        self.last_get, self._bytes_after_path = message, bytes_after_path
        self.last_request = self._responder = None

    def _respond(self, path: str) -> bool:
        """Send the responder's response. Returns False if aiohttp has to serve the request."""
        if self.last_request is not None:
            self._responder, self.last_request = self._server.build_responder(self.last_request), None
        if self._responder is None or self.transport is None or self.writing_paused or self._close or self._force_close:
            return False
        response = self._responder(path)
        if response is None:
            return False
        self.transport.write(response)
        self.log_access()
        self._next_keepalive_close_time = self._loop.time() + self._keepalive_timeout
        return True


def _has_no_body(message: RawRequestMessage) -> bool:
    return message.headers.get("Content-Length", "0") == "0"


def _is_whole_request(data: bytes, message: RawRequestMessage) -> bool:
    """Whether ``data`` is exactly the request ``message``, and the connection goes on with HTTP/1.1 afterwards."""
    if message.version != HttpVersion11 or message.should_close or message.upgrade or message.chunked:
        return False
    head_size = data.find(_END_OF_HEAD) + len(_END_OF_HEAD)
    return (
        data.startswith(f"{message.method} {message.path} HTTP/1.1\r\n".encode(errors="surrogateescape"))
        and data.count(b"\n", 0, head_size) == data.count(b"\r\n", 0, head_size) == len(message.raw_headers) + 2
        and message.headers.get("Content-Length", "0") == str(len(data) - head_size)
    )

"""Copies of requests for backends whose answers nobody reads."""

from __future__ import annotations

from collections.abc import AsyncIterable, AsyncIterator
from typing import NamedTuple

from orchestrator.forwarding.http2.body import Body
from orchestrator.proxy.portals import Endpoint

MAX_WAITING = 1024 * 1024
"""The most bytes buffered for a mirror. A mirror that lags further is cut off, so that it cannot delay the request."""


class Mirror(NamedTuple):
    endpoint: Endpoint
    http2: bool


class Copy:
    """The body of a request for one mirror."""

    def __init__(self) -> None:
        self.body = Body(self._read)
        self._waiting = 0

    def _read(self, size: int) -> None:
        self._waiting -= size

    def feed(self, piece: bytes) -> None:
        if self._waiting + len(piece) > MAX_WAITING:
            self.body.fail(ConnectionError("the mirror is too slow"))
        else:
            self._waiting += len(piece)
            self.body.feed(piece)


async def copied(source: AsyncIterable[bytes], copies: list[Copy]) -> AsyncIterator[bytes]:
    """Yield the chunks of the request body ``source``, and feed each chunk to the mirrors' ``copies`` too."""
    try:
        async for piece in source:
            for copy in copies:
                copy.feed(piece)
            yield piece
        for copy in copies:
            copy.body.end()
    finally:
        for copy in copies:
            copy.body.fail(ConnectionError("the request was not completed"))

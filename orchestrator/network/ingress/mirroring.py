"""Copies of requests for backends whose responses nobody reads."""

from collections.abc import AsyncIterable, AsyncIterator
from typing import NamedTuple

from orchestrator.http.http2.body import StreamBody
from orchestrator.network.proxy.candidates import Endpoint

MAX_BUFFERED_BYTES = 1024 * 1024
"""The most bytes buffered for a mirror. A mirror that lags further is cut off, so that it cannot delay the request."""


class MirrorTarget(NamedTuple):
    endpoint: Endpoint
    http2: bool


class MirrorBody:
    """The body of a request for one mirror."""

    def __init__(self) -> None:
        self.body = StreamBody(self._on_consumed)
        self._buffered = 0

    def _on_consumed(self, size: int) -> None:
        self._buffered -= size

    def feed(self, chunk: bytes) -> None:
        if self._buffered + len(chunk) > MAX_BUFFERED_BYTES:
            self.body.fail(ConnectionError("the mirror is too slow"))
        else:
            self._buffered += len(chunk)
            self.body.feed(chunk)


async def tee_body(source: AsyncIterable[bytes], copies: list[MirrorBody]) -> AsyncIterator[bytes]:
    """Yield the chunks of the request body ``source``, and feed each chunk to the mirrors' ``copies`` too."""
    try:
        async for chunk in source:
            for copy in copies:
                copy.feed(chunk)
            yield chunk
        for copy in copies:
            copy.body.end()
    finally:
        for copy in copies:
            copy.body.fail(ConnectionError("the request was not completed"))

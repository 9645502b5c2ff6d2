"""The data that a peer sends in one stream."""

import asyncio
from collections import deque
from collections.abc import Awaitable, Callable
from copy import copy
from typing import Self

from multidict import CIMultiDict


class StreamBody:
    """An asynchronous iterator of chunks. It calls ``on_consumed`` with the number of bytes consumed, for flow
    control, and ``wait_for_peer`` with each future that waits for more data."""

    def __init__(
        self,
        on_consumed: Callable[[int], None],
        wait_for_peer: Callable[[asyncio.Future[None]], Awaitable[None]] = lambda waiter: waiter,
    ) -> None:
        self._wait_for_peer = wait_for_peer
        self._on_consumed = on_consumed
        self._chunks: deque[bytes] = deque()
        self._waiter: asyncio.Future[None] | None = None
        self._error: Exception | None = None
        self.ended = False
        """Whether the peer has sent the whole body. Unread chunks may remain in the buffer."""
        self.trailers: CIMultiDict[str] | None = None

    @property
    def is_awaited(self) -> bool:
        """Whether a reader waits for the next chunk, or is about to take it."""
        return self._waiter is not None

    def feed(self, data: bytes) -> None:
        if self._error is None:
            self._chunks.append(data)
            self._wake_reader()

    def end(self) -> None:
        self.ended = True
        self._wake_reader()

    def fail(self, error: Exception) -> None:
        """Make the iterator raise ``error`` after the last buffered chunk."""
        if not self.ended:
            self._error = error
            self._wake_reader()

    def _wake_reader(self) -> None:
        if self._waiter is not None and not self._waiter.done():
            self._waiter.set_result(None)

    def take_buffered(self) -> bytes:
        """Remove and return the data that is buffered."""
        if not self._chunks:
            return b""
        data = self._chunks.popleft() if len(self._chunks) == 1 else b"".join(self._chunks)
        self._chunks.clear()
        self._on_consumed(len(data))
        return data

    def detach(self) -> None:
        """Drop the references to a finished stream, which is then freed without the garbage collector."""
        del self._on_consumed, self._wait_for_peer

    # The methods of aiohttp's ``StreamReader`` that handlers use

    def iter_any(self) -> Self:
        return self

    def is_eof(self) -> bool:
        return self.ended

    def at_eof(self) -> bool:
        return self.ended and not self._chunks

    async def readany(self) -> bytes:
        return await anext(self, b"")

    def __aiter__(self) -> Self:
        return self

    async def __anext__(self) -> bytes:
        while not self._chunks:
            if self._error is not None:
                raise copy(self._error)
            if self.ended:
                raise StopAsyncIteration
            self._waiter = asyncio.get_running_loop().create_future()
            try:
                await self._wait_for_peer(self._waiter)
            finally:
                self._waiter = None
        return self.take_buffered()

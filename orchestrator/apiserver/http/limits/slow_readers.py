"""Disconnects clients that leave responses or watch events unread, so that the server can release the memory.

A write is stalled if it is still blocked after ``CHECK_SECONDS``. Clients that keep reading are never affected. A
client whose watch was cut continues from the last event that it received.

Until a stall is detected, each large response holds a copy of its objects. Lists, starting watches and large watch
events of one user therefore take turns, and a turn lasts until the data is sent or the client counts as stalled.
"""

from __future__ import annotations

import asyncio
from collections import Counter
from collections.abc import Callable
from typing import Protocol

from aiohttp import web

from orchestrator.apimachinery import errors
from orchestrator.apiserver.http.limits.turns import TimedTurn, TurnQueue
from orchestrator.http.limits.timeouts import STALL_SECONDS

WRITE_BYTES = 256 * 1024
"""The size of one write of a large response or of watch events."""
CHECK_SECONDS = 0.5
MAX_USER_UNREAD_BYTES = 64 * 1024 * 1024
"""The most bytes that the stalled responses of one user may hold. A user's only stalled response may be larger."""
MAX_UNREAD_BYTES = 256 * 1024 * 1024
"""The most bytes that the stalled responses of all users may hold."""
MAX_USER_TURNS = 8
MAX_WAITING_TURNS = 10_000
BUILD_TURN_SECONDS = 5.0
"""How long a turn lasts while the response is built. A slow conversion webhook must not block a user's other lists."""
SEND_TURN_SECONDS = 2.5 * CHECK_SECONDS
"""How long a turn lasts while the response is sent. By then, a client that does not read counts as stalled."""


class Stream(Protocol):
    async def write(self, data: bytes, /) -> None: ...


class SlicingStream:
    """Splits large writes, because each layer down to the socket copies what it is given."""

    def __init__(self, stream: Stream) -> None:
        self._stream = stream

    async def write(self, data: bytes, /) -> None:
        for start in range(0, len(data), WRITE_BYTES):
            await self._stream.write(data[start : start + WRITE_BYTES])


class MonitoredStream:
    """A response whose writes a ``SlowReaderMonitor`` observes. ``count_bytes`` returns what waits behind a write."""

    def __init__(
        self,
        monitor: SlowReaderMonitor,
        stream: Stream,
        request: web.BaseRequest,
        user: str,
        count_bytes: Callable[[], int],
    ) -> None:
        self._monitor = monitor
        self._stream = stream
        self._request = request
        self._count_bytes = count_bytes
        self._write_size = 0
        self.user = user

    async def write(self, data: bytes, /) -> None:
        self._write_size = len(data)
        self._monitor.begin_write(self)
        try:
            await self._stream.write(data)
        finally:
            self._monitor.end_write(self)

    async def take_turn(self) -> TimedTurn:
        """Wait for a turn to write a large event. Raises ConnectionError after disconnecting a user who gets none."""
        try:
            return await self._monitor.take_turn(self.user, SEND_TURN_SECONDS)
        except errors.StatusError as error:
            self.disconnect()
            raise ConnectionResetError(error.message) from error

    def count_unread_bytes(self) -> int:
        transport = self._request.transport
        return self._count_bytes() + self._write_size + (0 if transport is None else transport.get_write_buffer_size())

    def disconnect(self) -> None:
        if self._request.transport is not None:
            self._request.transport.abort()


class SlowReaderMonitor:
    """Observes the blocked writes of one server. Its timer runs only while responses are being written."""

    def __init__(self) -> None:
        self._loop = asyncio.get_running_loop()
        self._turns = TurnQueue(MAX_USER_TURNS, MAX_WAITING_TURNS)
        self._blocked_since: dict[MonitoredStream, float | None] = {}
        """For each write in progress, oldest first: the time of the first check that saw it."""
        self._timer: asyncio.TimerHandle | None = None

    async def take_turn(self, user: str, seconds: float) -> TimedTurn:
        """Wait until ``user`` may build another large response. Raises TooManyRequests."""
        await self._turns.acquire(user)
        return TimedTurn(self._turns, user, seconds)

    def begin_write(self, stream: MonitoredStream) -> None:
        self._blocked_since[stream] = None
        if self._timer is None:
            self._timer = self._loop.call_later(CHECK_SECONDS, self._check_writes)

    def end_write(self, stream: MonitoredStream) -> None:
        self._blocked_since.pop(stream, None)

    async def send_large_response(
        self, request: web.BaseRequest, user: str, response: web.Response
    ) -> web.StreamResponse:
        """Send ``response`` in slices, so that the progress of the client is visible."""
        body = response.body
        assert isinstance(body, bytes)
        sliced = web.StreamResponse(status=response.status, headers=response.headers)
        sliced.content_length = len(body)
        await sliced.prepare(request)
        stream = MonitoredStream(self, sliced, request, user, lambda: len(body))
        for start in range(0, len(body), WRITE_BYTES):
            await stream.write(body[start : start + WRITE_BYTES])
        return sliced

    def _check_writes(self) -> None:
        now, stalled_bytes = self._loop.time(), {}
        for stream, since in list(self._blocked_since.items()):
            if since is None:
                self._blocked_since[stream] = now
            elif now - since >= STALL_SECONDS:
                self._disconnect(stream)
            else:
                stalled_bytes[stream] = stream.count_unread_bytes()
        self._enforce_budgets(stalled_bytes)
        self._timer = self._loop.call_later(CHECK_SECONDS, self._check_writes) if self._blocked_since else None

    def _enforce_budgets(self, stalled_bytes: dict[MonitoredStream, int]) -> None:
        """Keep the most recently stalled responses that fit the budgets, and disconnect the others."""
        user_bytes: Counter[str] = Counter()
        total_bytes = 0
        for stream, size in reversed(stalled_bytes.items()):
            exceeds_user = stream.user in user_bytes and user_bytes[stream.user] + size > MAX_USER_UNREAD_BYTES
            if exceeds_user or (total_bytes and total_bytes + size > MAX_UNREAD_BYTES):
                self._disconnect(stream)
            else:
                user_bytes[stream.user] += size
                total_bytes += size

    def _disconnect(self, stream: MonitoredStream) -> None:
        self.end_write(stream)
        stream.disconnect()

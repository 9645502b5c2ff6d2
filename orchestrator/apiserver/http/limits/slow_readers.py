"""Disconnects clients that leave responses or watch events unread, so that the server can release the memory.

A connection is stalled if it is still blocked after ``CHECK_SECONDS``. Clients that keep reading are never affected. A
client whose watch was cut continues from the last event that it received. Each HTTP/2 stream counts as a connection.

Until a stall is detected, each large response holds a copy of its objects. Lists, starting watches and large watch
events of one user therefore take turns, and a turn lasts until the data is sent or the client counts as stalled.
Watches whose clients lag take turns in a queue of their own, so that they do not delay the user's other requests.
"""

from __future__ import annotations

import asyncio
import sys
from collections import Counter
from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass
from typing import Protocol

from aiohttp import web

from orchestrator.apimachinery import errors
from orchestrator.apiserver.http.limits.turns import WAIT_SECONDS, TimedTurn, TurnQueue
from orchestrator.http.limits.timeouts import STALL_SECONDS
from orchestrator.http.limits.web_server import Sender

WRITE_BYTES = 256 * 1024
"""The size of one write of a large response or of watch events."""
CHECK_SECONDS = 0.5
MAX_USER_UNREAD_BYTES = 64 * 1024 * 1024
"""The most bytes that the stalled responses of one user may hold. A user's only stalled response may be larger."""
MAX_UNREAD_BYTES = 256 * 1024 * 1024
"""The most bytes that the stalled responses of all users may hold."""
CONNECTION_BYTES = 128 * 1024
"""The memory of a connection without its unsent data: the state and the buffers of TLS, the request and its tasks."""
RELAY_BYTES = 2 * 1024 * 1024
"""The estimate for the data that waits behind a log, an exec, a port-forward or a proxied response."""
MAX_USER_TURNS = 8
LAG_BYTES = 64 * 1024
"""A client lags if the kernel holds more than this for the client, until the client reads again."""
FIRST_LAG_CHECK_SECONDS = 0.02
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
        self._transport = request.transport
        self._count_bytes = count_bytes
        self._write_size = 0
        self.user = user

    async def write(self, data: bytes, /) -> None:
        self._write_size = len(data)
        self._monitor.writing_streams[self._transport] = self
        try:
            await self._stream.write(data)
        finally:
            self._monitor.writing_streams.pop(self._transport, None)

    async def take_turn(self) -> TimedTurn:
        """Wait for a turn to write a large event. Raises ConnectionError after disconnecting a user who gets none."""
        try:
            return await self._monitor.take_event_turn(self.user, self._transport)
        except (errors.StatusError, TimeoutError) as error:
            if self._transport is not None:
                self._transport.abort()
            raise ConnectionResetError("the watch got no turn") from error

    def count_unread_bytes(self) -> int:
        """A blocked write exists twice: as it was passed in, and as a slice or in the format of the response."""
        return self._count_bytes() + 2 * self._write_size


@dataclass(slots=True)
class BlockedConnection:
    transport: asyncio.Transport
    since: float | None = None
    """The time of the first check that saw the connection."""


class SlowReaderMonitor:
    """Observes the blocked connections of one server. Its timer runs only while there are such connections."""

    def __init__(self) -> None:
        self._loop = asyncio.get_running_loop()
        self._turns = TurnQueue(MAX_USER_TURNS, MAX_WAITING_TURNS)
        self._lagging_turns = TurnQueue(MAX_USER_TURNS, MAX_WAITING_TURNS)
        self.writing_streams: dict[asyncio.Transport | None, MonitoredStream] = {}
        self._blocked: dict[Sender, BlockedConnection] = {}
        """Oldest first."""
        self._timer: asyncio.TimerHandle | None = None

    async def take_turn(self, user: str, seconds: float) -> TimedTurn:
        """Wait until ``user`` may build another large response. Raises TooManyRequests."""
        await self._turns.acquire(user)
        return TimedTurn(self._turns, user, seconds)

    async def take_event_turn(self, user: str, transport: asyncio.Transport | None) -> TimedTurn:
        """Wait until a watch may write a large event. Raises TooManyRequests or ``TimeoutError``."""
        queued_bytes, seconds = _count_queued_bytes(transport), FIRST_LAG_CHECK_SECONDS
        give_up_at = self._loop.time() + WAIT_SECONDS
        while LAG_BYTES < queued_bytes <= _count_queued_bytes(transport):
            if self._loop.time() >= give_up_at:
                raise TimeoutError
            with suppress(TimeoutError):
                async with asyncio.timeout(seconds):
                    await self._lagging_turns.acquire(user)
                return TimedTurn(self._lagging_turns, user, SEND_TURN_SECONDS)
            seconds = min(2 * seconds, SEND_TURN_SECONDS)
        return await self.take_turn(user, SEND_TURN_SECONDS)

    def add_blocked(self, connection: Sender, transport: asyncio.Transport) -> None:
        self._blocked[connection] = BlockedConnection(transport)
        if self._timer is None:
            self._timer = self._loop.call_later(CHECK_SECONDS, self._check_connections)

    def remove_blocked(self, connection: Sender) -> None:
        self._blocked.pop(connection, None)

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

    def _check_connections(self) -> None:
        # The next check is scheduled first, so that an exception does not end the checks.
        self._timer = self._loop.call_later(CHECK_SECONDS, self._check_connections) if self._blocked else None
        now, stalled_bytes = self._loop.time(), {}
        for connection, blocked in list(self._blocked.items()):
            stream = self.writing_streams.get(blocked.transport)
            if blocked.since is None:
                blocked.since = now
            elif stream is not None and now - blocked.since >= STALL_SECONDS:  # A pager may pause a log for longer.
                self._disconnect(connection)
            else:
                waiting_bytes = (
                    blocked.transport.get_extra_info("response_bytes", RELAY_BYTES)
                    if stream is None
                    else stream.count_unread_bytes()
                )
                stalled_bytes[connection] = CONNECTION_BYTES + blocked.transport.get_write_buffer_size() + waiting_bytes
        self._enforce_budgets(stalled_bytes)

    def _enforce_budgets(self, stalled_bytes: dict[Sender, int]) -> None:
        """Keep the most recently stalled connections that fit the budgets, and disconnect the others."""
        user_bytes: Counter[str | None] = Counter()
        total_bytes = 0
        for connection, size in reversed(stalled_bytes.items()):
            user = connection.caller
            exceeds_user = user in user_bytes and user_bytes[user] + size > MAX_USER_UNREAD_BYTES
            if exceeds_user or (total_bytes and total_bytes + size > MAX_UNREAD_BYTES):
                self._disconnect(connection)
            else:
                user_bytes[user] += size
                total_bytes += size

    def _disconnect(self, connection: Sender) -> None:
        self._blocked.pop(connection).transport.abort()


def _count_queued_bytes(transport: asyncio.Transport | None) -> int:
    """The bytes that an HTTP/2 stream has in flight, or on Linux the bytes in the send queue of the socket."""
    if transport is None or transport.is_closing():
        return 0
    if (unconfirmed_bytes := transport.get_extra_info("unconfirmed_bytes")) is not None or sys.platform != "linux":
        return unconfirmed_bytes or 0
    try:
        import fcntl
        import termios
    except ImportError:
        return 0
    count = fcntl.ioctl(transport.get_extra_info("socket").fileno(), termios.TIOCOUTQ, bytes(4))
    return int.from_bytes(count, sys.byteorder)

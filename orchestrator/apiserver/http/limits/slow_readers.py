"""Limits the memory that responses and watch events hold while they wait for their clients.

A blocked connection or HTTP/2 stream is *slow* while its client makes progress, and otherwise *stalled* after
``CHECK_SECONDS``. Both count toward the budgets. Stalled readers beyond a budget are disconnected; a client whose watch
was cut continues from the last event that it received. Slow readers continue; ``list_memory`` limits their lists.

Until a stall is detected, each large watch event holds a copy of its objects. Resuming watches and large events of one
user therefore take turns, and a turn lasts until the data is sent or the client counts as stalled.
Watches whose clients lag take turns in a queue of their own, so that they do not delay the user's other requests.
"""

import asyncio
import math
from collections import Counter
from collections.abc import Callable, Mapping
from contextlib import suppress
from dataclasses import dataclass
from typing import Protocol

from aiohttp import web

from actors.delays import iterate_delays
from orchestrator.apimachinery import errors
from orchestrator.apiserver.http.limits.turns import WAIT_SECONDS, TimedTurn, TurnQueue
from orchestrator.http.limits.progress import SIOCOUTQ, FindProgress, count_kernel_bytes
from orchestrator.http.limits.timeouts import STALL_SECONDS
from orchestrator.http.limits.web_server import Sender

WRITE_BYTES = 256 * 1024
"""The size of one write of a large response or of watch events."""
CHECK_SECONDS = 0.5
PROGRESS_SECONDS = 5.0
"""How long a reader counts as slow after its last progress. TCP and HTTP/2 open their windows in large steps."""
MAX_USER_UNREAD_BYTES = 64 * 1024 * 1024
"""The most bytes that the stalled responses of one user may hold. A user's only stalled response may be larger."""
MAX_UNREAD_BYTES = 256 * 1024 * 1024
"""The most bytes that the stalled responses of all users may hold."""
MAX_SLOW_BYTES = 512 * 1024 * 1024
"""The most bytes that wait for slow readers outside lists. Watches and logs grow without any new request."""
CONNECTION_BYTES = 128 * 1024
"""The memory of a connection without its unsent data: the state and the buffers of TLS, the request and its tasks."""
RELAY_BYTES = 2 * 1024 * 1024
"""The estimate for the data that waits behind a log, an exec, a port-forward or a proxied response."""
RELAY_WRITES = 64
"""A relay that only waits for its HTTP/2 connection may be quiet. Its estimate is this many writes like the current."""
MAX_USER_TURNS = 8
LAG_BYTES = 64 * 1024
"""A client lags if the kernel holds more than this for the client, until the client reads again."""
FIRST_LAG_CHECK_SECONDS = 0.02
MAX_WAITING_TURNS = 10_000
BUILD_TURN_SECONDS = 5.0
"""How long a turn lasts while the response is built. A slow conversion webhook must not block a user's watches."""
SEND_TURN_SECONDS = 2.5 * CHECK_SECONDS
"""How long a turn lasts while the response is sent. By then, a client that does not read counts as stalled."""


class Stream(Protocol):
    async def write(self, data: bytes, /) -> None: ...


class LargeResponse(web.StreamResponse):
    """A response whose body is sent in slices, so that the progress of the client is visible."""

    def __init__(self, status: int, headers: Mapping[str, str], pieces: list[bytes]) -> None:
        super().__init__(status=status, headers=headers)
        self.pieces = pieces
        self.content_length = sum(map(len, pieces))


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
        *,
        is_list: bool = False,
    ) -> None:
        self.is_list = is_list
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
    find_progress: FindProgress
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
        queued_bytes = _count_queued_bytes(transport)
        delays = iterate_delays(FIRST_LAG_CHECK_SECONDS, SEND_TURN_SECONDS)
        give_up_at = self._loop.time() + WAIT_SECONDS
        while LAG_BYTES < queued_bytes <= _count_queued_bytes(transport):
            if self._loop.time() >= give_up_at:
                raise TimeoutError
            with suppress(TimeoutError):
                async with asyncio.timeout(next(delays)):
                    await self._lagging_turns.acquire(user)
                return TimedTurn(self._lagging_turns, user, SEND_TURN_SECONDS)
        return await self.take_turn(user, SEND_TURN_SECONDS)

    def add_blocked(
        self, connection: Sender, transport: asyncio.Transport, find_progress: FindProgress = lambda: -math.inf
    ) -> None:
        self._blocked[connection] = BlockedConnection(transport, find_progress)
        if self._timer is None:
            self._timer = self._loop.call_later(CHECK_SECONDS, self._check_connections)

    def remove_blocked(self, connection: Sender) -> None:
        self._blocked.pop(connection, None)

    async def send_large_response(
        self, request: web.BaseRequest, user: str, response: LargeResponse, list_bytes: int
    ) -> None:
        """``list_bytes`` is what a large list does not share with earlier lists, and 0 for any other response."""
        pieces, response.pieces = response.pieces, []  # The connection keeps its last response.
        size, is_list = list_bytes or response.content_length or 0, bool(list_bytes)
        await response.prepare(request)
        stream = SlicingStream(MonitoredStream(self, response, request, user, lambda: size, is_list=is_list))
        for piece in pieces:
            await stream.write(piece)

    def _check_connections(self) -> None:
        # The next check is scheduled first, so that an exception does not end the checks.
        self._timer = self._loop.call_later(CHECK_SECONDS, self._check_connections) if self._blocked else None
        now, slow_bytes, stalled_bytes = self._loop.time(), {}, {}
        for connection, blocked in list(self._blocked.items()):
            is_new, moved_at = blocked.since is None, blocked.find_progress()
            since = blocked.since = now if blocked.since is None else blocked.since
            if now - moved_at <= PROGRESS_SECONDS:
                slow_bytes[connection] = self._count_waiting_bytes(blocked.transport, may_be_quiet=True)
            elif blocked.transport in self.writing_streams and now - max(since, moved_at) >= STALL_SECONDS:
                self._disconnect(connection)  # A pager may pause a log for longer.
            elif not is_new:
                size = self._count_waiting_bytes(blocked.transport, may_be_quiet=now - since <= PROGRESS_SECONDS)
                stalled_bytes[connection] = CONNECTION_BYTES + size
        self._limit_growing_readers(slow_bytes)
        self._enforce_budgets(stalled_bytes)

    def _count_waiting_bytes(self, transport: asyncio.Transport, *, may_be_quiet: bool) -> int:
        if (stream := self.writing_streams.get(transport)) is not None:
            size = stream.count_unread_bytes()
        elif (size := transport.get_extra_info("response_bytes")) is None:
            write_bytes = transport.get_extra_info("queued_write_bytes", RELAY_BYTES) if may_be_quiet else RELAY_BYTES
            size = min(RELAY_WRITES * write_bytes, RELAY_BYTES)
        return size + transport.get_write_buffer_size()

    def _limit_growing_readers(self, slow_bytes: dict[Sender, int]) -> None:
        """Disconnect the largest slow readers, except those of lists, until the others fit ``MAX_SLOW_BYTES``."""
        lists = {transport for transport, stream in self.writing_streams.items() if stream.is_list}
        growing = [connection for connection in slow_bytes if self._blocked[connection].transport not in lists]
        growing.sort(key=slow_bytes.__getitem__)
        total_bytes = sum(map(slow_bytes.__getitem__, growing))
        while total_bytes > MAX_SLOW_BYTES and len(growing) > 1:
            total_bytes -= slow_bytes.pop(largest := growing.pop())
            self._disconnect(largest)

    def _enforce_budgets(self, stalled_bytes: dict[Sender, int]) -> None:
        """Keep the most recently stalled connections that fit the budgets."""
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
    unconfirmed_bytes: int | None = transport.get_extra_info("unconfirmed_bytes")
    return count_kernel_bytes(transport, SIOCOUTQ) if unconfirmed_bytes is None else unconfirmed_bytes

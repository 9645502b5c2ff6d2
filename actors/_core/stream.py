"""Streams: send messages to one actor no faster than it handles them.

The *credit* of a stream limits how many messages may be on their way to the consumer or in its mailbox. Further
messages wait in the stream's own bounded queue, subject to its overflow policy. The last message of each burst is sent
as an ask. Since messages from one sender are handled in order, its reply returns the credit of the whole burst. The
consumer therefore cannot return too little or too much credit, and flow control costs one reply per burst. An idle
stream owns no task.
"""

from __future__ import annotations

import asyncio
from collections import OrderedDict, deque
from typing import TYPE_CHECKING, Any, cast

from actors._core import current
from actors._core.owned import start_background
from actors.call import PLAIN
from actors.encoding.report import Report
from actors.errors import AskTimeout, MailboxFull, Refused
from actors.exit import MISSING
from actors.mailbox import Overflow, Policy
from actors.message import Ask, Message, Tell
from actors.ref import Down, Ref
from actors.remote_errors import FrameTooLarge
from actors.trace import Trace

if TYPE_CHECKING:
    from actors._core.cell import Cell

CREDIT = 16
"""Default credit: enough to keep a consumer busy, but small, so that its crash loses few messages."""
CAPACITY = 256
"""Default capacity of a stream's queue, in which messages wait until the consumer has handled earlier ones."""
HANDLING_SECONDS = 60.0
"""After this time an unhandled burst returns its credit, so that a hanging consumer cannot block the stream."""

CLOSED = "closed"
"""Reason of the ``Down`` that ``push`` raises after ``close``."""


class StreamStatistics(Report, frozen=True):
    """Statistics of a stream."""

    queued: int
    """Messages that wait for credit."""
    outstanding: int
    """Messages that were sent but not handled yet."""
    sent: int
    dropped: int
    """Messages dropped by the overflow policy, or as too large for a connection."""


class Stream:
    """Created by ``context.stream(to)``; ends with the instance that created it, or with ``to``."""

    def __init__(self, cell: Cell, to: Ref[Any], credit: int, capacity: int, overflow: Overflow) -> None:
        self._cell = cell
        self.to = to
        # the queued messages in order, by their overflow policy's key
        self._queue: OrderedDict[Any, tuple[Message, Trace | None]] = OrderedDict()
        self._waiting: deque[tuple[Message, Trace | None, asyncio.Future[bool]]] = deque()
        self._sender_task: asyncio.Task[None] | None = None
        self._holds: tuple[asyncio.Future[Any], ...] = ()
        self._outstanding = self._sent = self._dropped = 0
        self.ended: Down | None = None
        self.change(credit, capacity, overflow)

    @property
    def overflow(self) -> Overflow:
        """The overflow policy for a full stream."""
        return self._overflow

    async def push(self, message: Message) -> None:
        """Queue ``message`` for the consumer. Waits for room only if the policy is ``wait``.

        Raises ``MailboxFull`` (policy ``fail``), ``Down`` if the consumer is gone, ``AskCycle`` if waiting would
        deadlock, and ``Unpackable``.
        """
        if self.offer(message):
            return
        if self.ended is None and self._overflow.policy is Policy.FAIL:
            raise MailboxFull(self.to.path, self._capacity)
        if self.ended is not None or not await self._wait_for_room(message):
            assert self.ended is not None, "only the end turns a waiting message away"
            raise self.ended

    def offer(self, message: Message) -> bool:
        """Queue ``message`` without waiting.

        Returns False if the stream has ended, or is full and its policy is ``wait`` or ``fail``.
        """
        if self.ended is not None:
            return False
        self._cell.system.codec.encode(message)  # Raises ``Unpackable`` here instead of in the sending task.
        key = self._get_queue_key(message)
        if key in self._queue:
            self._dropped += 1
        elif self._waiting or len(self._queue) >= self._capacity:
            policy = self._overflow.policy
            if policy in (Policy.WAIT, Policy.FAIL):
                return False
            self._dropped += 1
            if policy is Policy.DROP_NEWEST:
                return True
            self._queue.popitem(last=False)
        self._enqueue_message(key, message, current.current_cause())
        return True

    async def drained(self) -> None:
        """Wait until all queued messages are handled or lost."""
        while self._sender_task is not None:
            await asyncio.wait([self._sender_task])

    def close(self) -> None:
        """End the stream: drop the queued messages. Those already sent are still handled."""
        if self._sender_task is not None:
            self._sender_task.cancel()
        self._mark_ended(Down(self.to, CLOSED))

    def change(self, credit: int, capacity: int, overflow: Overflow) -> None:
        """Change credit, capacity and policy for future messages."""
        if credit < 1 or capacity < 1:
            raise ValueError(f"expected credit and capacity of at least 1, found {credit} and {capacity}")
        self._credit, self._capacity, self._overflow = credit, capacity, overflow
        self._admit_waiting_senders()

    def statistics(self) -> StreamStatistics:
        """Current statistics of the stream."""
        return StreamStatistics(len(self._queue), self._outstanding, self._sent, self._dropped)

    def _hold_until(self, done: asyncio.Future[Any]) -> None:
        """Send no further burst until ``done`` is done. Credit and capacity apply as for a slow consumer."""
        self._holds = (*(hold for hold in self._holds if not hold.done()), done)

    def _get_queue_key(self, message: Message) -> Any:
        if self._overflow.policy is Policy.KEEP_LATEST:
            assert self._overflow.key is not None, "keep_latest has a key"
            return self._overflow.key(message)
        return object()

    def _enqueue_message(self, key: Any, message: Message, trace: Trace | None) -> None:
        self._queue[key] = message, trace
        if self._sender_task is None:
            self._cell.system.workers.stream_bursts += 1
            self._sender_task = start_background(self._cell, self._send_all(), f"stream to {self.to.path}", sends=True)

    async def _wait_for_room(self, message: Message) -> bool:
        """Wait for room in order of arrival. A handler that waits here waits for the consumer, which may deadlock."""
        room: asyncio.Future[bool] = self._cell.system.loop.create_future()
        self._waiting.append((message, current.current_cause(), room))
        return await self.to._wait_for_room(room)

    def _admit_waiting_senders(self) -> None:
        """Queue the messages of waiting senders, in order, while there is room. Skips senders that gave up."""
        while self._waiting and (len(self._queue) < self._capacity or self._waiting[0][2].done()):
            message, trace, room = self._waiting.popleft()
            if not room.done():
                self._enqueue_message(object(), message, trace)
                room.set_result(True)

    async def _send_all(self) -> None:
        try:
            while self._queue:
                await self._send_burst()
        finally:
            self._sender_task = None
            self._outstanding = 0

    async def _send_burst(self) -> None:
        burst = [self._queue.popitem(last=False)[1] for _ in range(min(self._credit, len(self._queue)))]
        self._admit_waiting_senders()
        self._cell.system.workers.stream_bursts += 1
        self._outstanding = len(burst)
        self._sent += len(burst)
        while self._holds:
            holds, self._holds = self._holds, ()
            await asyncio.wait(holds)
        last, cause = burst.pop()
        for message, trace in burst:
            current.set_cause(trace)
            try:
                await self.to.tell(cast(Tell, message))
            except MailboxFull:
                self._dropped += 1
            except FrameTooLarge as error:
                self._drop_oversized_message(message, error)
        current.set_cause(cause)
        try:
            await self.to.ask(cast("Ask[Any]", last), HANDLING_SECONDS)
        except Down as down:
            if down.reason == MISSING:
                self._mark_ended(down)
        except FrameTooLarge as error:
            self._drop_oversized_message(last, error)
        except AskTimeout, MailboxFull, Refused:
            pass  # The message was not, or not completely, handled; the credit returns nevertheless.
        self._outstanding = 0

    def _drop_oversized_message(self, message: Message, error: FrameTooLarge) -> None:
        """Drop and report a message that is too large. Its ``push`` has returned, so no caller can get the error."""
        system = self._cell.system
        self._dropped += 1
        frame = (system.codec.encode_envelope(type(message), self._cell.path), PLAIN, system.codec.encode(message))
        system.too_large(self.to.path, frame, error.size, error.limit)

    def _mark_ended(self, down: Down) -> None:
        self.ended = self.ended or down
        self._queue.clear()
        waiting, self._waiting = self._waiting, deque()
        for _, _, room in waiting:
            if not room.done():
                room.set_result(False)

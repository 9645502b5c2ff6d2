"""Streams: send messages to one actor no faster than it handles them.

The *credit* of a stream limits how many messages may be on their way to the consumer or in its mailbox. Further
messages wait in the stream's own bounded queue, subject to its overflow policy. The last message of each burst is sent
as an ask. Since messages from one sender are handled in order, its reply returns the credit of the whole burst. The
consumer therefore cannot return too little or too much credit, and flow control costs one reply per burst. A stream
queues encoded messages, and sends them from callbacks, without a task.
"""

from __future__ import annotations

import asyncio
from collections import OrderedDict, deque
from typing import TYPE_CHECKING, Any

from actors._core import current
from actors._core.asks import DOWN, TIMEOUT, OpenAsk, Reply
from actors._core.owned import register_task, unregister_task
from actors.call import PLAIN, encode_call
from actors.encoding.report import Report
from actors.errors import MailboxFull
from actors.exit import CRASHED, MISSING, Exit, describe_error
from actors.mailbox import Overflow, Policy
from actors.message import Message
from actors.ref import Down, Ref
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

EncodedMessage = tuple[bytes, Trace | None, bytes]
"""Envelope, trace, body."""


def encode_message(sender: Cell, message: Message) -> EncodedMessage:
    """Encode ``message`` for any number of streams of ``sender``. Raises ``Unpackable``."""
    body = sender.system.codec.encode(message)
    return sender.ref._get_envelope(message, sender), current.current_cause(), body


class _Receipt(asyncio.Future[Reply]):
    """The reply slot of a burst. It tells its stream at once, which saves a turn of the event loop."""

    __slots__ = ("ask", "stream")
    ask: OpenAsk
    stream: Stream

    def set_result(self, reply: Reply, /) -> None:
        asyncio.Future.set_result(self, reply)
        ask = self.ask
        del self.ask  # It refers to this slot.
        self.stream._end_burst(ask, *reply)


class StreamStatistics(Report, frozen=True):
    """Statistics of a stream."""

    queued: int
    """Messages that wait for credit."""
    outstanding: int
    """Messages that were sent but not handled yet."""
    sent: int
    dropped: int
    """Messages dropped by the overflow policy, or that the consumer's mailbox or connection did not take."""


class Stream:
    """Created by ``context.stream(to)``; ends with the instance that created it, or with ``to``."""

    def __init__(self, cell: Cell, to: Ref[Any], credit: int, capacity: int, overflow: Overflow) -> None:
        self._cell = cell
        self.to = to
        # the queued messages in order, by their overflow policy's key
        self._queue: OrderedDict[Any, EncodedMessage] = OrderedDict()
        self._waiting: deque[tuple[EncodedMessage, asyncio.Future[bool]]] = deque()
        self._burst: list[EncodedMessage] = []  # the messages that have credit and are not sent yet, the last first
        # Pending while messages are queued or outstanding. The instance owns it, so its end cancels this future.
        self._sending: asyncio.Future[None] = cell.system.loop.create_future()
        self._sending.set_result(None)
        self._ask: OpenAsk | None = None  # of the outstanding burst
        self._room: asyncio.Future[bool] | None = None  # in the consumer's mailbox, for the message that was sent last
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
        encoded = encode_message(self._cell, message)
        if self._offer_encoded(message, encoded):
            return
        if self.ended is None and self._overflow.policy is Policy.FAIL:
            raise MailboxFull(self.to.path, self._capacity)
        if self.ended is not None or not await self._wait_for_room(encoded):
            assert self.ended is not None, "only the end turns a waiting message away"
            raise self.ended

    def offer(self, message: Message) -> bool:
        """Queue ``message`` without waiting.

        Returns False if the stream has ended, or is full and its policy is ``wait`` or ``fail``.
        """
        return self._offer_encoded(message, encode_message(self._cell, message))

    def _offer_encoded(self, message: Message, encoded: EncodedMessage) -> bool:
        if self.ended is not None:
            return False
        get_key = self._overflow.key
        key = object() if get_key is None else get_key(message)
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
        self._queue[key] = encoded
        if self._sending.done():
            self._begin_sending()
        return True

    async def drained(self) -> None:
        """Wait until all queued messages are handled or lost. Raises ``AskCycle`` if waiting would deadlock."""
        while not self._sending.done():
            await self.to._wait_for_room(_notify_when_done(self._sending))

    def close(self) -> None:
        """End the stream: drop the queued messages. Those already sent are still handled."""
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

    async def _wait_for_room(self, encoded: EncodedMessage) -> bool:
        """Wait for room in order of arrival. A handler that waits here waits for the consumer, which may deadlock."""
        room: asyncio.Future[bool] = self._cell.system.loop.create_future()
        self._waiting.append((encoded, room))
        return await self.to._wait_for_room(room)

    def _admit_waiting_senders(self) -> None:
        """Queue the messages of waiting senders, in order, while there is room. Skips senders that gave up."""
        while self._waiting and (len(self._queue) < self._capacity or self._waiting[0][1].done()):
            encoded, room = self._waiting.popleft()
            if not room.done():
                self._queue[object()] = encoded
                room.set_result(True)

    def _begin_sending(self) -> None:
        """Send soon, so that the messages that are queued meanwhile join the burst."""
        cell = self._cell
        self._ask = None  # After a cancellation, ``stop`` may still use the stream.
        self._sending = asyncio.Future(loop=cell.system.loop)
        register_task(cell, self._sending, sends=True)
        cell.system.workers.call_before_batches(self._begin_burst)

    def _begin_burst(self) -> None:
        queue = self._queue
        burst = self._burst = []
        while queue and len(burst) < self._credit:
            burst.append(queue.popitem(False)[1])
        burst.reverse()
        if self._waiting:
            self._admit_waiting_senders()
        self._outstanding = len(burst)
        self._sent += len(burst)
        self._send_burst()

    def _send_burst(self, awaited: asyncio.Future[Any] | None = None) -> None:
        """Send the rest of the burst. This is also the callback of the hold or the room for which it has waited."""
        if self._sending.done():
            return
        if self._holds:
            hold, self._holds = self._holds[0], self._holds[1:]
            hold.add_done_callback(self._send_burst)
            return
        burst, cell = self._burst, self._cell
        while burst:
            envelope, trace, body = burst.pop()
            if burst:
                call = PLAIN if trace is None else encode_call((0, 0.0, trace))
            else:
                receipt = _Receipt(loop=cell.system.loop)
                receipt.stream = self
                receipt.ask = self._ask = cell.system.asks.open(HANDLING_SECONDS, trace, receipt)
                call = self._ask[1]
            try:
                accepted = self.to._deliver_frame((envelope, call, body))
            except Exception as error:  # The key function of the consumer's mailbox has raised it.
                cell.end(Exit(CRASHED, f"{describe_error(error)} (in the stream to {self.to.path})"), error)
                return
            if accepted is False:
                self._dropped += 1
            elif accepted is not True:
                self._room = accepted
                register_task(cell, accepted)
                accepted.add_done_callback(lambda room: unregister_task(cell, room))
                if burst:
                    accepted.add_done_callback(self._send_burst)
                return

    def _end_burst(self, ask: OpenAsk, status: int, body: bytes) -> None:
        """The credit returns, whether or not the consumer has handled the last message."""
        system = self._cell.system
        system.asks.close(ask)
        if status == TIMEOUT:
            self.to._forget_ask(ask[0])
        elif status == DOWN:
            down = self.to._build_ask_error(status, body, "", HANDLING_SECONDS)
            if isinstance(down, Down) and down.reason == MISSING:
                self._mark_ended(down)
        if ask is self._ask:
            self._return_credit()

    def _return_credit(self) -> None:
        self._ask, self._outstanding = None, 0
        if self._room is not None:
            self._room.cancel()
            self._room = None
        if self._sending.done():
            return
        if self._queue:
            self._cell.system.workers.call_before_batches(self._begin_burst)
        else:
            unregister_task(self._cell, self._sending)
            self._sending.set_result(None)

    def _mark_ended(self, down: Down) -> None:
        self.ended = self.ended or down
        self._queue.clear()
        self._burst.clear()
        self._return_credit()
        waiting, self._waiting = self._waiting, deque()
        for _, room in waiting:
            if not room.done():
                room.set_result(False)


def _notify_when_done(work: asyncio.Future[None]) -> asyncio.Future[bool]:
    """A future that is done with ``work``. A cancellation of one does not affect the other."""
    done: asyncio.Future[bool] = work.get_loop().create_future()
    work.add_done_callback(lambda _: None if done.done() else done.set_result(True))
    return done

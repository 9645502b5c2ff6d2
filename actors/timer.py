"""The timers of an actor, based on the system's clock."""

from __future__ import annotations

import asyncio
import math
from collections.abc import Callable
from typing import TYPE_CHECKING, Any

from actors._core import current
from actors._core.cell import OwnedTimer, State
from actors._core.slips import build_seconds_error
from actors.call import PLAIN, TickCall, encode_call
from actors.encoding.report import Report
from actors.message import Tell
from actors.ref import Ref
from actors.remote_errors import FrameTooLarge

if TYPE_CHECKING:
    from actors._core.cell import Cell
    from actors.clock import Handle
    from actors.codec import Frame

RECHECK_SECONDS = 0.01
STATE_TIMEOUT = "//state timeout"
"""The name of the reminder that keeps the timeout of a durable state machine."""


class ReceiveTimeout(Tell, wire_name="actors.timer.ReceiveTimeout"):
    """No message arrived for the time set by ``context.receive_timeout``."""


class Reminder(Report, frozen=True):
    """The status of a reminder, as ``context.reminders`` reports it."""

    due: float
    """The Unix time of the next delivery."""
    every: float | None
    """The period in seconds, or None if the reminder is delivered once."""
    failures: int
    """The number of consecutive deliveries that have failed."""


def _call_later(cell: Cell, seconds: float, function: Callable[[], object]) -> Handle:
    """Schedule ``function`` in the system's context instead of the caller's, which the handle would keep alive."""
    return cell.system.context.run(cell.system.clock.call_later, seconds, function)


def _register_timer(cell: Cell, timer: OwnedTimer) -> None:
    if cell.timers is None:
        cell.timers = {}
    cell.timers[timer] = None


def _unregister_timer(cell: Cell, timer: OwnedTimer) -> None:
    if cell.timers is not None:
        cell.timers.pop(timer, None)


def _deliver_receive_timeout(cell: Cell) -> Any:
    return cell.receive(ReceiveTimeout())


class IdleTimeout:
    """Calls ``signal`` in an actor, by default with ``ReceiveTimeout``, whenever it has been idle for ``seconds``.

    An actor that handles a message or owes a ``later`` reply is not idle. Messages from timers with ``activity=False``
    do not count as activity. They are recognized by comparing message counts, so that other messages need no check.
    """

    __slots__ = ("_cell", "_handle", "_idle_since", "_received_at_last_ignored", "_seconds", "_signal")
    _counts_as_work = False

    def __init__(self, cell: Cell, seconds: float, signal: Callable[[Cell], Any] | None = None) -> None:
        if seconds <= 0:
            raise ValueError(f"expected a timeout above 0 seconds, found {seconds}")
        self._cell = cell
        self._seconds = seconds
        self._signal = signal or _deliver_receive_timeout
        self._idle_since = cell.system.clock.monotonic()
        self._received_at_last_ignored = (
            -1
        )  # the value of ``_count_received`` after the last message with ``activity=False``
        self._handle = _call_later(cell, seconds, self._check_idle_time)
        _register_timer(cell, self)

    def cancel(self) -> None:
        self._handle.cancel()
        _unregister_timer(self._cell, self)

    def _expire(self) -> None:
        self.cancel()

    def touch(self) -> None:
        """Note activity other than a message."""
        self._idle_since = self._cell.system.clock.monotonic()

    def send_without_activity(self, send: Callable[[], object]) -> None:
        """Call ``send`` without letting its message reset the idle time, unless the actor has other messages."""
        cell = self._cell
        if self._count_received() != self._received_at_last_ignored:
            if cell.worker is not None or len(cell.box):
                send()
                return
            self._idle_since = max(self._idle_since, cell.last_active)
        send()
        self._received_at_last_ignored = self._count_received()

    def postpone(self) -> None:
        """Repeat the timeout signal soon if it found only messages with ``activity=False`` in the mailbox."""
        if self._count_received() == self._received_at_last_ignored:
            self._idle_since = self._cell.system.clock.monotonic() - self._seconds
            self._handle.cancel()
            self._handle = _call_later(self._cell, RECHECK_SECONDS, self._check_idle_time)

    def _count_received(self) -> int:
        return self._cell.handled + len(self._cell.box)

    def _check_idle_time(self) -> None:
        cell = self._cell
        now = cell.system.clock.monotonic()
        if cell.pending_replies > 0:
            self._idle_since = now
        elif self._count_received() != self._received_at_last_ignored:
            self._idle_since = max(self._idle_since, now if cell.worker is not None else cell.last_active)
        remaining = self._idle_since + self._seconds - now
        if remaining <= 0:
            self._idle_since, remaining = now, self._seconds
            cell.signal(self._signal_unless_cancelled)
        self._handle = _call_later(cell, remaining, self._check_idle_time)

    def _signal_unless_cancelled(self, cell: Cell) -> Any:
        return self._signal(cell) if cell.idle_timer is self else None


class Alarm:
    """Delivers one message as a signal: before all queued messages and even if the mailbox is full."""

    __slots__ = ("_cell", "_counts_as_work", "_handle", "_message", "_trace")

    def __init__(self, cell: Cell, seconds: float, message: Tell) -> None:
        self._cell = cell
        self._counts_as_work = True
        self._message = message
        self._trace = current.current_cause()
        _register_timer(cell, self)
        self._handle = _call_later(cell, seconds, self._signal_actor)

    def cancel(self) -> None:
        self._handle.cancel()
        _unregister_timer(self._cell, self)

    def _expire(self) -> None:
        self.cancel()

    def _signal_actor(self) -> None:
        self._cell.signal(self._deliver_message)

    def _deliver_message(self, cell: Cell) -> Any:
        if self not in (cell.timers or ()):  # The alarm was cancelled after it was due.
            return None
        _unregister_timer(cell, self)
        cell.trace = self._trace
        return cell.receive(self._message)


class Timer:
    """Sends a message once or periodically, as the actor, with the trace current at the timer's creation.

    A full mailbox does not drop the message. A periodic timer skips its ticks while its last message is still queued.
    """

    __slots__ = (
        "_body",
        "_cell",
        "_counts_as_work",
        "_due",
        "_every",
        "_handle",
        "_message",
        "_queued",
        "_room",
        "_to",
        "_trace",
        "cancelled",
    )

    def __init__(
        self, cell: Cell, to: Ref[Any], message: Tell, seconds: float, every: float | None, activity: bool = True
    ) -> None:
        try:
            self._due = cell.system.clock.monotonic() + seconds
        except TypeError:
            raise build_seconds_error("the delay, before the message", seconds) from None
        if every is not None and every <= 0:
            raise ValueError(f"expected an interval above 0 seconds, found {every}")
        self._body = cell.system.codec.encode(message)  # Later changes to the message's lists or models have no effect.
        self._cell = cell
        self._to = to
        self._message = message
        self._every = every
        self._trace = current.current_cause()
        self._queued = False  # whether a message has been sent and has not left the mailbox
        self._room: asyncio.Future[bool] | None = None  # set while that message waits for room
        self.cancelled = False
        self._counts_as_work = activity
        _register_timer(cell, self)
        self._handle: Handle | None = _call_later(cell, seconds, self._fire)

    def cancel(self) -> None:
        """Cancel the timer, also repeatedly. A message that is already queued on this node is not handled."""
        self.cancelled = True
        if self._room is not None:
            self._room.cancel()
        self._stop_firing()

    def _expire(self) -> None:
        """End the timer with its instance. A message that was already sent to another actor is still handled."""
        if self._to == self._cell.ref:
            self.cancel()
        else:
            self._stop_firing()

    def _settle(self) -> None:
        """Record that the last message has left the mailbox."""
        self._queued, self._room = False, None
        if self._every is None:
            _unregister_timer(self._cell, self)

    def _unsettle(self) -> None:
        """Record that the receiver has stashed the last message, which is therefore pending again."""
        self._queued = True
        if self._to == self._cell.ref:
            _register_timer(self._cell, self)

    def _report_unsent(self, reason: str) -> None:
        """Cancel a timer for a single message that is not due yet, and report the message as a dead letter."""
        if self._every is None and self._handle is not None:
            self.cancel()
            self._cell.system.dead_letters.publish(self._to.path, self._build_frame(PLAIN), reason)

    def _stop_firing(self) -> None:
        if self._handle is not None:
            self._handle.cancel()
            self._handle = None
        _unregister_timer(self._cell, self)

    def _fire(self) -> None:
        if self._handle is None:
            return
        self._handle = None
        if self._every is not None:
            now = self._cell.system.clock.monotonic()
            missed_ticks = max(0, math.floor((now - self._due) / self._every))  # while the event loop was blocked
            self._due += (missed_ticks + 1) * self._every
            self._handle = _call_later(self._cell, max(0.0, self._due - now), self._fire)
        if self._queued or (self._cell.closed and self._to == self._cell.ref):
            return
        receiver = None if self._counts_as_work else self._cell.system.cell_of(self._to)
        if receiver is None or not isinstance(receiver.idle_timer, IdleTimeout):
            self._send_message()
        elif receiver.state is not State.ENDED:  # A message would start an ended keyed actor again.
            receiver.idle_timer.send_without_activity(self._send_message)
        else:
            if self._every is None:
                self._cell.system.dead_letters.publish(self._to.path, self._build_frame(PLAIN), "idle")
            self._settle()

    def _build_frame(self, call: bytes) -> Frame:
        return (
            self._cell.ref._get_envelope(self._message, self._cell),
            call,
            self._body,
        )

    def _send_message(self) -> None:
        to = self._to
        call = TickCall(encode_call((0, 0.0, self._trace)))
        call.timer = self
        frame = self._build_frame(call)
        receiver = (to._resolve_cell() or to._create_keyed_cell()) if to.node == to._system.name else None
        self._queued = True
        try:
            accepted = to._deliver_frame(frame) if receiver is None else receiver.put_tick(frame)
        except FrameTooLarge as error:
            to._system.too_large(to.path, frame, error.size, error.limit)
            return
        if isinstance(accepted, bool):
            if receiver is None:
                self._settle()
            return
        self._room = accepted
        if receiver is None:  # The message waits for the connection to another node.
            accepted.add_done_callback(lambda _: self._settle())

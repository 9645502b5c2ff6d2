"""The timers of an actor, based on the system's clock."""

from __future__ import annotations

from collections.abc import Callable
from typing import TYPE_CHECKING, Any

from actors._core import current
from actors._core.cell import State
from actors.message import Tell
from actors.ref import Ref

if TYPE_CHECKING:
    from actors._core.cell import Cell
    from actors.clock import Handle

RECHECK_SECONDS = 0.01


class ReceiveTimeout(Tell, wire_name="actors.timer.ReceiveTimeout"):
    """No message arrived for the time set by ``context.receive_timeout``."""


def _call_later(cell: Cell, seconds: float, function: Callable[[], object]) -> Handle:
    """Schedule ``function`` in the system's context instead of the caller's, which the handle would keep alive."""
    return cell.system.context.run(cell.system.clock.call_later, seconds, function)


def _register_timer(cell: Cell, timer: Handle) -> None:
    if cell.timers is None:
        cell.timers = {}
    cell.timers[timer] = None


def _unregister_timer(cell: Cell, timer: Handle) -> None:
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
            cell.signal(self._signal)
        self._handle = _call_later(cell, remaining, self._check_idle_time)


class Alarm:
    """Delivers one message as a signal: before all queued messages and even if the mailbox is full."""

    __slots__ = ("_cell", "_handle", "_message", "_trace")

    def __init__(self, cell: Cell, seconds: float, message: Tell) -> None:
        self._cell = cell
        self._message = message
        self._trace = current.current_cause()
        _register_timer(cell, self)
        self._handle = _call_later(cell, seconds, self._signal_actor)

    def cancel(self) -> None:
        self._handle.cancel()
        _unregister_timer(self._cell, self)

    def _signal_actor(self) -> None:
        self.cancel()
        self._cell.signal(self._deliver_message)

    def _deliver_message(self, cell: Cell) -> Any:
        cell.trace = self._trace
        return cell.receive(self._message)


class Timer:
    """Sends a message once or periodically, as the actor, with the trace current at the timer's creation."""

    __slots__ = ("_activity", "_cell", "_due", "_every", "_handle", "_message", "_to", "_trace")

    def __init__(
        self, cell: Cell, to: Ref[Any], message: Tell, seconds: float, every: float | None, activity: bool = True
    ) -> None:
        if every is not None and every <= 0:
            raise ValueError(f"expected an interval above 0 seconds, found {every}")
        cell.system.codec.encode(message)  # Raises ``Unpackable`` here instead of when the timer fires.
        self._cell = cell
        self._to = to
        self._message = message
        self._every = every
        self._activity = activity
        self._trace = current.current_cause()
        self._due = cell.system.clock.monotonic() + seconds
        self._handle: Handle | None = None
        _register_timer(cell, self)
        self._handle = _call_later(cell, seconds, self._send_and_reschedule)

    def cancel(self) -> None:
        """Cancel the timer; repeated calls have no effect."""
        if self._handle is not None:
            self._handle.cancel()
            self._handle = None
        _unregister_timer(self._cell, self)

    def _send_and_reschedule(self) -> None:
        if self._handle is None:
            return
        if self._every is None:
            self.cancel()
        else:
            self._due += self._every
            now = self._cell.system.clock.monotonic()
            self._handle = _call_later(self._cell, max(0.0, self._due - now), self._send_and_reschedule)
        context = self._cell.system.context.copy()
        context.run(current.actor.set, self._cell)
        context.run(current.cause.set, self._trace)
        receiver = None if self._activity else self._cell.system.cell_of(self._to)
        if receiver is None or not isinstance(receiver.idle_timer, IdleTimeout):
            context.run(self._to.tell_nowait, self._message)
        elif receiver.state is not State.ENDED:  # A message would start an ended keyed actor again.
            receiver.idle_timer.send_without_activity(lambda: context.run(self._to.tell_nowait, self._message))

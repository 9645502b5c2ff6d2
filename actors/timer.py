"""The timers of an actor, based on the system's clock."""

from __future__ import annotations

from collections.abc import Callable
from typing import TYPE_CHECKING, Any

from actors import current
from actors.cell import State
from actors.message import Tell
from actors.ref import Ref

if TYPE_CHECKING:
    from actors.cell import Cell
    from actors.clock import Handle

RECHECK_SECONDS = 0.01


class ReceiveTimeout(Tell, wire_name="actors.timer.ReceiveTimeout"):
    """No message arrived for the time set by ``context.receive_timeout``."""


def _later(cell: Cell, seconds: float, function: Callable[[], object]) -> Handle:
    """Schedule ``function`` in the system's context instead of the caller's, which the handle would keep alive."""
    return cell.system.context.run(cell.system.clock.call_later, seconds, function)


def _own(cell: Cell, timer: Handle) -> None:
    if cell.timers is None:
        cell.timers = {}
    cell.timers[timer] = None


def _disown(cell: Cell, timer: Handle) -> None:
    if cell.timers is not None:
        cell.timers.pop(timer, None)


def _receive_timeout(cell: Cell) -> Any:
    return cell.receive(ReceiveTimeout())


class Silence:
    """Calls ``signal`` in an actor, by default with ``ReceiveTimeout``, whenever it has been idle for ``seconds``.

    An actor that handles a message or owes a ``later`` reply is not idle. Messages from timers with ``activity=False``
    do not count as activity. They are recognized by comparing message counts, so that other messages need no check.
    """

    __slots__ = ("_cell", "_counted", "_handle", "_seconds", "_signal", "_since")

    def __init__(self, cell: Cell, seconds: float, signal: Callable[[Cell], Any] | None = None) -> None:
        if seconds <= 0:
            raise ValueError(f"expected a timeout above 0 seconds, found {seconds}")
        self._cell = cell
        self._seconds = seconds
        self._signal = signal or _receive_timeout
        self._since = cell.system.clock.monotonic()
        self._counted = -1  # the value of ``_received`` after the last message with ``activity=False``
        self._handle = _later(cell, seconds, self._fire)
        _own(cell, self)

    def cancel(self) -> None:
        self._handle.cancel()
        _disown(self._cell, self)

    def touch(self) -> None:
        """Note activity other than a message."""
        self._since = self._cell.system.clock.monotonic()

    def overlook(self, send: Callable[[], object]) -> None:
        """Call ``send`` without letting its message reset the idle time, unless the actor has other messages."""
        cell = self._cell
        if self._received() != self._counted:
            if cell.worker is not None or len(cell.box):
                send()
                return
            self._since = max(self._since, cell.last_active)
        send()
        self._counted = self._received()

    def postpone(self) -> None:
        """Repeat the timeout signal soon if it found only messages with ``activity=False`` in the mailbox."""
        if self._received() == self._counted:
            self._since = self._cell.system.clock.monotonic() - self._seconds
            self._handle.cancel()
            self._handle = _later(self._cell, RECHECK_SECONDS, self._fire)

    def _received(self) -> int:
        return self._cell.handled + len(self._cell.box)

    def _fire(self) -> None:
        cell = self._cell
        now = cell.system.clock.monotonic()
        if cell.pending_replies > 0:
            self._since = now
        elif self._received() != self._counted:
            self._since = max(self._since, now if cell.worker is not None else cell.last_active)
        left = self._since + self._seconds - now
        if left <= 0:
            self._since, left = now, self._seconds
            cell.signal(self._signal)
        self._handle = _later(cell, left, self._fire)


class Alarm:
    """Delivers one message as a signal: before all queued messages and even if the mailbox is full."""

    __slots__ = ("_cell", "_handle", "_message", "_trace")

    def __init__(self, cell: Cell, seconds: float, message: Tell) -> None:
        self._cell = cell
        self._message = message
        self._trace = current.current_cause()
        _own(cell, self)
        self._handle = _later(cell, seconds, self._fire)

    def cancel(self) -> None:
        self._handle.cancel()
        _disown(self._cell, self)

    def _fire(self) -> None:
        self.cancel()
        self._cell.signal(self._deliver)

    def _deliver(self, cell: Cell) -> Any:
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
        _own(cell, self)
        self._handle = _later(cell, seconds, self._fire)

    def cancel(self) -> None:
        """Cancel the timer; repeated calls have no effect."""
        if self._handle is not None:
            self._handle.cancel()
            self._handle = None
        _disown(self._cell, self)

    def _fire(self) -> None:
        if self._handle is None:
            return
        if self._every is None:
            self.cancel()
        else:
            self._due += self._every
            now = self._cell.system.clock.monotonic()
            self._handle = _later(self._cell, max(0.0, self._due - now), self._fire)
        context = self._cell.system.context.copy()
        context.run(current.actor.set, self._cell)
        context.run(current.cause.set, self._trace)
        receiver = None if self._activity else self._cell.system.cell_of(self._to)
        if receiver is None or not isinstance(receiver.silence, Silence):
            context.run(self._to.tell_nowait, self._message)
        elif receiver.state is not State.ENDED:  # A message would start an ended keyed actor again.
            receiver.silence.overlook(lambda: context.run(self._to.tell_nowait, self._message))

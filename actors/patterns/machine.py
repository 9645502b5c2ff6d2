"""State machines: actors whose states are methods and whose transitions are a table, like OTP's ``gen_statem``."""

import inspect
import math
from collections.abc import Mapping, Sequence
from typing import Any, ClassVar

from actors.actor import Actor
from actors.errors import ActorError
from actors.message import Tell
from actors.timer import STATE_TIMEOUT, Alarm

MAX_CHAIN = 100
"""Maximum number of consecutive transitions made by ``enter``, to stop endless loops."""
STORED = 0
"""The number of a timeout that was stored as a reminder. Such a timeout is current, or else it is not delivered."""


class StateTimeout(Tell, wire_name="actors.machine.StateTimeout"):
    """The timeout of ``state`` has expired."""

    state: str
    number: int


class IllegalTransition(ActorError):
    """A machine tried a transition that its table does not list. ``allowed`` are the permitted target states."""

    def __init__(self, machine: str, state: str, to: str, allowed: Sequence[str]) -> None:
        super().__init__(machine, state, to, allowed)
        self.machine = machine
        self.state = state
        self.to = to
        self.allowed = allowed

    def __str__(self) -> str:
        allowed = ", ".join(self.allowed) or "nowhere"
        return f"{self.machine} goes from {self.state!r} to {allowed}, not to {self.to!r}"


class StateMachine(Actor):
    """Subclass with ``initial``, ``transitions``, and one async method per state that handles its messages.

    In a handler, ``self.to("open", timeout=5.0)`` changes the state after the handler has returned, and
    ``return self.postpone()`` sets the message aside until the next transition. After ``timeout`` seconds without a
    transition the machine receives ``StateTimeout``. The return value is the reply, as in any actor. An overridden
    ``start`` must call the inherited one. With ``state: Durable[str]`` the machine continues in its stored state,
    and its pending timeout is stored too.
    """

    initial: ClassVar[str]
    transitions: ClassVar[Mapping[str, Sequence[str]]]

    state: str = ""
    _next: tuple[str, float | None] | None = None
    _alarm: Alarm | None = None
    _number: int = 0

    def __init_subclass__(cls) -> None:
        super().__init_subclass__()
        table = getattr(cls, "transitions", None)
        if table is None:
            return  # an abstract base class
        states = {cls.initial, *table, *(state for targets in table.values() for state in targets)}
        for state in sorted(states):
            if not inspect.iscoroutinefunction(getattr(cls, state, None)):
                raise TypeError(f"expected an async method {state!r} of {cls.__qualname__} for its state, found none")

    async def start(self) -> None:
        self.state = self.state or self.initial  # Keeps the stored state if the class has ``state: Durable[str]``.
        await self.enter("", self.state)
        await self._apply_pending_transitions()
        if self._stores_state():
            self._signal_overdue_timeout()

    async def enter(self, old: str, new: str) -> None:
        """Called after each transition, and at the start with ``old`` = "". It may call ``to`` again."""

    async def receive(self, message: Any) -> Any:
        if isinstance(message, StateTimeout):
            if message.number != self._number and not (message.number == STORED and self._stores_state()):
                return None
            self.timeout(None)  # Whichever of the alarm and the reminder comes first cancels the other.
        self._next = None
        result = await getattr(self, self.state)(message)
        await self._apply_pending_transitions()
        return result

    def to(self, state: str, timeout: float | None = None) -> None:
        """Change to ``state`` after the handler has returned, unless it raises. Raises ``IllegalTransition``."""
        allowed = self.transitions.get(self.state, ())
        if state not in allowed:
            raise IllegalTransition(type(self).__qualname__, self.state, state, allowed)
        self._next = state, timeout

    def timeout(self, seconds: float | None) -> None:
        """Receive ``StateTimeout`` after ``seconds`` in this state. Replaces an earlier timeout; None cancels it."""
        self._number += 1
        if self._alarm is not None:
            self._alarm.cancel()
        self._alarm = None
        if seconds is not None:
            self._alarm = self.context.signal_after(seconds, StateTimeout(self.state, self._number))
        if self._stores_state():
            if seconds is None or seconds == math.inf:
                self.context.cancel_reminder(STATE_TIMEOUT)
            else:
                self.context.remind(STATE_TIMEOUT, seconds, StateTimeout(self.state, STORED))

    def _stores_state(self) -> bool:
        fields = getattr(type(self), "_durable", None)
        return fields is not None and "state" in fields.types

    def _signal_overdue_timeout(self) -> None:
        """Handle a timeout that expired while no instance ran before the waiting messages, as an alarm would be."""
        reminders: Any = self.context._require_saver().reminders
        stored, cell = reminders.records.get(STATE_TIMEOUT), self.context._cell
        # After a crash, the reminder delivers the timeout, because the reminder backs off if the handler crashes again.
        if stored is not None and stored.due <= self.context.clock.time() and not (stored.failures or cell.restarts):
            self._number += 1
            message = StateTimeout(self.state, self._number)
            cell.signal(lambda cell: cell.receive(message))

    def postpone(self) -> Any:
        """Handle the message again after the next transition, before all newer messages: ``return self.postpone()``."""
        return self.context.stash()

    async def _apply_pending_transitions(self) -> None:
        for _ in range(MAX_CHAIN):
            if self._next is None:
                return
            old, (self.state, seconds) = self.state, self._next
            self._next = None
            self.timeout(seconds)
            self.context.unstash()
            await self.enter(old, self.state)
        raise RuntimeError(f"expected at most {MAX_CHAIN} transitions in a row, the last to {self.state!r}")

"""The operations available to an actor."""

from __future__ import annotations

import asyncio
import random
from collections import deque
from collections.abc import Awaitable, Callable, Coroutine, Mapping, Sequence
from contextlib import AbstractAsyncContextManager
from typing import TYPE_CHECKING, Any, Unpack, cast, overload

from actors._core import current, lifecycle
from actors._core.abandon import Abandonable
from actors._core.cell import State
from actors._core.interceptors import Intercepted, Saver
from actors._core.links import link, unlink
from actors._core.owned import ELSEWHERE, Later, call_when_asker_leaves, start_background
from actors._core.stream import CAPACITY, CREDIT, Stream
from actors.call import PLAIN, TickCall, decode_call, read_call
from actors.clock import Clock
from actors.codec import Frame, UrgentFrame
from actors.errors import MailboxFull, StashFull
from actors.exit import LINKED, NORMAL, Exit
from actors.log import Log
from actors.mailbox import Overflow, wait
from actors.message import AskOf, Progress, Tell, TellOf
from actors.ref import Ref
from actors.statistics import Statistics
from actors.supervision import ChildSpec, DynamicSupervisor, Keyed, Supervisor
from actors.timer import Alarm, IdleTimeout, Reminder, Timer
from actors.trace import Trace

if TYPE_CHECKING:
    from actors._core.cell import Cell
    from actors.supervision import Args, ChildOptions, M, Params, Receives, Tree
    from actors.system import System


STASH_CAPACITY = 1024
"""Capacity of the stash: that of a default mailbox."""


class Context(Intercepted):
    """An actor's interface to the system. Each instance gets its own; it is useless after the instance has ended."""

    __slots__ = ("_system",)

    def __init__(self, cell: Cell) -> None:
        self._cell = cell
        self._interceptors = ()
        self._system: System = cell.system  # type: ignore[assignment]

    @property
    def ref(self) -> Ref[Any]:
        """The actor's own address."""
        return self._cell.ref

    @property
    def path(self) -> str:
        """The actor's own path."""
        return self._cell.path

    @property
    def system(self) -> System:
        """The actor's system."""
        return self._system

    @property
    def clock(self) -> Clock:
        """The system's clock. Actors should use no other source of time."""
        return self._system.clock

    @property
    def random(self) -> random.Random:
        """A random number generator: the system's, or in a seeded system a separate one for this actor.

        The separate generator is seeded with the system's seed, the path, and the number of earlier actors at that
        path.
        """
        cell = self._cell
        if cell.random_source is None:
            cell.random_source = cell.system.random_for(cell.path)
        return cell.random_source

    @property
    def log(self) -> Any:
        """A logger bound to the actor's path and, in a handler, to its message's correlation ID and trace."""
        cell = self._cell
        fields: dict[str, Any] = {"actor": cell.path}
        frame = cell.frame
        if frame is not None and frame[1] is not PLAIN and current.is_in_handler(cell):
            correlation = decode_call(frame[1])[0]
            if correlation:
                fields["correlation"] = correlation
        trace = current.current_cause()
        if trace is not None:
            fields["trace"] = trace.traceparent or trace.id
        return Log(fields)

    @property
    def is_ending(self) -> bool:
        """Whether the instance has crashed, was killed or is stopping. Its tasks may still be cleaning up."""
        return self._cell.exit is not None

    def statistics(self) -> Statistics:
        """The actor's current statistics, counted across its restarts."""
        return self._cell.statistics()

    @property
    def cause(self) -> Trace | None:
        """The trace attached to messages sent from here. By default it is the trace of the message being handled."""
        return current.current_cause()

    @cause.setter
    def cause(self, trace: Trace | None) -> None:
        current.set_cause(trace)

    @property
    def children(self) -> tuple[Ref[Any], ...]:
        """The living children, the eldest first."""
        restart_manager = self._cell.restart_manager
        return tuple(cell.ref for cell in restart_manager.children.values()) if restart_manager else ()

    @overload
    async def spawn(
        self, what: Callable[[*Args], Receives[M]], *args: *Args, **options: Unpack[ChildOptions]
    ) -> Ref[M]: ...
    @overload
    async def spawn(self, what: Keyed[M] | Tree, **options: Unpack[ChildOptions]) -> Ref[M]: ...
    @overload
    async def spawn(self, what: ChildSpec[M], *, name: str | None = None) -> Ref[M]: ...
    @overload
    async def spawn(
        self,
        what: Callable[..., Receives[M]] | Keyed[M] | str,
        *args: Any,
        node: str | Sequence[str] | None,
        **options: Any,
    ) -> Ref[M]: ...
    @overload
    async def spawn(
        self, what: Callable[..., Receives[M]], *args: Any, kwargs: Mapping[str, Any], **options: Unpack[ChildOptions]
    ) -> Ref[M]: ...
    @overload
    async def spawn(
        self, what: Callable[Params, Receives[M]], *args: Params.args, **kwargs: Params.kwargs
    ) -> Ref[M]: ...
    async def spawn(  # type: ignore[misc]
        self,
        what: Callable[..., Any] | ChildSpec | Supervisor | DynamicSupervisor | Keyed,
        *args: Any,
        name: str | None = None,
        **options: Any,
    ) -> Ref[Any]:
        """Start a child and wait until its ``start`` has returned. ``options`` are those of ``child``.

        Other keyword arguments are passed to the constructor.

        Raises ``StartFailed`` and ``NameTaken``.
        """
        return await self._system._spawn_under(self._cell, what, args, name, options)

    def later[T](
        self, reply: Coroutine[Any, Any, T] | asyncio.Future[T], name: str = "reply", *, while_asked: bool = False
    ) -> T:
        """Reply later, as in ``return self.context.later(...)``; meanwhile the actor handles its next messages.

        ``reply`` is a coroutine, which runs as an owned task, or a future that other code completes; the end of the
        instance cancels either. An exception other than ``Refused`` is logged and reaches the asker as
        ``Refused("crashed")``. With ``while_asked`` it is also cancelled when the asker does not wait any more.

        For type checkers the result has the type of the reply. At run time it is a marker that the handler must return.
        """
        return cast(T, Later(reply, name, None, while_asked))

    def while_asked(self) -> AbstractAsyncContextManager[None]:
        """Cancel a block when the asker stops waiting: ``async with self.context.while_asked():``.

        The block then raises ``Refused("abandoned")``, so that the actor continues. In the handler of a tell or of a
        posted message, the block is never cancelled.
        """
        frame = self._require_current_frame("abandon")
        block = Abandonable()
        if not getattr(self._system.codec.find_message_type(frame), "_outlives_asker", False):
            block.abandoned = call_when_asker_leaves(self._cell, block.abandon)()
        return block

    def task(self, coroutine: Coroutine[Any, Any, Any], name: str) -> asyncio.Task[Any]:
        """Start an owned background task. It is cancelled when the instance ends; if it crashes, the actor crashes."""
        return start_background(self._cell, coroutine, name)

    def watch(self, ref: Ref[Any]) -> None:
        """Receive ``Down(ref, reason)`` once when the instance at ``ref`` ends, or immediately if there is none."""
        self._cell.start_watching(ref)

    def unwatch(self, ref: Ref[Any]) -> None:
        """Cancel ``watch``; no effect if ``ref`` is not watched."""
        self._cell.stop_watching(ref)

    def join(self, group: str) -> None:
        """Join ``group`` until ``leave`` is called or this instance ends."""
        self._system.groups.join(group, self._cell.ref)

    def leave(self, group: str) -> None:
        """Leave ``group``; no effect for a non-member."""
        self._system.groups.leave(group, self._cell.ref)

    def monitor(self, group: str) -> tuple[Ref[Any], ...]:
        """Return the members of ``group`` and receive ``GroupChanged`` for later changes, until ``demonitor``."""
        return self._system.groups._add_monitor(group, self._cell)

    def demonitor(self, group: str) -> None:
        """Cancel ``monitor``: stop receiving ``GroupChanged`` for ``group``."""
        self._system.groups._remove_monitor(group, self._cell.ref)

    def stream(
        self, to: Ref[Any], *, credit: int = CREDIT, capacity: int = CAPACITY, overflow: Overflow = wait
    ) -> Stream:
        """Open a stream to ``to`` that ends with this instance. Send with ``await stream.push(message)``."""
        return Stream(self._cell, to, credit, capacity, overflow)

    def link(self, ref: Ref[Any]) -> None:
        """Link this instance to the one at ``ref``: when one of them ends abnormally, the other ends too.

        Linking to a missing actor ends this instance immediately. Raises ``ValueError`` for an actor on another node:
        watch it instead.
        """
        if ref.node != self._system.name:
            raise ValueError(
                f"expected an actor of the node {self._system.name!r} to link to, found one of {ref.node!r}"
            )
        target = self._system.cell_of(ref)
        if target is None or target.closed or target.state is State.ENDED:
            self._cell.end(Exit(LINKED, f"it was linked to {ref.path}, which is not there"))
        else:
            link(self._cell, target)

    def unlink(self, ref: Ref[Any]) -> None:
        """Remove the link to ``ref``, whichever side created it."""
        target = self._system.cell_of(ref)
        if target is not None:
            unlink(self._cell, target)

    def send_after(self, seconds: float, message: Tell, to: Ref[Any] | None = None, *, activity: bool = True) -> Timer:
        """Send ``message`` to this actor, or to ``to``, after ``seconds``, unless the instance ends before.

        With ``activity=False`` the message does not reset the idle time of a receiver on this node, which
        ``receive_timeout`` and ``Keyed`` measure, and the pending timer does not prevent the idle stop of a key.
        """
        return Timer(self._cell, to or self._cell.ref, message, seconds, None, activity)

    def send_every(
        self,
        seconds: float,
        message: Tell,
        to: Ref[Any] | None = None,
        *,
        first: float | None = None,
        activity: bool = True,
    ) -> Timer:
        """Send ``message`` every ``seconds`` without drift, first after ``first`` seconds (default: ``seconds``).

        ``activity`` has the same meaning as in ``send_after``.
        """
        return Timer(self._cell, to or self._cell.ref, message, seconds if first is None else first, seconds, activity)

    def signal_after(self, seconds: float, message: Tell) -> Alarm:
        """Receive ``message`` after ``seconds``, before all queued messages and even if the mailbox is full."""
        return Alarm(self._cell, seconds, message)

    @property
    def deadline(self) -> float | None:
        """The deadline of the ask being handled, on the clock's ``monotonic``; None for a tell."""
        frame = self._cell.frame
        if frame is None:
            return None
        correlation, deadline, _ = read_call(frame[1])
        for interceptor in self._interceptors:
            deadline = min(deadline, interceptor.deadline)
        return deadline if correlation else None

    async def blocking[T](self, function: Callable[..., T], *args: Any) -> T:
        """Run ``function(*args)`` in a thread of the system's bounded pool."""
        return await self._system.blocking(function, *args)

    def forward(self, to: Ref[Any]) -> Any:
        """Pass the current message on unchanged, as in ``return self.context.forward(to)``. ``to`` sends the reply.

        The message keeps its priority. If the mailbox of ``to`` makes a tell wait for room, this actor waits before it
        handles its next message. A message that is not taken becomes a dead letter.
        """
        frame = self._require_current_frame("forward")
        accepted = to._deliver_frame(frame, isinstance(frame, UrgentFrame))
        if frame[1] != PLAIN:
            self._system._record_forward(frame, self._cell, to)
        return ELSEWHERE if accepted is True or accepted is False else Later(accepted, "forward", to)

    def pipe_to(self, coroutine: Coroutine[Any, Any, Tell], to: Ref[Any], name: str = "pipe") -> None:
        """Run ``coroutine`` as an owned task and send the message that it returns to ``to``.

        If the mailbox of ``to`` is full and its policy is ``fail``, the message is dropped and logged.
        """

        async def await_and_send() -> None:
            message = await coroutine
            try:
                await to.tell(message)
            except MailboxFull as full:
                self.log.warning("a piped message was not taken", reason=str(full))

        start_background(self._cell, await_and_send(), name, sends=True)

    def stash(self) -> Any:
        """Set the current message aside until ``unstash``: ``return self.context.stash()``. Raises ``StashFull``."""
        cell, frame = self._cell, self._require_current_frame("stash")
        if cell.stash is None:
            cell.stash = deque()
        if len(cell.stash) >= STASH_CAPACITY:
            raise StashFull(cell.path, STASH_CAPACITY)
        cell.stash.append(frame)
        if isinstance(frame[1], TickCall):
            frame[1].timer._unsettle()
        elif (saver := self._find_saver()) is not None:
            saver.has_stashed = True
        return ELSEWHERE

    def _require_current_frame(self, purpose: str) -> Frame:
        """The frame of the message being handled. Raises ``RuntimeError`` outside of a handler."""
        cell = self._cell
        if cell.frame is None or not current.is_in_handler(cell):
            raise RuntimeError(f"expected to be in the handler of a message: there is nothing to {purpose}")
        return cell.frame

    def unstash(self) -> None:
        """Return the stashed messages to the front of the mailbox, in their original order."""
        self._cell.unstash()

    def receive_timeout(self, seconds: float | None) -> None:
        """Receive ``ReceiveTimeout`` whenever no message has arrived for ``seconds``; None disables it."""
        cell = self._cell
        if cell.idle_timer is not None:
            cell.idle_timer.cancel()
        cell.idle_timer = None if seconds is None else IdleTimeout(cell, seconds)

    def become(self, receive: Callable[[Any], Awaitable[Any]]) -> None:
        """Replace the message handler by ``receive`` until the instance ends or calls ``become`` again."""
        self._cell.handler, self._cell.receive = receive, self._intercept(receive)
        self._cell.routes = self._system.codec.routes

    async def commit(self) -> None:
        """Save the actor's ``Durable`` fields now, and wait until they are stored. Raises ``StoreFailed``.

        The fields are saved automatically before the reply to an ask is sent. Call this before other effects, such as
        messages to other actors.
        """
        await self._require_saver().commit()

    def record(self, event: Any) -> None:
        """Call the actor's ``apply(event)``, and store the event instead of all ``Durable`` fields."""
        self._require_saver().record(event)

    def post[P](self, to: Ref[P], message: TellOf[P] | AskOf[P, Any], *, delay_seconds: float = 0.0) -> None:
        """Send ``message`` once the actor's changes are stored. It takes effect exactly once, whatever fails meanwhile.

        The message is stored together with the actor's ``Durable`` fields until ``to`` has stored its effect. ``to`` is
        an actor with ``Durable`` fields, or a ``Jobs`` actor. A reply is discarded, and a refusal comes back as
        ``Returned``. Raises ``Unpackable`` and ``OutboxFull``.
        """
        self._require_saver().post(to, message, delay_seconds)

    def remind(self, name: str, seconds: float, message: Tell, *, every: float | None = None) -> None:
        """Receive ``message`` after ``seconds``, and then every ``every`` seconds, even after a restart of the program.

        The reminder is stored together with the actor's ``Durable`` fields, replaces a reminder of the same ``name``,
        and starts the actor's key when it is due. Raises ``Unpackable``, and ``Refused`` with the code "full" if the
        store has no room for further reminders of this actor.
        """
        self._require_saver().reminders.set(name, seconds, message, every)

    def cancel_reminder(self, name: str) -> bool:
        """Delete a reminder, even if its message is already queued. Returns False if there is no such reminder."""
        return self._require_saver().reminders.cancel(name)

    def reminders(self) -> dict[str, Reminder]:
        """The actor's reminders by name."""
        return self._require_saver().reminders.describe()

    def progress(self, value: Any) -> None:
        """In a worker of ``Jobs``: report how far the current job is, as a number, a text or another value."""
        assert self._cell.parent is not None, "only the root has no parent"
        if not any(interceptor.send_progress(value) for interceptor in self._interceptors):
            self._cell.parent.ref.tell_nowait(Progress(self.path, value))

    def erase(self) -> None:
        """Delete the actor's stored state, reminders and replies, and end it normally after the current handler.

        The messages that it has posted to other actors are still delivered.
        """
        self._require_saver().erase()
        self.stop()

    def _require_saver(self) -> Saver:
        if (saver := self._find_saver()) is None:
            raise RuntimeError(f"expected {self.path} to have Durable fields")
        return saver

    def stop(self) -> None:
        """End this actor normally after the current handler."""
        self._cell.end(Exit(NORMAL))

    def end(self, exit: Exit) -> None:
        """End this instance with ``exit`` after the current handler; its supervisor reacts as to any other exit."""
        self._cell.end(exit)

    async def stop_child(self, ref: Ref[Any]) -> None:
        """End a child for good. Returns when it is dead."""
        cell = self._system.cell_of(ref)
        if cell is not None and cell.parent is self._cell:
            await lifecycle.stop(cell)

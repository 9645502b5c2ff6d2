"""The runtime state of one actor, which outlives its instances: mailbox, children, counters and life-cycle state.

The life-cycle state changes only by the methods of ``Cell``. The comments in its constructor name the modules that
write the other attributes.
"""

import asyncio
import random
from collections import deque
from collections.abc import Callable
from contextvars import Context
from enum import Enum
from typing import TYPE_CHECKING, Any, Protocol

from actors._core.links import Linked, propagate_exit
from actors.codec import Frame, Routes, UrgentFrame
from actors.errors import MailboxFull, SystemClosed
from actors.exit import CRASHED, KILLED, Exit
from actors.log import log
from actors.mailbox import MailboxQueue, Policy
from actors.message import Identified, Message
from actors.ref import Down, Ref
from actors.statistics import Statistics
from actors.supervision import ChildSpec
from actors.trace import Trace

if TYPE_CHECKING:
    from actors._core.hook_task import HookTask
    from actors._core.interceptors import Handler, Intercepted
    from actors._core.runtime import Runtime
    from actors._core.task_asks import TaskAsks
    from actors.actor import Actor
    from actors.timer import IdleTimeout


class State(Enum):
    STARTING = "starting"
    RUNNING = "running"
    ENDED = "ended"
    """There is no running instance: the supervisor cleans up, waits for the back-off, or has given up."""
    STOPPING = "stopping"
    DEAD = "dead"


STARTING, RUNNING, ENDED, STOPPING, DEAD = State

NO_ENVELOPES: dict[type[Message], bytes] = {}
"""An empty envelope cache, shared by all actors that have not sent a message yet."""

Signal = Callable[["Cell"], Any]
"""A callback that runs before all queued messages. It gets the cell; if it returns an awaitable, that is awaited."""


class Watcher(Protocol):
    """Is notified once when an instance ends: the cell of another actor, or a registry of living actors."""

    def hear(self, down: Down) -> None: ...


class OwnedTimer(Protocol):
    """A timer of an instance. ``_counts_as_work`` tells whether the pending timer prevents the idle stop of a key."""

    @property
    def _counts_as_work(self) -> bool: ...

    def _expire(self) -> None:
        """Called when the instance ends."""


class ChildManager(Protocol):
    """The children of one actor and their restarts: ``RestartManager``."""

    children: dict[str, Cell]
    numbers: dict[str, int]
    stops_in_order: bool

    def on_instance_ended(self, cell: Cell, exit_: Exit) -> None: ...
    def remove(self, cell: Cell) -> None: ...
    async def finish_pending_restart(self, cell: Cell) -> None: ...
    async def stop_children(self) -> None: ...


class Cell:
    __slots__ = (
        "_last_kind",
        "actor",
        "asked",
        "asking",
        "box",
        "busy",
        "closed",
        "context",
        "crashes",
        "dead",
        "envelopes",
        "exit",
        "frame",
        "handled",
        "handler",
        "handler_ended",
        "has_generated_name",
        "hook_task",
        "idle_timer",
        "interrupted",
        "last_active",
        "links",
        "name",
        "parent",
        "path",
        "paused_on",
        "pending_replies",
        "random_source",
        "receive",
        "ref",
        "restart_manager",
        "restarts",
        "routes",
        "scheduled",
        "signals",
        "spec",
        "start_failed",
        "started",
        "stash",
        "state",
        "stop_ordered",
        "system",
        "task_asks",
        "tasks",
        "timers",
        "trace",
        "variables",
        "watched",
        "watchers",
        "worker",
    )

    def __init__(self, system: Runtime, parent: Cell | None, name: str, path: str, spec: ChildSpec) -> None:
        self.system = system
        self.parent = parent
        self.name = name
        self.has_generated_name = False  # whether it was spawned without a name, and got a number
        self._last_kind = ""  # the class of the last instance
        self.path = path
        self.spec = spec
        self.box = MailboxQueue(spec.mailbox, system.tap is not None)
        self.ref: Ref[Any] = Ref(system, path, self)
        # Life cycle, written by this module only
        self.state = ENDED
        self.exit: Exit | None = None  # how the instance ended, or will end as soon as it has started
        self.closed = False  # whether the actor rejects new messages
        self.scheduled = True  # True if the actor is in the ready queue, or must not be put there
        self.interrupted = False  # a signal, a pause or the instance's end must be handled before the next message
        self.stop_ordered = False  # whether a stop was ordered, which rules out restarts
        self.started = 0.0
        self.start_failed = False  # whether the last attempt to start an instance failed
        self.dead: asyncio.Future[None] | None = None
        self.handler_ended: asyncio.Future[None] | None = None
        self.pending_replies = 0
        self.signals: deque[Signal] | None = None
        self.watched: dict[Ref[Any], None] | None = None
        self.watchers: dict[Watcher, None] | None = None
        # The running handler, written by ``worker`` and ``current``; ``asking`` and ``asked`` by the waiting code
        self.worker: asyncio.Task[Any] | None = None  # the task that runs the handler
        self.frame: Frame | None = None  # the frame being handled
        self.trace: Trace | None = None
        self.asking: Cell | Ref[Any] | None = None  # the actor that the handler waits for; a Ref if remote
        self.paused_on: Ref[Any] | None = None  # the actor that this actor waits for while paused, see ``pause``
        self.asked = 0  # the correlation ID of the ask that the handler waits for
        self.task_asks: TaskAsks | None = None  # the asks that other tasks made while a handler ran
        # The instance and what it owns, written by the modules that manage them
        self.actor: Actor | None = None
        self.context: Intercepted  # that of the latest instance, which may have assigned its attribute ``context``
        self.handler: Handler = _receive_without_instance  # the instance's ``receive``, or that of ``become``
        self.receive: Handler = _receive_without_instance  # ``handler`` inside the instance's interceptors
        self.routes: Routes  # how to decode each message type that the instance accepts
        self.variables: Context  # the context variables of the instance
        self.hook_task: HookTask | None = None
        self.restart_manager: ChildManager | None = None
        self.links: dict[Linked, None] | None = None
        self.tasks: dict[asyncio.Future[Any], bool] | None = None  # the value says whether a drain waits for the task
        self.timers: dict[OwnedTimer, None] | None = None
        self.idle_timer: IdleTimeout | None = None
        self.random_source: random.Random | None = None
        self.stash: deque[Frame] | None = None
        self.envelopes = NO_ENVELOPES  # the encoded envelope of each message type that the actor sends
        # Statistics, written by ``worker``, ``restart_manager`` and ``owned``
        self.restarts = 0
        self.crashes = 0
        self.handled = 0
        self.busy = 0.0
        self.last_active = 0.0  # when the actor last finished a batch of messages

    # Life cycle

    def become_starting(self) -> None:
        """Enter the state ``STARTING``, in which the calling task creates and starts an instance."""
        if self.state is not ENDED:
            raise self._build_transition_error(STARTING)
        self.state = STARTING
        self.exit = None
        self.worker = asyncio.current_task(self.system.loop)

    def become_running(self) -> None:
        """The instance has started: handle messages from now on."""
        if self.state is not STARTING:
            raise self._build_transition_error(RUNNING)
        self.state = RUNNING
        self.start_failed = False
        self.worker = self.asking = self.trace = None
        if self.handler_ended is not None:
            self.release_worker()
        self.started = self.system.clock.monotonic()
        self.scheduled = False
        if self.signals or self.box.normal or self.box.urgent:
            self.interrupted = bool(self.signals)
            self.schedule()
        else:
            self.interrupted = False

    def become_ended(self) -> None:
        """There is no running instance any more; the parent's restart manager decides about a restart."""
        if self.state is not RUNNING and self.state is not STARTING:
            raise self._build_transition_error(ENDED)
        self.state = ENDED
        self.interrupted = self.scheduled = True

    def become_stopping(self) -> None:
        """Enter the state ``STOPPING``: the actor is being stopped for good."""
        if self.state is STOPPING or self.state is DEAD:
            raise self._build_transition_error(STOPPING)
        self.state = STOPPING
        self.closed = self.interrupted = self.scheduled = True
        self.box.close()

    def become_dead(self, exit_: Exit) -> None:
        """Enter the state ``DEAD``: the actor has ended for good."""
        if self.state is RUNNING or self.state is DEAD:
            raise self._build_transition_error(DEAD)
        self.state = DEAD
        self.closed = self.interrupted = self.scheduled = True
        self.box.close()
        self.exit = exit_

    def _build_transition_error(self, state: State) -> RuntimeError:
        return RuntimeError(f"{self.path} is {self.state.value} and cannot become {state.value}")

    def is_dead(self) -> bool:
        return self.state is DEAD

    async def until_dead(self) -> None:
        if self.state is not DEAD:
            if self.dead is None:
                self.dead = self.system.loop.create_future()
            await asyncio.shield(self.dead)

    def end(self, exit_: Exit, error: BaseException | None = None) -> None:
        """End the running instance: stop handling messages and hand it to the parent's restart manager."""
        if error is not None:
            self.system._pass_on_interruption(error)
        if self.state is STARTING:
            self.record_exit(exit_)
            return
        if self.state is not RUNNING:
            if error is not None and exit_.reason == CRASHED and not (self.exit and self.exit.abnormal):
                self._report_crash(exit_, error)  # The instance was already ending normally, and keeps that exit.
            return
        self.become_ended()
        self.exit = exit_
        if exit_.reason in (CRASHED, KILLED) or exit_.abnormal:
            self._report_crash(exit_, error)
        self.cancel_handler()
        restart_manager = self.parent and self.parent.restart_manager
        assert restart_manager, "only a child can end"
        restart_manager.on_instance_ended(self, exit_)

    def kill(self) -> bool:
        """End the instance like a crash. Returns False if none is running."""
        is_running = self.state is RUNNING
        if is_running:
            self.end(Exit(KILLED, "killed by order"))
        return is_running

    def _count_crash(self, exit_: Exit) -> None:
        self.crashes += 1
        self.system.crashes += 1
        for listener in self.system.crash_listeners:
            listener(self.path, exit_)

    def _report_crash(self, exit_: Exit, error: BaseException | None) -> None:
        if isinstance(error, SystemClosed) and not self.system._running:
            return  # The actor has tried to spawn a child while it waited for its turn to stop.
        self._count_crash(exit_)
        log.error(
            "actor crashed",
            actor=self.path,
            reason=exit_.reason,
            error=exit_.error,
            exc_info=None if getattr(error, "explained", False) else error,
        )

    def record_exit(self, exit_: Exit) -> None:
        """Note how the instance ends; the first reason counts."""
        self.exit = self.exit or exit_

    def fail_restart(self, exit_: Exit) -> None:
        """The start of the next instance failed, which counts as a crash after a lifetime of 0 seconds."""
        self.start_failed = True
        self._count_crash(exit_)
        if self.state is STARTING:  # In any other state the actor was stopped during the start.
            self.become_ended()
            self.exit = exit_
        self.notify_watchers(exit_, True)  # Watchers may have been added during the failed start.
        self.started = self.system.clock.monotonic()

    def give_up(self, exit_: Exit) -> None:
        """The restart limit is exceeded: the actor is not restarted, and ends for good with its supervisor."""
        self.exit = exit_

    def order_stop(self) -> None:
        """Rule out any further restart."""
        self.stop_ordered = True

    def release_instance(self) -> Actor | None:
        """Detach and return the instance, after its tasks and children have ended."""
        self._last_kind = self.kind
        actor, self.actor = self.actor, None
        self.restart_manager = self.signals = None
        self.unstash()
        return actor

    def forget_handler(self) -> None:
        """Drop the cell's last references to an instance that has ended."""
        self.handler = self.receive = _receive_without_instance
        self.context._interceptors = ()

    def cancel_timers(self) -> None:
        """End the timers of the instance, and remove their messages from its mailbox."""
        timers, self.timers, self.idle_timer = self.timers, None, None
        if timers:
            for timer in timers:
                timer._expire()
            self.box.remove_cancelled_ticks()

    def forget_tasks(self) -> None:
        """Abandon the remaining tasks, which ignore their cancellation: they no longer affect the actor."""
        self.tasks = self.paused_on = self.asking = None
        self.pending_replies = 0

    # The handler

    def end_batch(self, begun: float, now: float) -> bool:
        """The worker has finished a batch of messages. Returns whether there is more to do."""
        self.busy += now - begun
        self.last_active = now
        box = self.box
        if box.waiting:
            box.admit_waiting()
        self.worker = self.trace = self.frame = None
        self.asking = self.paused_on
        if self.handler_ended is not None:
            self.release_worker()
        if self.state is not RUNNING:
            return False
        if self.signals or ((box.normal or box.urgent) and self.pending_replies < self.spec.later):
            return True
        self.scheduled = False
        return False

    def release_worker(self) -> None:
        """Record that no task runs the actor's handler or ``start`` any more."""
        self.worker = self.asking = self.trace = self.frame = None
        if self.handler_ended is not None:
            self.handler_ended.set_result(None)
            self.handler_ended = None

    def until_handler_ended(self) -> asyncio.Future[None]:
        """A future that is completed by ``release_worker``."""
        if self.handler_ended is None:
            self.handler_ended = self.system.loop.create_future()
        return self.handler_ended

    def cancel_handler(self) -> None:
        """Cancel the suspended handler. A handler that calls this itself continues and ends normally."""
        if self.worker is not None and self.worker is not asyncio.current_task():
            self.worker.cancel()

    def begin_reply(self) -> None:
        """Count a pending ``later`` reply. At the limit, the actor handles no messages until one is sent."""
        self.pending_replies += 1
        if self.pending_replies >= self.spec.later:
            self.interrupted = True

    def end_reply(self) -> None:
        """Record that a pending ``context.later`` reply was sent or given up."""
        if self.idle_timer is not None:
            self.idle_timer.touch()
        self._release_reply_slots(1)

    def pause(self, until: Ref[Any]) -> None:
        """Wait for ``until``: handle only signals until ``resume`` is called or the instance ends."""
        self.paused_on = until
        self.hold_messages()

    def hold_messages(self) -> None:
        """Take no further message from the mailbox, by using up the limit of pending replies."""
        self.pending_replies += self.spec.later
        self.interrupted = True

    def resume(self) -> None:
        """End a ``pause``."""
        self.paused_on = None
        if self.worker is None:
            self.asking = None
        self.release_messages()

    def release_messages(self) -> None:
        """Undo one call of ``hold_messages``."""
        self._release_reply_slots(self.spec.later)

    def _release_reply_slots(self, replies: int) -> None:
        self.pending_replies -= replies
        if self.pending_replies < self.spec.later and self.state is RUNNING:
            self.interrupted = bool(self.signals)
            if self.interrupted or len(self.box):
                self.schedule()

    def clear_interruption(self) -> bool:
        """Pending signals have been handled. Returns whether messages may be handled next."""
        self.interrupted = self.state is not RUNNING or self.pending_replies >= self.spec.later
        return not self.interrupted

    # Messages

    def put(
        self, frame: Frame, message: Any, urgent: bool, may_wait: bool, asker: asyncio.Future[Any] | None
    ) -> asyncio.Future[bool] | bool:
        """Enqueue a message. Returns True, False if it was not taken, or a future if it waits for room."""
        box = self.box
        if not urgent and len(box.normal) < box.limit:
            box.normal.append(frame)
            if not self.scheduled:
                self.scheduled = True
                self.system.workers.schedule(self)
            return True
        return self.put_checked(frame, message, urgent, may_wait, asker)

    def put_checked(
        self, frame: Frame, message: Any, urgent: bool, may_wait: bool, asker: asyncio.Future[Any] | None
    ) -> asyncio.Future[bool] | bool:
        """The slow path of ``put``: for urgent messages, a tap, and mailboxes that may be full or have keys."""
        system, box = self.system, self.box
        if urgent:
            frame = UrgentFrame(frame)
        if system.tap is not None:
            system.observe(self.path, frame)
        if box.overflow.key is not None and (message is None or isinstance(message, Identified)):
            message = system.codec.decode(frame)
        verdict = box.offer(frame, message, urgent)
        if verdict is Policy.WAIT:
            if not may_wait:
                box.dropped += 1
                system.dead_letters.publish(self.path, frame, "full")
                return False
            admission = system.loop.create_future()
            box.wait_for_room(frame, urgent, admission, asker)
            return admission
        if verdict is Policy.FAIL:
            box.dropped += 1
            if may_wait and asker is None:
                raise MailboxFull(self.path, box.capacity)
            system.dead_letters.publish(self.path, frame, "full")
            return False
        self.schedule()
        if isinstance(verdict, tuple):
            system.dead_letters.publish(self.path, verdict, "dropped")
        return verdict is not frame

    def put_tick(self, frame: Frame) -> asyncio.Future[bool] | bool:
        """Enqueue the message of a timer, which no overflow policy drops. Returns a future if it waits for room."""
        box = self.box
        if box.overflow.policy is Policy.WAIT:
            return self.put_checked(frame, None, False, True, None)
        if self.system.tap is not None:
            self.system.observe(self.path, frame)
        box.append_tick(frame)
        self.schedule()
        return True

    def wait_for_room(self, frame: Frame, urgent: bool, room: Any, asker: Any) -> None:
        """Let a message from another node wait for room in the mailbox.

        ``room`` is completed like a future, so no task has to wait for it.
        """
        if self.system.tap is not None:
            self.system.observe(self.path, frame)
        if self.box.check is not None:
            self.box.check(frame)
        self.box.wait_for_room(UrgentFrame(frame) if urgent else frame, urgent, room, asker)

    def unstash(self) -> None:
        """Return the stashed messages to the front of the mailbox."""
        stash, self.stash = self.stash, None
        if stash:
            self.box.put_back(stash)
            if self.state is RUNNING:
                self.schedule()

    def schedule(self) -> None:
        """Put the actor into the ready queue, unless it is there or handling messages."""
        if not self.scheduled:
            self.scheduled = True
            self.system.workers.schedule(self)

    def signal(self, signal: Signal) -> None:
        """Deliver ``signal`` before all queued messages."""
        if self.state in (STOPPING, DEAD):
            return
        if self.signals is None:
            self.signals = deque()
        self.signals.append(signal)
        self.interrupted = True
        self.schedule()

    # Watchers

    def hear(self, down: Down) -> None:
        """Deliver ``down`` to this actor as a signal."""
        if self.watched:
            self.watched.pop(down.ref, None)
        self.signal(lambda cell: cell.receive(down))

    def start_watching(self, ref: Ref[Any]) -> None:
        if self.watched is None:
            self.watched = {}
        self.watched[ref] = None
        ref._add_watcher(self)

    def stop_watching(self, ref: Ref[Any]) -> None:
        if self.watched:
            self.watched.pop(ref, None)
        ref._remove_watcher(self)

    def watch(self, watcher: Watcher) -> None:
        if self.watchers is None:
            self.watchers = {}
        self.watchers[watcher] = None

    def notify_watchers(self, exit_: Exit, restarting: bool) -> None:
        """Notify each watcher and linked instance once. Watching the next instance takes another ``watch``."""
        watchers, self.watchers = self.watchers, None
        for watcher in watchers or ():
            watcher.hear(Down(self.ref, exit_.reason, exit_.error, restarting))
        if self.links is not None:
            propagate_exit(self, exit_)

    @property
    def kind(self) -> str:
        """The class of the actor; until it has had an instance, the name of its factory."""
        return type(self.actor).__name__ if self.actor is not None else self._last_kind or self.spec._get_kind()

    def statistics(self) -> Statistics:
        return Statistics(
            mailbox=len(self.box),
            handled=self.handled,
            restarts=self.restarts,
            crashes=self.crashes,
            dropped=self.box.dropped,
            busy_seconds=self.busy,
            tasks=len(self.tasks or ()),
        )


async def _receive_without_instance(message: Any) -> None:
    raise AssertionError("a cell without an instance handles no messages")

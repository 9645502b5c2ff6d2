"""The services that the actors of a system share: time, randomness, codec, pending asks, dead letters and tasks.

``System`` extends ``Runtime`` with the public API. Lower-level modules use only ``Runtime``.
"""

from __future__ import annotations

import asyncio
import contextvars
import math
import random
from abc import ABC, abstractmethod
from collections.abc import Callable, Coroutine
from functools import partial
from threading import get_ident
from typing import TYPE_CHECKING, Any

from actors._core import current
from actors._core.asks import DOWN, OK, REFUSED, TOO_LARGE, PendingAsks
from actors._core.extensions import Extension, Placement
from actors._core.loops import Loops
from actors._core.scheduling import schedule_task
from actors._core.system_portal import SystemPortal
from actors._core.task_asks import TaskAsk, TaskAsks
from actors.call import PLAIN, read_call
from actors.clock import Clock, LoopClock
from actors.clock_jumps import ClockJumpMonitor
from actors.codec import Codec, Frame, Header, MessageNotAccepted, Route, TurnReached
from actors.dead_letters import DeadLetters
from actors.encoding.refusals import encode_refusal
from actors.encoding.supplement import wrap
from actors.errors import UNHANDLED, Refused
from actors.exit import Exit
from actors.log import log, warn_once
from actors.message import Message, find_class_name
from actors.ref import Ref
from actors.spans import Spans

if TYPE_CHECKING:
    from actors._core.cell import Cell
    from actors._core.interceptors import Handler
    from actors._core.worker import Workers
    from actors.actor import Actor

Tap = Callable[[Header, Frame], object]


def add_counts(totals: dict[str, list[Any]], cell: Cell) -> None:
    """Add the counts of one actor to those of its kind, in the order of ``Totals``."""
    total = totals.get(cell.kind)
    if total is None:
        total = totals[cell.kind] = [0, 0, 0, 0, 0.0]
    total[0] += cell.handled
    total[1] += cell.box.dropped
    total[2] += cell.restarts
    total[3] += cell.crashes
    total[4] += cell.busy


class Runtime(ABC):
    """The part of a ``System`` that the library's other modules use."""

    __slots__ = ("__dict__", "__weakref__", "_encoders", "asks", "encode", "envelopes", "spans", "thread")
    """The attributes that every message needs. As slots, they are read without a dict lookup."""
    workers: Workers

    def __init__(self, name: str, seed: int | None, tap: Tap | None) -> None:
        self.name = name
        self.seed = seed
        self.tap = tap
        self.spans: Spans | None = None
        self.extensions: list[Extension] = []
        self.placement: Placement | None = None
        self.cells: dict[str, Cell] = {}
        self.envelopes: dict[type[Message], bytes] = {}
        self.spawned = self.restarts = self.crashes = 0
        self.crash_listeners: list[Callable[[str, Exit], object]] = []
        """Each is called with the path and the exit of an instance that has crashed or failed to restart."""
        self.context = contextvars.Context()
        self._ended_totals: dict[str, list[Any]] = {}  # the counts of dead actors by kind
        self._tasks: dict[asyncio.Task[Any], None] = {}
        self._running = False
        self.ordered_stop_deadline = math.inf
        """The time after which a stopping system stops all remaining siblings at once."""
        self.completes_stops = True
        """False once a stopping system no longer waits for its actors."""

    def _create_services(self, clock: Clock | None) -> None:
        """Create the services in the running event loop."""
        self.loop = asyncio.get_running_loop()
        self.thread = get_ident()
        self._portal = SystemPortal(self.loop, self.name, self._create_call_context)
        self.clock: Clock = clock or LoopClock(self.loop)
        self.loops = Loops(self.clock, self.create_task)
        self.clock_jumps = ClockJumpMonitor(self.clock)
        self.context = contextvars.copy_context()
        self.context.run(current.actor.set, None)
        self._shared_random = random.Random()  # All actors share this generator: one per actor would take 2.5 KB each.
        self._random_source_counts: dict[str, int] = {}  # random sources created per path, in seeded systems only
        self.random = self.random_for("")
        self.codec = Codec(self.ref)
        self.encode = self.codec.encode_raw
        self._encoders = self.codec.encoders  # saves an attribute lookup each time a ``Ref`` sends a message
        self.asks = PendingAsks(self.clock, self.loop)
        self.dead_letters = DeadLetters(self.codec, self.asks, self.clock, self._get_mailbox_capacity)

    def _create_call_context(self) -> contextvars.Context:
        """The context of a call from another thread: that of the system, with the caller's trace."""
        trace = current.current_cause()
        if trace is None and self.spans is not None:
            trace = self.spans.current()
        context = self.context.copy()
        context.run(current.cause.set, trace)
        return context

    @property
    def running(self) -> bool:
        """True from the end of the start until ``stop`` is called."""
        return self._running

    # Provided by ``System``

    @abstractmethod
    def ref(self, path: str, node: str | None = None) -> Ref[Any]:
        """The address ``path`` on this node or on ``node``, whether or not an actor exists there."""

    @abstractmethod
    def whereis(self, name: str) -> Ref[Any] | None:
        """The living actor registered under ``name``, or else the one at that path."""

    @abstractmethod
    def _create_keyed_cell(self, path: str) -> Cell | None:
        """Create the actor of a key for its first message; None if ``path`` is not below a ``Keyed``."""

    @abstractmethod
    def _create_instance(self, cell: Cell) -> Actor:
        """Create the next instance of ``cell``'s actor with its interceptors, and store it in ``cell``."""

    @abstractmethod
    def _build_marked_handler(self, cell: Cell, mark: str, ask_id: str) -> Handler:
        """What replaces ``cell.receive`` for an ask that has an ID or opens a stream."""

    @abstractmethod
    def _create_stream_reader(self, ref: Ref[Any], message: Any, timeout: float | None, *, urgent: bool) -> Any:
        """The result of ``Ref.stream``."""

    @abstractmethod
    def _handle_giving_up(self, cell: Cell, exit_: Exit) -> None:
        """Called when an actor without a parent has exceeded its restart limit."""

    @abstractmethod
    def _pass_on_interruption(self, error: BaseException | None) -> None:
        """If ``error`` is meant for the program, cancel the block of ``async with`` and raise ``error`` at its end."""

    @abstractmethod
    def _mark_closed(self) -> None:
        """Called when the system begins to stop its actors."""

    @abstractmethod
    def _on_actor_stopping(self, cell: Cell) -> None:
        """Called when the actor of ``cell`` begins to stop."""

    @abstractmethod
    def _chase_ask(self, asker: Cell, correlation: int, target: Cell) -> None:
        """Fail the ask with ``AskCycle`` if it closes a cycle."""

    # Services

    def _track_task_ask(self, asker: Cell, correlation: int, target: Cell | Ref[Any] | None) -> bool:
        """Record an ask that a task makes while a handler of ``asker`` runs. Returns whether it was recorded."""
        task = asyncio.current_task()
        if task is None or target is None or asker.system is not self:
            return False
        if asker.task_asks is None:
            asker.task_asks = TaskAsks(self.clock, partial(self._recheck_task_asks, asker))
        ask = self.asks.task_asks[correlation] = TaskAsk(task, target)
        asker.task_asks.add(correlation, ask)
        if not isinstance(target, Ref):
            self._chase_ask(asker, correlation, target)
        return True

    def _untrack_task_ask(self, asker: Cell, correlation: int) -> None:
        assert asker.task_asks is not None, "the ask was tracked"
        asker.task_asks.remove(correlation)
        del self.asks.task_asks[correlation]

    def _recheck_task_asks(self, asker: Cell) -> bool:
        """Look for cycles again. Returns whether a handler of ``asker`` still runs."""
        if asker.worker is None:
            return False
        for correlation, ask in (asker.task_asks or {}).items():
            if ask.target is not None and not isinstance(ask.target, Ref):
                self._chase_ask(asker, correlation, ask.target)
        return True

    def find_extension[T](self, cls: type[T]) -> T | None:
        for extension in self.extensions:
            if isinstance(extension, cls):
                return extension
        return None

    def cell_of(self, ref: Ref[Any]) -> Cell | None:
        """The cell of the actor at ``ref``; None if there is none or it is on another node."""
        return self.cells.get(ref.path) if ref.node == self.name else None

    def forget(self, cell: Cell) -> None:
        """Free the path of a dead actor."""
        if self.cells.get(cell.path) is cell:
            del self.cells[cell.path]
            add_counts(self._ended_totals, cell)

    def random_for(self, path: str) -> random.Random:
        """A random source for the actor at ``path``.

        With a seed it depends on the seed, the path, and the number of earlier actors at the path: names drawn by a
        successor must not clash with those of its predecessor.
        """
        if self.seed is None:
            return self._shared_random
        earlier_count = self._random_source_counts.get(path, 0)
        self._random_source_counts[path] = earlier_count + 1
        return random.Random(f"{self.seed}/{path}#{earlier_count}" if earlier_count else f"{self.seed}/{path}")

    def create_task(self, coroutine: Coroutine[Any, Any, Any], name: str) -> asyncio.Task[Any]:
        """Start a task of the library itself, in a context without a current actor. It is kept until it ends."""
        task = schedule_task(self.loop, coroutine, name, self.context.copy())
        self._tasks[task] = None
        task.add_done_callback(self._on_task_done)
        return task

    def _on_task_done(self, task: asyncio.Task[Any]) -> None:
        del self._tasks[task]
        if not task.cancelled() and task.exception() is not None:
            log.critical("a task of the actor library crashed", task=task.get_name(), exc_info=task.exception())
            self._pass_on_interruption(task.exception())

    def observe(self, path: str, frame: Frame) -> None:
        """Call the ``System(tap=...)`` observer with a frame that is put into the mailbox at ``path``."""
        assert self.tap is not None, "only called with a tap"
        self.tap(self.codec.decode_header(path, frame), frame)

    def refuse(self, correlation: int, refusal: Refused) -> None:
        """Answer an ask with ``Refused``."""
        self.asks.complete(correlation, REFUSED, wrap(*encode_refusal(self.codec.formats, refusal)))

    def answer_down(self, correlation: int, cell: Cell, exit_: Exit) -> None:
        """Answer an ask with ``Down``, because the instance of ``cell`` ended."""
        path, error = (text.encode(errors="backslashreplace").decode() for text in (cell.path, exit_.error))
        body = self.codec.encode_value((path, exit_.reason, error, False))
        self.asks.complete(correlation, DOWN, body)

    def too_large(self, path: str, frame: Frame, size: int, limit: int) -> None:
        """Handle a frame that exceeds the limit of a connection."""
        correlation, _, _ = read_call(frame[1])
        if correlation:
            message = find_class_name(self.codec.resolve_route(frame[0]).type_name)
            self.asks.complete(correlation, TOO_LARGE, self.codec.encode_value((message, size, limit)))
        self.dead_letters.publish(path, frame, "too large")

    def undecodable(self, cell: Cell, frame: Frame, route: Route, error: Exception) -> None:
        """Handle a frame whose type is unknown here or whose body does not fit its type.

        A ``Turn`` also arrives here, because its decoder raises; it gets a normal reply.
        """
        correlation, _, _ = read_call(frame[1])
        if isinstance(error, TurnReached):
            self.asks.complete(correlation, OK, PLAIN)
            return
        if isinstance(error, MessageNotAccepted):
            text = f"{cell.path} has no case for {route.type_name}{error}"
            if correlation:
                self.refuse(correlation, Refused(UNHANDLED, text))
            elif str(error):
                warn_once("a message is not accepted", (cell.kind, route.type_name), cause=text)
            self.dead_letters.publish(cell.path, frame, UNHANDLED)
            return
        is_known_type = route.decode is not None
        if correlation:
            reason = (
                str(error) if is_known_type else f"the type {route.type_name} is not known here as a Tell or an Ask"
            )
            self.refuse(correlation, Refused("undecodable", reason))
        elif is_known_type:  # Further lines of a pydantic error quote the value, which may be secret.
            cause = str(error).partition("\n")[0]
            warn_once("a message does not fit its annotations", route.type_name, message=route.type_name, cause=cause)
        self.dead_letters.publish(cell.path, frame, "undecodable" if is_known_type else "unknown type")

    def _get_mailbox_capacity(self, path: str) -> int:
        cell = self.cells.get(path)
        return cell.box.capacity if cell is not None else 0

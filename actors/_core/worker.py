"""Runs the handlers of a system. Idle actors have no task.

An actor with messages is *ready*. One callback of the event loop takes the ready actors one by one, and lets each
handle a batch in a *worker*: an eager task with the actor's path as its name, and the instance's context variables.
Most workers end without a suspension. This is the only receive loop of the library, and the only place that catches
exceptions of handlers, to end the instance.
"""

import asyncio
from collections import deque
from collections.abc import Callable
from threading import get_ident
from typing import TYPE_CHECKING, Any, NoReturn

from actors._core.asks import OK
from actors._core.cell import RUNNING, Cell
from actors._core.owned import ELSEWHERE, Later, start_deferred_reply, wait_for_room
from actors._core.slips import describe_hook_error
from actors.call import PLAIN, TickCall, read_call
from actors.codec import Frame, MarkedRoute, MarkReached
from actors.errors import UNHANDLED, MailboxFull, Refused, find_refusal
from actors.exit import CANCELLED, CRASHED, KILLED, Exit
from actors.log import log
from actors.message import type_name

if TYPE_CHECKING:
    from actors._core.runtime import Runtime

BATCH = 64
"""The most messages that an actor handles before the next ready actor gets its turn."""
BUDGET = 1024
"""The number of messages after which the event loop runs other callbacks."""
TURN_SECONDS = 0.01
"""The time after which it does so. An external request may wait a few such turns."""
RELEASE_QUEUE_SECONDS = 1.0
"""An actor frees its empty queue after a batch if it had been idle for longer than this before the batch."""
DIRECT_ASKS = 64
"""How many asks per turn of the event loop may run their receiver immediately. Further asks suspend the asker."""
MAX_DEPTH = 8
"""The maximum nesting of asks that run their receiver immediately. Each level uses some of the thread's stack."""


class Workers:
    """The worker tasks of one system."""

    def __init__(self, system: Runtime) -> None:
        self._system = system
        self._loop = system.loop
        self._monotonic = system.clock.monotonic
        self._ready: deque[Cell] = deque()
        self._suspended: dict[asyncio.Task[None], None] = {}  # The event loop refers to tasks only weakly.
        self._waiters: list[asyncio.Future[None]] = []
        self._wake_pending = False  # ``_wake_up`` is scheduled
        self._stopped = False
        self._before_batches: list[Callable[[], None]] = []
        self._busy_count = 0  # of batches, clean-ups and restarts
        # A test loop varies ``_direct_asks_left``.
        self._choose: Callable[[int], int] = getattr(system.loop, "_choose_step_count", int)
        self._direct_asks_left = 0  # how many more asks may run their receiver immediately in this turn of the loop
        self._depth = 0  # the number of nested asks whose receivers are running now
        self._turn_ends = 0.0
        self._refilling = False  # ``_reset_direct_asks`` is scheduled
        self._asker: asyncio.Task[Any] | None = None  # the first task that asked in this turn

    def __len__(self) -> int:
        return len(self._suspended)

    def schedule(self, cell: Cell) -> None:
        self._ready.append(cell)
        if not self._wake_pending:
            self._wake_soon()

    def call_before_batches(self, function: Callable[[], None]) -> None:
        """Call ``function``, which must not raise, before the next ready actors run."""
        self._before_batches.append(function)
        if not self._wake_pending:
            self._wake_soon()

    def run(self, cell: Cell) -> bool:
        """Schedule ``cell``, for whose reply the calling task is about to wait, and if possible run it at once.

        That saves two turns of the event loop. So that other tasks can run too, this shortcut is limited to a number of
        asks and a time in each turn; after that, askers are suspended. Returns whether the calling task was cancelled
        meanwhile: a task notices its cancellation only when it is suspended.
        """
        if self._ready or get_ident() != self._system.thread:
            self.schedule(cell)
            return False
        task = asyncio.current_task(self._loop) if self._direct_asks_left else None
        if not self._depth and task is not self._asker:
            if self._asker is not None:  # Several tasks ask in this turn, and batches are cheaper.
                self._direct_asks_left = 0
            self._asker = task
        if not self._refilling:
            self._refilling = True
            self._loop.call_soon(self._reset_direct_asks, context=self._system.context)
        if task is None or not self._direct_asks_left or self._depth == MAX_DEPTH:
            self.schedule(cell)
            return False
        self._ready.append(cell)
        self._direct_asks_left -= 1
        self._depth += 1
        try:
            self._run_ready_actors(self._turn_ends)
        finally:
            self._depth -= 1
        if cell.last_active >= self._turn_ends:
            self._direct_asks_left = 0
        return task.cancelling() > 0

    def _reset_direct_asks(self) -> None:
        """Reset the limits on asks that run their receivers at once, for a new turn of the event loop."""
        self._refilling = False
        self._asker = None
        self._direct_asks_left = self._choose(DIRECT_ASKS)
        self._turn_ends = self._monotonic() + TURN_SECONDS

    def idle(self) -> bool:
        """Whether no actor is ready, no handler runs and no instance is being ended or restarted."""
        return not (self._ready or self._busy_count or self._before_batches)

    async def until_idle(self) -> None:
        """Wait until no actor has a message that it could handle now, no handler runs and no restart is in progress."""
        while not self.idle():
            self._waiters.append(waiter := self._loop.create_future())
            await waiter

    def _notify_if_idle(self) -> None:
        if self._waiters and self.idle():
            for waiter in self._waiters:
                if not waiter.done():
                    waiter.set_result(None)
            self._waiters.clear()

    def count_as_repair(self, task: asyncio.Task[None]) -> None:
        """Keep the system from being idle until ``task`` is done."""
        self.repair_begins()
        task.add_done_callback(lambda _: self.repair_pauses())

    def repair_begins(self) -> None:
        """Count a clean-up or restart in progress; meanwhile the system is not idle."""
        self._busy_count += 1

    def repair_pauses(self) -> None:
        """A clean-up or restart is finished, or waits for its back-off."""
        self._busy_count -= 1
        self._notify_if_idle()

    async def stop(self) -> None:
        self._stopped = True
        tasks = [task for task in self._suspended if task is not asyncio.current_task()]
        for task in tasks:
            task.cancel()
        await asyncio.gather(*tasks, return_exceptions=True)

    def _wake_soon(self) -> None:
        if get_ident() != self._system.thread:  # Called in ``asyncio.to_thread``, which inherits the current actor.
            self._loop.call_soon_threadsafe(self._wake_up)
        else:
            self._wake_pending = True
            self._loop.call_soon(self._wake_up)

    def _wake_up(self) -> None:
        self._wake_pending = False
        if self._before_batches:
            functions, self._before_batches = self._before_batches, []
            for function in functions:
                function()
        self._run_ready_actors(self._monotonic() + TURN_SECONDS)

    def _run_ready_actors(self, turn_deadline: float) -> None:
        ready, loop, budget = self._ready, self._loop, BUDGET
        try:
            while ready and not self._stopped:
                cell = ready.popleft()
                if cell.state is not RUNNING or cell.worker is not None:  # The instance that was ready has ended.
                    continue
                budget += cell.handled - 1
                batch = self._run_batch(cell)
                worker = asyncio.Task(batch, loop=loop, name=cell.path, context=cell.variables, eager_start=True)
                budget -= cell.handled
                if not worker.done():
                    self._suspended[worker] = None
                if ready and (budget <= 0 or self._monotonic() >= turn_deadline):
                    break
        finally:
            if ready and not (self._wake_pending or self._stopped):
                self._wake_soon()
        if self._waiters:
            self._notify_if_idle()

    async def _run_batch(self, cell: Cell) -> None:
        task: Any = asyncio.current_task(self._loop)
        cell.worker = task
        self._busy_count += 1
        started_at, idle_since = self._monotonic(), cell.last_active
        try:
            await self._handle_batch(cell)
        except BaseException as error:
            if isinstance(error, KeyboardInterrupt):  # It belongs to the event loop, not to an asker.
                self._loop.call_soon(_raise_error, error)
            if cell.worker is task:
                self._on_handler_failed(cell, cell.frame, error)
        finally:
            self._busy_count -= 1
            if cell.worker is task:  # Otherwise the handler was abandoned and the cell may have another worker.
                if cell.end_batch(started_at, self._monotonic()):
                    self.schedule(cell)
                elif started_at - idle_since > RELEASE_QUEUE_SECONDS:
                    cell.box.release_empty_queue()
            if task in self._suspended:
                del self._suspended[task]
                self._notify_if_idle()

    async def _handle_batch(self, cell: Cell) -> None:
        """Let ``cell`` handle up to ``BATCH`` messages."""
        codec = self._system.codec
        routes = cell.routes
        box = cell.box
        last_envelope: bytes | None = None  # the last envelope, which the next message often has as well
        for _ in range(BATCH):
            if cell.interrupted and not await self._run_signals(cell):
                return
            if box.urgent:
                frame = box.urgent.popleft()
            elif box.normal:
                frame = box.normal.popleft()
            else:
                return
            if box.waiting:
                box.admit_waiting()
            cell.frame = frame
            envelope, call, body = frame
            if envelope is not last_envelope:
                route = routes.get(envelope) or codec.resolve_route_for_receiver(routes, envelope, type(cell.actor))
                last_envelope, decode = envelope, route.decode
            try:
                message = decode(body)  # type: ignore[misc]
            except MarkReached:
                break
            except Exception as error:
                if routes is not cell.routes:  # ``become`` has replaced the handler: begin another batch.
                    box.put_back([frame])
                    return
                self._system.undecodable(cell, frame, route, error)
                continue
            cell.handled += 1
            if call is not PLAIN:
                await self._handle_call(cell, call, frame, message, cell.receive)
                continue
            cell.trace = None
            try:
                result = await cell.receive(message)
                if result is not None and result.__class__ is Later:
                    if result.to is None:
                        start_deferred_reply(cell, result, 0, frame)
                    else:
                        await wait_for_room(cell, result, frame)
            except (Refused, MailboxFull, ExceptionGroup) as error:
                if (refusal := find_refusal(error)) is None:
                    raise
                self._on_message_refused(cell, frame, 0, refusal)
        else:
            return
        assert isinstance(route, MarkedRoute), "only its decoder ends the loop"
        await self._handle_marked_ask(cell, frame, route)

    async def _handle_marked_ask(self, cell: Cell, frame: Frame, route: MarkedRoute) -> None:
        """Handle an ask that has an ID, opens a stream, or carries a posted message."""
        try:
            ask_id, message = route.decode_marked(frame[2])
        except Exception as error:
            self._system.undecodable(cell, frame, route, error)
            return
        cell.handled += 1
        is_relayed = cell.actor is not None and cell.actor._relays_frames
        receive = cell.receive if is_relayed else self._system._build_marked_handler(cell, route.mark, ask_id)
        await self._handle_call(cell, frame[1], frame, message, receive)

    async def _handle_call(
        self, cell: Cell, call: bytes, frame: Frame, message: Any, receive: Callable[[Any], Any]
    ) -> None:
        """Handle a message that has a trace, expects a reply or comes from a timer."""
        system = self._system
        if type(call) is TickCall:
            call.timer._settle()
            if call.timer.cancelled:
                cell.handled -= 1
                return
        correlation, deadline, trace = read_call(call)
        if correlation and (correlation not in system.asks.waiting or deadline <= self._monotonic()):
            system.dead_letters.publish(cell.path, frame, "expired")
            return
        cell.trace = trace
        try:
            if trace is None or system.spans is None:
                result = await receive(message)
            else:
                with system.spans.handling(cell.path, type_name(type(message)), trace) as cell.trace:
                    result = await receive(message)
        except (Refused, MailboxFull, ExceptionGroup) as error:
            if (refusal := find_refusal(error)) is None:
                raise
            self._on_message_refused(cell, frame, correlation, refusal)
            return
        if result.__class__ is Later:
            if result.to is None:
                start_deferred_reply(cell, result, correlation, frame)
            else:
                await wait_for_room(cell, result, frame)
        elif correlation and result is not ELSEWHERE:
            try:
                body = system.codec.reply_encoders[type(message)](result)
            except Exception:  # ``encode_reply`` adds the encoder of a new type, or names the offending field.
                body = system.codec.encode_reply(type(message), result)
            if not system.asks.complete(correlation, OK, body):
                system.dead_letters.publish(cell.path, frame, "late")

    def _on_message_refused(self, cell: Cell, frame: Frame, correlation: int, error: Refused | MailboxFull) -> None:
        """A handler refused its message, or did not catch that another actor's mailbox is full."""
        system = self._system
        if correlation:
            refused = error if isinstance(error, Refused) else Refused("mailbox full", str(error))
            system.refuse(correlation, refused)
            return
        message = system.codec.resolve_route(frame[0]).type_name
        log.warning("refused a tell", actor=cell.path, message=message, refusal=str(error))
        if isinstance(error, Refused) and error.code == UNHANDLED:
            system.dead_letters.publish(cell.path, frame, UNHANDLED)

    async def _run_signals(self, cell: Cell) -> bool:
        """Run pending signals. Returns whether messages may be handled next."""
        cell.frame = None  # A signal cannot be stashed or forwarded.
        while cell.state is RUNNING and cell.signals:
            result = cell.signals.popleft()(cell)
            if result is not None:
                await result
                if cell.idle_timer is not None:
                    cell.idle_timer.touch()
        return cell.clear_interruption()

    def _on_handler_failed(self, cell: Cell, frame: Frame | None, error: BaseException) -> None:
        """End the instance because its handler raised. The asker of the current message, if any, gets ``Down``."""
        if isinstance(error, asyncio.CancelledError):
            exit_ = Exit(KILLED if cell.state is not RUNNING else CANCELLED, "its handler was cancelled")
        else:
            exit_ = Exit(CRASHED, describe_hook_error(error, "receive"))
        if frame is not None:
            correlation, _, _ = read_call(frame[1])
            if correlation:
                is_first_failure = exit_.reason == CRASHED and not (cell.exit and cell.exit.abnormal)
                self._system.answer_down(correlation, cell, exit_ if is_first_failure else cell.exit or exit_)
        cell.end(exit_, error)


def _raise_error(error: BaseException) -> NoReturn:
    raise error

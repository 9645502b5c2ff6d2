"""Workers: the few tasks in which all handlers of a system run. Idle actors have no task.

An actor with messages is *ready*. A worker takes ready actors one by one and lets each handle a batch. A suspended
handler suspends its worker, so a worker that leaves further actors in the ready queue first wakes another worker. This
is the only receive loop of the library, and the only place that catches exceptions of handlers, to end the instance.
"""

import asyncio
from collections import deque
from collections.abc import Callable
from functools import partial
from threading import get_ident
from typing import TYPE_CHECKING, Any

from actors._core.asks import OK
from actors._core.cell import RUNNING, Cell
from actors._core.owned import ELSEWHERE, Later, start_deferred_reply, wait_for_room
from actors._core.slips import describe_hook_error
from actors._core.tasks.parked import ParkedWorker
from actors._core.tasks.support import CAN_SWITCH_TASKS
from actors._core.variables import FINISHED, resume_in_context
from actors.call import PLAIN, TickCall, read_call
from actors.codec import Frame, MarkedRoute, MarkReached
from actors.errors import UNHANDLED, MailboxFull, Refused
from actors.exit import CANCELLED, CRASHED, KILLED, Exit
from actors.log import log
from actors.message import STREAM_MARK, type_name

if TYPE_CHECKING:
    from actors._core.runtime import Runtime

BATCH = 64
"""The most messages that an actor handles before the next ready actor gets its turn."""
BUDGET = 1024
"""The number of messages after which a worker task lets the event loop run other callbacks."""
TURN_SECONDS = 0.01
"""The time after which a worker task yields to the event loop. An external request may wait a few such turns."""
RELEASE_QUEUE_SECONDS = 1.0
"""An actor frees its empty queue after a batch if it had been idle for longer than this before the batch."""
MAX_IDLE_WORKERS = 32
"""The maximum number of idle worker tasks that are kept for the next burst of messages."""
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
        self._parked: list[ParkedWorker] = []
        self._tasks: dict[asyncio.Task[None], None] = {}
        self._waiters: list[asyncio.Future[None]] = []
        self._wake_pending = False  # a worker has been woken or created and has not run yet
        self._stopped = False
        self._repairs = 0
        self._created_count = 0
        self._choose: Callable[[int], int] = getattr(
            system.loop, "_choose_step_count", int
        )  # lets a test loop vary ``_direct_asks_left``
        self._direct_asks_left = (
            0  # how many more asks may run their receiver immediately in this turn of the event loop
        )
        self._depth = 0  # the number of nested asks whose receivers are running now
        self._turn_ends = 0.0
        self._refilling = False  # ``_reset_direct_asks`` is scheduled
        self._asker: asyncio.Task[Any] | None = None  # the first task that asked in this turn

    def __len__(self) -> int:
        return len(self._tasks)

    def schedule(self, cell: Cell) -> None:
        self._ready.append(cell)
        if not self._wake_pending:
            self._wake_worker()

    def run(self, cell: Cell) -> bool:
        """Schedule ``cell``, for whose reply the calling task is about to wait, and let a parked worker run it at once.

        That saves two turns of the event loop. So that other tasks can run too, this shortcut is limited to a number of
        asks and a time in each turn; after that, askers are suspended. Returns whether the calling task was cancelled
        meanwhile: a task notices its cancellation only when it is suspended.
        """
        self._ready.append(cell)
        if self._wake_pending:
            return False
        in_loop_thread = get_ident() == self._system.thread
        task = asyncio.current_task(self._loop) if in_loop_thread and self._direct_asks_left else None
        if in_loop_thread and not self._depth and task is not self._asker:
            if self._asker is not None:
                self._direct_asks_left = (
                    0  # Several tasks ask in this turn: handling their messages in batches is cheaper.
                )
            self._asker = task
        if in_loop_thread and not self._refilling:
            self._refilling = True
            self._loop.call_soon(self._reset_direct_asks, context=self._system.context)
        if (
            in_loop_thread
            and CAN_SWITCH_TASKS
            and self._direct_asks_left
            and self._parked
            and self._depth < MAX_DEPTH
            and not self._parked[-1].done
        ):
            self._direct_asks_left -= 1
            self._depth += 1
            try:
                self._parked.pop().resume_now(task)
            finally:
                self._depth -= 1
            if cell.last_active >= self._turn_ends:
                self._direct_asks_left = 0
            return task is not None and task.cancelling() > 0
        self._wake_worker()
        return False

    def _reset_direct_asks(self) -> None:
        """Reset the limits on asks that run their receivers at once, for a new turn of the event loop."""
        self._refilling = False
        self._asker = None
        self._direct_asks_left = self._choose(DIRECT_ASKS)
        self._turn_ends = self._system.clock.monotonic() + TURN_SECONDS

    def idle(self) -> bool:
        """Whether no actor is ready, no handler runs and no instance is being ended or restarted."""
        return not self._ready and len(self._tasks) == len(self._parked) and not self._repairs

    async def until_idle(self) -> None:
        """Wait until no actor has a message that it could handle now, no handler runs and no restart is in progress."""
        while not self.idle():
            waiter = self._system.loop.create_future()
            self._waiters.append(waiter)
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
        self._repairs += 1

    def repair_pauses(self) -> None:
        """A clean-up or restart is finished, or waits for its back-off."""
        self._repairs -= 1
        self._notify_if_idle()

    async def stop(self) -> None:
        self._stopped = True
        tasks = [task for task in self._tasks if task is not asyncio.current_task()]
        for task in tasks:
            task.cancel()
        await asyncio.gather(*tasks, return_exceptions=True)

    def _wake_worker(self) -> None:
        if get_ident() != self._system.thread:  # Called in ``asyncio.to_thread``, which inherits the current actor.
            self._system.loop.call_soon_threadsafe(self._wake_if_ready)
            return
        self._wake_pending = True
        while self._parked:
            parked = self._parked.pop()
            if not parked.done:
                parked.wake()
                return
        if self._stopped:
            return
        self._created_count += 1
        task = self._system.create_task(self._run_worker(), f"actors worker {self._created_count}")
        self._tasks[task] = None
        task.add_done_callback(self._on_worker_done)

    def _wake_if_ready(self) -> None:
        if self._ready and not self._wake_pending:
            self._wake_worker()

    def _on_worker_done(self, task: asyncio.Task[None]) -> None:
        del self._tasks[task]
        if self._ready and not self._stopped:
            self._wake_worker()
        self._notify_if_idle()

    async def _run_worker(self) -> None:
        ready = self._ready
        task = asyncio.current_task()
        assert task is not None, "workers are tasks"
        monotonic = self._monotonic
        parked = ParkedWorker(self._system.loop)
        while not self._stopped:
            self._wake_pending = False
            handled, turn_deadline = 0, monotonic() + TURN_SECONDS
            while ready:
                cell = ready.popleft()
                if ready and not self._wake_pending:
                    self._wake_worker()
                handled += await self._run_actor_batch(cell, task)
                if handled >= BUDGET or cell.last_active >= turn_deadline:
                    if self._wake_pending:
                        break  # The newly woken worker takes over; two workers would block the loop twice as long.
                    await asyncio.tasks.sleep(0)
                    handled, turn_deadline = 0, monotonic() + TURN_SECONDS
            if len(self._parked) >= MAX_IDLE_WORKERS:
                return
            self._parked.append(parked)
            if self._waiters:
                self._notify_if_idle()
            await parked

    async def _run_actor_batch(self, cell: Cell, task: asyncio.Task[Any]) -> int:
        """Let ``cell`` handle a batch of messages. Returns the number handled, plus one."""
        if cell.state is not RUNNING:  # The instance ended while the actor was in the ready queue.
            return 1
        cell.worker = task
        started_at = self._monotonic()
        idle_since = cell.last_active
        handled_before = cell.handled
        try:
            steps = self._handle_batch(cell).__await__()  # ``run_in_context``, inlined for speed
            awaited = cell.variables.run(next, steps, FINISHED)
            if awaited is not FINISHED:
                await resume_in_context(cell.variables, steps, awaited)
        except BaseException as error:
            if cell.worker is task:
                self._clear_cancellation(cell, task)
                self._on_handler_failed(cell, cell.frame, error)
            if isinstance(error, KeyboardInterrupt) or task.cancelling():
                raise
        finally:
            if cell.worker is task:  # Otherwise the handler was abandoned and the cell may have another worker.
                if cell.cancelled:
                    self._clear_cancellation(cell, task)
                if cell.end_batch(started_at, self._monotonic()):
                    self._ready.append(cell)
                    if not self._wake_pending:
                        self._wake_worker()
                elif started_at - idle_since > RELEASE_QUEUE_SECONDS:
                    cell.box.release_empty_queue()
        return cell.handled - handled_before + 1

    def _clear_cancellation(self, cell: Cell, task: asyncio.Task[Any]) -> None:
        """Clear the cancellation, which was meant for the handler and not for its worker task."""
        if cell.cancelled:
            cell.cancelled = False
            task.uncancel()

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
            except (Refused, MailboxFull) as refused:
                self._on_message_refused(cell, frame, 0, refused)
        else:
            return
        assert isinstance(route, MarkedRoute), "only its decoder ends the loop"
        await self._handle_marked_ask(cell, frame, route)

    async def _handle_marked_ask(self, cell: Cell, frame: Frame, route: MarkedRoute) -> None:
        """Handle an ask that has an ID or opens a stream. Its modules are imported only by programs that need them."""
        try:
            ask_id, message = route.decode_marked(frame[2])
        except Exception as error:
            self._system.undecodable(cell, frame, route, error)
            return
        cell.handled += 1
        if cell.actor is not None and cell.actor._relays_frames:
            receive = cell.receive
        elif route.mark == STREAM_MARK:
            from actors.streamed.producer import receive_streamed

            receive = partial(receive_streamed, cell)
        else:
            from actors.durable.once import receive_once

            receive = partial(receive_once, cell, ask_id)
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
        except (Refused, MailboxFull) as refused:
            self._on_message_refused(cell, frame, correlation, refused)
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

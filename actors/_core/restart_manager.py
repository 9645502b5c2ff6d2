"""Restarts children as their supervision spec demands."""

import asyncio
from collections import deque
from collections.abc import Coroutine
from typing import Any

from actors._core import lifecycle
from actors._core.cell import Cell, State
from actors.errors import KeyRefused, StartFailed, StoreFailed
from actors.exit import CRASHED, INTENSITY, NEW_LEASE, SHUTDOWN, Exit
from actors.log import log
from actors.supervision import Intensity, Keyed, Strategy, one_for_one, select_children_to_restart, should_restart_after

STORE_RETRY_SECONDS = 1.0
"""The delay between the attempts of a restart while a shared store fails."""


class RestartState:
    """The restarts of one child. Created when its first instance ends."""

    __slots__ = ("attempt", "backoff_wait", "history", "task")

    def __init__(self) -> None:
        self.attempt = 0  # consecutive restarts, for the back-off
        self.history: deque[float] = deque()  # the times of the restarts within the restart limit's period
        self.task: asyncio.Task[None] | None = None  # the clean-up and restart in progress
        self.backoff_wait: asyncio.Future[None] | None = None  # completed to end the back-off early


class RestartManager:
    """Holds the children of one actor and restarts them.

    A ``Supervisor`` has one restart limit for all its children and ends when they exceed it. For any other actor the
    limit applies to each child separately, and ``on_child_exit`` reports a child that exceeded it.
    """

    __slots__ = (
        "_cell",
        "_failed",
        "_group_task",
        "_history",
        "_intensity",
        "_restart_states",
        "_shares_limit",
        "_strategy",
        "children",
        "numbers",
        "stops_in_order",
    )

    def __init__(
        self, cell: Cell, strategy: Strategy = one_for_one, intensity: Intensity | None = None, shared: bool = False
    ) -> None:
        self._cell = cell
        self._strategy = strategy
        self._intensity = intensity or Intensity()
        self._shares_limit = shared
        self._history: deque[float] = deque()
        self._restart_states: dict[Cell, RestartState] = {}
        self._failed: dict[Cell, None] = {}
        self._group_task: asyncio.Task[None] | None = None
        self.children: dict[str, Cell] = {}
        self.numbers: dict[str, int] = {}
        """The last number given to a child without a name, by kind."""
        self.stops_in_order = True
        """False if the children are independent of each other, so that they can all stop at the same time."""
        cell.restart_manager = self

    def remove(self, cell: Cell) -> None:
        """Forget a dead child."""
        self._restart_states.pop(cell, None)
        self._failed.pop(cell, None)
        if self.children.get(cell.name) is cell:
            del self.children[cell.name]

    async def stop_children(self) -> None:
        """Stop all children, the youngest first. They stop together if they are independent or time is running out."""
        system = self._cell.system
        stops = []
        for cell in reversed(list(self.children.values())):
            in_order = self.stops_in_order and system.clock.monotonic() < system.ordered_stop_deadline
            if in_order or _stops_at_once(cell) or cell.worker is asyncio.current_task():
                await lifecycle.stop(cell)
            else:
                stops.append(system.create_task(lifecycle.stop(cell), f"{cell.path}: end"))
        if stops:
            await asyncio.wait(stops)

    def on_instance_ended(self, cell: Cell, exit_: Exit) -> None:
        """Handle a child's instance that ended without a stop order."""
        should_restart = should_restart_after(cell.spec.restart, exit_) and not cell.stop_ordered
        cell.notify_watchers(exit_, should_restart)
        restart_state = self._get_restart_state(cell)
        if self._strategy is one_for_one or not should_restart:
            restart_state.task = self._start_repair_task(self._repair_child(cell, exit_, should_restart), cell.path)
            return
        self._failed[cell] = None
        if self._group_task is None:
            self._group_task = restart_state.task = self._start_repair_task(self._repair_group(), self._cell.path)

    async def finish_pending_restart(self, cell: Cell) -> None:
        """Skip the back-off of a restart in progress and wait for the restart. Cancel it after the deadline."""
        restart_state = self._restart_states.get(cell)
        if restart_state is None or restart_state.task is None or restart_state.task is asyncio.current_task():
            return
        if restart_state.backoff_wait is not None and not restart_state.backoff_wait.done():
            restart_state.backoff_wait.set_result(None)
        clock = cell.system.clock
        if not await lifecycle.wait_until_done(
            clock, cell.spec.stop_seconds + lifecycle.CANCEL_GRACE_SECONDS, [restart_state.task]
        ):
            restart_state.task.cancel()
            await lifecycle.wait_until_done(clock, lifecycle.CANCEL_GRACE_SECONDS, [restart_state.task])
        restart_state.task = None

    def _get_restart_state(self, cell: Cell) -> RestartState:
        restart_state = self._restart_states.get(cell)
        if restart_state is None:
            restart_state = self._restart_states[cell] = RestartState()
        return restart_state

    def _clear_restart_task(self, cell: Cell) -> None:
        if cell in self._restart_states:
            self._restart_states[cell].task = None

    def _start_repair_task(self, repair: Coroutine[Any, Any, None], path: str) -> asyncio.Task[None]:
        task = self._cell.system.create_task(repair, f"{path}: repair")
        self._cell.system.workers.count_as_repair(task)
        return task

    async def _repair_child(self, cell: Cell, exit_: Exit, should_restart: bool) -> None:
        """Clean up after the instance, then start the next one or end the actor for good."""
        restart_state = self._get_restart_state(cell)
        await lifecycle.tear_down_instance(cell, exit_)
        while should_restart and not self._should_skip_restart(cell):
            if exit_.error != NEW_LEASE and self._exceeds_limit(restart_state):
                exit_ = self._give_up_on_child(cell, exit_)
                break
            await self._wait_for_backoff([cell])
            if self._should_skip_restart(cell):
                break
            failure = await self._start_next_instance(cell, exit_)
            if failure is None:
                restart_state.task = None
                return
            exit_ = failure
        restart_state.task = None
        lifecycle.mark_dead(cell, Exit(SHUTDOWN) if cell.stop_ordered else exit_)

    def _should_skip_restart(self, cell: Cell) -> bool:
        """Whether to skip the restart because the child was ordered to stop or its parent has ended."""
        return cell.stop_ordered or self._cell.state not in (State.RUNNING, State.STARTING)

    def _exceeds_limit(self, restart_state: RestartState) -> bool:
        """Count one restart. Returns True if it exceeds the limit."""
        now = self._cell.system.clock.monotonic()
        history = self._history if self._shares_limit else restart_state.history
        while history and now - history[0] >= self._intensity.within:
            history.popleft()
        if self._intensity._is_exceeded(history, now):
            return True
        history.append(now)
        return False

    def _give_up_on_child(self, cell: Cell, exit_: Exit) -> Exit:
        intensity = self._intensity
        limit = f"{intensity.restarts} restarts in {intensity.within:g} s, set by intensity"
        error = f"more than {limit}, the last after: {exit_.error}"
        final_exit = Exit(INTENSITY, error)
        log.critical("actor given up", actor=cell.path, error=error)
        if self._shares_limit:
            self._cell.end(final_exit)
        elif self._cell.parent is None:
            cell.system._handle_giving_up(cell, final_exit)
        return final_exit

    async def _wait_for_backoff(self, cells: list[Cell]) -> None:
        """Wait for the back-off of the first cell. An order to stop any of ``cells`` ends the wait early."""
        system, first = self._cell.system, cells[0]
        backoff, restart_state = first.spec.backoff, self._get_restart_state(first)
        if system.clock.monotonic() - first.started >= backoff.reset_seconds:
            restart_state.attempt = 0
        seconds = backoff._compute_delay(restart_state.attempt, system.random)
        restart_state.attempt += 1
        if seconds > 0:
            await self._sleep_unless_stopped(cells, seconds)

    async def _sleep_unless_stopped(self, cells: list[Cell], seconds: float) -> None:
        """Wait for ``seconds``. An order to stop any of ``cells`` ends the wait early."""
        system = self._cell.system
        wait: asyncio.Future[None] = system.loop.create_future()
        restart_states = [self._get_restart_state(cell) for cell in cells if self.children.get(cell.name) is cell]
        for restart_state in restart_states:
            restart_state.backoff_wait = wait
        system.workers.repair_pauses()
        try:
            await lifecycle.wait_until_done(system.clock, seconds, [wait])
        finally:
            system.workers.repair_begins()
        for restart_state in restart_states:
            restart_state.backoff_wait = None

    async def _start_next_instance(self, cell: Cell, exit_: Exit) -> Exit | None:
        """Start the next instance. Returns None, or how the start failed."""
        cell.restarts += 1
        cell.system.restarts += 1
        log.warning("actor restarts", actor=cell.path, reason=exit_.reason, error=exit_.error, count=cell.restarts)
        while True:
            try:
                await lifecycle.start(cell)
            except StartFailed as failure:
                previous, exit_ = exit_, Exit(CRASHED, failure.error)
                cell.fail_restart(exit_)
                waits_for_store = _must_wait_for_store(cell, failure)
                if not waits_for_store or exit_ != previous:
                    log.error("actor did not start", actor=cell.path, error=failure.error, exc_info=failure._exc_info)
                if waits_for_store and not self._should_skip_restart(cell):
                    await self._sleep_unless_stopped([cell], STORE_RETRY_SECONDS)
                if not waits_for_store or self._should_skip_restart(cell):
                    return exit_
            else:
                return None

    async def _repair_group(self) -> None:
        """Restart failed children together with the siblings that their strategy affects, until none is left."""
        try:
            while self._failed:
                failed = list(self._failed)
                self._failed.clear()
                await self._restart_with_siblings(failed)
        finally:
            self._group_task = None

    async def _restart_with_siblings(self, failed: list[Cell]) -> None:
        names = select_children_to_restart(self._strategy, list(self.children), [cell.name for cell in failed])
        cells = [self.children[name] for name in names]
        first = failed[0]
        cause = first.exit or Exit(CRASHED)
        for cell in reversed(cells):
            await self._end_instance_for_restart(cell, cause)
        if cause.error != NEW_LEASE and self._exceeds_limit(self._get_restart_state(first)):
            final_exit = self._give_up_on_child(first, cause)
            for cell in cells:
                self._clear_restart_task(cell)
                cell.give_up(final_exit)
            return
        await self._wait_for_backoff([first, *(cell for cell in cells if cell is not first)])
        for cell in cells:
            if not self._should_skip_restart(cell) and await self._start_next_instance(cell, cause) is not None:
                self._failed[cell] = None
                return
            self._clear_restart_task(cell)

    async def _end_instance_for_restart(self, cell: Cell, cause: Exit) -> None:
        """End the instance of ``cell`` before its restart."""
        if self.children.get(cell.name) is not cell:
            return  # The child was stopped for good while its siblings were being ended.
        exit_ = Exit(SHUTDOWN, f"its sibling ended: {cause.error}")
        if cell.state is State.ENDED and cell.exit is not None:
            exit_ = cell.exit
        elif cell.state is State.RUNNING:
            cell.become_ended()
            cell.notify_watchers(exit_, True)
        self._get_restart_state(cell).task = self._group_task
        await lifecycle.tear_down_instance(cell, exit_)
        self._failed.pop(cell, None)


def _must_wait_for_store(cell: Cell, failure: StartFailed) -> bool:
    """Whether a shared store has failed the start. An outage would otherwise use up the restarts of the actor.

    An actor of a key must not wait here, because the key may move meanwhile. It waits for its claim instead.
    """
    cause = failure.__cause__
    while isinstance(cause, StartFailed):
        cause = cause.__cause__
    if cell.system.placement is None or not isinstance(cause, StoreFailed) or isinstance(cause, KeyRefused):
        return False
    ancestor = cell.parent
    while ancestor is not None and not isinstance(ancestor.spec.factory, Keyed):
        ancestor = ancestor.parent
    return ancestor is None


def _stops_at_once(cell: Cell) -> bool:
    """Whether the stop of ``cell`` has nothing to wait for, and so needs no task."""
    if cell.state is not State.RUNNING or cell.actor is None:
        return False
    return not (cell.worker or cell.tasks or cell.restart_manager or lifecycle.has_unfinished_stop_hook(cell))

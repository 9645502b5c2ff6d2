"""Restarts children as their supervision spec demands."""

from __future__ import annotations

import asyncio
from collections import deque
from collections.abc import Coroutine
from typing import Any

from actors import lifecycle
from actors.cell import Cell, State
from actors.errors import StartFailed
from actors.exit import CRASHED, INTENSITY, SHUTDOWN, Exit
from actors.log import log
from actors.supervision import Intensity, Strategy, affected, one_for_one, restarts_after


class Recovery:
    """The restarts of one child. Created when its first instance ends."""

    __slots__ = ("attempt", "history", "task", "wait")

    def __init__(self) -> None:
        self.attempt = 0  # consecutive restarts, for the back-off
        self.history: deque[float] = deque()  # the times of the restarts within the restart limit's period
        self.task: asyncio.Task[None] | None = None  # the clean-up and restart in progress
        self.wait: asyncio.Future[None] | None = None  # completed to end the back-off early


class Keeper:
    """The children of one actor.

    A ``Supervisor`` has one restart limit for all its children and ends when they exceed it. For any other actor the
    limit applies to each child separately, and ``on_child_exit`` reports a child that exceeded it.
    """

    __slots__ = (
        "_cell",
        "_failed",
        "_group_task",
        "_history",
        "_intensity",
        "_recoveries",
        "_shared",
        "_strategy",
        "children",
        "numbers",
    )

    def __init__(
        self, cell: Cell, strategy: Strategy = one_for_one, intensity: Intensity | None = None, shared: bool = False
    ) -> None:
        self._cell = cell
        self._strategy = strategy
        self._intensity = intensity or Intensity()
        self._shared = shared
        self._history: deque[float] = deque()
        self._recoveries: dict[Cell, Recovery] = {}
        self._failed: dict[Cell, None] = {}
        self._group_task: asyncio.Task[None] | None = None
        self.children: dict[str, Cell] = {}
        self.numbers: dict[str, int] = {}
        """The last number given to a child without a name, by kind."""
        cell.keeper = self

    def remove(self, cell: Cell) -> None:
        """Forget a dead child."""
        self._recoveries.pop(cell, None)
        self._failed.pop(cell, None)
        if self.children.get(cell.name) is cell:
            del self.children[cell.name]

    async def stop_children(self) -> None:
        """Stop all children one after the other, the youngest first."""
        for cell in reversed(list(self.children.values())):
            await lifecycle.stop(cell)

    def ended(self, cell: Cell, exit_: Exit) -> None:
        """Handle a child's instance that ended without a stop order."""
        again = restarts_after(cell.spec.restart, exit_) and not cell.stop_ordered
        cell.notify_watchers(exit_, again)
        recovery = self._recovery(cell)
        if self._strategy is one_for_one or not again:
            recovery.task = self._begin(self._repair_one(cell, exit_, again), cell.path)
            return
        self._failed[cell] = None
        if self._group_task is None:
            self._group_task = recovery.task = self._begin(self._repair_group(), self._cell.path)

    async def end_restart(self, cell: Cell) -> None:
        """Skip the back-off of a restart in progress and wait for the restart. Cancel it after the deadline."""
        recovery = self._recoveries.get(cell)
        if recovery is None or recovery.task is None or recovery.task is asyncio.current_task():
            return
        if recovery.wait is not None and not recovery.wait.done():
            recovery.wait.set_result(None)
        clock = cell.system.clock
        if not await lifecycle.settled(clock, cell.spec.stop_seconds + lifecycle.CANCEL_GRACE_SECONDS, [recovery.task]):
            recovery.task.cancel()
            await lifecycle.settled(clock, lifecycle.CANCEL_GRACE_SECONDS, [recovery.task])
        recovery.task = None

    def _recovery(self, cell: Cell) -> Recovery:
        recovery = self._recoveries.get(cell)
        if recovery is None:
            recovery = self._recoveries[cell] = Recovery()
        return recovery

    def _end_task(self, cell: Cell) -> None:
        if cell in self._recoveries:
            self._recoveries[cell].task = None

    def _begin(self, repair: Coroutine[Any, Any, None], path: str) -> asyncio.Task[None]:
        workers = self._cell.system.workers
        task = self._cell.system.create_task(repair, f"{path}: repair")
        workers.repair_begins()
        task.add_done_callback(lambda _: workers.repair_pauses())
        return task

    async def _repair_one(self, cell: Cell, exit_: Exit, again: bool) -> None:
        """Clean up after the instance, then start the next one or end the actor for good."""
        recovery = self._recovery(cell)
        await lifecycle.dismantle(cell, exit_)
        while again and not self._unwanted(cell):
            if self._exceeds_limit(recovery):
                exit_ = self._give_up(cell, exit_)
                break
            await self._back_off([cell])
            if self._unwanted(cell):
                break
            failure = await self._start_again(cell, exit_)
            if failure is None:
                recovery.task = None
                return
            exit_ = failure
        recovery.task = None
        lifecycle.finish(cell, Exit(SHUTDOWN) if cell.stop_ordered else exit_)

    def _unwanted(self, cell: Cell) -> bool:
        """Whether to skip the restart because the child was ordered to stop or its parent has ended."""
        return cell.stop_ordered or self._cell.state not in (State.RUNNING, State.STARTING)

    def _exceeds_limit(self, recovery: Recovery) -> bool:
        """Count one restart. Returns True if it exceeds the limit."""
        now = self._cell.system.clock.monotonic()
        history = self._history if self._shared else recovery.history
        while history and now - history[0] >= self._intensity.within:
            history.popleft()
        if self._intensity.exceeded(history, now):
            return True
        history.append(now)
        return False

    def _give_up(self, cell: Cell, exit_: Exit) -> Exit:
        intensity = self._intensity
        error = f"more than {intensity.restarts} restarts in {intensity.within:g} s, the last after: {exit_.error}"
        given_up = Exit(INTENSITY, error)
        log.critical("actor given up", actor=cell.path, error=error)
        if self._shared:
            self._cell.end(given_up)
        elif self._cell.parent is None:
            cell.system.gave_up(cell, given_up)
        return given_up

    async def _back_off(self, cells: list[Cell]) -> None:
        """Wait for the back-off of the first cell. An order to stop any of ``cells`` ends the wait early."""
        system, first = self._cell.system, cells[0]
        backoff, recovery = first.spec.backoff, self._recovery(first)
        if system.clock.monotonic() - first.started >= backoff.reset_seconds:
            recovery.attempt = 0
        seconds = backoff.seconds(recovery.attempt, system.random)
        recovery.attempt += 1
        if seconds > 0:
            await self._rest(cells, seconds)

    async def _rest(self, cells: list[Cell], seconds: float) -> None:
        """Wait for ``seconds``. An order to stop any of ``cells`` ends the wait early."""
        system = self._cell.system
        wait: asyncio.Future[None] = system.loop.create_future()
        recoveries = [self._recovery(cell) for cell in cells if self.children.get(cell.name) is cell]
        for recovery in recoveries:
            recovery.wait = wait
        system.workers.repair_pauses()
        try:
            await lifecycle.settled(system.clock, seconds, [wait])
        finally:
            system.workers.repair_begins()
        for recovery in recoveries:
            recovery.wait = None

    async def _start_again(self, cell: Cell, exit_: Exit) -> Exit | None:
        """Start the next instance. Returns None, or how the start failed."""
        cell.restarts += 1
        cell.system.restarts += 1
        log.warning("actor restarts", actor=cell.path, reason=exit_.reason, error=exit_.error, count=cell.restarts)
        try:
            await lifecycle.start(cell)
        except StartFailed as failure:
            exit_ = Exit(CRASHED, failure.error)
            cell.fail_restart(exit_)
            log.error("actor did not start", actor=cell.path, error=failure.error, exc_info=failure.trace)
            return exit_
        return None

    async def _repair_group(self) -> None:
        """Restart failed children together with the siblings that their strategy affects, until none is left."""
        try:
            while self._failed:
                failed = list(self._failed)
                self._failed.clear()
                await self._restart_together(failed)
        finally:
            self._group_task = None

    async def _restart_together(self, failed: list[Cell]) -> None:
        names = affected(self._strategy, list(self.children), [cell.name for cell in failed])
        cells = [self.children[name] for name in names]
        first = failed[0]
        cause = first.exit or Exit(CRASHED)
        for cell in reversed(cells):
            await self._take_down(cell, cause)
        if self._exceeds_limit(self._recovery(first)):
            given_up = self._give_up(first, cause)
            for cell in cells:
                self._end_task(cell)
                cell.give_up(given_up)
            return
        await self._back_off([first, *(cell for cell in cells if cell is not first)])
        for cell in cells:
            if not self._unwanted(cell) and await self._start_again(cell, cause) is not None:
                self._failed[cell] = None
                return
            self._end_task(cell)

    async def _take_down(self, cell: Cell, cause: Exit) -> None:
        """End the instance of ``cell`` before its restart."""
        if self.children.get(cell.name) is not cell:
            return  # The child was stopped for good while its siblings were being ended.
        exit_ = Exit(SHUTDOWN, f"its sibling ended: {cause.error}")
        if cell.state is State.ENDED and cell.exit is not None:
            exit_ = cell.exit
        elif cell.state is State.RUNNING:
            cell.become_ended()
            cell.notify_watchers(exit_, True)
        self._recovery(cell).task = self._group_task
        await lifecycle.dismantle(cell, exit_)
        self._failed.pop(cell, None)

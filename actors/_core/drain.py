"""Waits until actors have finished the work that they were given, so that a stop loses none of it.

The drain polls the actors, because counting their work would slow down every message.
"""

import asyncio
from collections.abc import Awaitable, Callable, Iterator
from typing import TYPE_CHECKING, Any

from actors._core.cell import State
from actors.errors import ActorError

if TYPE_CHECKING:
    from actors._core.cell import Cell
    from actors.clock import Clock

POLL_SECONDS = 0.01


async def drain(
    root: Cell, seconds: float, has_other_work: Callable[[], bool] = lambda: False, *, clock: Clock | None = None
) -> bool:
    """Wait at most ``seconds`` until neither the tree at ``root`` nor ``has_other_work`` reports work.

    Returns False on timeout. Actors on other nodes cannot all be checked at the same instant: they count as finished
    when they had no work in two successive rounds, and have handled nothing in between.
    """
    clock = clock or root.system.clock
    deadline = clock.monotonic() + seconds
    busy_cell: Cell | None = None
    previous_counts: list[int | None] = []
    await asyncio.tasks.sleep(0)  # Lets messages that other threads have sent reach their mailboxes.
    while True:
        if busy_cell is None or not has_work(busy_cell):
            busy_cell = next(filter(has_work, walk_subtree(root)), None)
        if busy_cell is None and not has_other_work():
            counts = await count_handled_remotely(root, max(POLL_SECONDS, deadline - clock.monotonic()))
            if not counts:
                return True
            if (
                counts == previous_counts
                and None not in counts
                and count_handled_if_idle(root) is not None
                and not has_other_work()
            ):
                return True
            previous_counts = counts
        remaining = deadline - clock.monotonic()
        if remaining <= 0:
            return False
        await clock.sleep(max(0.001, min(POLL_SECONDS, remaining)))


def has_work(cell: Cell) -> bool:
    """Whether the actor has messages, handles one, owes a reply, or has something to send.

    Timers, stashed messages and tasks of ``context.task`` do not count: they may never end. The calling task does not
    count either.
    """
    if cell.worker is asyncio.current_task() or cell.state is State.DEAD:
        return False
    if len(cell.box) or cell.worker is not None or cell.pending_replies or cell.state is State.STOPPING:
        return True
    if cell.state is not State.RUNNING:
        return False
    actor: Any = cell.actor
    return bool(cell.signals or (cell.tasks and any(cell.tasks.values())) or actor._has_work())


def has_work_or_timers(cell: Cell) -> bool:
    """Whether the idle stop of a key would lose work of this actor. Unlike a drain, it also waits for timers."""
    if has_work(cell) or any(timer._counts_as_work for timer in cell.timers or ()):
        return True
    actor: Any = cell.actor
    return cell.state is State.RUNNING and bool(actor._keeps_key_active())


def count_handled_if_idle(root: Cell, is_busy: Callable[[Cell], bool] = has_work) -> int | None:
    """The number of messages that ``root`` and the actors below it have handled; None if one of them has work."""
    cells = list(walk_subtree(root))
    return None if any(map(is_busy, cells)) else sum(cell.handled for cell in cells)


def walk_subtree(root: Cell) -> Iterator[Cell]:
    """Yield ``root`` and all actors below it, parents first."""
    yield root
    if root.restart_manager is not None:
        for cell in root.restart_manager.children.values():
            yield from walk_subtree(cell)


def has_placed_actors(root: Cell) -> bool:
    """Whether ``root`` or an actor below it runs on another node."""
    return any(hasattr(cell.actor, "_count_handled_on_node") for cell in walk_subtree(root))


async def count_handled_remotely(root: Cell, seconds: float, *, timers: bool = False) -> list[int | None]:
    """For each actor that was spawned on another node, ask that node for the actor's ``count_handled_if_idle``."""
    queries = [getattr(cell.actor, "_count_handled_on_node", None) for cell in walk_subtree(root)]
    replies = [_await_remote_count(query(seconds, timers)) for query in queries if query is not None]
    return await asyncio.gather(*replies) if replies else []


async def _await_remote_count(query: Awaitable[int | None]) -> int | None:
    try:
        return await query
    except ActorError:  # If the node is lost, the local proxies of its actors end and are not asked again.
        return None

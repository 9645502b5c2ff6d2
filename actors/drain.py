"""Waits until actors have finished the work that they were given, so that a stop loses none of it.

The drain polls the actors, because counting their work would slow down every message.
"""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable, Iterator
from typing import TYPE_CHECKING, Any

from actors.cell import State
from actors.errors import ActorError

if TYPE_CHECKING:
    from actors.cell import Cell

POLL_SECONDS = 0.01


async def drain(top: Cell, seconds: float, goes_on: Callable[[], bool] = lambda: False) -> bool:
    """Wait at most ``seconds`` until ``top`` and the actors below it have no work, and ``goes_on`` returns False.

    Returns False on timeout. Actors on other nodes cannot all be checked at the same instant: they count as finished
    when they had no work in two successive rounds, and have handled nothing in between.
    """
    clock = top.system.clock
    deadline = clock.monotonic() + seconds
    busy: Cell | None = None
    before: list[int | None] = []
    await asyncio.sleep(0)  # Lets messages that other threads have sent reach their mailboxes.
    while True:
        if busy is None or not has_work(busy):
            busy = next(filter(has_work, family(top)), None)
        if busy is None and not goes_on():
            counts = await _handled_elsewhere(top, max(POLL_SECONDS, deadline - clock.monotonic()))
            if not counts:
                return True
            if counts == before and None not in counts and handled_if_idle(top) is not None and not goes_on():
                return True
            before = counts
        left = deadline - clock.monotonic()
        if left <= 0:
            return False
        await clock.sleep(max(0.001, min(POLL_SECONDS, left)))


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


def handled_if_idle(top: Cell) -> int | None:
    """The number of messages that ``top`` and the actors below it have handled; None if one of them has work."""
    cells = list(family(top))
    return None if any(map(has_work, cells)) else sum(cell.handled for cell in cells)


def family(top: Cell) -> Iterator[Cell]:
    """``top`` and all actors below it, parents first."""
    yield top
    if top.keeper is not None:
        for cell in top.keeper.children.values():
            yield from family(cell)


async def _handled_elsewhere(top: Cell, seconds: float) -> list[int | None]:
    """For each actor that was spawned on another node, ask that node for the actor's ``handled_if_idle``."""
    questions = [getattr(cell.actor, "_handled_there", None) for cell in family(top)]
    answers = [_answer(question(seconds)) for question in questions if question is not None]
    return await asyncio.gather(*answers) if answers else []


async def _answer(question: Awaitable[int | None]) -> int | None:
    try:
        return await question
    except ActorError:  # If the node is lost, the local proxies of its actors end and are not asked again.
        return None

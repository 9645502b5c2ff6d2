"""Runs an ``async def plan``, which waits for a system outside the cluster, within a time limit."""

import asyncio
from collections.abc import AsyncGenerator, Awaitable
from contextlib import ExitStack, aclosing

from actors import Clock
from orchestrator.controllers.framework.actions import Action, list_actions

REAL_SECONDS = 1.0
"""A virtual clock stands still for up to this long during a wait, because a socket or a thread answers in real time."""


async def iter_awaited_actions(
    planned: Awaitable[object] | AsyncGenerator[object], source: str, clock: Clock, seconds: float
) -> AsyncGenerator[list[Action]]:
    """The result of a coroutine, or each item of a generator, which continues only when the next item is requested."""
    if not isinstance(planned, AsyncGenerator):
        yield list_actions(await _wait_with_limit(planned, source, clock, seconds), source)
        return
    async with aclosing(planned):
        while (item := await _wait_with_limit(anext(planned, planned), source, clock, seconds)) is not planned:
            yield list_actions([item], source)


async def _wait_with_limit(step: Awaitable[object], source: str, clock: Clock, seconds: float) -> object:
    loop, limit = asyncio.get_running_loop(), asyncio.timeout(None)
    try:
        async with limit:
            with ExitStack() as timers, ExitStack() as pause:
                timers.callback(clock.call_later(seconds, lambda: limit.reschedule(loop.time())).cancel)
                if hasattr(clock, "outside"):
                    pause.enter_context(clock.outside())
                    timers.callback(loop.call_later(REAL_SECONDS, pause.close).cancel)
                return await step
    except TimeoutError as error:
        if limit.expired():
            raise TimeoutError(f"{source} was cancelled after {seconds:g} s (timeout_seconds)") from error
        raise

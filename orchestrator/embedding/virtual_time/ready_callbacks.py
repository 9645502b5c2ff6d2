"""Runs the ready callbacks of an asyncio loop without polling the selector after each iteration.

One instant of virtual time takes some twenty iterations. Polling in each would take a tenth of a cluster's time.
"""

import asyncio
from collections import deque

MAX_ITERATIONS = 64
"""Iterations after which the selector is polled anyway, because other tasks may wait for a socket or a thread."""


def get_ready_queue(loop: asyncio.AbstractEventLoop) -> deque[asyncio.Handle] | None:
    """The queue of ready callbacks, if ``loop`` is one of asyncio's own and not in debug mode; else None."""
    run_once = getattr(asyncio.BaseEventLoop, "_run_once", None)
    is_plain = getattr(type(loop), "_run_once", False) is run_once and hasattr(asyncio.Handle, "_run")
    is_own = is_plain and isinstance(loop, asyncio.SelectorEventLoop)
    return getattr(loop, "_ready", None) if is_own and not loop.get_debug() else None


async def run_ready_callbacks(loop: asyncio.AbstractEventLoop, ready: deque[asyncio.Handle]) -> int:
    """Run the ready callbacks, and those that they make ready, then poll the selector once. Returns the number of
    iterations.

    This happens in a callback, not in a task, because the callbacks run tasks themselves.
    """
    done: asyncio.Future[int] = loop.create_future()
    placeholder = asyncio.Handle(_do_nothing, (), loop)
    placeholder.cancel()

    def drain_queue() -> None:
        before = len(ready)
        iterations = 0
        while ready and iterations < MAX_ITERATIONS and not done.done():
            iterations += 1
            for _ in range(len(ready)):
                handle = ready.popleft()
                if not handle.cancelled():
                    handle._run()
        # The loop will pop as many callbacks as it counted at the start of its iteration, so add placeholders.
        if before:
            ready.extendleft([placeholder] * before)
        if not done.done():
            done.set_result(iterations)

    loop.call_soon(drain_queue)
    return await done


def _do_nothing() -> None:
    """Fills the place of a callback that has already run."""

"""Runs blocking functions in the threads or processes of a bounded pool, so that they do not hold the event loop."""

import asyncio
import importlib
import math
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from enum import Enum
from typing import Any

import anyio

from actors._core.owned import ELSEWHERE, call_when_asker_leaves
from actors.actor import Actor
from actors.encoding.custom_types import Exact
from actors.errors import Refused
from actors.exit import Exit
from actors.message import Ask

WORKERS = 4
"""Default number of threads or processes of a pool."""


class Where(Enum):
    THREAD = "thread"
    """For functions that wait (files, synchronous drivers). A thread cannot be stopped; it ends with its function."""
    PROCESS = "process"
    """For functions that compute. The process of an abandoned job is killed."""


class Run(Ask[Exact], wire_name="actors.blocking.Run"):
    """To a pool: call ``function``, named as ``module:qualified.name``, with ``args``. Created by ``run``."""

    function: str
    args: tuple[Exact, ...] = ()


def run(function: Callable[..., Any], *args: Any) -> Run:
    """The message that requests ``function(*args)``. Raises ``ValueError`` if it cannot be imported by name."""
    name = f"{function.__module__}:{function.__qualname__}"
    if find(name) is not function:
        raise ValueError(f"expected a function of a module, found {name}")
    return Run(name, args)


def find(name: str) -> Callable[..., Any] | None:
    """Import the function named ``module:qualified.name``; None if there is none."""
    module, _, path = name.partition(":")
    try:
        target: Any = importlib.import_module(module)
        for part in path.split("."):
            target = getattr(target, part)
    except ImportError, AttributeError, ValueError:
        return None
    return target if callable(target) else None


class BlockingPool(Actor):
    """Runs at most ``workers`` functions at once. Replies with the result, or refuses with "crashed" if it raises.

    At most ``later`` jobs (an option of the pool's own spec, default 256) can be unfinished; beyond that the pool
    handles no further messages and its mailbox's policy applies. A job whose asker no longer waits is not started, or
    is abandoned if it is already running.
    """

    def __init__(self, workers: int = WORKERS, where: Where = Where.THREAD) -> None:
        if workers < 1:
            raise ValueError(f"expected at least 1 worker, found {workers}")
        self._workers = workers
        self._where = Where(where)

    async def start(self) -> None:
        self._processes = anyio.CapacityLimiter(self._workers)
        self._threads = ThreadPoolExecutor(self._workers, f"{self.context.path} blocking")

    async def receive(self, message: Any) -> Any:
        assert isinstance(message, Run), f"expected a Run, found {type(message).__qualname__}"
        function = find(message.function)
        if function is None:
            raise Refused("not found", f"expected a function, found nothing at {message.function}")
        deadline = self.context.deadline
        seconds = math.inf if deadline is None else deadline - self.context.clock.monotonic()
        scope = anyio.CancelScope(deadline=anyio.current_time() + seconds)
        call_when_asker_leaves(self.context._cell, scope.cancel)
        return self.context.later(self._run_in_worker(function, message.args, scope), message.function)

    async def _run_in_worker(
        self, function: Callable[..., Any], args: tuple[Any, ...], scope: anyio.CancelScope
    ) -> Any:
        with scope:
            if self._where is Where.THREAD:
                return await asyncio.get_running_loop().run_in_executor(self._threads, function, *args)
            from anyio import to_process  # Imported late: it is rarely needed and takes 15 ms.

            return await to_process.run_sync(function, *args, cancellable=True, limiter=self._processes)
        # The ask's time is up, or its asker has left. Without a reply a waiting asker gets its own timeout error.
        return ELSEWHERE

    async def stop(self, exit: Exit) -> None:
        self._threads.shutdown(wait=False, cancel_futures=True)

"""An asyncio event loop with virtual time, without sockets or threads; a seed determines the order of callbacks.

When no callback is ready, the clock jumps to the next timer. Without a timer nothing can ever happen again: this loop
then raises ``Deadlock``, where others would hang.
"""

import asyncio
import math
import random
import threading
from collections.abc import Coroutine
from typing import Any, NoReturn

EPOCH = 1_767_225_600.0
"""Initial wall-clock time of a deterministic loop: 2026-01-01T00:00:00Z."""


class Deadlock(RuntimeError):
    """No callback is ready and no timer is set, but the main coroutine has not ended.

    ``tasks`` are the waiting tasks.
    """

    def __init__(self, tasks: list[str]) -> None:
        super().__init__(tasks)
        self.tasks = tasks

    def __str__(self) -> str:
        return "nothing is ready and no timer is set; waiting: " + (", ".join(self.tasks) or "nobody")


class NotSimulated(RuntimeError):
    """Code requested a thread, socket or process from the deterministic loop. ``what`` is the method it called."""

    def __init__(self, what: str) -> None:
        super().__init__(what)
        self.what = what

    def __str__(self) -> str:
        return f"a deterministic loop has no {self.what}: its timing would show. Use an ordinary event loop."


class _NoSelector:
    """Replaces the I/O selector: instead of blocking it advances virtual time."""

    def __init__(self, loop: DeterministicLoop) -> None:
        self._loop = loop

    def select(self, timeout: float | None) -> list[Any]:
        self._loop._wait(timeout)
        return []

    def close(self) -> None: ...


class DeterministicLoop(asyncio.BaseEventLoop):
    """An event loop in virtual time.

    With ``shuffle``, ``seed`` permutes the ready callbacks; otherwise they run in order.
    """

    def __init__(self, seed: int = 0, *, shuffle: bool = False, epoch: float = EPOCH) -> None:
        self._now = 0.0
        super().__init__()
        self.seed = seed
        self._epoch = epoch
        self._choice = random.Random(seed) if shuffle else None
        self._selector = _NoSelector(self)
        self._has_refused_thread = False

    @property
    def _clock_resolution(self) -> float:
        """The smallest step. With a coarser one timers could fire too early and be set again without end."""
        return math.ulp(self._now)

    @_clock_resolution.setter
    def _clock_resolution(self, seconds: float) -> None: ...

    def time(self) -> float:
        """Virtual seconds since the loop was created."""
        return self._now

    def wall_time(self) -> float:
        """Unix time, based on virtual time."""
        return self._epoch + self._now

    def _wait(self, timeout: float | None) -> None:
        """Where another loop would block for ``timeout`` seconds, advance to the earliest timer."""
        if timeout is None:
            if list_working_anyio_threads() or self._has_refused_thread:
                raise NotSimulated("threads")
            raise Deadlock(self.waiting_tasks())
        if timeout > 0:
            self._advance_to_timer()

    def _advance_to_timer(self) -> None:
        scheduled: list[asyncio.TimerHandle] = self._scheduled  # type: ignore[attr-defined]
        self._now = max(self._now, scheduled[0].when())

    def waiting_tasks(self) -> list[str]:
        """The names of the unfinished tasks."""
        return sorted(task.get_name() for task in asyncio.all_tasks(self))

    @property
    def shuffled(self) -> bool:
        """Whether the seed permutes ready callbacks."""
        return self._choice is not None

    def _choose_step_count(self, most: int) -> int:
        """How many steps without a turn of the loop may follow each other: ``most``, or fewer as the seed decides."""
        return most if self._choice is None else self._choice.choice((0, 1, 2, most))

    def timer_names(self) -> list[str]:
        """The function and remaining time of each pending timer."""
        scheduled: list[asyncio.TimerHandle] = self._scheduled  # type: ignore[attr-defined]
        pending = sorted((handle.when(), handle) for handle in scheduled if not handle.cancelled())
        return [
            f"a timer for {_get_callback_name(handle._callback)} in {when - self._now:g} s"  # type: ignore[attr-defined]
            for when, handle in pending
        ]

    def timers(self) -> int:
        """The number of pending timers."""
        return sum(not handle.cancelled() for handle in self._scheduled)  # type: ignore[attr-defined]

    def _process_events(self, event_list: list[Any]) -> None:
        """Called once in each turn, before the callbacks run."""
        ready = self._ready  # type: ignore[attr-defined]
        if self._choice is not None and len(ready) > 1:
            order = list(ready)
            self._choice.shuffle(order)
            ready.clear()
            ready.extend(order)

    def _write_to_self(self) -> None: ...

    def call_soon_threadsafe(self, *args: Any, **kwargs: Any) -> NoReturn:  # type: ignore[override]
        """Unsupported on a deterministic loop: raises ``NotSimulated``."""
        self._has_refused_thread = True
        raise NotSimulated("call_soon_threadsafe")

    def run_in_executor(self, *args: Any, **kwargs: Any) -> NoReturn:  # type: ignore[override]
        """Unsupported on a deterministic loop: raises ``NotSimulated``."""
        raise NotSimulated("run_in_executor")

    async def getaddrinfo(self, *args: Any, **kwargs: Any) -> NoReturn:
        """Unsupported on a deterministic loop: raises ``NotSimulated``."""
        raise NotSimulated("getaddrinfo")

    async def create_connection(self, *args: Any, **kwargs: Any) -> NoReturn:
        """Unsupported on a deterministic loop: raises ``NotSimulated``."""
        raise NotSimulated("create_connection")

    async def create_server(self, *args: Any, **kwargs: Any) -> NoReturn:
        """Unsupported on a deterministic loop: raises ``NotSimulated``."""
        raise NotSimulated("create_server")

    async def subprocess_exec(self, *args: Any, **kwargs: Any) -> NoReturn:
        """Unsupported on a deterministic loop: raises ``NotSimulated``."""
        raise NotSimulated("subprocess_exec")

    async def subprocess_shell(self, *args: Any, **kwargs: Any) -> NoReturn:
        """Unsupported on a deterministic loop: raises ``NotSimulated``."""
        raise NotSimulated("subprocess_shell")

    def close(self) -> None:
        super().close()
        self._selector.close()


def list_working_anyio_threads() -> list[threading.Thread]:
    """The worker threads of anyio that have a call to run. They use no executor, so a loop does not see them start."""
    workers = (thread for thread in threading.enumerate() if thread.name == "AnyIO worker thread")
    return [thread for thread in workers if getattr(getattr(thread, "queue", None), "unfinished_tasks", 0)]


def _get_callback_name(function: Any) -> str:
    return str(getattr(function, "__qualname__", function))


def run[T](main: Coroutine[Any, Any, T], *, seed: int = 0, shuffle: bool = True) -> T:
    """Run ``main`` on a new deterministic loop. The same seed gives the same run."""
    with asyncio.Runner(loop_factory=lambda: DeterministicLoop(seed, shuffle=shuffle)) as runner:
        return runner.run(main)

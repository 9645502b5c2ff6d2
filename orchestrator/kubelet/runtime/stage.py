"""The controls of a container that a coroutine simulates: logs, readiness, HTTP responses, resource usage."""

from __future__ import annotations

import asyncio
from collections import deque
from collections.abc import Callable

from actors import Clock

MAX_LINES = 10_000
"""The most log lines that are kept per container. The oldest are dropped first."""


class ErrorLine(str):
    """A line of the log that was written to standard error."""

    __slots__ = ()


class Stage:
    """One attempt of a simulated container. Probes, metrics and clients see the attributes that the coroutine sets.

    The stop signal sets ``stopping``. A coroutine that does not return within the grace period is cancelled.
    """

    def __init__(self, clock: Clock, pod: str, name: str, image: str, arguments: tuple[str, ...]) -> None:
        self.clock = clock
        self.pod = pod
        """The pod as ``namespace/name``."""
        self.name = name
        self.image = image
        self.arguments = arguments
        self.env: dict[str, str] = {}
        self.ready = True
        self.healthy = True
        self.cpu_millis = 1.0
        self.memory_bytes = 16 * 1024 * 1024
        self.http: dict[str, tuple[int, str]] = {}
        self.commands: Callable[[list[str]], tuple[int, str]] | None = None
        self.termination_message = ""
        self.stopping = asyncio.Event()
        self.lines: deque[tuple[float, str]] = deque(maxlen=MAX_LINES)

    def log(self, line: str, *, stderr: bool = False) -> None:
        """Append a line to the container's log."""
        self.lines.append((self.clock.time(), ErrorLine(line) if stderr else line))

    async def sleep(self, seconds: float) -> None:
        """Sleep on the cluster's clock, which may be virtual."""
        await self.clock.sleep(seconds)

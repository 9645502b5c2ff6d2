"""The controls of a container that a coroutine simulates: logs, readiness, HTTP responses, resource usage."""

import asyncio
from collections.abc import Callable

from actors import Clock
from orchestrator.kubelet.runtime.simulated_log import SimulatedLog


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
        self._memory_bytes = 16 * 1024 * 1024
        self.check_memory: Callable[[], None] = lambda: None
        """Set by the runtime, which kills the container as soon as it exceeds its limit."""
        self.http: dict[str, tuple[int, str]] = {}
        self.ports: list[int] | None = None
        """The TCP ports on which the container listens. None: any."""
        self.commands: Callable[[list[str]], tuple[int, str] | None] | None = None
        self.termination_message = ""
        self.stopping = asyncio.Event()
        self.output = SimulatedLog()
        self.lines = self.output.lines

    @property
    def memory_bytes(self) -> int:
        return self._memory_bytes

    @memory_bytes.setter
    def memory_bytes(self, used_bytes: int) -> None:
        self._memory_bytes = used_bytes
        self.check_memory()

    def log(self, line: str, *, stderr: bool = False) -> None:
        """Append a line to the container's log."""
        self.output.write(self.clock.time(), line, stderr=stderr)

    async def sleep(self, seconds: float) -> None:
        """Sleep on the cluster's clock, which may be virtual."""
        await self.clock.sleep(seconds)

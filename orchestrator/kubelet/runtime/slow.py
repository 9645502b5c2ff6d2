"""A simulated runtime whose operations take time, so that simulations run the kubelet as it runs on real nodes."""

import asyncio
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager

from actors import Clock
from orchestrator.kubelet.runtime.deadlines import add_deadlines
from orchestrator.kubelet.runtime.runtime import ContainerConfig, FindLogins, RuntimePod, Sandbox, SandboxConfig
from orchestrator.kubelet.runtime.simulated import SimulatedRuntime
from orchestrator.kubelet.runtime.simulated_world import SimulatedWorld

MAX_STARTS = 2
"""How many sandboxes and containers start at once. The limit is low, so that pods queue on small nodes too."""


@add_deadlines
class SlowRuntime(SimulatedRuntime):
    """A simulated runtime that declares ``does_io``, so its kubelet drives each pod in a task.

    Each operation on a pod takes a random time of at most ``latency_seconds``.
    """

    __slots__ = ("_latency_seconds", "starts")

    def __init__(self, world: SimulatedWorld, clock: Clock, latency_seconds: float) -> None:
        super().__init__(world, world.machine, clock)
        self.does_io = True
        self.starts = asyncio.Semaphore(MAX_STARTS)
        self._latency_seconds = latency_seconds

    @asynccontextmanager
    async def round_trip(self) -> AsyncIterator[None]:
        """Delay the request before the block and the response after it.

        A result can therefore be out of date when it arrives, and a kubelet can crash before it learns of an effect.
        """
        await self._clock.sleep(self._world.random.uniform(0.0, self._latency_seconds / 2))
        yield
        await self._clock.sleep(self._world.random.uniform(0.0, self._latency_seconds / 2))

    async def pods(self) -> list[RuntimePod]:
        async with self.round_trip():
            return await super().pods()

    async def observe(self, uid: str) -> RuntimePod | None:
        async with self.round_trip():
            return await super().observe(uid)

    async def create_sandbox(self, config: SandboxConfig) -> Sandbox:
        async with self.round_trip():
            return await super().create_sandbox(config)

    async def stop_sandbox(self, pod_uid: str) -> None:
        async with self.round_trip():
            await super().stop_sandbox(pod_uid)

    async def remove_pod(self, pod_uid: str) -> None:
        async with self.round_trip():
            await super().remove_pod(pod_uid)

    async def ensure_image(self, image: str, policy: str, logins: FindLogins | None = None) -> str:
        async with self.round_trip():
            return await super().ensure_image(image, policy, logins)

    async def create_container(self, pod_uid: str, config: ContainerConfig) -> str:
        async with self.round_trip():
            return await super().create_container(pod_uid, config)

    async def start_container(self, container_id: str) -> None:
        async with self.round_trip():
            await super().start_container(container_id)

    async def stop_container(self, container_id: str) -> None:
        async with self.round_trip():
            await super().stop_container(container_id)

    async def kill_container(self, container_id: str) -> None:
        async with self.round_trip():
            await super().kill_container(container_id)

    async def remove_container(self, container_id: str) -> None:
        async with self.round_trip():
            await super().remove_container(container_id)

"""A simulated node whose runtime operations take time."""

import asyncio
from typing import Any

from orchestrator.client.kinds import NODES, PODS
from orchestrator.kubelet.node.skewed_clock import SkewedClock
from orchestrator.kubelet.node.watchdog import UNUSED_POD_UID
from orchestrator.kubelet.runtime.behaviour import Behaviour, Rule
from orchestrator.kubelet.runtime.errors import RuntimeFailure
from orchestrator.kubelet.runtime.runtime import Notify, PodMetrics, RuntimePod, Sandbox, SandboxConfig
from orchestrator.kubelet.runtime.simulated import SimulatedRuntime
from orchestrator.kubelet.runtime.simulated_world import SimulatedWorld
from tests.kubelet.harness import KubeletHarness
from tests.kubelet.pod_builders import container, manifest

START_SECONDS = 2.0
CRASH = Rule(Behaviour(run_seconds=1.0, exit_code=1), image="crash*")


class SlowRuntime(SimulatedRuntime):
    """Starts one sandbox after the other. While it has a ``problem``, it fails, and sends no notifications."""

    def __init__(self, world: SimulatedWorld) -> None:
        super().__init__(world)
        self.does_io = True
        self.starts = asyncio.Semaphore(1)
        self.problem = ""
        self.created: list[str] = []
        self.observed = 0
        self.tell: Notify

    async def start(self, notify: Notify) -> None:
        self.tell = notify
        await super().start(notify)

    async def recover(self) -> None:
        """As real runtimes do, report every pod when the engine responds again."""
        self.problem = ""
        for pod in await self.pods():
            self.tell(pod.uid)

    async def create_sandbox(self, config: SandboxConfig) -> Sandbox:
        self.created.append(config.name)
        await asyncio.sleep(START_SECONDS)
        return await super().create_sandbox(config)

    async def observe(self, uid: str) -> RuntimePod | None:
        self._check()
        self.observed += uid != UNUSED_POD_UID
        return await super().observe(uid)

    async def pods(self) -> list[RuntimePod]:
        self._check()
        return await super().pods()

    async def collect_stats(self) -> list[PodMetrics]:
        self._check()
        return await super().collect_stats()

    def _check(self) -> None:
        if self.problem:
            raise RuntimeFailure("EngineFailed", self.problem)


class SlowRuntimeHarness(KubeletHarness):
    RUNTIME = SlowRuntime
    kubelet_clock: SkewedClock

    async def create(self, *names: str, image: str = "nginx:1", **fields: Any) -> None:
        for name in names:
            uid = f"{name:0<8}-0000-4000-8000-000000000000"
            await self.client.create(PODS, manifest(container(image=image, **fields), name=name, uid=uid))

    async def restarts(self, name: str) -> int:
        status = (await self.client.get(PODS, name, "default"))["status"]
        assert status["phase"] == "Running"
        count: int = status["containerStatuses"][0]["restartCount"]
        return count

    async def pod(self, name: str) -> RuntimePod:
        return next(runtime_pod for runtime_pod in await self.runtime.pods() if runtime_pod.name == name)

    async def ready(self) -> tuple[str, str]:
        conditions = (await self.client.get(NODES, "node-1"))["status"]["conditions"]
        ready: dict[str, Any] = next(condition for condition in conditions if condition["type"] == "Ready")
        return ready["status"], ready["message"]

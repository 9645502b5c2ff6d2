"""The harness of kubelet tests: one node with a simulated runtime, against the fake API server in virtual time."""

import random
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from typing import Self

from actors import LoopClock
from orchestrator.client.protocol import Identity
from orchestrator.client.recorder import EventRecorder
from orchestrator.kubelet.kubelet import Kubelet
from orchestrator.kubelet.node.heartbeats import HeartbeatScheduler
from orchestrator.kubelet.node.objects import NodeConfig
from orchestrator.kubelet.node.registrations import RegistrationLimiter
from orchestrator.kubelet.probes.prober import SimulatedProber
from orchestrator.kubelet.runtime.behaviour import Behaviours, Rule
from orchestrator.kubelet.runtime.simulated import SimulatedRuntime
from orchestrator.kubelet.runtime.simulated_world import SimulatedWorld
from orchestrator.kubelet.volumes.volume_manager import MinimalVolumeManager
from tests.support.harness import FakeApiHarness


class KubeletHarness(FakeApiHarness):
    """The node ``node-1``, with a runtime of the class ``RUNTIME``. A test or its fixture calls ``start_kubelet``."""

    IDENTITY = Identity("system:node:node-1", ("system:nodes",))
    RUNTIME = SimulatedRuntime

    @classmethod
    @asynccontextmanager
    async def start(cls) -> AsyncIterator[Self]:
        async with super().start() as harness:
            harness.clock = LoopClock()
            yield harness
        harness.world.close()

    async def start_kubelet(
        self, *rules: Rule, config=None, prober=None, volume_manager=None, clock=None, recorder=None
    ) -> None:
        """Start a kubelet whose containers follow ``rules``. The keywords replace arguments of ``Kubelet``."""
        self.world = SimulatedWorld(self.clock, random.Random(1), Behaviours(rules))
        self.runtime = self.RUNTIME(self.world)
        self.kubelet = await self.system.spawn(
            Kubelet,
            self.client,
            config or NodeConfig("node-1"),
            self.runtime,
            prober or SimulatedProber(self.runtime),
            volume_manager or MinimalVolumeManager(),
            recorder or EventRecorder(None),
            RegistrationLimiter(),
            HeartbeatScheduler(self.clock),
            clock,
            name="kubelet",
        )

"""A node whose requests get no answer until their timeout, as behind a cut cable."""

import asyncio
import random

import pytest

from actors import LoopClock, System
from orchestrator.client.client import Client
from orchestrator.client.errors import TransportError
from orchestrator.client.kinds import PODS
from orchestrator.client.mailbox import MailboxTransport
from orchestrator.client.protocol import Identity, Request, Response
from orchestrator.client.recorder import EventRecorder
from orchestrator.kubelet.kubelet import Kubelet
from orchestrator.kubelet.messages import Describe
from orchestrator.kubelet.node.heartbeats import HeartbeatScheduler
from orchestrator.kubelet.node.objects import NodeConfig
from orchestrator.kubelet.node.registrations import RegistrationLimiter
from orchestrator.kubelet.probes.prober import SimulatedProber
from orchestrator.kubelet.runtime.behaviour import Behaviours
from orchestrator.kubelet.runtime.simulated_world import SimulatedWorld
from orchestrator.kubelet.volumes.volume_manager import MinimalVolumeManager
from orchestrator.store.protocol import Refusal
from tests.client.fake import FakeApi
from tests.kubelet.pod_builders import manifest
from tests.kubelet.slow_runtime import SlowRuntime

TIMEOUT_SECONDS = 15.0


class CuttableTransport(MailboxTransport):
    cut = False

    @property
    def may_fall_silent(self) -> bool:
        return True

    async def request(self, request: Request) -> Response:
        if self.cut:
            await asyncio.sleep(TIMEOUT_SECONDS)
            raise TransportError("request", "no answer")
        return await super().request(request)


@pytest.mark.parametrize("registered", [False, True])
async def test_the_kubelet_goes_on_working_and_finds_its_server_again(registered: bool) -> None:
    world = SimulatedWorld(LoopClock(), random.Random(1), Behaviours(()))
    runtime, api = SlowRuntime(world), FakeApi()
    async with System(seed=1) as system:
        transport = CuttableTransport(await system.spawn(lambda: api, name="api"), Identity("system:node:node-1"))
        transport.cut = not registered
        parts = (Client(transport), NodeConfig("node-1"), runtime, SimulatedProber(runtime), MinimalVolumeManager())
        shared = (EventRecorder(None), RegistrationLimiter(), HeartbeatScheduler(LoopClock()))
        kubelet = await system.spawn(lambda: Kubelet(*parts, *shared))
        await asyncio.sleep(1)
        transport.cut = True
        await asyncio.sleep(30)
        api.end_watches(Refusal.COMPACTED)
        for _ in range(60):
            await kubelet.ask(Describe(), 0.1)
            await asyncio.sleep(7)
        transport.cut = False
        await Client(transport).create(PODS, manifest())
        await asyncio.sleep(30)
        assert (await Client(transport).get(PODS, "web", "default"))["status"]["phase"] == "Running"
    world.close()

"""A node that records its Events, and the calls that change something in its runtime."""

import asyncio

import pytest
from msgspec.structs import astuple

from orchestrator.apimachinery.patch import merge_patch
from orchestrator.client.kinds import PODS
from orchestrator.client.recorder import EventRecorder
from orchestrator.kubelet.node.objects import NodeConfig
from orchestrator.kubelet.runtime.behaviour import Behaviour, Rule
from orchestrator.kubelet.runtime.errors import RuntimeFailure
from orchestrator.kubelet.runtime.simulated import SimulatedRuntime
from orchestrator.kubelet.settings import NodeSettings
from orchestrator.kubelet.volumes.volume_manager import MinimalVolumeManager
from tests.kubelet.harness import KubeletHarness
from tests.kubelet.pod_builders import manifest

IMAGES = {
    "once": Behaviour(run_seconds=1),
    "crash": Behaviour(run_seconds=1, exit_code=1),
    "aborts": Behaviour(stop_exit_code=3),
    "slow": Behaviour(start_seconds=3),
    "stubborn": Behaviour(stop_seconds=9999),
    "missing": Behaviour(pull_error="no such image"),
    "sick": Behaviour(healthy_seconds=2.5),
    "no-commands": Behaviour(commands=lambda command: (1, "")),
}
CALLS = {
    "create_sandbox": lambda config: "sandbox",
    "stop_sandbox": lambda uid: "stop sandbox",
    "remove_pod": lambda uid: "remove pod",
    "resize_pod": lambda uid, size: f"resize pod {format_size(size)}",
    "resize_container": lambda id, size: f"resize {id.split('.')[1]} {format_size(size)}",
    "exec": lambda id, command, seconds: command[0],
    **{
        f"{verb}_container": lambda id, verb=verb: f"{verb} {id.partition('.')[2]}"
        for verb in ("start", "stop", "kill", "remove")
    },
}


def format_size(size):
    cpu, _, memory = astuple(size)
    return f"{cpu}m/{memory >> 20}Mi"


class RecordingRuntime(SimulatedRuntime):
    """Calls of the methods in ``refused`` fail without an effect, and those in ``unanswered`` fail after it."""

    def __init__(self, world, does_io=True):
        super().__init__(world)
        self.does_io, self.calls = does_io, []
        self.delays, self.refused, self.unanswered = {}, set(), set()
        for name in (*CALLS, "ensure_image", "observe"):
            setattr(self, name, self._wrap(name, getattr(self, name)))

    def _wrap(self, name, method):
        async def call(*arguments):
            if name in CALLS:
                self.calls.append((self._clock.monotonic(), CALLS[name](*arguments)))
            await asyncio.sleep(self.delays.get(name, 0))
            result = None if name in self.refused else await method(*arguments)
            if name in self.refused | self.unanswered:
                raise RuntimeFailure("EngineFailed", "no")
            return result

        return call


class EventList(EventRecorder):
    def __init__(self):
        super().__init__(None)
        self.records = []

    def event(self, about, type, reason, message, **details):
        self.records.append((about, reason, message))

    def take_reasons(self):
        reasons = " ".join(reason for about, reason, _ in self.records if about.kind == "Pod")
        self.records.clear()
        return reasons


class RecordingVolumes(MinimalVolumeManager):
    """Has the extra methods of a real node's volume manager. A volume in memory holds 5 MiB."""

    claim_usages = local_bytes = manage_volume_directory = remove_secrets = NotImplemented
    is_paused = resume_abandoned_pod = NotImplemented

    def __init__(self):
        self.devices, self.calls = None, []

    async def list_pod_uids(self):
        return []

    open = close = list_pod_uids

    def list_failed_removals(self):
        return []

    async def release(self, pod_uid):
        self.calls.append("release")

    async def resize_memory_volume(self, pod, name, size_bytes):
        self.calls.append(f"resize {name} {size_bytes >> 20}Mi")
        if size_bytes < 5 << 20:
            raise RuntimeFailure("ResizeFailed", "the files do not fit")


class Node(KubeletHarness):
    """A node with four CPUs. The image of a container selects its behaviour in ``IMAGES``."""

    RUNTIME = RecordingRuntime

    async def boot(self, volume_manager=None, ipv6="", **settings):
        self.events = EventList()
        config = NodeConfig("node-1", ipv6=ipv6, settings=NodeSettings(cpu_millis=4000, **settings))
        rules = (Rule(behaviour, image=image) for image, behaviour in IMAGES.items())
        await self.start_kubelet(*rules, config=config, recorder=self.events, volume_manager=volume_manager)

    async def restart_kubelet(self, **changes):
        """Replace the kubelet but not its runtime, and meanwhile change the pod's spec."""
        await self.system.stop_actor(self.kubelet)
        await self.edit(**changes)
        self.RUNTIME = lambda world: self.runtime
        await self.boot()

    async def create(self, *containers, **spec):
        self.uid = (await self.client.create(PODS, manifest(*containers, **spec)))["metadata"]["uid"]

    async def run(self, *containers, **spec):
        """Create a pod, and forget the calls and Events of its first two seconds."""
        await self.create(*containers, **spec)
        await self.watch(2)
        self.events.take_reasons()

    async def edit(self, name="web", **spec):
        await self.client.patch(PODS, name, "default", {"spec": spec})

    async def delete(self, grace=5, **metadata):
        """Begin a graceful deletion, which the fake API server does not offer."""
        metadata |= {"deletionTimestamp": "2026-01-01T00:00:00Z", "deletionGracePeriodSeconds": grace}
        pod = merge_patch.apply(await self.client.get(PODS, "web", "default"), {"metadata": metadata})
        self.fake_api._commit_object("core/pods/default/web", pod)
        self.fake_api._publish_events()

    async def watch(self, seconds):
        """The calls of the next seconds, each after its time."""
        start = self.clock.monotonic()
        await asyncio.sleep(seconds)
        calls, self.runtime.calls = self.runtime.calls, []
        return ", ".join(f"{round(time - start, 1):g} {call}" for time, call in calls)

    async def read_status(self, name="web"):
        return (await self.client.get(PODS, name, "default"))["status"]

    async def read_states(self):
        """The reason for the state of each main container, or "running"."""
        states = (status["state"] for status in (await self.read_status())["containerStatuses"])
        return [details.get("reason", kind) for state in states for kind, details in state.items()]


@pytest.fixture
async def idle_node():
    async with Node.start() as harness:
        yield harness


@pytest.fixture
async def node(idle_node):
    await idle_node.boot()
    return idle_node

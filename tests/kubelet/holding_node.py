"""A node whose runtime can hold or refuse its calls."""

import asyncio
import inspect
from contextlib import asynccontextmanager, suppress

from actors import ActorError
from actors.testing import Probe
from orchestrator.client.kinds import LEASES, NODES, PODS
from orchestrator.client.nodes.sessions import OpenAttach, OpenExec, OpenLog, Output
from orchestrator.client.nodes.usage import NodeStats
from orchestrator.kubelet.messages import Describe
from orchestrator.kubelet.node.objects import LEASE_NAMESPACE
from orchestrator.kubelet.probes.network_prober import NetworkProber
from orchestrator.kubelet.probes.prober import ProbeResult
from orchestrator.kubelet.runtime.behaviour import Behaviour, Rule
from orchestrator.kubelet.runtime.deadlines import add_deadlines
from orchestrator.kubelet.runtime.errors import RuntimeFailure
from orchestrator.kubelet.runtime.runtime import Runtime
from orchestrator.kubelet.runtime.simulated import SimulatedRuntime
from tests.kubelet.harness import KubeletHarness
from tests.kubelet.pod_builders import container, manifest

CALLS = [name for name, _ in inspect.getmembers(Runtime, inspect.iscoroutinefunction) if name not in ("start", "close")]
RULES = (
    Rule(Behaviour(run_seconds=1.0, exit_code=1), image="crash*"),
    Rule(Behaviour(stop_seconds=9999), image="stubborn*"),
    Rule(Behaviour(log_lines=("hello",)), image="*"),
)
TCP_PROBE = {"tcpSocket": {"port": 80}, "periodSeconds": 10}
EXEC_PROBE = {"exec": {"command": ["true"]}, "periodSeconds": 10}


def hold_calls(runtime_class):
    def wrap(name):
        async def call(self, *arguments, **options):
            while self.held in (name, (name, *arguments[:1])):  # noqa: ASYNC110
                await asyncio.sleep(1)
            await asyncio.sleep(0.01)
            self.calls.append((name, *arguments[:1]))
            if self.failing in (name, (name, *arguments[:1])):
                raise RuntimeFailure("EngineFailed", "no")
            return await getattr(SimulatedRuntime, name)(self, *arguments, **options)

        return call

    for name in CALLS:
        setattr(runtime_class, name, wrap(name))
    return runtime_class


@add_deadlines
@hold_calls
class HoldingRuntime(SimulatedRuntime):
    """``held`` and ``failing`` are each the name of a method, or a tuple of the name and the first argument."""

    held = failing = ""

    def __init__(self, world):
        super().__init__(world)
        self.does_io, self.calls = True, []


class CountingProber(NetworkProber):
    """Runs commands through the runtime, and answers the other probes itself."""

    network_probes, healthy = 0, True

    async def _run_network_probe(self, *arguments):
        self.network_probes += 1
        await asyncio.sleep(0.5)
        return ProbeResult(self.healthy)


class Node(KubeletHarness):
    RUNTIME = HoldingRuntime

    async def exec(self, *arguments):
        return await self.runtime.exec(*arguments)

    async def create(self, name, *containers, **spec):
        return (await self.client.create(PODS, manifest(*containers, name=name, **spec)))["metadata"]["uid"]

    async def edit(self, name, change):
        pod = await self.client.get(PODS, name, "default")
        change(pod)
        self.fake_api._commit_object(f"core/pods/default/{name}", pod)
        self.fake_api._publish_events()

    async def begin_deletion(self, name):
        deletion = {"deletionTimestamp": "2026-01-01T00:00:09Z", "deletionGracePeriodSeconds": 2}
        await self.edit(name, lambda pod: pod["metadata"].update(deletion))

    async def status(self, name):
        return (await self.client.get(PODS, name, "default"))["status"]

    async def condition(self, name, kind="Ready"):
        return next(entry for entry in (await self.status(name))["conditions"] if entry["type"] == kind)

    async def node_ready(self):
        conditions = (await self.client.get(NODES, "node-1"))["status"]["conditions"]
        return next((entry["status"], entry["message"]) for entry in conditions if entry["type"] == "Ready")

    async def renew_time(self):
        return (await self.client.get(LEASES, "node-1", LEASE_NAMESPACE))["spec"]["renewTime"]

    async def check_work_continues(self, seconds):
        for _ in range(seconds // 20):
            renewed, probes = await self.renew_time(), self.prober.network_probes
            await self.kubelet.ask(Describe(), 0.1)
            await asyncio.sleep(20)
            assert await self.renew_time() > renewed
            assert self.prober.network_probes > probes
        reader = await Probe.spawn(self.system)
        await self.kubelet.ask(OpenLog(self.steady_uid, "app", reader.ref), 0.1)
        assert (await reader.get(Output)).data == b"hello\n"

    async def send_requests(self):
        """Send the requests that call the runtime, and leave their replies."""
        client = (await Probe.spawn(self.system)).ref
        for request in (
            NodeStats(),
            OpenExec(self.steady_uid, "app", ["true"], client),
            OpenAttach(self.steady_uid, "app", client),
        ):
            with suppress(ActorError):
                await self.kubelet.ask(request, 0.1)


@asynccontextmanager
async def start_node():
    async with Node.start() as harness:
        harness.prober = CountingProber(harness, "127.0.0.1")
        await harness.start_kubelet(*RULES, prober=harness.prober)
        harness.steady_uid = await harness.create(
            "steady", container(readinessProbe=TCP_PROBE, livenessProbe=EXEC_PROBE)
        )
        await asyncio.sleep(5)
        yield harness

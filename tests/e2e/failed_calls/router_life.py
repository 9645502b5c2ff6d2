"""The router of a cluster without root starts beside running pods, gets a policy, and dies, on a real Docker.

The calls are those to the router, and those to the engine for the router and for the routes of the running pods.
"""

import asyncio
import ctypes
import os
import socket
import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager, suppress
from functools import partial

from orchestrator.client.kinds import ENDPOINTSLICES, NETWORKPOLICIES, PODS, SERVICES
from orchestrator.cluster.config import ClusterConfig
from orchestrator.cluster.network.builder import NetworkBuilder
from orchestrator.cluster.network.machine import ClusterNetwork, MachineLayout, NetworkLayout, PodLayout
from orchestrator.cluster.network.service_range import assign_service_range
from orchestrator.cluster.owner_labels import compute_owner_hash
from orchestrator.health import list_lasting_failures
from orchestrator.kubelet.runtime.docker.cleanup import remove_containers
from orchestrator.kubelet.runtime.docker.engine import DockerEngine
from orchestrator.kubelet.runtime.docker.runtime import DockerRuntime
from orchestrator.kubelet.runtime.runtime import SandboxConfig
from tests.e2e.dockerd import start_dockerd
from tests.e2e.failed_calls.engine_calls import connect_through
from tests.e2e.failed_calls.faults import MESSAGE, Injector, Report
from tests.e2e.outages.sandbox import CLONE_NEWNET
from tests.support.contained_exceptions import forbid_contained_exceptions
from tests.support.harness import InformerHarness

STEP_SECONDS, PARALLEL_RUNS, PORT = 90, 4, 5000


def bind_in_namespace(pid):
    with open(f"/proc/{pid}/ns/net") as namespace:
        assert ctypes.CDLL(None).setns(namespace.fileno(), CLONE_NEWNET) == 0
    sockets = [socket.socket(type=socket.SOCK_DGRAM | socket.SOCK_NONBLOCK) for _ in range(2)]
    for port, sock in enumerate(sockets, PORT):
        sock.bind(("", port))
    return sockets


async def find_source(sender, address, receiver):
    """The source with which a datagram arrives; None if it does not."""
    sender.sendto(token := os.urandom(8), address)
    with suppress(TimeoutError):
        async with asyncio.timeout(0.3):
            while (received := await asyncio.get_running_loop().sock_recvfrom(receiver, 8))[0] != token:
                pass
            return received[1][0]
    return None


@contextmanager
def forbid_datagrams(sender, address, receiver):
    """Send a datagram each millisecond, because a router may forward for only a moment of its start."""

    def send():
        while not has_ended.wait(0.001):
            with suppress(BlockingIOError):
                sender.sendto(b"no", address)

    has_ended = threading.Event()
    with ThreadPoolExecutor(1) as thread:
        sending = thread.submit(send)
        try:
            yield
        finally:
            has_ended.set()
    sending.result()
    with suppress(BlockingIOError):
        while True:
            assert receiver.recv(8) != b"no", "a forbidden packet has passed"


class RouterLife(InformerHarness):
    async def create(self, kind, name, labels=None, **fields):
        await self.client.create(kind, {"metadata": {"name": name, "labels": labels or {}}, **fields}, "default")

    async def start_pod(self, runtime, name, cleanup):
        uid = os.urandom(8).hex()
        sandbox = await runtime.create_sandbox(SandboxConfig(uid, "default", name, 0))
        await self.create(PODS, name, {"app": name}, status={"podIP": sandbox.ip})
        with ThreadPoolExecutor(1) as thread:
            sockets = thread.submit(bind_in_namespace, await runtime.network_pid(uid)).result()
        return sandbox.ip, *map(cleanup.enter_context, sockets)

    async def play(self, config, network, runtime, injector, cleanup, dockerd):
        contained = network.contained
        await contained.prepare()
        client_ip, client, second = await self.start_pod(runtime, "client", cleanup)
        server_ip, server, _ = await self.start_pod(runtime, "server", cleanup)
        address, ports = config.service_cidr.replace("0/24", "7"), [{"port": PORT, "protocol": "UDP"}]
        endpoints = [{"addresses": [server_ip], "targetRef": {"kind": "Pod", "name": "server"}}]
        await self.create(
            ENDPOINTSLICES, "app", {"kubernetes.io/service-name": "app"}, ports=ports, endpoints=endpoints
        )
        await self.create(SERVICES, "app", spec={"clusterIP": address, "clusterIPs": [address], "ports": ports})

        async def wait_for_service():
            async with asyncio.timeout(STEP_SECONDS):
                while True:
                    is_served = await find_source(client, (address, PORT), server) == client_ip
                    if is_served and not list_lasting_failures(self.system):
                        return
                    await asyncio.sleep(0.1)

        # Another port of the client, because a datagram to PORT would be a reply.
        reaches_client = partial(find_source, server, (client_ip, PORT + 1), second)
        injector.step = "start"
        await contained.start_container(self.system, network.dns_address)
        builder = NetworkBuilder(config, network, MachineLayout(NetworkLayout(True), PodLayout("docker")))
        await self.system.spawn(builder.create_proxy_factory(self.informers, self.recorder))
        await self.system.spawn(builder.create_enforcer_factory(self.informers, self.recorder))
        await wait_for_service()
        assert await reaches_client()
        injector.step = "policy"
        spec = {"podSelector": {"matchLabels": {"app": "server"}}, "policyTypes": ["Egress"]}
        await self.create(NETWORKPOLICIES, "deny", spec=spec)
        async with asyncio.timeout(STEP_SECONDS):
            while await reaches_client():  # noqa: ASYNC110
                await asyncio.sleep(0.1)
        injector.step = "replace"
        with forbid_datagrams(server, (client_ip, PORT + 1), second):
            await asyncio.to_thread(dockerd, "kill", f"{contained.network.name}-network")
            await wait_for_service()
        assert not self.system.crashes, "an actor has crashed"


def intercept_calls(contained, injector):
    send = contained.router.send_request

    async def send_or_fail(verb, body):
        with injector.intercept(OSError(MESSAGE), "router", verb.decode(), is_write=True):
            return await send(verb, body)

    contained.router.send_request = send_or_fail
    contained.engine.connect = partial(connect_through, contained.engine.connect, injector)


async def run_story(dockerd, engine, folder, number, fault):
    config = ClusterConfig(
        folder / str(number), runtime="docker", service_cidr=f"10.{200 + number // 100}.{number % 100 * 2}.0/24"
    )
    network, owner = ClusterNetwork(assign_service_range(config)), compute_owner_hash(config.data_dir)
    injector, problem = Injector(fault, asyncio.get_running_loop().time), ""
    vars(network.contained.engine).update(vars(engine))  # The runs share the locks that keep Docker from a deadlock.
    intercept_calls(network.contained, injector)
    runtime = DockerRuntime(f"{owner}-node", config.data_dir, engine, network=network.contained.network.name)
    with ExitStack() as cleanup:
        async with RouterLife.start() as life:
            try:
                await life.play(config, network, runtime, injector, cleanup, dockerd)
            except (AssertionError, TimeoutError) as error:
                problem = f"{injector.step}: {error!r}"
            injector.step = ""
    await network.release()
    await runtime.close()
    await remove_containers(engine, owner, config.data_dir)
    return injector, problem


async def sweep_router(dockerd, folder, pattern):
    run = partial(run_story, dockerd, DockerEngine(), folder)
    for number in range(2):  # Only the first run creates images, so later runs could not fail those calls.
        undisturbed, problem = await run(number, None)
        assert not problem, problem
    report = Report(undisturbed.calls, pattern)
    pending = enumerate(report.faults, 2)

    async def run_pending():
        for number, fault in pending:
            injector, problem = await run(number, fault)
            report.record(fault, injector.failed_at is not None, problem)

    await asyncio.gather(*(run_pending() for _ in range(PARALLEL_RUNS)))
    return report


def sweep(story, folder, pattern):
    with start_dockerd(folder, live_restore=False) as dockerd, forbid_contained_exceptions():
        os.environ["DOCKER_HOST"] = dockerd.url
        return asyncio.run(sweep_router(dockerd, folder, pattern))

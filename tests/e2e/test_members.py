"""Three daemons that are one control plane: one of them is killed in the middle of a rollout, and the rollout ends."""

import asyncio
import contextlib
import json
import signal
import subprocess
import sys
import time
from collections.abc import AsyncIterator, Awaitable, Callable, Iterator
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest
from msgspec import structs

from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.errors import StatusError
from orchestrator.cli import members
from orchestrator.client.client import Client
from orchestrator.client.errors import TransportError
from orchestrator.client.https import HttpTransport
from orchestrator.client.kinds import DEPLOYMENTS, LEASES, NODES
from orchestrator.client.kubeconfig import load_kubeconfig
from orchestrator.cluster.config import ClusterConfig, document
from orchestrator.cluster.keys import copy_shared_keys
from orchestrator.daemon import datadir
from tests.support.polling import block_until, wait_until

pytestmark = [pytest.mark.nightly, pytest.mark.e2e, pytest.mark.real_loop]

REPLICAS = 6
START_SECONDS = 60.0
ROLLOUT_SECONDS = 90.0
"""Up to 15 s of this can pass until the controllers' lease expires and another member takes over."""


class MemberProcesses:
    """The three members of a control plane, each a child process of the test."""

    def __init__(self, directory: Path) -> None:
        self.directory = directory
        base = ClusterConfig(data_dir=directory, listen=("127.0.0.1", 0), nodes=0, runtime="simulated")
        self.configs = {config.member: config for config in members.build_member_configs(base, 3)}
        self._processes: dict[int, subprocess.Popen[bytes]] = {}
        for member in self.configs:
            copy_shared_keys(directory, self.folder(member), time.time())
            self.start(member, nodes=0)
        self.wait()

    def folder(self, member: int) -> Path:
        return self.directory / f"member-{member}"

    def start(self, member: int, nodes: int) -> None:
        settings = json.dumps(document(replace(self.configs[member], nodes=nodes)))
        command = [sys.executable, "-m", "orchestrator.daemon", "--settings", settings]
        with (self.folder(member) / "daemon.log").open("ab") as log:
            self._processes[member] = subprocess.Popen(command, stdout=log, stderr=log)

    def wait(self) -> None:
        block_until(
            lambda: all(datadir.read_record(self.folder(member)) for member in self._processes),
            timeout_seconds=START_SECONDS,
            description="the start of all members",
        )

    def end(self, member: int, signal_number: int) -> None:
        process = self._processes.pop(member)
        process.send_signal(signal_number)
        process.wait(60)

    def end_all(self) -> None:
        for member in list(self._processes):
            self.end(member, signal.SIGKILL)


class RetryingClient:
    """Repeats requests until one is answered. The transport chooses the server."""

    def __init__(self, transport: HttpTransport) -> None:
        self._transport = transport
        self._client = Client(transport)
        self._first = transport.access

    @property
    def moved(self) -> bool:
        """Whether the first server did not respond and another was tried."""
        return self._transport.access is not self._first

    async def do[T](self, send_request: Callable[[Client], Awaitable[T]]) -> T:
        deadline = time.monotonic() + 30
        while True:
            try:
                return await send_request(self._client)
            except TransportError:
                pass
            except StatusError as error:
                if error.code < 500:
                    raise
            if time.monotonic() > deadline:
                raise TimeoutError("no server answered for 30 s")
            await asyncio.sleep(0.1)


@pytest.fixture
def together(tmp_path: Path) -> Iterator[MemberProcesses]:
    processes = MemberProcesses(tmp_path / "podium")
    try:
        yield processes
    finally:
        processes.end_all()


@contextlib.asynccontextmanager
async def connect_to_members(cluster: MemberProcesses, first: int) -> AsyncIterator[RetryingClient]:
    """A client whose first server is that of member ``first``."""
    order = [first, *(member for member in cluster.configs if member != first)]
    access, *others = [load_kubeconfig(cluster.folder(member) / "kubeconfig") for member in order]
    transport = HttpTransport(structs.replace(access, others=tuple(other.server for other in others)))
    try:
        yield RetryingClient(transport)
    finally:
        await transport.close()


def deployment(version: str) -> Object:
    return {
        "apiVersion": "apps/v1",
        "kind": "Deployment",
        "metadata": {"name": "web", "namespace": "default"},
        "spec": {
            "replicas": REPLICAS,
            "minReadySeconds": 2,
            "strategy": {"type": "RollingUpdate", "rollingUpdate": {"maxSurge": 1, "maxUnavailable": 0}},
            "selector": {"matchLabels": {"app": "web"}},
            "template": {
                "metadata": {"labels": {"app": "web"}},
                "spec": {"containers": [{"name": "web", "image": f"web:{version}"}]},
            },
        },
    }


async def get_current_status(client: RetryingClient) -> dict[str, Any]:
    stored = await client.do(lambda api: api.get(DEPLOYMENTS, "web", "default"))
    state: dict[str, Any] = stored.get("status") or {}
    return state if state.get("observedGeneration") == stored["metadata"]["generation"] else {}


async def is_rolled_out(client: RetryingClient) -> bool:
    state = await get_current_status(client)
    wanted = {"updatedReplicas": REPLICAS, "readyReplicas": REPLICAS, "replicas": REPLICAS}
    return all(state.get(name) == number for name, number in wanted.items())


async def get_leader_member(client: RetryingClient) -> int:
    lease = await client.do(lambda api: api.get(LEASES, "kube-controller-manager", "kube-system"))
    return int(lease["spec"]["holderIdentity"].removeprefix("podium-") or 0)


async def test_a_control_plane_is_killed_in_the_middle_of_a_rollout(together: MemberProcesses) -> None:
    async with connect_to_members(together, 1) as client:
        victim = await get_leader_member(client)
    for member in together.configs:
        if member != victim:
            together.end(member, signal.SIGTERM)
            together.start(member, nodes=1)
            together.wait()
    async with connect_to_members(together, victim) as client:
        assert await get_leader_member(client) == victim
        nodes = await client.do(lambda api: api.list(NODES))
        assert len(nodes.objects()) == 2
        await client.do(lambda api: api.create(DEPLOYMENTS, deployment("1"), "default"))
        await wait_until(
            lambda: is_rolled_out(client),
            timeout_seconds=ROLLOUT_SECONDS,
            interval_seconds=0.1,
            description="the first rollout",
        )

        await client.do(lambda api: api.apply(DEPLOYMENTS, deployment("2")))

        async def is_half_updated() -> bool:
            updated: int = (await get_current_status(client)).get("updatedReplicas", 0)
            return 2 <= updated < REPLICAS

        await wait_until(
            is_half_updated,
            timeout_seconds=ROLLOUT_SECONDS,
            interval_seconds=0.1,
            description="a part of the second rollout",
        )
        together.end(victim, signal.SIGKILL)
        assert not await is_rolled_out(client)
        assert client.moved, "the first server is gone, and another was asked"
        await wait_until(
            lambda: is_rolled_out(client),
            timeout_seconds=ROLLOUT_SECONDS,
            interval_seconds=0.1,
            description="the rest of the second rollout",
        )
        assert await get_leader_member(client) not in (victim, 0)


async def test_each_member_serves_what_was_written_to_another(together: MemberProcesses) -> None:
    for first in together.configs:
        async with connect_to_members(together, first) as client:
            lease = {"apiVersion": "coordination.k8s.io/v1", "kind": "Lease"}
            manifest = {**lease, "metadata": {"name": f"of-{first}", "namespace": "default"}, "spec": {}}
            await client.do(lambda api, manifest=manifest: api.create(LEASES, manifest, "default"))  # type: ignore[misc]
            assert not client.moved
        for other in together.configs:
            async with connect_to_members(together, other) as client:
                await client.do(lambda api, first=first: api.get(LEASES, f"of-{first}", "default"))  # type: ignore[misc]
                assert not client.moved

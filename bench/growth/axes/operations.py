"""The start and the backup of a daemon with a large store, ``podium why``, and ``Cluster.settle``."""

import asyncio
import os
import signal
import sys
from collections.abc import AsyncIterator
from contextlib import AsyncExitStack, asynccontextmanager
from pathlib import Path
from subprocess import DEVNULL, PIPE
from tempfile import TemporaryDirectory
from typing import Any, NamedTuple, cast

from bench.growth.axis import Measured, register_axis
from bench.growth.clusters import PODS_PER_NODE, build_cluster, is_running, wait_for_count
from bench.growth.objects import (
    Object,
    build_object,
    build_pod,
    build_selector,
    build_service,
    build_template,
    build_workload,
)
from orchestrator.client.client import Client
from orchestrator.client.errors import TransportError
from orchestrator.client.https import HttpTransport
from orchestrator.client.kinds import DEPLOYMENTS, EVENTS, PODS, SERVICES
from orchestrator.client.kubeconfig import load_kubeconfig
from orchestrator.cluster.host.ports import find_free_port
from orchestrator.cluster.identities import ADMIN_IDENTITY
from orchestrator.ui.reasons import build_problems_response

PODIUM = (sys.executable, "-m", "orchestrator.cli.main")
POLL_SECONDS, TIMEOUT_SECONDS = 0.5, 600


class Daemon(NamedTuple):
    pid: int
    client: Client


async def start_command(directory: Path, *arguments: str, output: int) -> asyncio.subprocess.Process:
    environment = {**os.environ, "KUBECONFIG": str(directory / "kubeconfig")}
    return await asyncio.create_subprocess_exec(*PODIUM, *arguments, env=environment, stdout=output, stderr=output)


async def run_command(directory: Path, *arguments: str) -> bytes:
    process = await start_command(directory, *arguments, output=PIPE)
    output, errors = await process.communicate()
    assert process.returncode == 0, errors
    return output


async def is_serving(client: Client) -> bool:
    try:
        await client.get(SERVICES, "kubernetes", "default")
    except TransportError:
        return False
    return True


@asynccontextmanager
async def run_daemon(directory: Path, size: int) -> AsyncIterator[Daemon]:
    kubeconfig = directory / "data" / "kubeconfig"
    kubeconfig.unlink(missing_ok=True)
    options = (f"--nodes={1 + size // PODS_PER_NODE}", f"--listen=127.0.0.1:{find_free_port()}")
    process = await start_command(
        directory, "up", "--runtime=simulated", f"--data-dir={directory}/data", *options, output=DEVNULL
    )
    try:
        async with asyncio.timeout(TIMEOUT_SECONDS), AsyncExitStack() as stack:
            while not kubeconfig.exists():
                assert process.returncode is None, "the daemon has ended"
                await asyncio.sleep(POLL_SECONDS)
            transport = HttpTransport(load_kubeconfig(kubeconfig))
            stack.push_async_callback(transport.close)
            while not await is_serving(Client(transport)):
                assert process.returncode is None, "the daemon has ended"
                await asyncio.sleep(POLL_SECONDS)
            yield Daemon(process.pid, Client(transport))
    finally:
        if process.returncode is None:
            process.send_signal(signal.SIGINT)
        await process.wait()


async def create_applications(client: Client, numbers: range) -> None:
    """Create Deployments with Services, and wait until all Deployments up to the last number are available."""
    for number in numbers:
        await client.create(DEPLOYMENTS, build_workload("Deployment", number), "default")
        await client.create(SERVICES, build_service(number), "default")
    while True:
        await asyncio.sleep(POLL_SECONDS)
        items = (await client.list(DEPLOYMENTS, "default")).items
        if sum(item.decode_status().get("availableReplicas", 0) for item in items) == numbers.stop:
            return


@register_axis("daemon-start", 100, real_time=True)
async def restart_daemon(size: int, measured: Measured) -> None:
    """Applications in the store of a daemon that starts, until a further application is available."""
    with TemporaryDirectory() as directory:
        async with run_daemon(Path(directory), size) as daemon:
            await create_applications(daemon.client, range(size))
        async with AsyncExitStack() as stack:
            with measured():  # The daemon is a descendant of this process.
                daemon = await stack.enter_async_context(run_daemon(Path(directory), size))
                await create_applications(daemon.client, range(size, size + 1))


@register_axis("daemon-backup", 100, real_time=True)
async def back_up_daemon(size: int, measured: Measured) -> None:
    """Applications in a backup of a running daemon. The work of the command counts too."""
    with TemporaryDirectory() as directory:
        archive = Path(directory) / "backup.tar.gz"
        async with run_daemon(Path(directory), size) as daemon:
            await create_applications(daemon.client, range(size))
            with measured():
                await run_command(Path(directory), "backup", "create", f"--data-dir={directory}/data", str(archive))
        assert archive.stat().st_size


@register_axis("daemon-why", 100, real_time=True)
async def explain_daemon(size: int, measured: Measured) -> None:
    """Applications among which ``podium why`` finds and explains a pod that fits no node."""
    with TemporaryDirectory() as directory:
        async with run_daemon(Path(directory), size) as daemon:
            await create_applications(daemon.client, range(size))
            await daemon.client.create(PODS, build_pod(size, nodeSelector={"disk": "tape"}), "default")
            with measured(pid=daemon.pid):
                assert f"pod/app-{size}".encode() in await run_command(Path(directory) / "data", "why")
                assert b"disk=tape" in await run_command(
                    Path(directory) / "data", "why", f"pod/app-{size}", "--history"
                )


def build_chart(number: int) -> list[Object]:
    name, selector = f"app-{number}", build_selector(number)
    target = {"apiVersion": "apps/v1", "kind": "Deployment", "name": name}
    job = {"spec": {"template": {"spec": build_template(number, restartPolicy="Never")["spec"]}}}
    return [
        build_workload("Deployment", number),
        build_service(number),
        build_object("policy/v1", "PodDisruptionBudget", name, spec={"selector": selector, "minAvailable": 0}),
        build_object("networking.k8s.io/v1", "NetworkPolicy", name, spec={"podSelector": selector, "ingress": [{}]}),
        build_object(
            "autoscaling/v2", "HorizontalPodAutoscaler", name, spec={"scaleTargetRef": target, "maxReplicas": 2}
        ),
        build_object("batch/v1", "CronJob", name, spec={"schedule": "@yearly", "jobTemplate": job}),
    ]


@register_axis("survey", 30, traced=("diagnostics",))
async def survey_charts(size: int, measured: Measured) -> None:
    """Applications with a budget, a NetworkPolicy, an autoscaler and a CronJob, in the survey of ``podium why``."""
    async with build_cluster(pods=size) as cluster:
        for number in range(size):
            await cluster.apply(build_chart(number))
        await wait_for_count(cluster, "pods", size, is_running)
        await cluster.advance(60)
        # Warnings that the policies are not enforced would end the survey early, at its limit of entries.
        await cluster.client.delete_collection(EVENTS, "default")
        api, now = cast("Any", cluster.client.transport.server), cluster.system.clock.time()
        with measured():
            survey = await build_problems_response(api, ADMIN_IDENTITY, "default", now=now)
    assert not survey["problems"] + survey["inProgress"], survey


@register_axis("settle", 200, traced=("embedding", "store/mvcc/reading.py"))
async def settle_after_writes(size: int, measured: Measured) -> None:
    """A test that lets its cluster settle after each of its writes."""
    async with build_cluster() as cluster:
        with measured():
            for number in range(size):
                await cluster.apply(build_object("v1", "ConfigMap", f"app-{number}", data={"a": "b"}))
                await cluster.settle(quiet=0.1)
        await wait_for_count(cluster, "configmaps", size, lambda item: "a" in item.get("data", ()))

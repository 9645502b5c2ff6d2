"""Pods on Docker, beside the engine alone: ``python -m bench.containers [--pods 50] [--rounds 5]``.

Podium gets a Deployment through its API. The engine alone gets the requests that create and start copies of the same
containers, with the same settings and mounts, and later stop and remove them. Its sandboxes leave the network one by
one too, because Docker 20.10 can hang otherwise. Needs Debian's ``busybox-static``.
"""

import argparse
import asyncio
import contextlib
import json
import shutil
import statistics
import tempfile
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any, NamedTuple

import aiodocker
from aiodocker.containers import DockerContainer

from bench.store.servers import cpu_seconds
from orchestrator.cli.bench.options import parse_count
from orchestrator.client import kubeconfig
from orchestrator.client.client import Client
from orchestrator.client.https import HttpTransport
from orchestrator.client.kinds import DEPLOYMENTS
from orchestrator.client.protocol import Request, Verb
from orchestrator.kubelet.runtime.docker.engine import MAX_STARTS, DockerEngine, disconnect
from orchestrator.kubelet.runtime.docker.parsing import is_sandbox, network_names
from orchestrator.kubelet.runtime.docker.specification import POD_NAMESPACE, POD_UID
from tests.e2e.daemon import Daemon
from tests.e2e.images import IMAGE, require_docker

COMMAND = ["sh", "-c", "trap 'exit 0' TERM; sleep 86400 & wait"]
NAME = "bench"
NAMESPACE = "default"
IDLE_PODS = 100
IDLE_SECONDS = 60
WAIT_SECONDS = 600

Spec = dict[str, Any]


class PodSample(NamedTuple):
    """The requests that create the containers of one pod, and the networks of its sandbox."""

    sandbox: Spec
    container: Spec
    networks: list[str]


class DeploymentClient:
    """Creates and deletes the Deployment. Each method returns the seconds until it has taken effect."""

    def __init__(self, transport: HttpTransport) -> None:
        self._transport = transport
        self._client = Client(transport)

    async def deploy(self, pods: int) -> float:
        labels = {"app": NAME}
        containers = [{"name": "main", "image": IMAGE, "command": COMMAND}]
        template = {"metadata": {"labels": labels}, "spec": {"containers": containers}}
        spec = {"replicas": pods, "selector": {"matchLabels": labels}, "template": template}
        began = time.monotonic()
        await self._client.create(DEPLOYMENTS, {"metadata": {"name": NAME}, "spec": spec}, NAMESPACE)
        await self._wait_for_event(lambda event: event["object"].get("status", {}).get("readyReplicas") == pods)
        return time.monotonic() - began

    async def delete(self) -> float:
        began = time.monotonic()
        await self._client.delete(DEPLOYMENTS, NAME, NAMESPACE, propagation="Foreground")
        await self._wait_for_event(lambda event: event["type"] == "DELETED")
        return time.monotonic() - began

    async def _wait_for_event(self, is_last: Callable[[Spec], bool]) -> None:
        watch = self._transport.iter_watch_lines(Request(Verb.LIST, DEPLOYMENTS.target(NAMESPACE)))
        async with asyncio.timeout(WAIT_SECONDS), contextlib.aclosing(watch):
            async for lines in watch:
                if any(is_last(json.loads(line)) for line in lines):
                    return
        raise ConnectionError("the watch of Deployments ended")


async def take_sample(podium: DeploymentClient, docker: aiodocker.Docker, folder: Path) -> PodSample:
    """Run one pod and copy its containers' settings. The files that they mount are copied into ``folder``."""
    await podium.deploy(1)
    (pod, *_) = await docker.containers.list(filters=json.dumps({"label": [f"{POD_NAMESPACE}={NAMESPACE}"]}))
    listed = await docker.containers.list(filters=json.dumps({"label": [f"{POD_UID}={pod['Labels'][POD_UID]}"]}))
    inspect_results = [await listed_container.show() for listed_container in listed]
    container, sandbox = sorted(
        inspect_results, key=lambda inspect_result: is_sandbox(inspect_result["Config"]["Labels"])
    )
    host = container["HostConfig"]
    host["Binds"] = [_copy_bind_source(bind, folder / str(number)) for number, bind in enumerate(host["Binds"])]
    await podium.delete()
    return PodSample(
        _build_create_request(sandbox), _build_create_request(container), network_names(sandbox["NetworkSettings"])
    )


def _copy_bind_source(bind: str, copy: Path) -> str:
    source, _, target = bind.partition(":")
    (shutil.copytree if Path(source).is_dir() else shutil.copy)(source, copy)
    return f"{copy}:{target}"


def _build_create_request(inspect_result: Spec) -> Spec:
    """The request that creates a copy of a container. It has no labels, so that the kubelet does not take the copy for
    its own."""
    return {**inspect_result["Config"], "Labels": {}, "Hostname": "", "HostConfig": inspect_result["HostConfig"]}


async def measure_engine_alone(
    engine: DockerEngine, docker: aiodocker.Docker, sample: PodSample, pods: int
) -> tuple[float, float]:
    """Seconds until all containers run, and until they are removed."""
    slots = asyncio.Semaphore(MAX_STARTS)

    async def start() -> tuple[DockerContainer, DockerContainer]:
        async with slots:
            sandbox = await docker.containers.run(sample.sandbox)
            shared = dict.fromkeys(("NetworkMode", "IpcMode"), f"container:{sandbox.id}")
            host = sample.container["HostConfig"] | shared
            return sandbox, await docker.containers.run(sample.container | {"HostConfig": host})

    async def remove(sandbox: DockerContainer, container: DockerContainer) -> None:
        async with slots:
            await container.stop()
            await container.delete(v=True)
            await engine.remove_sandbox(docker, sandbox.id, sample.networks)

    began = time.monotonic()
    pairs = await asyncio.gather(*(start() for _ in range(pods)))
    running = time.monotonic()
    await asyncio.gather(*(remove(*pair) for pair in pairs))
    return running - began, time.monotonic() - running


async def measure_idle_cpu(podium: DeploymentClient, pid: int) -> float:
    """The share of a core that the whole daemon uses while nothing changes."""
    await podium.deploy(IDLE_PODS)
    before = cpu_seconds(pid)
    await asyncio.sleep(IDLE_SECONDS)
    return (cpu_seconds(pid) - before) / IDLE_SECONDS


async def measure(daemon: Daemon, folder: Path, pods: int, rounds: int) -> None:
    async with contextlib.AsyncExitStack() as stack:
        engine = DockerEngine()
        docker = engine.connect()
        stack.push_async_callback(disconnect, docker)
        transport = HttpTransport(kubeconfig.load_kubeconfig(daemon.kubeconfig))
        stack.push_async_callback(transport.close)
        podium = DeploymentClient(transport)
        sample = await take_sample(podium, docker, folder)
        times = [
            (
                await podium.deploy(pods),
                await podium.delete(),
                *await measure_engine_alone(engine, docker, sample, pods),
            )
            for _ in range(rounds)
        ]
        ready, deleted, started, removed = map(statistics.median, zip(*times, strict=True))
        print(f"start:   Podium {ready:.1f} s, engine {started:.1f} s, ratio of rates {started / ready:.2f}")
        print(f"removal: Podium {deleted:.1f} s, engine {removed:.1f} s, ratio of rates {removed / deleted:.2f}")
        print(f"{IDLE_PODS} pods at rest: {await measure_idle_cpu(podium, daemon.record().pid):.1%} of a core")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--pods", type=parse_count, default=50)
    parser.add_argument("--rounds", type=parse_count, default=5)
    options = parser.parse_args()
    require_docker()
    with tempfile.TemporaryDirectory(prefix="podium-bench-") as data, tempfile.TemporaryDirectory() as copies:
        daemon = Daemon(Path(data), "docker", Path("kubectl"))
        daemon.up()
        try:
            asyncio.run(measure(daemon, Path(copies), options.pods, options.rounds))
        finally:
            daemon.down()


if __name__ == "__main__":
    main()

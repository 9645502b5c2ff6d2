"""The measured alternatives. Each function starts its cluster several times, as users do, and returns the times."""

import argparse
import asyncio
import statistics
import time
from collections.abc import Awaitable, Callable
from typing import Any

from orchestrator.daemon.memory.large_pages import resident_bytes

MB = 1024 * 1024
WEB = {
    "apiVersion": "apps/v1",
    "kind": "Deployment",
    "metadata": {"name": "web"},
    "spec": {
        "replicas": 3,
        "selector": {"matchLabels": {"app": "web"}},
        "template": {
            "metadata": {"labels": {"app": "web"}},
            "spec": {"containers": [{"name": "main", "image": "nginx:1"}]},
        },
    },
}
StartCluster = Callable[[], Awaitable[None]]


async def _measure_starts(begun: tuple[float, float], start_once: StartCluster, rounds: int) -> dict[str, Any]:
    """Measure the first start and ``rounds`` later ones. ``start_once`` starts a cluster, awaits a response and stops
    it."""
    await start_once()
    first = (time.perf_counter() - begun[0], time.process_time() - begun[1])
    walls, cpus = [], []
    for _ in range(rounds):
        wall, cpu = time.perf_counter(), time.process_time()
        await start_once()
        walls.append(time.perf_counter() - wall)
        cpus.append(time.process_time() - cpu)
    return {
        "first_seconds": first[0],
        "first_cpu_seconds": first[1],
        "next_seconds": statistics.median(walls),
        "next_cpu_seconds": statistics.median(cpus),
        "rounds": rounds,
        "memory_mb": resident_bytes() / MB,
    }


def measure_in_process(options: argparse.Namespace) -> dict[str, Any]:
    begun = (time.perf_counter(), time.process_time())
    from orchestrator import Cluster

    async def start_once() -> None:
        async with Cluster(nodes=3, clock="virtual") as cluster:
            await cluster.list("nodes")

    async def run() -> dict[str, Any]:
        record = await _measure_starts(begun, start_once, options.rounds)
        async with Cluster(nodes=3, clock="virtual") as cluster:
            await cluster.apply(WEB)
            await cluster.wait("deployment/web", "Available")
            return {**record, "memory_mb": resident_bytes() / MB}

    return asyncio.run(run())


def measure_over_https(options: argparse.Namespace) -> dict[str, Any]:
    begun = (time.perf_counter(), time.process_time())
    import aiohttp

    from orchestrator import Cluster

    async def check_ready(url: str) -> None:
        async with aiohttp.ClientSession() as session, session.get(url, ssl=False) as response:
            assert response.status == 200, f"expected an answer of /readyz, found {response.status}"

    async def start_once() -> None:
        async with Cluster(nodes=3, serve=True) as cluster:
            assert cluster.config.listen is not None, "it is served"
            await check_ready(f"https://127.0.0.1:{cluster.config.listen[1]}/readyz")

    async def run() -> dict[str, Any]:
        record = await _measure_starts(begun, start_once, options.rounds)
        async with Cluster(nodes=3, serve=True) as cluster:
            await cluster.apply(WEB)
            await cluster.wait("deployment/web", "Available")
            return {**record, "memory_mb": resident_bytes() / MB}

    return asyncio.run(run())


def measure_kmock(options: argparse.Namespace) -> dict[str, Any]:
    begun = (time.perf_counter(), time.process_time())
    import aiohttp
    from kmock import KubernetesEmulator, Server, resource

    async def start_once() -> None:
        async with KubernetesEmulator() as emulator, Server(emulator) as server:
            resources: Any = emulator.resources
            resources[resource("v1", "nodes")] = {"namespaced": False, "kind": "Node"}
            async with aiohttp.ClientSession() as session, session.get(f"{server.url}/api/v1/nodes") as response:
                assert response.status == 200, f"expected a list of nodes, found {response.status}"

    return asyncio.run(_measure_starts(begun, start_once, options.rounds))


def measure_envtest(options: argparse.Namespace) -> dict[str, Any]:
    from bench.embedding.envtest import measure

    return measure(options.apiserver, options.etcd, max(options.rounds // 5, 1))


CONTESTANTS: dict[str, Callable[[argparse.Namespace], dict[str, Any]]] = {
    "podium in process": measure_in_process,
    "podium over HTTPS": measure_over_https,
    "kmock": measure_kmock,
    "etcd and kube-apiserver": measure_envtest,
}

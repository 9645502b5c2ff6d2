"""Pods on Docker, beside the engine alone: ``python -m bench.containers [--pods 50] [--rounds 3]``.

The engine alone gets the requests that create and start the same containers, and later stop and remove them. Its
sandboxes leave the network one by one too, because Docker 20.10 can hang otherwise. Needs Debian's ``busybox-static``.
"""

from __future__ import annotations

import argparse
import asyncio
import json
import statistics
import tempfile
import time
from pathlib import Path

from aiodocker.containers import DockerContainer

from bench.store.servers import cpu_seconds
from orchestrator.kubelet.runtime.docker.engine import MAX_STARTS, Engine, disconnect
from orchestrator.kubelet.runtime.docker.pause import IMAGE as PAUSE
from tests.e2e.daemon import Daemon
from tests.e2e.images import IMAGE, require_docker

COMMAND = ["sh", "-c", "trap 'exit 0' TERM; sleep 86400 & wait"]
IDLE_PODS = 100
IDLE_SECONDS = 60
WAIT_SECONDS = 600


async def engine_alone(pods: int) -> tuple[float, float]:
    """Seconds until all containers run, and until they are removed."""
    engine, slots = Engine(), asyncio.Semaphore(MAX_STARTS)
    docker = engine.connect()

    async def start() -> tuple[DockerContainer, DockerContainer]:
        async with slots:
            sandbox = await docker.containers.run({"Image": PAUSE, "HostConfig": {"IpcMode": "shareable"}})
            shared = dict.fromkeys(("NetworkMode", "IpcMode"), f"container:{sandbox.id}")
            return sandbox, await docker.containers.run({"Image": IMAGE, "Cmd": COMMAND, "HostConfig": shared})

    async def remove(sandbox: DockerContainer, container: DockerContainer) -> None:
        async with slots:
            await container.stop()
            await container.delete(v=True)
            await engine.remove_sandbox(docker, sandbox.id, ["bridge"])

    try:
        began = time.monotonic()
        pairs = await asyncio.gather(*(start() for _ in range(pods)))
        running = time.monotonic()
        await asyncio.gather(*(remove(*pair) for pair in pairs))
        return running - began, time.monotonic() - running
    finally:
        await disconnect(docker)


def deploy(daemon: Daemon, pods: int) -> None:
    labels = {"app": "bench"}
    containers = [{"name": "main", "image": IMAGE, "command": COMMAND}]
    template = {"metadata": {"labels": labels}, "spec": {"containers": containers}}
    spec = {"replicas": pods, "selector": {"matchLabels": labels}, "template": template}
    manifest = {"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": "bench"}, "spec": spec}
    path = daemon.data_dir / "bench.json"
    path.write_text(json.dumps(manifest))
    daemon.podium("apply", "-f", str(path))
    daemon.podium("rollout", "status", "deployment/bench", timeout=WAIT_SECONDS)


def by_podium(daemon: Daemon, pods: int) -> tuple[float, float]:
    """Seconds until all pods are Ready, and until they are gone."""
    began = time.monotonic()
    deploy(daemon, pods)
    ready = time.monotonic()
    daemon.podium("delete", "deployment/bench", "--cascade=foreground", timeout=WAIT_SECONDS)
    return ready - began, time.monotonic() - ready


def idle_share(daemon: Daemon) -> float:
    """The share of a core that the whole daemon uses while nothing changes."""
    deploy(daemon, IDLE_PODS)
    before = cpu_seconds(daemon.record().pid)
    time.sleep(IDLE_SECONDS)
    return (cpu_seconds(daemon.record().pid) - before) / IDLE_SECONDS


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--pods", type=int, default=50)
    parser.add_argument("--rounds", type=int, default=3)
    options = parser.parse_args()
    require_docker()
    with tempfile.TemporaryDirectory(prefix="podium-bench-") as folder:
        daemon = Daemon(Path(folder), "docker", Path("kubectl"))
        daemon.up()
        try:
            rounds = [
                (*by_podium(daemon, options.pods), *asyncio.run(engine_alone(options.pods)))
                for _ in range(options.rounds)
            ]
            ready, gone, started, removed = map(statistics.median, zip(*rounds, strict=True))
            print(f"start:   Podium {ready:.1f} s, engine {started:.1f} s, ratio of rates {started / ready:.2f}")
            print(f"removal: Podium {gone:.1f} s, engine {removed:.1f} s, ratio of rates {removed / gone:.2f}")
            print(f"{IDLE_PODS} pods at rest: {idle_share(daemon):.1%} of a core")
        finally:
            daemon.down()


if __name__ == "__main__":
    main()

"""CPU and memory usage of a node and its pods, for ``metrics.k8s.io`` and the kubelet's API."""

from __future__ import annotations

import asyncio
from pathlib import Path
from typing import Protocol, runtime_checkable

import msgspec

from orchestrator.client.node_usage import ContainerUsage, MachineUsage, NodeStats, NodeUsage, PodUsage, Traffic
from orchestrator.kubelet.dialing import Networks
from orchestrator.kubelet.runtime.errors import RuntimeFailure
from orchestrator.kubelet.runtime.runtime import PodFigures, Runtime


@runtime_checkable
class Machines(Protocol):
    """A runtime that can measure the machine of its node."""

    async def machine_usage(self) -> MachineUsage | None:
        """The usage of the machine; None if it is not the machine on which this process runs."""


async def pod_usages(runtime: Runtime, uid: str = "") -> list[PodUsage]:
    """The usage of all pods, or only of the one with ``uid``. Pods that have ended are left out, and all of them while
    the runtime does not answer."""
    try:
        figures = [one for one in await runtime.figures() if one.containers and uid in ("", one.uid)]
        names = {pod.uid: (pod.namespace, pod.name) for pod in await runtime.pods()} if figures else {}
    except RuntimeFailure:
        return []
    return [_usage(one, *names[one.uid]) for one in figures if one.uid in names]


def _usage(figures: PodFigures, namespace: str, name: str) -> PodUsage:
    containers = [
        ContainerUsage(one.name, one.cpu_nanoseconds, one.memory_bytes, one.started_at, one.details)
        for one in figures.containers
    ]
    return PodUsage(namespace, name, figures.uid, containers)


async def node_usage(runtime: Runtime, node: str, now: float, asked: NodeStats) -> NodeUsage:
    pods = await pod_usages(runtime)
    if asked.traffic and isinstance(runtime, Networks):
        pods = await asyncio.gather(*(_with_traffic(runtime, pod) for pod in pods))
    containers = [one for pod in pods for one in pod.containers]
    cpu = sum(one.cpu_nanoseconds for one in containers)
    whole = await runtime.machine_usage() if asked.machine and isinstance(runtime, Machines) else None
    return NodeUsage(node, now, cpu, sum(one.memory_bytes for one in containers), pods, whole)


async def _with_traffic(runtime: Networks, pod: PodUsage) -> PodUsage:
    try:
        pid = await runtime.network_pid(pod.uid)
    except RuntimeFailure:
        return pod  # The pod has just ended.
    return pod if pid is None else msgspec.structs.replace(pod, traffic=await asyncio.to_thread(read_traffic, pid))


def read_traffic(pid: int) -> tuple[Traffic, ...]:
    """The interfaces of the network of a process, but for loopback. Empty if that is the network of this machine."""
    try:
        if Path(f"/proc/{pid}/ns/net").readlink() == Path("/proc/self/ns/net").readlink():
            return ()
        lines = Path(f"/proc/{pid}/net/dev").read_text().splitlines()
    except OSError:
        return ()
    rows = {name.strip(): rest.split() for name, _, rest in (line.partition(":") for line in lines) if rest}
    return tuple(_traffic(name, [int(word) for word in row]) for name, row in rows.items() if name != "lo")


def _traffic(name: str, row: list[int]) -> Traffic:
    """Parse an interface's row of counters: eight for received traffic, then eight for sent traffic."""
    return Traffic(name, *row[:4], *row[8:12])

"""CPU and memory usage of a node and its pods, for ``metrics.k8s.io`` and the kubelet's API."""

import asyncio
from pathlib import Path
from typing import Protocol, runtime_checkable

from msgspec.structs import replace

from orchestrator.client.nodes.usage import ContainerUsage, InterfaceStats, MachineUsage, NodeStats, NodeUsage, PodUsage
from orchestrator.kubelet.metrics.registry import collect_samples
from orchestrator.kubelet.node.disk_traffic import read_disk_traffic
from orchestrator.kubelet.runtime.errors import RuntimeFailure
from orchestrator.kubelet.runtime.runtime import PodMetrics, RunState, Runtime
from orchestrator.kubelet.streaming.dialing import NetworkNamespaceRuntime


@runtime_checkable
class MachineUsageRuntime(Protocol):
    """A runtime that can measure the machine of its node."""

    async def machine_usage(self) -> MachineUsage | None:
        """The usage of the machine; None if it is not the machine on which this process runs."""


async def collect_pod_usages(runtime: Runtime, uid: str = "") -> list[PodUsage]:
    """The usage of all pods, or only of the one with ``uid``. Pods that have ended are left out, and all of them while
    the runtime does not answer."""
    try:
        stats = [
            pod_stats
            for pod_stats in await runtime.collect_stats()
            if pod_stats.containers and uid in ("", pod_stats.uid)
        ]
        names = {pod.uid: (pod.namespace, pod.name) for pod in await runtime.pods()} if stats else {}
    except RuntimeFailure:
        return []
    return [_to_pod_usage(pod_stats, *names[pod_stats.uid]) for pod_stats in stats if pod_stats.uid in names]


def _to_pod_usage(stats: PodMetrics, namespace: str, name: str) -> PodUsage:
    containers = [
        ContainerUsage(
            container.name, container.cpu_nanoseconds, container.memory_bytes, container.started_at, container.details
        )
        for container in stats.containers
    ]
    return PodUsage(namespace, name, stats.uid, containers)


async def collect_node_usage(runtime: Runtime, node: str, now: float, request: NodeStats) -> NodeUsage:
    pods = await collect_pod_usages(runtime)
    if request.traffic and isinstance(runtime, NetworkNamespaceRuntime):
        pods = await asyncio.gather(*(_add_network_traffic(runtime, pod) for pod in pods))
        pods = await _add_disk_traffic(runtime, pods)
    containers = [container for pod in pods for container in pod.containers]
    cpu = sum(container.cpu_nanoseconds for container in containers)
    machine = await runtime.machine_usage() if request.machine and isinstance(runtime, MachineUsageRuntime) else None
    memory = sum(container.memory_bytes for container in containers)
    return NodeUsage(node, now, cpu, memory, pods, machine, samples=collect_samples() if request.samples else ())


async def _add_disk_traffic(runtime: Runtime, pods: list[PodUsage]) -> list[PodUsage]:
    try:
        containers = {
            container.id: (pod.uid, container.name)
            for pod in await runtime.pods()
            for container in pod.containers
            if container.state is RunState.RUNNING
        }
    except RuntimeFailure:
        return pods
    by_id = await asyncio.to_thread(read_disk_traffic, containers)
    disks = {containers[container_id]: traffic for container_id, traffic in by_id.items()}

    def add_disks(pod: PodUsage) -> list[ContainerUsage]:
        return [replace(usage, disks=disks.get((pod.uid, usage.name), ())) for usage in pod.containers]

    return [replace(pod, containers=add_disks(pod)) for pod in pods]


async def _add_network_traffic(runtime: NetworkNamespaceRuntime, pod: PodUsage) -> PodUsage:
    try:
        pid = await runtime.network_pid(pod.uid)
    except RuntimeFailure:
        return pod  # The pod has just ended.
    return pod if pid is None else replace(pod, traffic=await asyncio.to_thread(read_traffic, pid))


def read_traffic(pid: int) -> tuple[InterfaceStats, ...]:
    """The interfaces of the network of a process, but for loopback. Empty if that is the network of this machine."""
    try:
        if Path(f"/proc/{pid}/ns/net").readlink() == Path("/proc/self/ns/net").readlink():
            return ()
        lines = Path(f"/proc/{pid}/net/dev").read_text().splitlines()
    except OSError:
        return ()
    rows = {name.strip(): rest.split() for name, _, rest in (line.partition(":") for line in lines) if rest}
    return tuple(
        _parse_traffic_row(name, [int(counter) for counter in row]) for name, row in rows.items() if name != "lo"
    )


def _parse_traffic_row(name: str, row: list[int]) -> InterfaceStats:
    """Parse an interface's row of counters: eight for received traffic, then eight for sent traffic."""
    return InterfaceStats(name, *row[:4], *row[8:12])

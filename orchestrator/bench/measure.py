"""Runs the cluster of a measurement and records what each phase costs: CPU time by component, memory, log bytes.

The cluster is configured as the daemon's: a log on disk with fsync, HTTPS, RBAC, admission, all controllers, the
scheduler and events. Its client is another process (``client_process``).
"""

import os
import signal
import time
from collections import Counter
from contextlib import suppress
from dataclasses import asdict, dataclass, field
from pathlib import Path
from typing import Any

import msgspec

from orchestrator.apimachinery.encoded import Object
from orchestrator.bench.cell import BenchmarkCell
from orchestrator.bench.child_process import ChildProcess
from orchestrator.bench.cpu_profile import CpuProfiler
from orchestrator.bench.failure import BenchmarkError
from orchestrator.bench.memory_census import measure_actor_memory
from orchestrator.bench.served_cluster import serve_cluster
from orchestrator.client.kinds import PODS
from orchestrator.cluster.config import ClusterConfig
from orchestrator.cluster.profiling.sampler import CAN_SAMPLE_CPU
from orchestrator.cluster.runtime import ClusterRuntime
from orchestrator.daemon.memory.large_pages import read_peak_resident_bytes, resident_bytes
from orchestrator.daemon.memory.policy import DEDICATED
from orchestrator.process_status import SYSTEM_TICKS, USER_TICKS, read_status_fields
from orchestrator.store.protocol import Range, StatusReply, StoreStatus

PODS_PREFIX = "core/pods/"


@dataclass(slots=True)
class PhaseBaseline:
    """The values of all counters at the start of a phase."""

    cpu: float
    child_cpu: dict[int, float]
    """CPU seconds of the worker processes and of the client's process, by process id."""
    thread_cpu: float
    rss_mb: float
    status: StatusReply
    busy_seconds: dict[str, float]
    profiler: CpuProfiler
    started_at: float


@dataclass(slots=True)
class PhaseProfiles:
    """The sampled stacks by phase, of all rounds except the first."""

    by_phase: dict[str, CpuProfiler] = field(default_factory=dict)
    pods: Counter[str] = field(default_factory=Counter)
    """The number of pods that each phase was measured with."""

    def add_samples(self, name: str, pods: int, profiler: CpuProfiler) -> None:
        self.pods[name] += pods
        total = self.by_phase.setdefault(name, CpuProfiler())
        total.stacks.update(profiler.stacks)
        total.seconds += profiler.seconds
        total.gc_seconds += profiler.gc_seconds


async def measure_cell(
    cell: BenchmarkCell,
    directory: Path,
    *,
    profile: PhaseProfiles | None = None,
    place: dict[str, str] | None = None,
    store: str = "",
) -> list[Object]:
    """Run the benchmark of one cell and return the metrics of each phase of each round. ``place`` and ``store`` are
    those of ``ClusterConfig``. Raises ``BenchmarkError``."""
    began = time.perf_counter()
    kubelet = {"normalEvents": cell.normal_events}
    config = ClusterConfig(nodes=cell.nodes, runtime="simulated", place=place or {}, store=store, kubelet=kubelet)
    kubeconfig = directory / "kubeconfig"
    async with serve_cluster(config, directory) as cluster:
        start_seconds = time.perf_counter() - began
        client = ChildProcess("orchestrator.bench.client_process")
        try:
            client.send({"kubeconfig": str(kubeconfig), "cell": asdict(cell)})
            records = await _serve_client_process(cluster, cell, client, profile)
        finally:
            if CAN_SAMPLE_CPU:
                signal.setitimer(signal.ITIMER_PROF, 0)  # An interrupted phase leaves its profiler running.
            client.kill()
            await client.wait()
    return [{"start_seconds": round(start_seconds, 3), **record} for record in records]


async def _serve_client_process(
    cluster: ClusterRuntime, cell: BenchmarkCell, client: ChildProcess, profile: PhaseProfiles | None
) -> list[Object]:
    """Reply to the messages of the client's process until it ends."""
    records: list[Object] = []
    phase: PhaseBaseline | None = None
    cost: Object = {}
    while (message := await client.receive()) is not None:
        reply: Object = {}
        if "error" in message:
            raise BenchmarkError(message["error"])
        if "begin" in message:
            phase = await _begin_phase(cluster)
        elif "end" in message:
            assert phase is not None
            cost = await _measure_phase_cost(cluster, phase, message["figures"]["pods"], client.pid)
            if profile is not None and message["figures"]["pods"] and (message["round"] or cell.rounds == 1):
                profile.add_samples(message["end"], message["figures"]["pods"], phase.profiler)
        elif "recounted" in message:
            metrics = message["figures"]
            index_errors = await verify_indexes(cluster)
            metrics["recount_errors"] += len(index_errors)
            metrics["faults"] += index_errors
            records.append({"phase": message["recounted"], "round": message["round"], **metrics, **cost})
        elif message.get("need") == "census":
            reply = {"memory": _measure_memory(cluster)}
        elif message.get("need") == "fail":
            reply = {"nodes": await _fail_nodes(cluster, cell)}
        client.send(reply)
    if status := await client.wait():
        raise BenchmarkError(f"the client's process exited with status {status}")
    return records


async def _begin_phase(cluster: ClusterRuntime) -> PhaseBaseline:
    status = await cluster.store.ask(StoreStatus())
    profiler = CpuProfiler()
    cpu, child_cpu, began = time.process_time(), _read_child_cpu_seconds(), time.perf_counter()
    phase = PhaseBaseline(
        cpu, child_cpu, time.thread_time(), _read_rss_mb(), status, _sum_busy_seconds(cluster), profiler, began
    )
    profiler.__enter__()
    return phase


async def _measure_phase_cost(cluster: ClusterRuntime, phase: PhaseBaseline, pods: int, client_pid: int) -> Object:
    """Measure the cost of a phase. ``client_pid`` is the process id of the measuring client."""
    phase.profiler.__exit__(None, None, None)
    seconds = time.perf_counter() - phase.started_at
    cpu, thread = time.process_time() - phase.cpu, time.thread_time() - phase.thread_cpu
    child_cpu = {process: cpu - phase.child_cpu.get(process, 0.0) for process, cpu in _read_child_cpu_seconds().items()}
    client_cpu = child_cpu.pop(client_pid, None)
    before, after = phase.status, await cluster.store.ask(StoreStatus())
    busy = _sum_busy_seconds(cluster)
    cpu_by_part = {"cpu": cpu, "main_thread": thread}
    if client_cpu is not None:  # Only /proc has the CPU time of other processes.
        cpu_by_part["client"] = client_cpu
        if child_cpu:  # These are worker processes, or the etcd of ``bench.etcd``.
            cpu_by_part["workers"] = sum(child_cpu.values())
    cost_per_pod: Object = {}
    if pods:
        cost_per_pod = {f"{part}_microseconds_per_pod": round(cpu / pods * 1e6, 1) for part, cpu in cpu_by_part.items()}
    if pods and CAN_SAMPLE_CPU:
        cost_per_pod["cpu_microseconds_per_pod_by_hop"] = phase.profiler.compute_microseconds_by_component(pods)
    return {
        "share_of_a_core": round((cpu + sum(child_cpu.values())) / seconds, 4),
        **cost_per_pod,
        "busy_seconds_by_actor": {
            kind: round(seconds - phase.busy_seconds.get(kind, 0.0), 4)
            for kind, seconds in sorted(busy.items())
            if seconds - phase.busy_seconds.get(kind, 0.0) >= 0.0005
        },
        "revisions": after.revision - before.revision,
        "transactions": after.commits - before.commits,
        # A snapshot shortens the log, and the difference then says nothing about the bytes written.
        "log_bytes_written": after.log_bytes - before.log_bytes if after.log_bytes > before.log_bytes else None,
        "rss_before_mb": round(phase.rss_mb, 1),
        "rss_mb": round(_read_rss_mb(), 1),
        "rss_max_mb": round(read_peak_resident_bytes() / 2**20, 1),
    }


def _measure_memory(cluster: ClusterRuntime) -> Object:
    """Resident memory, and what each class of actor holds. The ``measure_actor_memory`` needs memory itself, so it runs
    last."""
    resident = _read_rss_mb()
    DEDICATED.skipper.stop_skipping()  # undoes gc.freeze(), which would hide objects from the count below
    by_actor = measure_actor_memory(cluster.system)
    return {
        "rss_mb": round(resident, 1),
        "held_mb": round(sum(size for size, _ in by_actor.values()) / 2**20, 1),
        "objects": sum(count for _, count in by_actor.values()),
        "held_mb_by_actor": {
            kind: round(size / 2**20, 2) for kind, (size, _) in by_actor.items() if size >= MIN_LISTED_BYTES
        },
    }


MIN_LISTED_BYTES = 64 << 10
"""Actors that hold fewer bytes than this are not listed."""


async def _fail_nodes(cluster: ClusterRuntime, cell: BenchmarkCell) -> list[str]:
    """Stop kubelets for good, so that their nodes become silent."""
    names = [f"node-{number + 1}" for number in range(round(cell.nodes * cell.share))]
    for name in names:
        await cluster.system.stop_actor(cluster.system.ref(f"nodes/{name}"))
    return names


async def verify_indexes(cluster: ClusterRuntime) -> list[str]:
    """Every difference between an index, in a cache or the store, and one rebuilt from the objects."""
    errors = cluster.informers.verify()
    pods = (await cluster.client.list(PODS)).items
    nodes = Counter(_read_node_name(item.rest) for item in pods)
    for number in range(cluster.config.nodes):
        name = f"node-{number + 1}"
        reply = await cluster.store.ask(Range(PODS_PREFIX, fields={"spec.nodeName": name}, count_only=True))
        if reply.count != nodes[name]:
            errors.append(f"the store finds {reply.count} pods of {name}, there are {nodes[name]}")
    return errors


class _NodeNameSpec(msgspec.Struct):
    nodeName: str = ""


class _PodWithSpec(msgspec.Struct):
    spec: _NodeNameSpec


_decode_pod_spec = msgspec.msgpack.Decoder(_PodWithSpec).decode


def _read_node_name(rest: bytes) -> str:
    return _decode_pod_spec(rest).spec.nodeName


def _sum_busy_seconds(cluster: ClusterRuntime) -> dict[str, float]:
    """Seconds in message handlers by class of actor, including time spent waiting in them."""
    seconds_by_kind: Counter[str] = Counter()

    def add_subtree(node: Any) -> None:
        seconds_by_kind[node.kind] += node.statistics.busy_seconds
        for child in node.children:
            add_subtree(child)

    add_subtree(cluster.system.tree())
    return dict(seconds_by_kind)


def _read_child_cpu_seconds() -> dict[int, float]:
    """CPU seconds of each running child process."""
    seconds_by_pid: dict[int, float] = {}
    for children in Path("/proc/self/task").glob("*/children"):
        with suppress(OSError):  # A thread or a process may have ended.
            for process in map(int, children.read_text().split()):
                if fields := read_status_fields(process):
                    ticks = int(fields[USER_TICKS]) + int(fields[SYSTEM_TICKS])
                    seconds_by_pid[process] = ticks / os.sysconf("SC_CLK_TCK")
    return seconds_by_pid


def _read_rss_mb() -> float:
    return resident_bytes() / 2**20

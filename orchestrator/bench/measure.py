"""Runs the cluster of a measurement and records what each phase costs: CPU time by component, memory, log bytes.

The cluster is configured as the daemon's: a log on disk with fsync, HTTPS, RBAC, admission, all controllers, the
scheduler and events. Its client is another process (``client_process``).
"""

from __future__ import annotations

import asyncio
import json
import os
import resource
import sys
import time
from collections import Counter
from contextlib import suppress
from dataclasses import asdict, dataclass, field
from pathlib import Path
from typing import Any

import msgspec

from orchestrator.apimachinery.encoded import Object
from orchestrator.apiserver.certs import write_secret
from orchestrator.bench.cell import Cell
from orchestrator.bench.census import census
from orchestrator.bench.hops import Hops
from orchestrator.client.kinds import PODS
from orchestrator.composition.cluster import Cluster
from orchestrator.composition.pki import prepare
from orchestrator.composition.specs import member_spec
from orchestrator.daemon.config import ClusterConfig
from orchestrator.daemon.ports import free_port
from orchestrator.memory.housekeeper import Housekeeper
from orchestrator.memory.large_pages import resident_bytes
from orchestrator.memory.policy import DEDICATED
from orchestrator.store.protocol import Range, StatusReply, StoreStatus

MAX_LINE_BYTES = 64 << 20
"""The maximum length of a line from the client's process: one phase's figures, with its Ready pods over time."""
PODS_PREFIX = "core/pods/"


@dataclass(slots=True)
class Phase:
    """The values of all counters at the start of a phase."""

    cpu: float
    others: dict[int, float]
    """CPU seconds of the worker processes and of the client's process, by process id."""
    thread: float
    rss_mb: float
    status: StatusReply
    busy: dict[str, float]
    hops: Hops
    began: float


@dataclass(slots=True)
class Profile:
    """The sampled stacks by phase, of all rounds except the first."""

    hops: dict[str, Hops] = field(default_factory=dict)
    pods: Counter[str] = field(default_factory=Counter)
    """The number of pods that each phase was measured with."""

    def take(self, name: str, pods: int, seen: Hops) -> None:
        self.pods[name] += pods
        total = self.hops.setdefault(name, Hops())
        total.stacks.update(seen.stacks)
        total.seconds += seen.seconds
        total.collecting += seen.collecting


async def measure(
    cell: Cell, directory: Path, *, profile: Profile | None = None, place: dict[str, str] | None = None, store: str = ""
) -> list[Object]:
    """The figures of each phase of each round. ``place`` and ``store`` are those of ``ClusterConfig``."""
    began = time.perf_counter()
    config = ClusterConfig(
        data_dir=directory,
        listen=("127.0.0.1", free_port()),
        nodes=cell.nodes,
        runtime="simulated",
        place=place or {},
        store=store,
    )
    assert config.listen is not None
    pki = prepare(config, f"https://127.0.0.1:{config.listen[1]}", time.time())
    kubeconfig = directory / "kubeconfig"
    async with Cluster(config, pki=pki, opening=lambda: write_secret(kubeconfig, pki.kubeconfig.encode())) as cluster:
        await cluster.system.spawn(member_spec(Housekeeper, "housekeeper"))
        started = time.perf_counter() - began
        client = await asyncio.create_subprocess_exec(
            *(sys.executable, "-m", "orchestrator.bench.client_process"),
            stdin=asyncio.subprocess.PIPE,
            stdout=asyncio.subprocess.PIPE,
            limit=MAX_LINE_BYTES,
        )
        try:
            tell(client, {"kubeconfig": str(kubeconfig), "cell": asdict(cell)})
            records = await _follow(cluster, cell, client, profile)
        finally:
            if client.returncode is None:
                client.kill()
            await client.wait()
    return [{"start_seconds": round(started, 3), **record} for record in records]


def tell(client: asyncio.subprocess.Process, document: Object) -> None:
    assert client.stdin is not None
    client.stdin.write(json.dumps(document).encode() + b"\n")


async def _follow(
    cluster: Cluster, cell: Cell, client: asyncio.subprocess.Process, profile: Profile | None
) -> list[Object]:
    """Answer the lines of the client's process until it ends."""
    assert client.stdout is not None
    records: list[Object] = []
    phase: Phase | None = None
    cost: Object = {}
    while line := await client.stdout.readline():
        said = json.loads(line)
        answer: Object = {}
        if "begin" in said:
            phase = await _begin(cluster)
        elif "end" in said:
            assert phase is not None
            cost = await _cost(cluster, phase, said["figures"]["pods"], client.pid)
            if profile is not None and (said["round"] or cell.rounds == 1):
                profile.take(said["end"], said["figures"]["pods"], phase.hops)
        elif "recounted" in said:
            figures = said["figures"]
            unequal = await indexes(cluster)
            figures["recount_errors"] += len(unequal)
            figures["faults"] += unequal
            records.append({"phase": said["recounted"], "round": said["round"], **figures, **cost})
        elif said.get("need") == "census":
            answer = {"memory": _memory(cluster)}
        elif said.get("need") == "fail":
            answer = {"nodes": await _fail(cluster, cell)}
        tell(client, answer)
    if await client.wait():
        raise RuntimeError(f"the client's process ended with {client.returncode}")
    return records


async def _begin(cluster: Cluster) -> Phase:
    status = await cluster.store.ask(StoreStatus())
    hops = Hops()
    cpu, others, began = _cpu(), _cpu_of_others(), time.perf_counter()
    phase = Phase(cpu, others, time.thread_time(), _rss_mb(), status, _busy(cluster), hops, began)
    hops.__enter__()
    return phase


async def _cost(cluster: Cluster, phase: Phase, pods: int, client: int) -> Object:
    """The cost of a phase. ``client`` is the process id of the measuring client."""
    phase.hops.__exit__(None, None, None)
    seconds = time.perf_counter() - phase.began
    cpu, thread = _cpu() - phase.cpu, time.thread_time() - phase.thread
    others = {process: cpu - phase.others.get(process, 0.0) for process, cpu in _cpu_of_others().items()}
    clients = others.pop(client, 0.0)
    before, after = phase.status, await cluster.store.ask(StoreStatus())
    busy = _busy(cluster)
    return {
        "share_of_a_core": round((cpu + sum(others.values())) / seconds, 4),
        "cpu_microseconds_per_pod": round(cpu / pods * 1e6, 1),
        "main_thread_microseconds_per_pod": round(thread / pods * 1e6, 1),
        "workers_microseconds_per_pod": round(sum(others.values()) / pods * 1e6, 1),
        "client_microseconds_per_pod": round(clients / pods * 1e6, 1),
        "cpu_microseconds_per_pod_by_hop": phase.hops.microseconds(pods),
        "busy_seconds_by_actor": {
            kind: round(seconds - phase.busy.get(kind, 0.0), 4)
            for kind, seconds in sorted(busy.items())
            if seconds - phase.busy.get(kind, 0.0) >= 0.0005
        },
        "revisions": after.revision - before.revision,
        "transactions": after.commits - before.commits,
        "log_bytes_written": max(after.log_bytes - before.log_bytes, 0),
        "rss_before_mb": round(phase.rss_mb, 1),
        "rss_mb": round(_rss_mb(), 1),
        "rss_max_mb": round(resource.getrusage(resource.RUSAGE_SELF).ru_maxrss / 1024, 1),
    }


def _memory(cluster: Cluster) -> Object:
    """Resident memory, and what each class of actor holds. The ``census`` needs memory itself, so it runs last."""
    resident = _rss_mb()
    DEDICATED.skipper.rest()  # undoes gc.freeze(), which would hide objects from the count below
    held = census(cluster.system)
    return {
        "rss_mb": round(resident, 1),
        "held_mb": round(sum(size for size, _ in held.values()) / 2**20, 1),
        "objects": sum(count for _, count in held.values()),
        "held_mb_by_actor": {kind: round(size / 2**20, 2) for kind, (size, _) in held.items() if size >= SHOWN_BYTES},
    }


SHOWN_BYTES = 64 << 10
"""Actors that hold fewer bytes than this are not listed."""


async def _fail(cluster: Cluster, cell: Cell) -> list[str]:
    """Stop kubelets for good, so that their nodes become silent."""
    names = [f"node-{number + 1}" for number in range(round(cell.nodes * cell.share))]
    for name in names:
        await cluster.system.stop_actor(cluster.system.ref(f"nodes/{name}"))
    return names


async def indexes(cluster: Cluster) -> list[str]:
    """Every difference between an index, in a cache or the store, and one rebuilt from the objects."""
    faults = cluster.informers.verify()
    pods = (await cluster.client.list(PODS)).items
    nodes = Counter(_node_of(item.rest) for item in pods)
    for number in range(cluster.config.nodes):
        name = f"node-{number + 1}"
        found = await cluster.store.ask(Range(PODS_PREFIX, fields={"spec.nodeName": name}, count_only=True))
        if found.count != nodes[name]:
            faults.append(f"the store finds {found.count} pods of {name}, there are {nodes[name]}")
    return faults


class _Spec(msgspec.Struct):
    nodeName: str = ""


class _Rest(msgspec.Struct):
    spec: _Spec


_rest = msgspec.msgpack.Decoder(_Rest).decode


def _node_of(rest: bytes) -> str:
    return _rest(rest).spec.nodeName


def _busy(cluster: Cluster) -> dict[str, float]:
    """Seconds in message handlers by class of actor, including time spent waiting in them."""
    found: Counter[str] = Counter()

    def walk(node: Any) -> None:
        found[node.kind] += node.statistics.busy_seconds
        for child in node.children:
            walk(child)

    walk(cluster.system.tree())
    return dict(found)


def _cpu() -> float:
    """CPU seconds of all threads of this process."""
    usage = resource.getrusage(resource.RUSAGE_SELF)
    return usage.ru_utime + usage.ru_stime


def _cpu_of_others() -> dict[int, float]:
    """CPU seconds of each running child process."""
    found: dict[int, float] = {}
    tick = os.sysconf("SC_CLK_TCK")
    for children in Path("/proc/self/task").glob("*/children"):
        for process in map(int, children.read_text().split()):
            with suppress(OSError):
                fields = Path(f"/proc/{process}/stat").read_text().rpartition(")")[2].split()
                found[process] = (int(fields[11]) + int(fields[12])) / tick
    return found


def _rss_mb() -> float:
    return resident_bytes() / 2**20

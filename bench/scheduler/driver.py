"""Runs one cell with an API server, its log on disk and a scheduler, as in scheduler_perf, and checks the result.

As in the daemon, fsync, RBAC, admission, validation, managed fields, ``Scheduled`` events and history are enabled. A
client of the API creates the pods in batches of single requests, and counts those that the API shows as bound.
"""

import asyncio
import json
import os
import resource
import sys
import time
from contextlib import nullcontext, suppress
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

from actors import ChildSpec, Supervisor, one_for_one
from bench.scheduler import shapes
from bench.scheduler.cells import Cell, Churn, Delete, Namespaces, Nodes, Pods, Service
from bench.scheduler.recount import count_placement_errors
from orchestrator.apimachinery.encoded import Object
from orchestrator.bench.cpu_profile import CpuProfiler
from orchestrator.client.client import Client, raise_for_status
from orchestrator.client.kinds import NAMESPACES, NODES, PODS, PRIORITYCLASSES, SERVICEACCOUNTS, SERVICES, Kind
from orchestrator.client.protocol import Request, ResponseDetail
from orchestrator.client.requests import create, delete, patch
from orchestrator.client.view import PartDecoder, View
from orchestrator.cluster.config import ClusterConfig
from orchestrator.cluster.host.ports import find_free_port
from orchestrator.cluster.keys import load_or_create_pki
from orchestrator.cluster.runtime import ClusterRuntime
from orchestrator.cluster.specs import RESTARTS
from orchestrator.cluster.tree.branches import build_placed_spec
from orchestrator.store.protocol import StoreStatus

BATCH = 100
"""Requests in one batch."""
CLIENTS = 4
"""Number of concurrent batches."""
POLL_SECONDS = 0.005
TIMEOUT_SECONDS = 900.0
BOUND = "bench-bound"
_PARTS = PartDecoder()


def index_bound_pods(view: View) -> tuple[str, ...]:
    """An index of pods by namespace, for those that are bound."""
    if b"nodeName" not in view.encoded.rest or not view.spec.get("nodeName"):
        return ()
    return (view.namespace,)


class SchedulingCluster(ClusterRuntime):
    """A cluster without controllers and kubelets."""

    def _build_control_plane_supervisor(self) -> Supervisor:
        scheduler = build_placed_spec(self.components, "scheduler", "scheduler")
        return Supervisor(one_for_one, RESTARTS, children=[scheduler])

    def _build_fleet_specs(self) -> list[ChildSpec]:
        return []


@dataclass(slots=True)
class CellResult:
    pods: int = 0
    seconds: float = 0.0
    cpu_seconds: float = 0.0
    series: list[tuple[float, int]] = field(default_factory=list)
    """(seconds since the first create, pods bound so far)"""


class HttpsClientProcess:
    """Controls the client process that creates the measured pods over HTTPS."""

    def __init__(self, process: asyncio.subprocess.Process) -> None:
        self._process = process

    @classmethod
    async def start(cls, kubeconfig: Path) -> HttpsClientProcess:
        command = [sys.executable, "-m", "bench.scheduler.outside", str(kubeconfig)]
        pipe = asyncio.subprocess.PIPE
        client = cls(await asyncio.create_subprocess_exec(*command, stdin=pipe, stdout=pipe))
        await client._expect_line("ready")
        return client

    async def create(self, shape: str, namespace: str, count: int) -> None:
        assert self._process.stdin is not None
        request = {"shape": shape, "namespace": namespace, "count": count}
        self._process.stdin.write(json.dumps(request).encode() + b"\n")
        await self._expect_line("done")

    async def _expect_line(self, expected: str) -> None:
        assert self._process.stdout is not None
        line = (await self._process.stdout.readline()).decode().strip()
        if line != expected:
            raise RuntimeError(f"the client outside: expected {expected!r}, found {line!r}")

    async def stop(self) -> None:
        assert self._process.stdin is not None
        self._process.stdin.close()
        await self._process.wait()


class CellRunner:
    """Runs the steps of a cell. ``https_client`` creates the measured pods; if it is None, they are created here, by
    mailbox."""

    def __init__(
        self,
        cluster: ClusterRuntime,
        profiler: CpuProfiler | None = None,
        https_client: HttpsClientProcess | None = None,
    ) -> None:
        self._cluster = cluster
        self._client: Client = cluster.client
        self._profiler = profiler
        self._https_client = https_client
        self._names: dict[int, list[tuple[str, str]]] = {}
        """(namespace, name) of the pods of each step."""
        self._steps_to_delete: set[int] = set()
        """Steps whose pods are deleted later, so their names are needed."""
        self._tasks: list[asyncio.Task[None]] = []
        self.result = CellResult()

    async def run(self, cell: Cell) -> None:
        self._pods = await self._cluster.informers.cache(PODS, {BOUND: index_bound_pods})
        classes = [{"metadata": {"name": n}, "value": value} for n, value in shapes.PRIORITIES.items()]
        await self._send_batches([create(PRIORITYCLASSES, priority_class) for priority_class in classes])
        self._steps_to_delete = {step.step for step in cell.steps if isinstance(step, Delete)}
        for number, step in enumerate(cell.steps):
            await self._run_step(number, step)
        for task in self._tasks:
            task.cancel()
            with suppress(asyncio.CancelledError):
                await task

    async def _run_step(self, number: int, step: Any) -> None:
        match step:
            case Nodes():
                await self._create_nodes(number, step)
            case Namespaces():
                for index in range(step.count):
                    await self._create_namespace(f"{step.prefix}-{index}", step.team)
            case Service():
                await self._client.create(SERVICES, shapes.service("service", "scheduler-perf"), step.namespace)
            case Churn():
                self._tasks.append(asyncio.create_task(self._run_churn(step)))
            case Delete():
                self._tasks.append(asyncio.create_task(self._delete_pods(step)))
            case Pods():
                await self._create_pods(number, step)

    async def _create_nodes(self, number: int, step: Nodes) -> None:
        taints = [{"key": "foo", "effect": "NoSchedule"}] if step.tainted else []
        names = [step.name] if step.name else [f"scheduler-perf-{number}-{index}" for index in range(step.count)]
        zones = step.zones or ("",)
        max_pods = "90000" if step.name else "110"
        nodes = [shapes.node(name, zone=zones[index % len(zones)], pods=max_pods) for index, name in enumerate(names)]
        await self._send_batches([create(NODES, node, want=ResponseDetail.REVISION) for node in nodes])
        # Admission taints new nodes as not ready. No node controller runs here, so remove the taint.
        await self._send_batches(
            [
                patch(NODES, name, "", {"spec": {"taints": taints or None}}, want=ResponseDetail.REVISION)
                for name in names
            ]
        )

    async def _create_namespace(self, name: str, team: str = "") -> None:
        labels = {"team": team} if team else {}
        await self._client.create(NAMESPACES, {"metadata": {"name": name, "labels": labels}})
        await self._client.create(SERVICEACCOUNTS, {"metadata": {"name": "default"}}, name)

    async def _create_pods(self, number: int, step: Pods) -> None:
        names = [f"{step.namespace}-{index}" for index in range(step.namespaces)]
        if not names:
            names = [step.namespace or f"namespace-{number}"]
            if not step.namespace:
                await self._create_namespace(names[0])
        before = {name: self._pods.count(BOUND, name) for name in names}
        shape = shapes.PODS[step.shape]
        want = ResponseDetail.OBJECT if number in self._steps_to_delete else ResponseDetail.REVISION
        requests = [create(PODS, shape, name, want=want) for name in names for _ in range(step.count)]
        began, cpu = time.perf_counter(), time.process_time()
        profiling = self._profiler if step.measured and self._profiler is not None else nullcontext()
        with profiling:
            if step.measured and self._https_client is not None:
                sending = asyncio.create_task(self._https_client.create(step.shape, names[0], step.count))
            else:
                sending = asyncio.create_task(self._send_pods(number, requests))
            if step.wait:
                await self._wait_until_bound({name: before[name] + step.count for name in names}, began, step.measured)
            await sending
        if step.measured:
            self.result.pods = step.count * len(names)
            self.result.seconds = time.perf_counter() - began
            self.result.cpu_seconds = time.process_time() - cpu

    async def _send_pods(self, number: int, requests: list[Request]) -> None:
        self._names[number] = await self._send_batches(requests)

    async def _wait_until_bound(self, wanted: dict[str, int], began: float, measured: bool) -> None:
        total = sum(wanted.values())
        last_sample = 0.0
        while True:
            count = sum(self._pods.count(BOUND, name) for name in wanted)
            now = time.perf_counter() - began
            if measured and (now - last_sample >= 0.1 or count >= total):
                self.result.series.append((round(now, 3), count))
                last_sample = now
            if count >= total:
                return
            if now > TIMEOUT_SECONDS:
                raise TimeoutError(f"{count} of {total} pods were bound in {now:.0f} s")
            await asyncio.sleep(POLL_SECONDS)

    async def _run_churn(self, step: Churn) -> None:
        await self._create_namespace("churn")
        number = 0
        last: list[tuple[Kind, str]] = []
        while True:
            await asyncio.sleep(step.seconds)
            number += 1
            if step.recreate:
                await self._send_batches([_build_churn_delete(kind, name) for kind, name in last])
                last = []
            for shape in step.what:
                kind, obj = _build_churn_object(shape, number)
                created = await self._client.create(kind, obj, "churn" if kind.namespaced else "")
                last.append((kind, created["metadata"]["name"]))

    async def _delete_pods(self, step: Delete) -> None:
        """Delete ``per_second`` pods each second, in ten portions."""
        names = list(self._names[step.step])
        share = max(1, round(step.per_second / 10))
        while names:
            batch, names = names[:share], names[share:]
            await self._send_batches([delete(PODS, name, namespace) for namespace, name in batch])
            await asyncio.sleep(0.1)

    async def _send_batches(self, requests: list[Request]) -> list[tuple[str, str]]:
        """Returns (namespace, name) of each response with an object."""
        batches = [requests[start : start + BATCH] for start in range(0, len(requests), BATCH)]
        names: list[list[tuple[str, str]]] = [[] for _ in batches]
        waiting = iter(enumerate(batches))

        async def client() -> None:
            for index, batch in waiting:
                for response in await self._client.batch(batch):
                    raise_for_status(response)
                    if response.object is not None:
                        view = View(response.object, _PARTS)
                        names[index].append((view.namespace, view.name))

        await asyncio.gather(*(client() for _ in range(CLIENTS)))
        return [pair for batch_names in names for pair in batch_names]


def _build_churn_object(shape: str, number: int) -> tuple[Kind, Object]:
    match shape:
        case "node":
            return NODES, shapes.node(f"node-churn-{number}", pods="0")
        case "service":
            return SERVICES, shapes.service(f"service-churn-{number}", "foo")
    return PODS, shapes.PODS[shape]


def _build_churn_delete(kind: Kind, name: str) -> Request:
    return delete(kind, name, "churn" if kind.namespaced else "", grace_seconds=0)


async def measure(
    cell: Cell, directory: Path, profiler: CpuProfiler | None = None, *, https: bool = False
) -> dict[str, Any]:
    """Run ``cell`` and return its results."""
    listen = ("127.0.0.1", find_free_port()) if https else None
    config = ClusterConfig(data_dir=directory, listen=listen, nodes=0, runtime="simulated")
    pki = load_or_create_pki(config, f"https://127.0.0.1:{listen[1]}", time.time()) if listen else None
    async with SchedulingCluster(config, pki=pki) as cluster:
        https_client = None
        if pki is not None:
            (directory / "kubeconfig").write_text(pki.kubeconfig)
            https_client = await HttpsClientProcess.start(directory / "kubeconfig")
        runner = CellRunner(cluster, profiler, https_client)
        await runner.run(cell)
        status = await cluster.store.ask(StoreStatus())
        errors = count_placement_errors(
            (await cluster.client.list(NODES)).objects(), (await cluster.client.list(PODS)).objects()
        )
        if https_client is not None:
            await https_client.stop()
    result = runner.result
    return {
        "cell": cell.name,
        "client": "HTTPS, one POST a pod, another process" if https else "mailbox, batches of single requests",
        "pods": result.pods,
        "seconds": round(result.seconds, 3),
        "pods_per_second": round(result.pods / result.seconds, 1),
        "cpu_microseconds_per_pod": round(result.cpu_seconds / result.pods * 1e6, 1),
        "recount_errors": dict(errors),
        "commits": status.commits,
        "load_average": round(os.getloadavg()[0], 1),
        "memory_max_mb": round(resource.getrusage(resource.RUSAGE_SELF).ru_maxrss / 1024, 1),
        "series": result.series,
    }

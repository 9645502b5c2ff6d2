"""The measured work: requests that are spread evenly over the daemons, and identical pods in this process."""

import asyncio
import statistics
import time
import urllib.request
from collections.abc import Iterator
from contextlib import closing, contextmanager, nullcontext
from pathlib import Path
from typing import Any, NamedTuple
from urllib.parse import urlsplit

import httptools
import orjson
import yaml

import orchestrator
from bench.api.servers import ApiServerUnderLoad
from bench.etcd.clusters import DaemonCluster
from orchestrator.bench.burner.processes import read_own_cpu_seconds, read_process_tree
from orchestrator.bench.cell import BenchmarkCell
from orchestrator.bench.failure import BenchmarkError
from orchestrator.bench.measure import measure_cell
from orchestrator.cluster.host.loop import create_event_loop
from tests.oracle.record import TOKEN
from tests.store.etcd import run_etcd

CONNECTIONS = 48
"""The connections to all daemons together. Each has one request at a time."""
APPLIES_PER_POD, GETS_PER_APPLY, REPLICAS = 2, 4, 2
SETTLE_SECONDS = 0.3
"""The CPU time of a workload includes this pause, in which the other daemons and the controllers catch up."""
TIMEOUT_SECONDS = 300.0
DEFINITION = Path(orchestrator.__file__).parents[1] / "examples/bench/templates/route-definition.yaml"
ROUTES = "/apis/bench.example.com/v1/namespaces/default/routes"
DEPLOYMENTS = "/apis/apps/v1/namespaces/default/deployments"


class Sample(NamedTuple):
    """A rate, and CPU times for each object."""

    per_second: float
    busiest_us: float
    podium_us: float
    etcd_us: float


def measure_identical_pods(folder: Path, *, nodes: int, pods: int, on_etcd: bool) -> dict[str, Sample]:
    """Start and delete the pods three times after a warm-up, on a control plane in this process."""
    cell = BenchmarkCell(nodes=nodes, pods=pods, rounds=4, normal_events=False)
    with (
        run_etcd(folder / "etcd") if on_etcd else nullcontext("") as url,
        asyncio.Runner(loop_factory=create_event_loop) as runner,
    ):
        rows = runner.run(measure_cell(cell, folder / "podium", store=url.replace("http://", "etcd://")))
    if faults := [fault for row in rows for fault in row["faults"]]:
        raise BenchmarkError(str(faults))
    samples = {}
    for phase in ("ready", "deleted"):
        rate, podium_us, etcd_us = (
            statistics.median(row.get(key, 0.0) for row in rows if row["phase"] == phase and row["round"])
            for key in ("pods_per_second", "cpu_microseconds_per_pod", "workers_microseconds_per_pod")
        )
        samples[f"{phase} pod, of {pods:,} identical pods"] = Sample(rate, podium_us, podium_us, etcd_us)
    return samples


def measure_daemons(cluster: DaemonCluster, pods: int) -> dict[str, Sample]:
    samples: dict[str, Sample] = {}

    @contextmanager
    def measure(title: str, count: int) -> Iterator[None]:
        pids = [pid for server in cluster.servers for pid in read_process_tree(server.pids[0])]
        cpu_before, began = {pid: read_own_cpu_seconds(pid) for pid in pids + cluster.etcd_pids}, time.perf_counter()
        yield
        rate = count / (time.perf_counter() - began)
        time.sleep(SETTLE_SECONDS)
        costs = {pid: (read_own_cpu_seconds(pid) - seconds) / count * 1e6 for pid, seconds in cpu_before.items()}
        etcd_us = sum(costs.pop(pid) for pid in cluster.etcd_pids)
        samples[title] = Sample(rate, max(costs.values()), sum(costs.values()), etcd_us)

    names = [f"app-{number}" for number in range(pods * APPLIES_PER_POD)]
    with asyncio.Runner(loop_factory=create_event_loop) as runner, closing(LoadClient(runner, cluster)) as client:
        _warm_up(client, cluster)
        for title, requests in {
            "apply that creates a custom object": [_build_route_apply(name, "old") for name in names],
            "apply that changes a custom object": [_build_route_apply(name, "new") for name in names],
            "GET of a custom object": [_build_request("GET", f"{ROUTES}/{name}") for name in names] * GETS_PER_APPLY,
        }.items():
            with measure(title, len(requests)):
                client.send_requests(requests)
        names = names[: max(1, pods // REPLICAS)]
        with measure(f"ready pod, of {len(names):,} different Deployments", len(names) * REPLICAS):
            _roll_out(client, cluster, names)
    return samples


class LoadConnection(asyncio.Protocol):
    """Carries one HTTP/1.1 request at a time."""

    def connection_made(self, transport: Any) -> None:
        self.transport = transport
        self._parser = httptools.HttpResponseParser(self)

    def send(self, request: bytes) -> asyncio.Future[bytes]:
        self._body = b""
        self._response: asyncio.Future[bytes] = asyncio.get_running_loop().create_future()
        self.transport.write(request)
        return self._response

    def data_received(self, data: bytes) -> None:
        self._parser.feed_data(data)

    def on_body(self, body: bytes) -> None:
        self._body += body

    def on_message_complete(self) -> None:
        self._response.set_result(self._body)


class LoadClient:
    """Sends prepared requests. It needs little of the CPU time that the daemons and etcd compete for."""

    def __init__(self, runner: asyncio.Runner, cluster: DaemonCluster) -> None:
        self._runner = runner
        servers = cluster.servers * (CONNECTIONS // len(cluster.servers))
        self._connections = [runner.run(self._connect(server)) for server in servers]

    def send_requests(self, requests: list[bytes]) -> None:
        self._runner.run(asyncio.wait_for(self._spread_requests(requests), TIMEOUT_SECONDS))

    def close(self) -> None:
        for connection in self._connections:
            connection.transport.abort()

    async def _connect(self, server: ApiServerUnderLoad) -> LoadConnection:
        loop, port = asyncio.get_running_loop(), urlsplit(server.url).port or 443
        return (await loop.create_connection(LoadConnection, "127.0.0.1", port, ssl=server.context))[1]

    async def _spread_requests(self, requests: list[bytes]) -> None:
        async def send_share(number: int) -> None:
            for request in requests[number::CONNECTIONS]:
                response = await self._connections[number].send(request)
                if b'"creationTimestamp"' not in response:
                    raise BenchmarkError(f"expected an object, found {response[:400]!r}")

        await asyncio.gather(*map(send_share, range(CONNECTIONS)))


def _warm_up(client: LoadClient, cluster: DaemonCluster) -> None:
    definition = yaml.safe_load(DEFINITION.read_text())
    cluster.servers[0].post("/apis/apiextensions.k8s.io/v1/customresourcedefinitions", definition)
    _roll_out(client, cluster, [f"warm-{number}" for number in range(6)])
    for version in ("old", "new"):
        client.send_requests([_build_route_apply(f"warm-{number}", version) for number in range(CONNECTIONS)])
    time.sleep(SETTLE_SECONDS)


def _roll_out(client: LoadClient, cluster: DaemonCluster, names: list[str]) -> None:
    """Create a Deployment for each name, and wait until all their pods are ready."""
    client.send_requests([_build_deployment_apply(name) for name in names])
    server, pending = cluster.servers[-1], set(names)
    request = urllib.request.Request(f"{server.url}{DEPLOYMENTS}?watch=true", headers=server.headers)
    with urllib.request.urlopen(request, context=server.context, timeout=TIMEOUT_SECONDS) as events:
        for line in events:
            event = orjson.loads(line)
            if event["type"] != "ERROR" and event["object"].get("status", {}).get("readyReplicas") == REPLICAS:
                pending.discard(event["object"]["metadata"]["name"])
            if not pending:
                return
    raise BenchmarkError(f"the watch has ended while {len(pending)} Deployments were not ready")


def _build_route_apply(name: str, version: str) -> bytes:
    rules = [{"path": f"/{number}", "service": f"{name}-{version}"} for number in range(6)]
    spec = {"host": f"{name}.example.com", "rules": rules}
    return _build_apply(ROUTES, name, {"apiVersion": "bench.example.com/v1", "kind": "Route", "spec": spec})


def _build_deployment_apply(name: str) -> bytes:
    labels, container = {"app": name}, {"name": "main", "image": f"registry.example.com/{name}:1"}
    template = {"metadata": {"labels": labels}, "spec": {"containers": [container]}}
    spec = {"replicas": REPLICAS, "selector": {"matchLabels": labels}, "template": template}
    return _build_apply(DEPLOYMENTS, name, {"apiVersion": "apps/v1", "kind": "Deployment", "spec": spec})


def _build_apply(collection: str, name: str, content: dict[str, Any]) -> bytes:
    body = orjson.dumps({**content, "metadata": {"name": name}})
    return _build_request("PATCH", f"{collection}/{name}?fieldManager=bench", body)


def _build_request(method: str, path: str, body: bytes = b"") -> bytes:
    head = f"{method} {path} HTTP/1.1\r\nHost: 127.0.0.1\r\nAuthorization: Bearer {TOKEN}\r\n"
    if body:
        head += f"Content-Type: application/apply-patch+yaml\r\nContent-Length: {len(body)}\r\n"
    return f"{head}\r\n".encode() + body

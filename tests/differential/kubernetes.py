"""A real control plane on which many scenarios run at once.

The scenarios take turns with the control plane: when all of them wait, ``Kubernetes`` waits until the control plane is
idle and then resumes them. The control plane is idle when no object has changed for ``QUIET_SECONDS`` and the metrics
of the controller manager and the scheduler show no work, so a slow machine only makes the turns longer.
"""

import asyncio
import os
import re
import subprocess
import tempfile
import time
from collections import Counter, defaultdict
from collections.abc import Awaitable, Callable, Iterator
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass
from pathlib import Path

import aiohttp
import orjson

from orchestrator.client.client import Client
from orchestrator.client.https import HttpTransport
from orchestrator.client.kinds import CONFIGMAPS, EVENTS, Kind
from orchestrator.client.kubeconfig import ClusterAccess
from tests.differential.scenario import COMPARED_KINDS, Object
from tests.oracle.record import READY_SECONDS, TOKEN, ApiServerClient, apiserver_command, free_port

QUIET_SECONDS = 1.5
"""Longer than the second for which the Job controller collects changes and the scheduler polls for bound claims."""
RESUME_SECONDS = 0.01
"""The pause between resuming two scenarios. A burst of writes would make the server end the controllers' watches."""
QUEUE_METRIC = re.compile(r"^workqueue_(adds_total|work_duration_seconds_count)\{.*\} (\S+)$", re.MULTILINE)
PENDING_METRIC = re.compile(r'^scheduler_pending_pods\{queue="(?:active|backoff)"\} (\S+)$', re.MULTILINE)


@dataclass(frozen=True)
class ServerUrls:
    api_server: str
    controller_manager: str
    scheduler: str


@contextmanager
def run_control_plane(binaries: Path, etcd: Path) -> Iterator[ServerUrls]:
    """Run etcd and the three programs in ``binaries`` on the loopback address until the block ends."""
    with tempfile.TemporaryDirectory() as name, ExitStack() as processes:
        directory = Path(name)
        etcd_port, api_port, manager_port, scheduler_port = (free_port() for _ in range(4))
        urls = ServerUrls(*(f"https://127.0.0.1:{port}" for port in (api_port, manager_port, scheduler_port)))

        def start(command: list[str]) -> None:
            log = processes.enter_context((directory / f"{Path(command[0]).name}.log").open("wb"))
            process = subprocess.Popen(command, stdout=log, stderr=log, env={**os.environ, "GOGC": "400"})
            processes.callback(process.wait)
            processes.callback(process.kill)

        start(build_etcd_command(etcd, directory, etcd_port))
        api_command = apiserver_command(str(binaries / "kube-apiserver"), directory, api_port, etcd_port)
        start([flag for flag in api_command if "media-type" not in flag] + ["--enable-priority-and-fairness=false"])
        wait_until_healthy(urls.api_server)
        kubeconfig = write_kubeconfig(directory, urls.api_server)
        for program, port, flags in (
            ("kube-controller-manager", manager_port, CONTROLLER_MANAGER_FLAGS),
            ("kube-scheduler", scheduler_port, []),
        ):
            start(
                [str(binaries / program), f"--kubeconfig={kubeconfig}", f"--secure-port={port}", *CLIENT_FLAGS, *flags]
            )
        yield urls


CLIENT_FLAGS = [
    "--bind-address=127.0.0.1",
    "--leader-elect=false",
    "--kube-api-qps=5000",
    "--kube-api-burst=5000",
    "--authorization-always-allow-paths=/healthz,/metrics",
]
CONTROLLER_MANAGER_FLAGS = [
    "--controllers=*,-ttl-controller",
    "--node-monitor-grace-period=24h",  # The nodes send no heartbeats.
    "--pvclaimbinder-sync-period=5s",
]


def build_etcd_command(etcd: Path, directory: Path, port: int) -> list[str]:
    client_url, peer_url = f"http://127.0.0.1:{port}", f"http://127.0.0.1:{free_port()}"
    return [
        str(etcd),
        f"--data-dir={directory / 'etcd'}",
        f"--listen-client-urls={client_url}",
        f"--advertise-client-urls={client_url}",
        f"--listen-peer-urls={peer_url}",
        f"--initial-advertise-peer-urls={peer_url}",
        f"--initial-cluster=default={peer_url}",
        "--unsafe-no-fsync",
        "--log-level=error",
    ]


def wait_until_healthy(url: str) -> None:
    server = ApiServerClient(url)
    server.wait_ready(READY_SECONDS)
    server.close()


def write_kubeconfig(directory: Path, url: str) -> Path:
    kubeconfig = {
        "apiVersion": "v1",
        "kind": "Config",
        "current-context": "local",
        "contexts": [{"name": "local", "context": {"cluster": "local", "user": "admin"}}],
        "clusters": [{"name": "local", "cluster": {"server": url, "insecure-skip-tls-verify": True}}],
        "users": [{"name": "admin", "user": {"token": TOKEN}}],
    }
    path = directory / "kubeconfig"
    path.write_bytes(orjson.dumps(kubeconfig))
    return path


def build_event_key(event: Object) -> str:
    subject = event["involvedObject"]
    return f"{subject.get('namespace')} {subject.get('name')} {subject.get('uid')} {event['reason']}"


class Kubernetes:
    """Keeps a copy of the compared objects, and gives the scenarios their turns."""

    def __init__(self, urls: ServerUrls) -> None:
        self.urls = urls
        self.transport = HttpTransport(ClusterAccess(server=urls.api_server, token=TOKEN, insecure=True))
        self.session = aiohttp.ClientSession(
            connector=aiohttp.TCPConnector(ssl=False), timeout=aiohttp.ClientTimeout(), read_bufsize=2**20
        )
        self.objects: defaultdict[tuple[str, str], dict[str, Object]] = defaultdict(dict)
        """By namespace of the scenario and kind, then by uid."""
        self.warnings: set[str] = set()
        """The keys of the warnings that have been seen."""
        self.changes: Counter[str] = Counter()
        """The number of changes in each scenario."""
        self.changed_at = time.monotonic()
        self.waiters: list[asyncio.Future[None]] = []

    async def run_scenarios(self, players: dict[str, Callable[[ScenarioPlane], Awaitable[None]]]) -> None:
        """Call each function with the part of the control plane for its namespace."""
        try:
            async with asyncio.TaskGroup() as tasks:
                watches = [tasks.create_task(self.watch_kind(kind)) for kind in COMPARED_KINDS]
                await self.wait_until_started()
                running = [tasks.create_task(self.start_scenario(name, play)) for name, play in players.items()]
                while running := [task for task in running if not task.done()]:
                    if len(self.waiters) == len(running):
                        await self.end_turn()
                    await asyncio.sleep(0.05)
                for watch in watches:
                    watch.cancel()
        finally:
            await self.session.close()
            await self.transport.close()

    async def start_scenario(self, namespace: str, play: Callable[[ScenarioPlane], Awaitable[None]]) -> None:
        plane = ScenarioPlane(self, namespace)
        await plane.settle()
        await play(plane)

    async def wait_until_started(self) -> None:
        """The garbage collector is the last controller to start, so wait until it has collected an object."""
        client = Client(self.transport)
        owner = {"apiVersion": "v1", "kind": "ConfigMap", "name": "gone", "uid": "gone"}
        metadata = {"name": "garbage", "ownerReferences": [owner]}
        await client.create(CONFIGMAPS, {"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata}, "default")
        async with asyncio.timeout(READY_SECONDS):
            while True:
                if not (await client.list(CONFIGMAPS, "default", fields="metadata.name=garbage")).items:
                    return
                await asyncio.sleep(1.0)

    async def watch_kind(self, kind: Kind) -> None:
        """The server ends a watch that falls behind, so the watch is resumed."""
        url, revision = self.urls.api_server + kind.target("").path, "0"
        while True:
            query = {"watch": "true", "resourceVersion": revision, "timeoutSeconds": "86400"}
            async with self.session.get(url, params=query, headers={"Authorization": f"Bearer {TOKEN}"}) as response:
                response.raise_for_status()
                async for line in response.content:
                    change = orjson.loads(line)
                    if change["type"] == "ERROR":
                        raise RuntimeError(f"the watch of {kind.resource} failed: {change['object']['message']}")
                    revision = change["object"]["metadata"]["resourceVersion"]
                    self.apply_change(kind, change["type"], change["object"])
            self.changed_at = time.monotonic()

    def apply_change(self, kind: Kind, change_type: str, obj: Object) -> None:
        subject = obj["involvedObject"] if kind == EVENTS else obj["metadata"]
        namespace = subject.get("namespace") or subject.get("name", "").partition("-")[0]
        objects = self.objects[namespace, kind.kind]
        if change_type == "DELETED":
            del objects[obj["metadata"]["uid"]]
        else:
            objects[obj["metadata"]["uid"]] = obj
        if kind == EVENTS and obj["type"] == "Warning":
            if build_event_key(obj) in self.warnings:
                return  # A warning is repeated for as long as its cause lasts.
            self.warnings.add(build_event_key(obj))
        self.changes[namespace] += 1
        self.changed_at = time.monotonic()

    async def end_turn(self) -> None:
        self.changed_at = time.monotonic()
        while True:
            await asyncio.sleep(max(0.1, self.changed_at + QUIET_SECONDS - time.monotonic()))
            changed_at = self.changed_at
            is_quiet = time.monotonic() >= changed_at + QUIET_SECONDS
            if is_quiet and not await self.has_queued_work() and self.changed_at == changed_at:
                break
        waiters, self.waiters = self.waiters, []
        for waiter in waiters:
            waiter.set_result(None)
            await asyncio.sleep(RESUME_SECONDS)

    async def has_queued_work(self) -> bool:
        totals: Counter[str] = Counter()
        for metric, value in QUEUE_METRIC.findall(await self.read_metrics(self.urls.controller_manager)):
            totals[metric] += int(float(value))
        if totals["adds_total"] != totals["work_duration_seconds_count"]:
            return True
        return any(map(float, PENDING_METRIC.findall(await self.read_metrics(self.urls.scheduler))))

    async def read_metrics(self, url: str) -> str:
        async with self.session.get(f"{url}/metrics", headers={"Accept-Encoding": "identity"}) as response:
            response.raise_for_status()
            return await response.text()


class ScenarioPlane:
    """The part of the real control plane that belongs to one scenario."""

    def __init__(self, kubernetes: Kubernetes, namespace: str) -> None:
        self.kubernetes = kubernetes
        self.namespace = namespace
        self.client = Client(kubernetes.transport)

    async def list_objects(self, kind: Kind) -> list[Object]:
        return list(self.kubernetes.objects[self.namespace, kind.kind].values())

    async def settle(self) -> None:
        waiter = asyncio.get_running_loop().create_future()
        self.kubernetes.waiters.append(waiter)
        await waiter

    async def wait(self, seconds: float) -> None:
        deadline = time.monotonic() + seconds
        while True:
            changes = self.kubernetes.changes[self.namespace]
            await self.settle()
            if time.monotonic() >= deadline and self.kubernetes.changes[self.namespace] == changes:
                return

"""The state of a cluster, actor by actor, as a JSON document for ``podium status``.

Rates are averages since the previous report; in the first one, since the start.
"""

import asyncio
from collections.abc import Callable, Mapping, Sequence
from pathlib import Path
from typing import Any, cast

import msgspec

from actors import Actor, ActorError, Ask, AskTimeout, Clock, Node, Ref, Refused, System
from actors.patterns.tasks import RequestTasks
from orchestrator.apimachinery.encoded import Object
from orchestrator.client.client import Client
from orchestrator.client.kinds import NODES, PODS
from orchestrator.client.metrics.components import ComponentMetrics, Workload, collect_local_metrics
from orchestrator.client.nodes.incarnation import describe_identity
from orchestrator.client.protocol import Options
from orchestrator.client.requests import list_
from orchestrator.cluster.degradation import Degradation, DegradationsByName, flatten_degradations
from orchestrator.cluster.incarnation.record import read_identity
from orchestrator.cluster.membership import format_system_name, is_member_connected
from orchestrator.cluster.profiling.sampler import ProcessProfile, record_profile
from orchestrator.cluster.renewal import ReportKeys
from orchestrator.health import BackgroundWork
from orchestrator.store.protocol import MemberList, MembershipRequest, StoreRequest, StoreStatus
from orchestrator.version import __version__

API_SERVER_PATH = "server/apiserver"
WORKER_REPORTER = "report"
WORKER_SECONDS = 3.0
"""How long a report waits for the metrics of a worker process, which are otherwise left out."""
WORKER_PROFILE_SECONDS = 10.0
"""How long the profile of a worker process may be late. A process that is worth profiling is often slow to reply."""
MAX_UNREADY = 10
"""The maximum number of unready nodes, or nodes under pressure, that the report lists."""
WORKER_RESPONSE = BackgroundWork(
    "worker-process",
    "a worker process does not respond, so its components stand still",
    "reduce the load of the machine, or wait: a process that stays silent is replaced",
    min_seconds=5.0,
)


class ReportNow(Ask[Any], wire_name="orchestrator.composition.report.ReportNow"):
    """Asks for the status report. The reply is a JSON object."""


class ReportMetrics(Ask[list[ComponentMetrics]], wire_name="orchestrator.cluster.ReportMetrics"):
    """Asks for the metrics of the controllers and the scheduler."""


class ReportDegradations(Ask[DegradationsByName], wire_name="orchestrator.cluster.ReportDegradations"):
    """Asks for the degradations of the receiver's process and its worker processes."""


class ReportRequestCount(Ask[int], wire_name="orchestrator.cluster.ReportRequestCount"):
    """Asks how many messages the API server of a worker process has handled; 0 if the process has no API server."""


class RecordProfile(Ask[list[ProcessProfile]], wire_name="orchestrator.cluster.RecordProfile"):
    """Asks for a CPU profile of the receiver's process and its worker processes over the next ``seconds``."""

    seconds: float


class WorkerReporter(Actor):
    """Reports the metrics of the components in a worker process, and the degradations and profile of the process."""

    def __init__(self, group_degradations: Callable[[], DegradationsByName] = dict) -> None:
        self._group_degradations = group_degradations

    async def receive(self, message: ReportMetrics | ReportDegradations | ReportRequestCount | RecordProfile) -> Any:
        if isinstance(message, ReportRequestCount):
            nodes = _flatten_tree(self.context.system.tree())
            return sum(node.statistics.handled for node in nodes if node.path == API_SERVER_PATH)
        if isinstance(message, ReportDegradations):
            return self._group_degradations()
        if isinstance(message, RecordProfile):
            profiles = _record_profiles(self.context.system, (), message.seconds)
            return self.context.later(profiles, "profile", while_asked=True)
        return collect_local_metrics(self.context.system)


class StatusReporter(Actor):
    """Answers the HTTPS server, which may run in another process, about status, metrics and profiles."""

    def __init__(self, report: StatusReportBuilder) -> None:
        self._report = report

    async def receive(self, message: ReportNow | ReportMetrics | ReportDegradations | RecordProfile) -> Any:
        if isinstance(message, ReportDegradations):
            return self.context.later(self._report.collect_degradations(), "degradations")
        if isinstance(message, RecordProfile):
            return self.context.later(self._report.record_profiles(message.seconds), "profile", while_asked=True)
        if isinstance(message, ReportMetrics):
            return self.context.later(self._report.collect_metrics(), "metrics")
        return self.context.later(self._report(), "report")


class StatusReportBuilder:
    """Builds the status document: ``await report()`` returns it. The builder keeps each actor's message count for the
    next report's rates."""

    def __init__(
        self,
        system: System,
        store: Ref[StoreRequest | MembershipRequest],
        client: Client,
        clock: Clock,
        renewer: Ref[ReportKeys] | None = None,
        group_degradations: Callable[[], DegradationsByName] = dict,
        workers: Sequence[str] = (),
        data_dir: Path | None = None,
        *,
        on_etcd: bool = False,
        has_key_file: bool = False,
    ) -> None:
        self._has_key_file = has_key_file
        self._on_etcd = on_etcd
        self._group_degradations = group_degradations
        self._data_dir = data_dir
        self._workers = workers
        self._renewer = renewer
        self._system = system
        self._store = store
        self._client = client
        self._clock = clock
        self._started_at = self._last_report_at = clock.monotonic()
        self._handled: dict[str, int] = {}
        self._worker_requests: dict[str, int] = {}

    async def __call__(self) -> Object:
        now = self._clock.monotonic()
        seconds = max(now - self._last_report_at, 1e-3)
        tree = self._system.tree()
        handled = {node.path: node.statistics.handled for node in _flatten_tree(tree)}
        metrics, degradations, worker_requests = await asyncio.gather(
            self.collect_metrics(), self.collect_degradations(), self._count_new_worker_requests()
        )
        workloads = {component.path: component.workload for component in metrics if component.path}
        tree_document = self._describe_actor_tree(tree, seconds, workloads)
        requests = (handled.get(API_SERVER_PATH, 0) - self._handled.get(API_SERVER_PATH, 0) + worker_requests) / seconds
        self._last_report_at, self._handled = now, handled
        try:
            store = await self._store.ask(StoreStatus())
            warnings = await list_plaintext_warnings(self._store) if self._on_etcd and self._has_key_file else []
        except ActorError as error:
            raise Refused("unavailable", f"the store does not report its status: {error}") from error
        members = await self._describe_members()
        has_majority = not members or self._on_etcd or bool(store.leader)  # Otherwise objects cannot be read.
        nodes = (await self._client.list(NODES)).objects() if has_majority else []
        unready = find_unready_nodes(nodes)
        return {
            "version": __version__,
            "cluster": describe_identity(*read_identity(self._data_dir)),
            "uptimeSeconds": round(now - self._started_at, 3),
            "processes": 1 + len(self._workers),
            "revision": store.revision,
            "nodes": {"ready": len(nodes) - len(unready), "total": len(nodes)},
            "unready": [*unready, *find_nodes_under_pressure(nodes)][:MAX_UNREADY],
            "degradations": [entry._asdict() for entry in flatten_degradations(degradations)],
            "warnings": [entry._asdict() for entry in warnings],
            "pods": await self._count_pods() if has_majority else 0,
            "members": members,
            "onEtcd": self._on_etcd,
            "store": msgspec.structs.asdict(store),
            "requestsPerSecond": round(requests, 1),
            "watches": store.watches,
            "certificates": None if self._renewer is None else await self._renewer.ask(ReportKeys()),
            "tree": tree_document,
        }

    async def collect_metrics(self) -> list[ComponentMetrics]:
        """The metrics of the components in this process and in its worker processes."""
        metrics = collect_local_metrics(self._system)
        for worker_metrics in await asyncio.gather(*map(self._fetch_worker_metrics, self._workers)):
            metrics += worker_metrics
        return metrics

    async def collect_degradations(self) -> DegradationsByName:
        return await add_worker_degradations(self._system, self._workers, self._group_degradations())

    async def record_profiles(self, seconds: float) -> list[ProcessProfile]:
        return await _record_profiles(self._system, self._workers, seconds)

    async def _fetch_worker_metrics(self, worker: str) -> list[ComponentMetrics]:
        reporter: Ref[ReportMetrics] = self._system.ref(WORKER_REPORTER, worker)
        try:
            return await reporter.ask(ReportMetrics(), WORKER_SECONDS)
        except ActorError:
            return []

    async def _count_new_worker_requests(self) -> int:
        """The messages that the API servers of worker processes have handled since the previous call."""

        async def count(worker: str) -> int:
            reporter: Ref[ReportRequestCount] = self._system.ref(WORKER_REPORTER, worker)
            try:
                total = await reporter.ask(ReportRequestCount(), WORKER_SECONDS)
            except ActorError:
                return 0
            before, self._worker_requests[worker] = self._worker_requests.get(worker, 0), total
            return total - before if total >= before else total  # A new process counts from zero.

        return sum(await asyncio.gather(*map(count, self._workers)))

    async def _count_pods(self) -> int:
        pods = await self._client.request(list_(PODS, "", Options(limit=1)))
        return len(pods.items or ()) + (pods.remaining or 0)

    async def _describe_members(self) -> list[Object]:
        """The members of the control plane; empty for a cluster that is not a group."""
        if self._system.name == format_system_name(0):
            return []
        from orchestrator.cluster.members.roster import read_roster

        roster = await read_roster(self._store) if self._on_etcd else {}  # A Raft member may have no majority.
        return [
            {"member": entry.member, "voter": entry.voter, "connected": is_member_connected(self._system, entry.member)}
            | ({"url": roster[entry.member].url} if entry.member in roster else {})
            for entry in await self._store.ask(MemberList())
        ]

    def _describe_actor_tree(self, node: Node, seconds: float, workloads: Mapping[str, Workload]) -> Object:
        stats, workload = node.statistics, workloads.get(node.path)
        return {
            "name": node.path.rpartition("/")[2] or self._system.name,
            "kind": node.kind,
            "state": node.state,
            "mailbox": stats.mailbox,
            "handled": stats.handled,
            "perSecond": round((stats.handled - self._handled.get(node.path, 0)) / seconds, 1),
            "restarts": stats.restarts,
            **({} if workload is None else {"queue": msgspec.to_builtins(workload)}),
            "children": [self._describe_actor_tree(child, seconds, workloads) for child in node.children],
        }


async def add_worker_degradations(
    system: System, workers: Sequence[str], own: DegradationsByName
) -> DegradationsByName:
    """``own`` and the degradations of the worker processes that respond, without repetitions."""

    async def fetch_degradations(worker: str) -> DegradationsByName:
        reporter: Ref[ReportDegradations] = system.ref(WORKER_REPORTER, worker)
        try:
            degradations = await reporter.ask(ReportDegradations(), WORKER_SECONDS)
        except AskTimeout:
            WORKER_RESPONSE.report_failure(f"no reply within {WORKER_SECONDS:g} s", subject=worker, system=system)
            return {}
        except ActorError:
            return {}  # A worker process that keeps failing crashes its actor in this process.
        WORKER_RESPONSE.report_success(subject=worker, system=system)
        return degradations

    merged = dict(own)
    for of_worker in await asyncio.gather(*map(fetch_degradations, workers)):
        for name, degradations in of_worker.items():
            merged[name] = list(dict.fromkeys([*merged.get(name, ()), *degradations]))
    return merged


async def _record_profiles(system: System, workers: Sequence[str], seconds: float) -> list[ProcessProfile]:
    """Profile this process and ``workers`` at the same time. Raises ``Refused`` if this process cannot be sampled."""
    async with RequestTasks(Exception) as tasks:
        fetches = [tasks.start(_fetch_worker_profile(system, worker, seconds), worker) for worker in workers]
        return [await record_profile(system.name, seconds), *await asyncio.gather(*fetches)]


async def _fetch_worker_profile(system: System, worker: str, seconds: float) -> ProcessProfile:
    reporter: Ref[RecordProfile] = system.ref(WORKER_REPORTER, worker)
    try:
        return (await reporter.ask(RecordProfile(seconds), seconds + WORKER_PROFILE_SECONDS))[0]
    except ActorError as error:
        return ProcessProfile(worker, error=str(error))


def _flatten_tree(node: Node) -> list[Node]:
    return [node, *(descendant for child in node.children for descendant in _flatten_tree(child))]


def find_unready_nodes(nodes: list[Object]) -> list[Object]:
    """The name and message of each node that is not ready."""
    readiness = ((node["metadata"]["name"], _get_ready_condition(node)) for node in nodes)
    return [
        {"name": name, "message": condition.get("message", "")}
        for name, condition in readiness
        if condition.get("status") != "True"
    ]


def find_nodes_under_pressure(nodes: list[Object]) -> list[Object]:
    """The name and message of each node that has a pressure condition, such as MemoryPressure, and so evicts pods."""
    return [
        {"name": node["metadata"]["name"], "message": condition.get("message", "")}
        for node in nodes
        for condition in node.get("status", {}).get("conditions") or ()
        if condition["type"].endswith("Pressure") and condition.get("status") == "True"
    ]


def _get_ready_condition(node: Object) -> Object:
    conditions = node.get("status", {}).get("conditions") or ()
    return next((condition for condition in conditions if condition["type"] == "Ready"), {})


async def list_plaintext_warnings(store: Ref[StoreRequest]) -> list[Degradation]:
    """The warning for a cluster on etcd that has ``encryptionKeys``. The cluster counts as healthy nevertheless."""
    from orchestrator.store.etcd_backend.encryption import GetKeysInUse

    warning = Degradation("etcd holds Secrets in plaintext despite encryptionKeys", "run `podium store encrypt`")
    return [warning] if "" in await cast("Ref[GetKeysInUse]", store).ask(GetKeysInUse()) else []

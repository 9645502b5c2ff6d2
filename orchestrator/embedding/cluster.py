"""The public ``Cluster``: how it is created and started. Its methods are in ``verbs`` and ``injection``.

async with Cluster(nodes=3, clock="virtual") as cluster:
    await cluster.apply("web.yaml")
    await cluster.wait("deployment/web", "Available")
"""

from __future__ import annotations

import time
from collections.abc import AsyncIterator, Awaitable, Callable, Mapping, Sequence
from contextlib import asynccontextmanager
from datetime import UTC, datetime
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Any

from actors import Clock
from actors.clock import LoopClock
from actors.system import Tap
from actors.testing.loop import DeterministicLoop
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.quantity import Quantity
from orchestrator.apimachinery.timestamps import parse_time
from orchestrator.apiserver.flags import FlagError, check_cluster_flags
from orchestrator.apiserver.reads.past import PastStoreClient
from orchestrator.client.client import Client
from orchestrator.client.kinds import LEASES, NODES, SERVICEACCOUNTS, Kind
from orchestrator.client.mailbox import MailboxTransport
from orchestrator.cluster.config import ClusterConfig
from orchestrator.cluster.config import scheduler as read_scheduler
from orchestrator.cluster.early_listener import EarlyListener
from orchestrator.cluster.errors import ConfigError
from orchestrator.cluster.host.gc_thresholds import EMBEDDED
from orchestrator.cluster.identities import ADMIN_IDENTITY
from orchestrator.cluster.membership import list_node_names
from orchestrator.embedding import https_setup
from orchestrator.embedding.blocking import BlockingCluster
from orchestrator.embedding.errors import NotDeterministic
from orchestrator.embedding.goal import find_condition
from orchestrator.embedding.members import Membership
from orchestrator.embedding.verbs import ClusterVerbs
from orchestrator.embedding.virtual_time.advancing_transport import TimeAdvancingTransport
from orchestrator.embedding.virtual_time.clock import VirtualClock, running_loop
from orchestrator.embedding.virtual_time.idle import QUIET_SECONDS, RECOVERY_SECONDS, IdleHeartbeats, IdlenessMonitor
from orchestrator.keepalive import get_keep_alives
from orchestrator.kubelet.node.skewed_clock import SkewedClock
from orchestrator.kubelet.runtime.runtime import MachineInfo
from orchestrator.kubelet.runtime.simulated import DEFAULT_MACHINE
from orchestrator.store.archive.retention import ArchiveRetention
from orchestrator.store.mvcc.retention import COMPACT_MAX_SECONDS, Retention

if TYPE_CHECKING:
    from orchestrator.embedding.forks.forking import PodsByWorkload
    from orchestrator.embedding.forks.recorded import Skipped
    from orchestrator.kubelet.runtime.behaviour import Rule
    from orchestrator.scheduler.configuration import SchedulerConfiguration

VIRTUAL_TIME_RETENTION = Retention(check_seconds=COMPACT_MAX_SECONDS)
"""The store's retention settings in virtual time. Checks are rare, because the virtual clock stops at each timer."""
ARGUMENTS_BY_FLAG = {
    "emulated-version": "version",
    "feature-gates": "feature_gates",
    "runtime-config": "runtime_config",
}
"""The argument of ``Cluster`` that sets each flag of kube-apiserver."""
WEBHOOK_KINDS = tuple(
    Kind("admissionregistration.k8s.io", "v1", resource, "", namespaced=False)
    for resource in ("mutatingwebhookconfigurations", "validatingwebhookconfigurations")
)
START_POLL_SECONDS = 0.001
START_SECONDS = 30.0
"""How long a start waits for the nodes to register and for the default service account."""


class Cluster(ClusterVerbs):
    """A cluster of ``nodes`` simulated machines, each with ``cpu`` and ``memory`` (Kubernetes quantities).

    State is in memory, or in ``data_dir``, where the next start finds it. ``serve`` opens an HTTPS port on loopback, or
    uses an ``EarlyListener`` that is open already.
    ``clock`` is "real", "virtual" or a ``Clock``. Virtual time advances while one of the cluster's methods waits; with
    ``serve`` only in ``advance``, ``wait`` and ``settle``. On a deterministic loop the clock is always the loop's.
    ``begin`` is when virtual time begins, as a datetime or RFC 3339 text: now, or on a deterministic loop always the
    same time. ``seed`` needs a deterministic loop, else it raises ``NotDeterministic``. ``namespace`` is used where a
    call names none. ``scheduler`` is a KubeSchedulerConfiguration: an object, the path of a file, or what
    ``scheduler.configuration.read`` returns. ``seat`` makes this cluster one member of a control plane of several.
    ``history`` records every change in ``data_dir`` for a day. ``system_pods`` creates the usual pods of kube-system.
    ``service_cidr`` has the addresses of Services; with two ranges, such as ``10.96.0.0/12,fd00:10:96::/112``, the
    cluster has both IP families. ``load_balancer_addresses``, such as ``192.0.2.10-192.0.2.20``, are given to Services
    of type LoadBalancer; without them these have their cluster addresses. ``behaviours`` are the rules of ``behave``
    that apply from the start. With ``normal_events=False``, kubelets record only warnings, which saves three writes for
    each pod of a large simulation.
    ``version``, such as ``"1.35"``, is the Kubernetes version whose API is emulated.
    ``feature_gates`` and ``runtime_config`` turn gates and APIs on or off: a mapping of names to booleans, or text as
    in the flags of kube-apiserver.
    """

    def __init__(
        self,
        nodes: int = 1,
        *,
        runtime: str = "simulated",
        data_dir: str | Path | None = None,
        serve: bool | EarlyListener = False,
        clock: str | Clock = "real",
        begin: datetime | str | None = None,
        seed: int | None = None,
        cpu: str = "",
        memory: str = "",
        namespace: str = "default",
        scheduler: SchedulerConfiguration | Object | str | Path | None = None,
        tap: Tap | None = None,
        seat: Membership | None = None,
        history: bool = False,
        system_pods: bool = False,
        service_cidr: str = "10.96.0.0/12",
        load_balancer_addresses: str = "",
        behaviours: Sequence[Rule] = (),
        normal_events: bool = True,
        version: str = "",
        feature_gates: Mapping[str, bool] | str = "",
        runtime_config: Mapping[str, bool] | str = "",
    ) -> None:
        feature_flags = _build_feature_flags(version, feature_gates, runtime_config)
        seat = seat or Membership()
        reserved_listener = serve if isinstance(serve, EarlyListener) else None
        listener = (
            reserved_listener.listener if reserved_listener else https_setup.listen_on_loopback() if serve else None
        )
        config = ClusterConfig(
            data_dir=Path(data_dir) if data_dir is not None else None,
            listen=listener.getsockname() if listener else None,
            nodes=nodes,
            runtime=runtime,
            scheduler=_read_scheduler_config(scheduler),
            member=seat.member,
            members=dict(seat.members),
            history=ArchiveRetention() if history else None,
            service_cidr=service_cidr,
            load_balancer_addresses=load_balancer_addresses,
            kubelet={} if normal_events else {"normalEvents": False},
            apiserver=feature_flags,
        )
        loop = running_loop()
        self._injected_clock = _choose_clock(clock, loop, config, begin)
        super().__init__(
            config,
            clock=self._injected_clock,
            seed=_resolve_seed(seed, loop),
            tap=tap,
            pki=https_setup.prepare_pki(config, reserved_listener.folder if reserved_listener else None)
            if serve
            else None,
            machine=_build_machine(cpu, memory),
            peering=seat.peering,
            disk=seat.disk,
            listener=listener,
        )
        self.namespace = namespace
        self._system_pods = system_pods
        self._rules = tuple(behaviours)
        if isinstance(self._injected_clock, VirtualClock):
            self.retention = VIRTUAL_TIME_RETENTION

    @classmethod
    def start(cls, nodes: int = 1, **options: Any) -> BlockingCluster:
        """Start the cluster in a thread of its own, for code without an event loop. ``options`` are ``Cluster``'s."""
        return BlockingCluster(
            lambda: cls(nodes, **options), serve=bool(options.get("serve")) and options.get("clock") != "virtual"
        )

    @asynccontextmanager
    async def fork(self, at: int | str = 0, *, serve: bool = False) -> AsyncIterator[Fork]:
        """A copy of this cluster as it is now, or was at the revision ``at``. Raises ``StatusError`` if that is gone.

        ``async with cluster.fork() as copy``: nothing that is done to the copy affects this cluster.
        """
        copy = (await self.copier(at, serve=serve))()
        async with copy:
            yield copy

    async def copier(self, at: int | str, *, serve: bool) -> Callable[[], Fork]:
        from orchestrator.embedding.forks.forking import decode_store_objects

        if not str(at).isdecimal():
            raise ValueError(f"at: expected a revision, such as a resourceVersion, found {at!r}")
        at = int(at)
        source = self.system.ref("server/recorder") if at and self.config.history else self.store
        with self._request_time_context():
            dump = decode_store_objects((await PastStoreClient(source, at).range("")).values)
        now = datetime.fromtimestamp(self.system.clock.time(), UTC)
        shared_options: dict[str, Any] = {"namespace": self.namespace, "service_cidr": self.config.service_cidr}
        shared_options["load_balancer_addresses"] = self.config.load_balancer_addresses
        shared_options |= {name: self.config.apiserver.get(flag, "") for flag, name in ARGUMENTS_BY_FLAG.items()}
        return partial(
            Fork, dump, self._rules, begin=now, serve=serve, scheduler=self.config.scheduler, **shared_options
        )

    async def __aenter__(self) -> Cluster:
        with self._let_time_pass():
            await super().__aenter__()
        return self

    async def _stop_components(self) -> None:
        try:
            with self._let_time_pass():
                try:
                    await self.guests.stop()
                finally:
                    await super()._stop_components()
        finally:
            if isinstance(self._injected_clock, VirtualClock):
                EMBEDDED.restore_thresholds()

    async def _start_components(self) -> None:
        if isinstance(self._injected_clock, VirtualClock):
            EMBEDDED.raise_thresholds()
        if self._is_simulated_in_virtual_time():
            keep_alives, monotonic = get_keep_alives(self.system), self.system.clock.monotonic
            self._idle = IdleHeartbeats(self.node_factory.heartbeats, keep_alives, monotonic, self._can_pause)
        await super()._start_components()
        if self._idle is not None:
            await self.system.spawn(IdlenessMonitor, self._idle, name="idleness")
            self.informers.on_subscribe = self._wake_for_subscriber
        admin_transport = self._wrap_in_waking(MailboxTransport(self.api, ADMIN_IDENTITY))
        self.client = Client(TimeAdvancingTransport(admin_transport, self._request_time_context))
        await self._wait_until_usable()

    def _is_simulated_in_virtual_time(self) -> bool:
        is_virtual = isinstance(self._injected_clock, VirtualClock) or isinstance(running_loop(), DeterministicLoop)
        return is_virtual and self.node_factory.runtime == "simulated" and not self.config.member

    def _wake_for_subscriber(self, kind: Kind) -> None:
        if kind == LEASES and self._idle is not None:
            self._idle.stay_awake(QUIET_SECONDS)

    async def _can_pause(self) -> bool:
        """Whether nothing can disturb the heartbeats, and only built-in controllers follow them."""
        assert self._idle is not None
        if not self.links.is_healthy or self.links.lags or (self._disk is not None and self._disk.slow_seconds):
            self._idle.stay_awake(RECOVERY_SECONDS)
            return False
        for kind in WEBHOOK_KINDS:
            if (await self.components.client.list(kind)).items:
                return False
        has_connections = self.http_server is not None and self.http_server.has_connections
        subscribers = self.informers.list_subscribers(LEASES)
        return not has_connections and all(path.startswith("control-plane/") for path in subscribers)

    async def _wait_until_usable(self) -> None:
        """Wait until every node is ready and pods can be created in the default namespace."""
        await self._poll_until(self._is_usable)
        if self._system_pods and self.config.nodes:
            from orchestrator.embedding import system_pods

            await self._poll_until(lambda: system_pods.can_create_pods(self.client))
            await system_pods.create_workloads(self.client, list_node_names(self.config))
            await self._poll_until(lambda: system_pods.are_all_running(self.client, self.config.nodes))
        self.usable.set()

    async def _poll_until(self, check: Callable[[], Awaitable[bool]]) -> None:
        clock = self.system.clock
        deadline = clock.monotonic() + START_SECONDS
        while not await check() and clock.monotonic() < deadline:
            await clock.sleep(START_POLL_SECONDS)

    async def _is_usable(self) -> bool:
        if not (await self.client.list(SERVICEACCOUNTS, "default")).items:
            return False
        nodes = (await self.client.list(NODES)).objects()
        ready = [node for node in nodes if (find_condition(node, "Ready") or {}).get("status") == "True"]
        return len(ready) >= self.config.nodes


class Fork(Cluster):
    """A simulated cluster in virtual time that begins with the objects of ``dump``, each pod on its node."""

    def __init__(self, dump: Sequence[Object], rules: Sequence[Rule] = (), **options: Any) -> None:
        super().__init__(0, clock="virtual", **options)
        self._dump = dump
        self._inherited_rules = rules
        self.skipped: list[Skipped] = []
        """The objects that could not be copied into this cluster, each with the reason."""
        self.before: PodsByWorkload = {}
        """The pods of each workload when this copy of a cluster started."""

    async def __aenter__(self) -> Fork:
        from orchestrator.embedding.forks.forking import read_workload_pods, restore_in_place

        await super().__aenter__()
        try:
            self.behave(*self._inherited_rules)
            self.skipped = await restore_in_place(self, self._dump)
            self.before = await read_workload_pods(self)
        except BaseException:
            await self._stop_components()
            raise
        return self

    async def changes(self, within: float = 600.0) -> list[str]:
        """Let the copy settle, and say what became of the pods of each workload. Raises ``Unmet``."""
        from orchestrator.embedding.forks.forking import describe_changes, read_workload_pods, wait_for_evictions

        await wait_for_evictions(self, within)
        await self.settle(timeout=within)
        return describe_changes(self.before, await read_workload_pods(self))


def _resolve_seed(seed: int | None, loop: Any) -> int | None:
    if isinstance(loop, DeterministicLoop):
        return loop.seed if seed is None else seed
    if seed is not None:
        raise NotDeterministic(seed, type(loop).__name__ if loop is not None else "no loop")
    return None


def _build_feature_flags(
    version: str, gates: Mapping[str, bool] | str, apis: Mapping[str, bool] | str
) -> dict[str, Any]:
    """The flags of kube-apiserver for these arguments of ``Cluster``. Raises ``ConfigError``."""
    flags = {
        flag: ",".join(f"{name}={enabled}" for name, enabled in value.items()) if isinstance(value, Mapping) else value
        for flag, value in zip(ARGUMENTS_BY_FLAG, (version, gates, apis), strict=True)
        if value
    }
    try:
        return check_cluster_flags(flags, Path()) if flags else {}
    except FlagError as error:
        raise ConfigError(ARGUMENTS_BY_FLAG[error.flag], str(error)) from error


def _read_scheduler_config(
    config: SchedulerConfiguration | Object | str | Path | None,
) -> SchedulerConfiguration | None:
    if config is None or not isinstance(config, dict | str | Path):
        return config
    return read_scheduler(str(config) if isinstance(config, Path) else config, Path())


def _choose_clock(clock: str | Clock, loop: Any, config: ClusterConfig, begin: datetime | str | None) -> Clock | None:
    """The clock to inject. None: the loop's own, which is virtual on a deterministic loop."""
    start_time = None if begin is None else _parse_start_time(begin)
    if start_time is not None and clock != "virtual" and not isinstance(loop, DeterministicLoop):
        raise ConfigError("begin", 'only virtual time can begin at another time: clock="virtual"')
    if not isinstance(clock, str):
        return clock
    if clock not in ("real", "virtual"):
        raise ConfigError("clock", f'expected "real", "virtual" or a Clock, found {clock!r}')
    if isinstance(loop, DeterministicLoop):
        return None if start_time is None else _shift_clock(LoopClock(loop), start_time)
    if clock == "real":
        return None
    if config.data_dir is not None or config.runtime != "simulated":
        raise ConfigError("clock", "virtual time needs the simulated disk and runtime: no data_dir, no real containers")
    return VirtualClock(time.time() if start_time is None else start_time)


def _parse_start_time(begin: datetime | str) -> float:
    if isinstance(begin, datetime):
        return begin.timestamp()
    try:
        return parse_time(begin)
    except (ValueError, TypeError) as error:
        raise ConfigError("begin", f"expected a time such as 2026-02-28T23:59:00Z, found {begin!r}") from error


def _shift_clock(clock: Clock, begin: float) -> Clock:
    shifted = SkewedClock(clock)
    shifted.skew_seconds = begin - clock.time()
    return shifted


def _build_machine(cpu: str, memory: str) -> MachineInfo | None:
    if not cpu and not memory:
        return None
    defaults = DEFAULT_MACHINE
    return MachineInfo(
        cpu_millis=Quantity.parse(cpu).milli() if cpu else defaults.cpu_millis,
        memory_bytes=Quantity.parse(memory).value() if memory else defaults.memory_bytes,
        storage_bytes=defaults.storage_bytes,
        runtime_version=defaults.runtime_version,
    )

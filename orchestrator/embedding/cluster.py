"""The public ``Cluster``: how it is created and started. Its methods are in ``verbs`` and ``injection``.

async with Cluster(nodes=3, clock="virtual") as cluster:
    await cluster.apply("web.yaml")
    await cluster.wait("deployment/web", "Available")
"""

from __future__ import annotations

import time
from collections.abc import AsyncIterator, Awaitable, Callable, Sequence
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
from orchestrator.apiserver.reads.past import PastStorage
from orchestrator.client.client import Client
from orchestrator.client.kinds import NODES, SERVICEACCOUNTS
from orchestrator.client.mailbox import MailboxTransport
from orchestrator.composition.entrance import Entrance
from orchestrator.composition.identities import MASTERS
from orchestrator.composition.membership import node_names
from orchestrator.daemon.config import ClusterConfig
from orchestrator.daemon.config import scheduler as read_scheduler
from orchestrator.daemon.errors import ConfigError
from orchestrator.embedding import door
from orchestrator.embedding.blocking import BlockingCluster
from orchestrator.embedding.clock import VirtualClock, running_loop
from orchestrator.embedding.errors import NotDeterministic
from orchestrator.embedding.goal import condition
from orchestrator.embedding.members import Seat
from orchestrator.embedding.passing import PassingTransport
from orchestrator.embedding.verbs import ClusterVerbs
from orchestrator.kubelet.runtime.runtime import Machine
from orchestrator.kubelet.runtime.simulated import DEFAULT_MACHINE
from orchestrator.kubelet.skewed_clock import SkewedClock
from orchestrator.memory.policy import EMBEDDED
from orchestrator.store.archive.keeping import Keeping
from orchestrator.store.retention import COMPACT_MAX_SECONDS, Retention

if TYPE_CHECKING:
    from orchestrator.kubelet.runtime.behaviour import Rule
    from orchestrator.scheduler.configuration import SchedulerConfiguration
    from orchestrator.testing.forking import Picture
    from orchestrator.testing.recorded import Skipped

RARELY_CHECKED = Retention(check_seconds=COMPACT_MAX_SECONDS)
"""The store's retention settings in virtual time. Checks are rare, because the virtual clock stops at each timer."""
START_POLL_SECONDS = 0.001
START_SECONDS = 30.0
"""How long a start waits for the nodes to register and for the default service account."""


class Cluster(ClusterVerbs):
    """A cluster of ``nodes`` simulated machines, each with ``cpu`` and ``memory`` (Kubernetes quantities).

    State is in memory, or in ``data_dir``, where the next start finds it. ``serve`` opens an HTTPS port on loopback, or
    uses an ``Entrance`` that is open already.
    ``clock`` is "real", "virtual" or a ``Clock``. Virtual time advances while one of the cluster's methods waits; with
    ``serve`` only in ``advance``, ``wait`` and ``settle``. On a deterministic loop the clock is always the loop's.
    ``begin`` is when virtual time begins, as a datetime or RFC 3339 text: now, or on a deterministic loop always the
    same moment. ``seed`` needs a deterministic loop, else it raises ``NotDeterministic``. ``namespace`` is used where a
    call names none. ``scheduler`` is a KubeSchedulerConfiguration: an object, the path of a file, or what
    ``scheduler.configuration.read`` returns. ``seat`` makes this cluster one member of a control plane of several.
    ``history`` records every change in ``data_dir`` for a day. ``system_pods`` creates the usual pods of kube-system.
    ``service_cidr`` has the addresses of Services; with two ranges, such as ``10.96.0.0/12,fd00:10:96::/112``, the
    cluster has both IP families. ``load_balancer_addresses``, such as ``192.0.2.10-192.0.2.20``, are given to Services
    of type LoadBalancer; without them these have their cluster addresses. ``behaviours`` are the rules of ``behave``
    that apply from the start.
    """

    def __init__(
        self,
        nodes: int = 1,
        *,
        runtime: str = "simulated",
        data_dir: str | Path | None = None,
        serve: bool | Entrance = False,
        clock: str | Clock = "real",
        begin: datetime | str | None = None,
        seed: int | None = None,
        cpu: str = "",
        memory: str = "",
        namespace: str = "default",
        scheduler: SchedulerConfiguration | Object | str | Path | None = None,
        tap: Tap | None = None,
        seat: Seat | None = None,
        history: bool = False,
        system_pods: bool = False,
        service_cidr: str = "10.96.0.0/12",
        load_balancer_addresses: str = "",
        behaviours: Sequence[Rule] = (),
    ) -> None:
        seat = seat or Seat()
        entrance = serve if isinstance(serve, Entrance) else None
        listener = entrance.listener if entrance else door.listen() if serve else None
        config = ClusterConfig(
            data_dir=Path(data_dir) if data_dir is not None else None,
            listen=listener.getsockname() if listener else None,
            nodes=nodes,
            runtime=runtime,
            scheduler=_scheduler(scheduler),
            member=seat.member,
            members=dict(seat.members),
            history=Keeping() if history else None,
            service_cidr=service_cidr,
            load_balancer_addresses=load_balancer_addresses,
        )
        loop = running_loop()
        self._injected = _chosen(clock, loop, config, begin)
        super().__init__(
            config,
            clock=self._injected,
            seed=_seed(seed, loop),
            tap=tap,
            pki=door.keys(config, entrance.folder if entrance else None) if serve else None,
            machine=_machine(cpu, memory),
            peering=seat.peering,
            disk=seat.disk,
            listener=listener,
        )
        self.namespace = namespace
        self._system_pods = system_pods
        self._rules = tuple(behaviours)
        if isinstance(self._injected, VirtualClock):
            self.retention = RARELY_CHECKED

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
        from orchestrator.testing.forking import objects_of

        if not str(at).isdecimal():
            raise ValueError(f"at: expected a revision, such as a resourceVersion, found {at!r}")
        at = int(at)
        source = self.system.ref("server/recorder") if at and self.config.history else self.store
        with self._asking():
            dump = objects_of((await PastStorage(source, at).range("")).values)
        now = datetime.fromtimestamp(self.system.clock.time(), UTC)
        alike: dict[str, Any] = {"namespace": self.namespace, "service_cidr": self.config.service_cidr}
        return partial(Fork, dump, self._rules, begin=now, serve=serve, scheduler=self.config.scheduler, **alike)

    async def __aenter__(self) -> Cluster:
        with self._passing():
            await super().__aenter__()
        return self

    async def _stop(self) -> None:
        try:
            with self._passing():
                try:
                    await self.guests.stop()
                finally:
                    await super()._stop()
        finally:
            if isinstance(self._injected, VirtualClock):
                EMBEDDED.idle()

    async def _start(self) -> None:
        if isinstance(self._injected, VirtualClock):
            EMBEDDED.busy()
        await super()._start()
        own = MailboxTransport(self.api, MASTERS)
        self.client = Client(PassingTransport(own, self._asking))
        await self._until_usable()

    async def _until_usable(self) -> None:
        """Wait until every node is ready and pods can be created in the default namespace."""
        await self._until(self._is_usable)
        if self._system_pods and self.config.nodes:
            from orchestrator.embedding import system_pods

            await self._until(lambda: system_pods.allowed(self.client))
            await system_pods.create(self.client, node_names(self.config))
            await self._until(lambda: system_pods.running(self.client, self.config.nodes))
        self.usable.set()

    async def _until(self, check: Callable[[], Awaitable[bool]]) -> None:
        clock = self.system.clock
        end = clock.monotonic() + START_SECONDS
        while not await check() and clock.monotonic() < end:
            await clock.sleep(START_POLL_SECONDS)

    async def _is_usable(self) -> bool:
        if not (await self.client.list(SERVICEACCOUNTS, "default")).items:
            return False
        nodes = (await self.client.list(NODES)).objects()
        ready = [held for held in nodes if (condition(held, "Ready") or {}).get("status") == "True"]
        return len(ready) >= self.config.nodes


class Fork(Cluster):
    """A simulated cluster in virtual time that begins with the objects of ``dump``, each pod on its node."""

    def __init__(self, dump: Sequence[Object], rules: Sequence[Rule] = (), **options: Any) -> None:
        super().__init__(0, clock="virtual", **options)
        self._dump = dump
        self._inherited = rules
        self.skipped: list[Skipped] = []
        """The objects that could not be copied into this cluster, each with the reason."""
        self.before: Picture = {}
        """The pods of each workload when this copy of a cluster started."""

    async def __aenter__(self) -> Fork:
        from orchestrator.testing.forking import look, restore_in_place

        await super().__aenter__()
        try:
            self.behave(*self._inherited)
            self.skipped = await restore_in_place(self, self._dump)
            self.before = await look(self)
        except BaseException:
            await self._stop()
            raise
        return self

    async def changes(self, within: float = 600.0) -> list[str]:
        """Let the copy settle, and say what became of the pods of each workload. Raises ``Unmet``."""
        from orchestrator.testing.forking import changes, let_pods_leave, look

        await let_pods_leave(self, within)
        await self.settle(timeout=within)
        return changes(self.before, await look(self))


def _seed(seed: int | None, loop: Any) -> int | None:
    if isinstance(loop, DeterministicLoop):
        return loop.seed if seed is None else seed
    if seed is not None:
        raise NotDeterministic(seed, type(loop).__name__ if loop is not None else "no loop")
    return None


def _scheduler(given: SchedulerConfiguration | Object | str | Path | None) -> SchedulerConfiguration | None:
    if given is None or not isinstance(given, dict | str | Path):
        return given
    return read_scheduler(str(given) if isinstance(given, Path) else given, Path())


def _chosen(clock: str | Clock, loop: Any, config: ClusterConfig, begin: datetime | str | None) -> Clock | None:
    """The clock to inject. None: the loop's own, which is virtual on a deterministic loop."""
    wanted = None if begin is None else _moment(begin)
    if wanted is not None and clock != "virtual" and not isinstance(loop, DeterministicLoop):
        raise ConfigError("begin", 'only virtual time can begin at another moment: clock="virtual"')
    if not isinstance(clock, str):
        return clock
    if clock not in ("real", "virtual"):
        raise ConfigError("clock", f'expected "real", "virtual" or a Clock, found {clock!r}')
    if isinstance(loop, DeterministicLoop):
        return None if wanted is None else _shifted(LoopClock(loop), wanted)
    if clock == "real":
        return None
    if config.data_dir is not None or config.runtime != "simulated":
        raise ConfigError("clock", "virtual time needs the simulated disk and runtime: no data_dir, no real containers")
    return VirtualClock(time.time() if wanted is None else wanted)


def _moment(begin: datetime | str) -> float:
    if isinstance(begin, datetime):
        return begin.timestamp()
    try:
        return parse_time(begin)
    except (ValueError, TypeError) as error:
        raise ConfigError("begin", f"expected a time such as 2026-02-28T23:59:00Z, found {begin!r}") from error


def _shifted(clock: Clock, begin: float) -> Clock:
    shifted = SkewedClock(clock)
    shifted.skew_seconds = begin - clock.time()
    return shifted


def _machine(cpu: str, memory: str) -> Machine | None:
    if not cpu and not memory:
        return None
    standard = DEFAULT_MACHINE
    return Machine(
        cpu_millis=Quantity.parse(cpu).milli() if cpu else standard.cpu_millis,
        memory_bytes=Quantity.parse(memory).value() if memory else standard.memory_bytes,
        storage_bytes=standard.storage_bytes,
        runtime_version=standard.runtime_version,
    )

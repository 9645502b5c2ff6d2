"""The runtime that a ``Cluster`` holds: it starts in real or virtual time, and waits until the cluster is usable."""

import asyncio
from collections.abc import Awaitable, Callable, Iterator, Sequence
from contextlib import AbstractContextManager, ExitStack, contextmanager, nullcontext
from pathlib import Path
from typing import TYPE_CHECKING, Any, Never

import msgspec

from actors import Actor, ChildSpec, Clock, Ref
from actors.log import Log
from actors.patterns.tasks import RequestTasks
from actors.testing.loop import DeterministicLoop
from orchestrator.apimachinery.conditions import (
    has_true_condition,
)
from orchestrator.client.client import Client
from orchestrator.client.kinds import CUSTOMRESOURCEDEFINITIONS, LEASES, NODES, SERVICEACCOUNTS, Kind
from orchestrator.client.mailbox import MailboxTransport
from orchestrator.cluster.config import FIELDS_BY_YAML_NAME, ClusterConfig
from orchestrator.cluster.errors import ConfigError
from orchestrator.cluster.host.gc_thresholds import EMBEDDED
from orchestrator.cluster.identities import ADMIN_IDENTITY
from orchestrator.cluster.membership import list_node_names
from orchestrator.cluster.owner_labels import PODMAN_MARKER
from orchestrator.cluster.specs import run_stop_steps
from orchestrator.controllers.registry import CONTROLLERS
from orchestrator.embedding.errors import ControllerLoop
from orchestrator.embedding.injection.control_routes import ClusterControlRoutes, ControlledCluster
from orchestrator.embedding.injection.faulty_cluster import FaultyCluster
from orchestrator.embedding.response_notices import NoticingTransport
from orchestrator.embedding.virtual_time.advancing_transport import TimeAdvancingTransport
from orchestrator.embedding.virtual_time.clock import VirtualClock, running_loop
from orchestrator.embedding.virtual_time.idle import QUIET_SECONDS, RECOVERY_SECONDS, IdleHeartbeats, IdlenessMonitor
from orchestrator.embedding.write_loops import KopfLoopDetector
from orchestrator.keepalive import get_keep_alives
from orchestrator.kubelet.runtime.behaviour import Rule
from orchestrator.kubelet.runtime.notices import Cause
from orchestrator.store.mvcc.retention import COMPACT_MAX_SECONDS, Retention

if TYPE_CHECKING:
    from orchestrator.embedding.blocked_loop import BlockedLoopGuard
    from orchestrator.embedding.https_server import EmbeddedServer

VIRTUAL_TIME_RETENTION = Retention(check_seconds=COMPACT_MAX_SECONDS)
"""The store's retention settings in virtual time. Checks are rare, because the virtual clock stops at each timer."""
WEBHOOK_KINDS = tuple(
    Kind("admissionregistration.k8s.io", "v1", resource, "", namespaced=False)
    for resource in ("mutatingwebhookconfigurations", "validatingwebhookconfigurations")
)
START_POLL_SECONDS = 0.001
START_SECONDS = 30.0
"""How long a start waits for the nodes to register and for the default service account."""

log = Log(name="orchestrator.embedding")


class StoppedController(Actor):
    """Runs in place of a built-in controller that is turned off, also after a restart of its supervisor."""

    async def receive(self, message: object) -> None:
        return None


class EmbeddedRuntime(FaultyCluster):
    """The wiring of ``cluster``, which answers the HTTPS routes for time and faults. None of it is public API."""

    def __init__(
        self,
        cluster: ControlledCluster,
        config: ClusterConfig,
        *,
        clock: Clock | None,
        system_pods: bool,
        auto_advance: bool = False,
        rules: Sequence[Rule],
        **options: Any,
    ) -> None:
        self.cluster = cluster
        super().__init__(config, clock=clock, **options)
        self.injected_clock = clock
        """The clock given by the embedder; None: the loop's own."""
        self._auto_advance = auto_advance
        self._system_pods = system_pods
        self.rules = tuple(rules)
        self.own_controllers: list[Ref[Never]] = []
        """The controllers that the program runs and their Event writers, the oldest first."""
        self._controller_loop: ControllerLoop | None = None
        """The error that the next method which lets time pass raises."""
        self.stopped_controllers: set[str] = set()
        """The built-in controllers that the program has turned off."""
        self.disposable_dir: Path | None = None
        """The data directory, if the program has named none."""
        self.cleanup = ExitStack()
        """Frees the port and the Service range, and deletes ``disposable_dir`` with its pods."""
        self._guard: BlockedLoopGuard | None = None
        self.watch_tasks = RequestTasks(Exception)
        """A task for each open watch and forwarded port of the program. The reader of a watch gets its exception."""
        if isinstance(clock, VirtualClock):
            self.retention = VIRTUAL_TIME_RETENTION

    async def __aenter__(self) -> EmbeddedRuntime:
        try:
            with self.let_time_pass():
                await super().__aenter__()
        except BaseException as error:
            await self._run_cleanup()
            if isinstance(error, ConfigError) and error.setting in FIELDS_BY_YAML_NAME:
                error.args = (f"{error} (the argument {FIELDS_BY_YAML_NAME[error.setting]})",)
            raise
        if self._listener is not None:
            from orchestrator.embedding.blocked_loop import BlockedLoopGuard

            self._guard = BlockedLoopGuard(self.system, self._listener, self._list_connection_descriptors)
        if self._auto_advance:
            from orchestrator.embedding.virtual_time.auto_advance import advance_time_for_clients

            self.watch_tasks.start(advance_time_for_clients(self), "automatic time")
        return self

    def _list_connection_descriptors(self) -> list[int]:
        return [] if self.http_server is None else self.http_server.list_connection_descriptors()

    def has_https_clients(self) -> bool:
        """Whether a client is connected or connecting. Any thread may ask while the loop is idle."""
        return self._guard is not None and (self._guard.has_new_client() or bool(self._list_connection_descriptors()))

    def explain_failure(self, error: BaseException | None) -> None:
        """Add a note to the program's ``error`` if a blocking call has kept the cluster from answering."""
        if error is not None and self._guard is not None and self._guard.explanation:
            error.add_note(self._guard.explanation)
            self._guard.explanation = ""

    @property
    def is_virtual(self) -> bool:
        loop = self.system.loop if self.usable.is_set() else running_loop()
        return isinstance(self.injected_clock, VirtualClock) or isinstance(loop, DeterministicLoop)

    def get_revision(self) -> int:
        """The store's revision. 0 if it takes a message to find out: the store restarts, or has several members."""
        read_keys = self.components.local_store.reader
        reply = None if read_keys is None else read_keys(())
        return 0 if reply is None else reply.revision

    def make_http_server(self, *args: Any, **options: Any) -> EmbeddedServer:
        server = super().make_http_server(*args, **options)
        server.switches = ClusterControlRoutes(self.cluster, lambda: self.record)
        if self.is_virtual:
            server.check_request = KopfLoopDetector(self.system.clock, self.report_loop).check_request
        return server

    @contextmanager
    def let_time_pass(self) -> Iterator[None]:
        """Within this context virtual time advances; real time always does. Raises ``ControllerLoop`` at its end."""
        with self._run_clock():
            yield
        self.raise_controller_loop()

    def report_loop(self, loop: ControllerLoop) -> None:
        self._controller_loop = self._controller_loop or loop

    def raise_controller_loop(self) -> None:
        loop, self._controller_loop = self._controller_loop, None
        if loop is not None:
            raise loop

    def _run_clock(self) -> AbstractContextManager[None]:
        clock = self.injected_clock
        return clock.passing() if isinstance(clock, VirtualClock) else nullcontext()

    def request_time_context(self) -> AbstractContextManager[None]:
        """The context for the API requests of verbs such as ``apply``. Virtual time advances in it as in
        ``let_time_pass``, unless the cluster serves HTTPS: its HTTPS clients run in real time."""
        return nullcontext() if self.config.listen is not None else self._run_clock()

    async def _stop_components(self) -> None:
        try:
            with self._run_clock():
                guard_steps = [] if self._guard is None else [self._guard.stop]
                await run_stop_steps(self.guests.stop, *guard_steps, self.watch_tasks.close, super()._stop_components)
            if self.disposable_dir is not None and not self.node_factory.keep_containers:
                from orchestrator.embedding.disposable import delete_stopped_cluster

                await delete_stopped_cluster(self.disposable_dir)
        finally:
            await self._run_cleanup()
            if isinstance(self.injected_clock, VirtualClock):
                EMBEDDED.restore_thresholds()

    async def _run_cleanup(self) -> None:
        if self.disposable_dir is None:
            self.cleanup.close()
        else:
            await asyncio.to_thread(self.cleanup.close)

    async def _start_components(self) -> None:
        if self.disposable_dir == self.config.data_dir and self.node_factory.runtime in ("docker", "cri"):
            self.node_factory.stopping.seconds = 0.0  # Whatever the pods would save is deleted with the cluster.
        if isinstance(self.injected_clock, VirtualClock):
            EMBEDDED.raise_thresholds()
        if self._is_simulated_in_virtual_time():
            keep_alives, monotonic = get_keep_alives(self.system), self.system.clock.monotonic
            self._idle = IdleHeartbeats(self.node_factory.heartbeats, keep_alives, monotonic, self._can_pause)
        await super()._start_components()
        if self.config.runtime == "docker" and self.config.data_dir and (self.config.data_dir / PODMAN_MARKER).exists():
            from orchestrator.kubelet.runtime.docker.podman import PodmanKeeper

            await self.system.spawn(PodmanKeeper, name="podman")
        if self._idle is not None:
            await self.system.spawn(IdlenessMonitor, self._idle, name="idleness")
            self.informers.on_subscribe = self._wake_for_subscriber
        admin_transport = self.wrap_in_waking(MailboxTransport(self.api, ADMIN_IDENTITY))
        admin_transport = NoticingTransport(admin_transport, self.response_notices)
        self.response_notices.definitions = await self.informers.cache(CUSTOMRESOURCEDEFINITIONS)
        self.client = Client(TimeAdvancingTransport(admin_transport, self.request_time_context))
        await self._wait_until_usable()

    def _build_controller_spec(self, name: str) -> ChildSpec:
        spec = super()._build_controller_spec(name)
        make: Any = spec.factory
        return msgspec.structs.replace(
            spec, factory=lambda *args: StoppedController() if name in self.stopped_controllers else make(*args)
        )

    async def switch_controller(self, name: str, *, is_running: bool) -> None:
        """Turn a built-in controller on or off. Raises ``ValueError``."""
        if name not in (names := [entry.name for entry in CONTROLLERS]):
            raise ValueError(f"expected one of the controllers {', '.join(sorted(names))}, found {name!r}")
        if is_running == (name in self.stopped_controllers):
            self.stopped_controllers ^= {name}
            with self.request_time_context():
                await self.stop_controller(name)
                await self.start_controller(name)

    def _is_simulated_in_virtual_time(self) -> bool:
        return self.is_virtual and self.node_factory.runtime == "simulated" and not self.config.member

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
        if self.network.contained is not None:
            await self.network.contained.wait_for_container()
        if self._system_pods and self.config.nodes:
            from orchestrator.cluster.network.dns_service import create_dns_service
            from orchestrator.cluster.nodes import system_pods

            await self._poll_until(lambda: system_pods.can_create_pods(self.client))
            if is_real := self.node_factory.runtime != "simulated":
                await self.start_stand_in_monitor()
            await create_dns_service(self.client, self.network.dns_address, self.config.cluster_domain)
            await system_pods.create_workloads(self.client, list_node_names(self.config), is_real=is_real)
            await self._poll_until(lambda: system_pods.are_all_running(self.client, self.config.nodes))
        self.record.discard(Cause.WARNING, lambda text: True)  # So far, only Podium has written objects.
        self.usable.set()

    async def _poll_until(self, check: Callable[[], Awaitable[bool]]) -> None:
        clock = self.system.clock
        deadline = clock.monotonic() + START_SECONDS
        while not await check():
            if clock.monotonic() >= deadline:
                log.warning("nodes, system pods or the default ServiceAccount are not ready", seconds=START_SECONDS)
                return
            await clock.sleep(START_POLL_SECONDS)

    async def _is_usable(self) -> bool:
        if not (await self.client.list(SERVICEACCOUNTS, "default")).items:
            return False
        nodes = (await self.client.list(NODES)).objects()
        ready = [node for node in nodes if has_true_condition(node, "Ready")]
        return len(ready) >= self.config.nodes

"""The kubelet's actor, which keeps the pods of one node as their objects specify.

The actor registers the node, sends its heartbeats and watches its pods. ``PodManager`` does the work on the pods, and a
``Dispatcher`` decides whether work runs in the handler or in tasks.

All state can be rebuilt from the API server and the runtime: after a restart, the kubelet lists the pods, adopts
running containers and removes orphans.
"""

from collections.abc import Awaitable
from contextlib import AsyncExitStack
from typing import TYPE_CHECKING, Any

from actors import Clock, Down, ReceiveTimeout
from actors.log import Log
from orchestrator.apimachinery.errors import StatusError
from orchestrator.client.client import Client, Listing
from orchestrator.client.errors import TransportError
from orchestrator.client.kinds import PODS
from orchestrator.client.recorder import EventRecorder
from orchestrator.client.reflector import OpenWatch, Reflector, ReflectorMessage, WatchQuery
from orchestrator.keepalive import get_keep_alives
from orchestrator.kubelet.dispatcher import choose_dispatcher
from orchestrator.kubelet.garbage.collector import ImageCollector
from orchestrator.kubelet.garbage.orphans import OrphanRemover
from orchestrator.kubelet.messages import (
    CheckWatch,
    Describe,
    DisruptPod,
    FindOrphans,
    Heartbeat,
    HeartbeatFinished,
    KubeletRequest,
    KubeletSignal,
    KubeletStatus,
    ManifestsChanged,
    PodChanged,
    Refresh,
    Register,
    ShutDown,
    StopPods,
    Wake,
)
from orchestrator.kubelet.node.heartbeats import HeartbeatScheduler
from orchestrator.kubelet.node.objects import STATUS_HEARTBEATS, NodeConfig
from orchestrator.kubelet.node.registrations import RegistrationLimiter
from orchestrator.kubelet.node.reporter import NodeReporter
from orchestrator.kubelet.node.watchdog import RuntimeWatchdog
from orchestrator.kubelet.node_parts import NodeParts
from orchestrator.kubelet.pod_manager import PodManager
from orchestrator.kubelet.pods.archive import ContainerArchive
from orchestrator.kubelet.pods.state import PodState
from orchestrator.kubelet.probes.prober import Prober
from orchestrator.kubelet.runtime.errors import RuntimeFailure
from orchestrator.kubelet.runtime.runtime import Runtime
from orchestrator.kubelet.volumes.volume_manager import DeviceProvider, LocalVolumeManager, VolumeManager
from orchestrator.store.protocol import Changes, Event, WatchEnded

if TYPE_CHECKING:
    from orchestrator.kubelet.node_requests import NodeRequestHandler
    from orchestrator.kubelet.static.manifests import ManifestReader

REFRESH_SECONDS = 10.0
"""Interval of ``Housekeeping``."""
COMPARISON_HEARTBEATS = 6
"""A real node compares the statuses of all its pods once a minute. For simulated nodes, that costs too much."""
WAIT_SECONDS = 0.5
"""While heartbeats get no reply from the API server, opening a watch is postponed in steps of this length."""

log = Log(name="orchestrator.kubelet")


class Kubelet(Reflector):
    """The actor of one node.

    ``runtime``, ``prober``, ``manifests``, ``images`` and ``archive`` belong to this node and outlive the actor. All
    kubelets of the process share ``registrations`` and ``heartbeats``. ``clock`` defaults to the system's.
    """

    backoff_max_seconds = 10.0
    """The longest back-off, also between attempts to register the node."""

    # Few nodes use these attributes. As class-level defaults they cost the other nodes no memory.
    _manifests: ManifestReader | None = None
    _images: ImageCollector | None = None
    _archive: ContainerArchive | None = None

    def __init__(
        self,
        client: Client,
        config: NodeConfig,
        runtime: Runtime,
        prober: Prober,
        volume_manager: VolumeManager,
        recorder: EventRecorder,
        registrations: RegistrationLimiter,
        heartbeats: HeartbeatScheduler,
        clock: Clock | None = None,
        *,
        manifests: ManifestReader | None = None,
        images: ImageCollector | None = None,
        archive: ContainerArchive | None = None,
    ) -> None:
        super().__init__(client)
        if manifests is not None or images is not None or archive is not None:
            self._manifests, self._images, self._archive = manifests, images, archive
        self._clock = clock
        self._registrations = registrations
        self._heartbeats = heartbeats
        self._config = config
        self._runtime = runtime
        self._prober = prober
        self._volume_manager = volume_manager
        self._recorder = recorder.with_source(host=config.name)
        self._pod_states: dict[str, PodState] = {}
        self._heartbeat_count = 0
        self._heartbeat_in_flight = False
        self._pods: PodManager | None = None

    async def start(self) -> None:
        self._node = NodeReporter(self._client, self._config, self._runtime, self._clock or self.context.clock)
        self._dispatcher = choose_dispatcher(self._runtime, self.context)
        self._orphans = OrphanRemover(
            self.context, self._config.name, self._runtime, self._volume_manager, self._pod_states
        )
        await self._runtime.start(self._request_pod_sync)
        if self._dispatcher.uses_tasks:
            self._node.watchdog = RuntimeWatchdog(self._runtime, self.context.clock)
            self.context.task(self._node.watchdog.run(), "runtime watchdog")
        if isinstance(self._volume_manager, DeviceProvider) and self._volume_manager.devices is not None:
            await self._volume_manager.devices.open()
            self._node.devices = self._volume_manager.devices
            self._node.devices.notify = self._request_pod_sync
        if isinstance(self._volume_manager, LocalVolumeManager):
            await self._volume_manager.open()
        if self._volume_manager.refreshes:
            self.context.send_every(REFRESH_SECONDS, Refresh())
        if self._manifests is not None:
            await self._get_pods().start_static_pods(self._manifests)
        if self._config.register:
            self._registrations.request_slot(self.context.ref)
        else:
            self.context.ref.tell_nowait(OpenWatch(0))

    async def stop(self, exit: Any) -> None:
        if self._pods is not None:
            self._pods.close()
        self._registrations.release_slot(self.context.ref)
        self._heartbeats.leave(self.context.ref)
        async with AsyncExitStack() as cleanup:
            if isinstance(self._volume_manager, LocalVolumeManager):
                cleanup.push_async_callback(self._volume_manager.close)
            if isinstance(self._volume_manager, DeviceProvider) and self._volume_manager.devices is not None:
                cleanup.push_async_callback(self._volume_manager.devices.close)
            cleanup.push_async_callback(self._runtime.close)
            await super().stop(exit)

    async def receive(self, message: KubeletRequest | KubeletSignal | ReflectorMessage) -> Any:
        match message:
            case Changes():
                await self._dispatcher.run_in_turn(self._handle_watch_frame, message)
            case PodChanged(uid=""):
                if self._node.has_lease:
                    await self._handle_heartbeat()
            case PodChanged(uid=uid):
                if self._pods is not None:
                    await self._pods.sync_pod(uid)
            case Wake():
                await self._get_pods().wake_due_pods()
            case Refresh():
                self._get_pods().start_housekeeping()
            case ManifestsChanged():
                await self._get_pods().sync_static_pods()
            case FindOrphans() if not self._listed:  # Until then, every pod looks like an orphan.
                self.context.send_after(REFRESH_SECONDS, message)
            case FindOrphans():
                await self._dispatcher.run(self._orphans.run_scheduled_search(), "orphan removal")
            case Heartbeat():
                await self._handle_heartbeat()
            case HeartbeatFinished(regained=regained):
                self._heartbeat_in_flight = False
                if not self._node.silent:  # Otherwise tasks would pile up while nothing answers.
                    await self._after_heartbeat(regained=regained)
            case CheckWatch():
                await self._dispatcher.run_in_turn(self._reopen_if_silent)
            case Register():
                await self._dispatcher.run(self._register_node(), "registration")
            case StopPods(seconds=seconds):
                return await self._get_pods().stop_pods(seconds)
            case ShutDown():
                return await self._get_pods().advance_shutdown()
            case DisruptPod():
                return await self._dispatcher.reply_with(self._get_pods().disrupt_pod(message), "disruption")
            case Describe():
                return self._build_status()
            case OpenWatch():
                await self._open_watch(message)
            case WatchEnded() | Down() | ReceiveTimeout():
                await self._dispatcher.run_in_turn(super().receive, message)
            case _:
                now = (self._clock or self.context.clock).time()
                return await self._create_request_handler().handle_request(message, now)
        return None

    def _get_pods(self) -> PodManager:
        if self._pods is None:
            self._pods = PodManager(self._collect_parts())
        return self._pods

    def _collect_parts(self) -> NodeParts:
        return NodeParts(
            context=self.context,
            client=self._client,
            config=self._config,
            runtime=self._runtime,
            prober=self._prober,
            volume_manager=self._volume_manager,
            recorder=self._recorder,
            heartbeats=self._heartbeats,
            node=self._node,
            dispatcher=self._dispatcher,
            orphans=self._orphans,
            images=self._images,
            archive=self._archive,
            pod_states=self._pod_states,
            clock=self._clock,
            request_sync=self._request_pod_sync,
        )

    def _create_request_handler(self) -> NodeRequestHandler:
        from orchestrator.kubelet.node_requests import NodeRequestHandler  # Most tests read no log and no metric.

        return NodeRequestHandler(self._collect_parts(), self._pods)

    def _request_pod_sync(self, uid: str) -> None:
        self.context.ref.tell_nowait(PodChanged(uid))

    def _build_status(self) -> KubeletStatus:
        driving = sum(pod_state.syncing for pod_state in self._pod_states.values())
        has_reported = self._listed and (self._pods is None or self._pods.has_reported())
        return KubeletStatus(self._config.name, len(self._pod_states), driving, bool(self._node.uid), has_reported)

    # The Node and Lease objects

    async def _register_node(self) -> None:
        try:
            await self._try_register()
        finally:
            self._registrations.release_slot(self.context.ref)

    async def _try_register(self) -> None:
        try:
            await self._node.register()
        except (StatusError, TransportError, RuntimeFailure) as failure:
            log.warning("the node could not register", node=self._config.name, reason=str(failure))
            self.context.send_after(self._next_watch_backoff(), Register())
            return
        self._failures = 0
        await self._node.heartbeat()
        self._heartbeats.join(self.context.ref, self.context.random.randrange(self._config.heartbeat_slots))
        if not self._listed:
            await self._open_watch(OpenWatch(self._attempt))

    async def _report_node_status(self) -> None:
        if not self._node.uid:
            try:
                await self._node.register()
            except (StatusError, TransportError, RuntimeFailure) as failure:
                log.warning("the node could not register", node=self._config.name, reason=str(failure))
            return
        await self._node.report_status()

    async def _handle_heartbeat(self) -> None:
        if self._pods is not None:
            self._pods.clock.time()  # This reports a jump of a clock that the monitor does not poll.
        if skipped := self._node.skip_pause(get_keep_alives(self.context.system).resumed_at):
            self._heartbeat_count = min(self._heartbeat_count % STATUS_HEARTBEATS + skipped, STATUS_HEARTBEATS - 1)
        if not self._heartbeat_in_flight:
            self._heartbeat_in_flight = True
            await self._dispatcher.run(self._send_heartbeat(), "heartbeat")

    async def _send_heartbeat(self) -> None:
        regained = await self._node.heartbeat()
        if self._dispatcher.uses_tasks:
            self.context.ref.tell_nowait(HeartbeatFinished(regained))
            return
        self._heartbeat_in_flight = False
        await self._after_heartbeat(regained=regained)
        self._heartbeats.record_heartbeat(self.context.ref, self._config.name if self._is_idle() else "")

    def _is_idle(self) -> bool:
        """Whether the heartbeats only renew the Lease of a simulated node, so that they may be paused."""
        is_resizing = self._pods is not None and self._pods.intake.is_resizing
        has_other_duties = is_resizing or self._volume_manager.refreshes or self._node.devices
        return self._node.has_lease and not has_other_duties and not self._runtime.problem

    async def _after_heartbeat(self, *, regained: bool) -> None:
        if regained:
            # Frames may have been lost during the outage, and the watch may be dead.
            await self._dispatcher.run_in_turn(self._reopen_watch, "the API server is reached again")
        elif self._is_silent():
            # The check goes through the mailbox, behind frames that arrived during the heartbeat, which may be slow.
            self.context.ref.tell_nowait(CheckWatch())
        if self._pods is not None and self._pods.intake.is_resizing and not self._dispatcher.is_turn_taken():
            await self._dispatcher.run_in_turn(self._pods.sync_changed_pods, [])
        self._heartbeat_count += 1
        if self._dispatcher.uses_tasks and self._pods is not None and not self._heartbeat_count % COMPARISON_HEARTBEATS:
            self._pods.compare_statuses()
        if self._heartbeat_count % STATUS_HEARTBEATS == 0:
            await self._dispatcher.run(self._report_node_status(), "node status")
        elif self._node.may_have_changed and self._node.has_lease:
            await self._dispatcher.run(self._node.correct_status(), "node status")

    # The watch of the pods

    def _build_watch_query(self) -> WatchQuery:
        return WatchQuery(PODS, fields=f"spec.nodeName={self._config.name}")

    async def _open_watch(self, message: OpenWatch) -> None:
        if self._node.silent and self._dispatcher.uses_tasks:
            self.context.send_after(WAIT_SECONDS, message)
        else:
            await self._dispatcher.run_in_turn(super().receive, message)

    async def _replace_objects(self, listing: Listing) -> None:
        if listing.items or self._pods is not None:
            await self._get_pods().replace_pods(listing, self._store_pod)
        else:
            await self._dispatcher.run(self._orphans.search(()), "orphan removal")

    def _apply_watch_events(self, events: list[Event]) -> Awaitable[None] | None:
        if not events and self._pods is None:
            return None
        pods = self._pods or self._get_pods()
        touched: dict[str, PodState] = {}
        for event in events:
            if event.deleted:
                _, namespace, name = event.value.key.rsplit("/", 2)
                pod_state = pods.mark_deleted(namespace, name)
            else:
                metadata, status, rest = event.value.parts
                pod_state = self._store_pod(metadata, status, rest, event.value.mod_revision)
            if pod_state is not None:
                touched[pod_state.uid] = pod_state
        return pods.sync_changed_pods(list(touched.values())) if touched or pods.intake.is_resizing else None

    def _store_pod(self, metadata: bytes, status: bytes, rest: bytes, revision: int) -> PodState | None:
        assert self._pods is not None
        return self._pods.intake.store_pod(metadata, status, rest, revision)

"""The kubelet's actor, which keeps the pods of one node as their objects specify.

It holds a ``PodState`` for each pod and can rebuild all of them from the API server and the runtime: after a restart it
lists the pods, adopts running containers and removes orphans. ``PodWorker`` brings each pod to its specified state, in
a task that lives while the pod needs work, or within the actor's handler if the runtime does no I/O. The seeded
simulation runs both ways. Statuses are written in batches. ``PodBoundary`` keeps an exception within its pod.

If the runtime does I/O, the handler waits neither for the runtime nor for the API server. Heartbeats and the removal of
orphans have their own tasks, and the work of the pod watch runs in tasks that take turns.
"""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable, Coroutine, Mapping
from functools import partial
from types import MappingProxyType
from typing import TYPE_CHECKING, Any, NamedTuple

from actors import Clock, Down, ReceiveTimeout
from actors.clock_jumps import ClockJumpMonitor
from actors.log import Log
from orchestrator.apimachinery.errors import StatusError
from orchestrator.apimachinery.interned import intern_revision
from orchestrator.client.client import Client, Listing
from orchestrator.client.errors import TransportError
from orchestrator.client.kinds import PODS
from orchestrator.client.recorder import WARNING, EventRecorder, InvolvedObject
from orchestrator.client.reflector import OpenWatch, Reflector, ReflectorMessage, WatchQuery
from orchestrator.keepalive import get_keep_alives
from orchestrator.kubelet.admission import check_admission
from orchestrator.kubelet.eviction.pressure import find_pressure_rejection
from orchestrator.kubelet.garbage.cleanup import POD_REMOVAL
from orchestrator.kubelet.garbage.collector import ImageCollector, create_image_provider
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
from orchestrator.kubelet.node.shutdown import SHUTDOWN_REJECTION, NodeShutdown
from orchestrator.kubelet.node.watchdog import RuntimeWatchdog
from orchestrator.kubelet.node_fit import NodeFitChecker, is_new, needs_fit_check
from orchestrator.kubelet.pods.archive import ContainerArchive
from orchestrator.kubelet.pods.boundary import ADMISSION, FIT_CHECK, READING, PodBoundary
from orchestrator.kubelet.pods.clock_shift import shift_deadlines
from orchestrator.kubelet.pods.events import PodEventReporter
from orchestrator.kubelet.pods.executor import ActionExecutor
from orchestrator.kubelet.pods.hook import HookRunner
from orchestrator.kubelet.pods.observed import TerminationVerdict
from orchestrator.kubelet.pods.pod import CONFIG_MIRROR, decode_spec, decode_uid
from orchestrator.kubelet.pods.resize import ResizeState, detect_resize, restore_resize
from orchestrator.kubelet.pods.resizer import Resizer
from orchestrator.kubelet.pods.restart import reset_backoffs_of_changed_images
from orchestrator.kubelet.pods.state import PodState
from orchestrator.kubelet.pods.unreadable import UnreadPod
from orchestrator.kubelet.pods.wake_queue import WakeQueue
from orchestrator.kubelet.pods.worker import PodWorker
from orchestrator.kubelet.probes.manager import ProbeManager
from orchestrator.kubelet.probes.prober import Prober
from orchestrator.kubelet.runtime.errors import RuntimeFailure
from orchestrator.kubelet.runtime.runtime import Runtime
from orchestrator.kubelet.status.phase import is_terminal
from orchestrator.kubelet.status.pod_status import HostInfo
from orchestrator.kubelet.status.writer import StatusWriter
from orchestrator.kubelet.volumes.volume_manager import DeviceProvider, LocalVolumeManager, VolumeManager
from orchestrator.store.protocol import Changes, Event, WatchEnded

if TYPE_CHECKING:
    from orchestrator.kubelet.housekeeping import Housekeeping
    from orchestrator.kubelet.node_requests import NodeRequestHandler
    from orchestrator.kubelet.static.manifests import ManifestReader
    from orchestrator.kubelet.static.pods import StaticPodManager

REFRESH_SECONDS = 10.0
"""Interval of ``Housekeeping``."""
WAIT_SECONDS = 0.5
"""While heartbeats get no reply from the API server, opening a watch is postponed in steps of this length."""
DEADLINE_TOLERANCE_SECONDS = 0.5
"""A repeated ``StopPods`` counts only if its deadline is earlier by more than this, because message delays vary."""

log = Log(name="orchestrator.kubelet")


class PodSubsystems(NamedTuple):
    """The parts of a kubelet that are needed only once its node has pods."""

    pod_worker: PodWorker
    writer: StatusWriter
    wakes: WakeQueue
    resizer: Resizer
    placement: NodeFitChecker
    boundary: PodBoundary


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
    _static: StaticPodManager | None = None
    _housekeeping: Housekeeping | None = None
    _shutdown: NodeShutdown | None = None
    _orphans: OrphanRemover | None = None
    _watch_turns: asyncio.Lock | None = None
    """Orders the work of the pod watch. None if the handler does that work itself."""
    _heartbeat_in_flight = False
    _is_orphan_search_due = False
    _unread_pods: Mapping[str, UnreadPod] = MappingProxyType({})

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
        self._stop_by: float | None = None
        self._node: NodeReporter
        self._reporting: asyncio.Task[None]
        # This task tells the API server that the node shuts down.
        self._unchecked: list[PodState] = []
        """New pods that may not fit the node."""
        self._resizing = False
        """Whether a pod has a resize under way."""
        self._pod_services: PodSubsystems | None = None
        # Created with the first pod, to save memory on empty nodes.

    async def start(self) -> None:
        self._node = NodeReporter(self._client, self._config, self._runtime, self._clock or self.context.clock)
        await self._runtime.start(self._request_pod_sync)
        if self._runtime.does_io:
            self._watch_turns = asyncio.Lock()
            self._orphans = self._create_orphan_remover()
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
            await self._start_static_pods(self._manifests)
        if self._config.register:
            self._registrations.request_slot(self.context.ref)
        else:
            self.context.ref.tell_nowait(OpenWatch(0))

    def _get_pod_subsystems(self) -> PodSubsystems:
        if self._pod_services is None:
            self._pod_services = self._create_pod_subsystems()
        return self._pod_services

    def _create_pod_subsystems(self) -> PodSubsystems:
        context = self.context
        clock = self._get_wall_clock()
        self._get_jump_monitor().add_listener(self._handle_clock_jump)
        host = self._host_info()
        reporter = PodEventReporter(self._recorder, normal=self._config.settings.normal_events)
        spawn, request_sync = context.task, self._request_pod_sync
        boundary = PodBoundary(context, self._recorder, self._config.name, self._pod_states, request_sync)
        writer = StatusWriter(
            self._client,
            host,
            clock,
            boundary,
            spawn=spawn,
            forget=self._forget_pod,
            store_static=self._store_static_status,
            devices=self._node.devices,
        )
        probes = ProbeManager(self._prober, reporter, clock, boundary, spawn=spawn, request_sync=request_sync)
        hooks = HookRunner(self._runtime, self._prober, clock)
        resizer = Resizer(self._client, self._config.name, self._runtime, reporter, clock, boundary)
        shared = (hooks, resizer, reporter, clock, host)
        executor = ActionExecutor(
            self._runtime,
            self._volume_manager,
            *shared,
            boundary=boundary,
            spawn=spawn,
            request_sync=request_sync,
            request_orphan_search=self._schedule_orphan_search,
            images=create_image_provider(self._runtime, self._images),
            max_restart_seconds=self._config.settings.max_restart_seconds,
            cluster_domain=self._config.cluster_domain,
        )
        pod_worker = PodWorker(
            self._runtime, executor, probes, writer, clock, self._archive, boundary=boundary, spawn=spawn
        )
        placement = NodeFitChecker(self._client, self._config.name, clock, boundary)
        return PodSubsystems(pod_worker, writer, WakeQueue(clock, self._send_wake), resizer, placement, boundary)

    def _host_info(self) -> HostInfo:
        return HostInfo(self._config.address, self._runtime.name, self._config.ipv6)

    async def receive(self, message: KubeletRequest | KubeletSignal | ReflectorMessage) -> Any:
        match message:
            case Changes() if self._watch_turns is None:
                await self._handle_watch_frame(message)
            case PodChanged(uid=uid) if self._is_held(uid):
                await self._run_in_turn(partial(self._retry_held_pod, uid))
            case PodChanged(uid=uid):
                await self._sync_pods([self._pod_states[uid]] if uid in self._pod_states else [])
            case Wake():
                await self._run_due_probes(self._get_pod_subsystems().wakes.pop_due(self._pod_states))
            case Refresh():
                self._start_housekeeping()
            case ManifestsChanged():
                await self._sync_pods(self._admit_static_changes())
            case FindOrphans() if not self._listed:  # Until then, every pod looks like an orphan.
                self.context.send_after(REFRESH_SECONDS, message)
            case FindOrphans():
                self._is_orphan_search_due = False
                await self._run_apart(self._try_remove_orphans(set()), "orphan removal")
            case Heartbeat():
                await self._handle_heartbeat()
            case CheckWatch():
                await self._run_in_turn(self._reopen_if_silent)
            case HeartbeatFinished(regained=regained):
                self._heartbeat_in_flight = False
                await self._after_heartbeat(regained=regained)
            case Register():
                await self._run_apart(self._register_node(), "registration")
            case StopPods(seconds=seconds):
                return await self._stop_pods(seconds)
            case ShutDown():
                return await self._advance_shutdown()
            case DisruptPod():
                disruption = self._disrupt_pod(message)
                return self.context.later(disruption) if self._runtime.does_io else await disruption
            case Describe():
                return self._build_status()
            case OpenWatch() if self._node.silent and self._runtime.does_io:
                self.context.send_after(WAIT_SECONDS, message)
            case Changes() | OpenWatch() | WatchEnded() | Down() | ReceiveTimeout():
                await self._run_in_turn(partial(super().receive, message))
            case _:
                return await self._create_request_handler().handle_request(message, self._wall_time())
        return None

    async def _run_apart(self, work: Coroutine[Any, Any, None], name: str) -> None:
        """Run work that calls the runtime or the API server: in a task if the runtime does I/O, otherwise at once."""
        if self._runtime.does_io:
            self.context.task(work, name)
        else:
            await work

    async def _run_in_turn(self, work: Callable[[], Awaitable[object]]) -> None:
        """Like ``_run_apart`` for the work of the pod watch, which begins when all earlier work has ended."""
        if self._watch_turns is None:
            await work()
        else:
            self.context.task(_run_with_lock(self._watch_turns, work), "pod watch")

    def _create_request_handler(self) -> NodeRequestHandler:
        from orchestrator.kubelet.node_requests import NodeRequestHandler  # Most tests read no log and no metric.

        terminations = None if self._pod_services is None else self._pod_services.pod_worker.terminations
        mirrors = None if self._static is None else self._static.mirrors
        parts = (self.context, self._config, self._runtime, self._volume_manager, self._pod_states)
        boundary = None if self._pod_services is None else self._pod_services.boundary
        return NodeRequestHandler(*parts, terminations, mirrors, self._images, self._archive, boundary)

    def _start_housekeeping(self) -> None:
        if self._housekeeping is None:
            from orchestrator.kubelet.housekeeping import Housekeeping

            parts = (self.context, self._runtime, self._volume_manager, self._get_pod_subsystems().boundary)
            self._housekeeping = Housekeeping(
                *parts, node=self._node, pod_states=self._pod_states, images=self._images, evict=self._evict_pod
            )
        self._housekeeping.start_round()

    def _evict_pod(self, pod_state: PodState, verdict: TerminationVerdict) -> None:
        if pod_state.observed.verdict is None:
            self._fail_pod(pod_state, verdict)
            self._request_pod_sync(pod_state.uid)

    async def _disrupt_pod(self, message: DisruptPod) -> bool:
        from orchestrator.kubelet.eviction.injected import build_injected_verdict, remove_evicted_pod

        pod_state = self._pod_states.get(message.uid)
        if pod_state is None or pod_state.observed.is_ending(pod_state.pod()) or is_terminal(pod_state.pod()):
            return False
        if message.container:
            was_killed = await self._get_pod_subsystems().pod_worker.kill_for_memory(pod_state, message.container)
            self._request_pod_sync(pod_state.uid)
            return was_killed
        self._evict_pod(pod_state, await build_injected_verdict(pod_state, self._runtime))
        if not self._volume_manager.refreshes:
            removal = remove_evicted_pod(pod_state, self._runtime, self._volume_manager, self.context.clock)
            self.context.task(removal, "removal of an evicted pod")
        return True

    async def stop(self, exit: Any) -> None:
        if self._pod_services is not None:
            self._get_jump_monitor().remove_listener(self._handle_clock_jump)
            self._pod_services.wakes.stop()
        self._registrations.release_slot(self.context.ref)
        self._heartbeats.leave(self.context.ref)
        await super().stop(exit)
        await self._runtime.close()
        if isinstance(self._volume_manager, DeviceProvider) and self._volume_manager.devices is not None:
            await self._volume_manager.devices.close()
        if isinstance(self._volume_manager, LocalVolumeManager):
            await self._volume_manager.close()

    def _get_wall_clock(self) -> Clock:
        """The node's clock. If the runtime does I/O, the clock reports a jump before it returns the new time.

        Other simulated nodes may have a wrong clock on purpose, and follow only the jumps of the system's clock.
        """
        return self._get_jump_monitor() if self._runtime.does_io else self._clock or self.context.clock

    def _get_jump_monitor(self) -> ClockJumpMonitor:
        if self._clock is None or not self._runtime.does_io:
            return self.context.system.clock_jumps
        if not isinstance(self._clock, ClockJumpMonitor):
            self._clock = ClockJumpMonitor(self._clock)
        return self._clock

    def _wall_time(self) -> float:
        return self._get_wall_clock().time()

    def _request_pod_sync(self, uid: str) -> None:
        self.context.ref.tell_nowait(PodChanged(uid))

    def _send_wake(self) -> None:
        self.context.ref.tell_nowait(Wake())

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
        if self._listed:
            return
        if self._runtime.does_io:
            self.context.ref.tell_nowait(OpenWatch(self._attempt))
        else:
            await self._list_and_watch()

    async def _report_node_status(self) -> None:
        if not self._node.uid:
            try:
                await self._node.register()
            except (StatusError, TransportError, RuntimeFailure) as failure:
                log.warning("the node could not register", node=self._config.name, reason=str(failure))
            return
        await self._node.report_status()

    def _handle_clock_jump(self, seconds: float) -> None:
        """Move all deadlines along with the wall clock, and plan every pod again."""
        if self._stop_by is not None:
            self._stop_by += seconds
        self._get_pod_subsystems().wakes.clear()
        for pod_state in self._pod_states.values():
            shift_deadlines(pod_state.observed, seconds)
            pod_state.wake_at = pod_state.plan_at = None
            self._request_pod_sync(pod_state.uid)

    async def _handle_heartbeat(self) -> None:
        self._wall_time()  # This reports a jump of a clock that the monitor does not poll.
        if skipped := self._node.skip_pause(get_keep_alives(self.context.system).resumed_at):
            self._heartbeat_count = min(self._heartbeat_count % STATUS_HEARTBEATS + skipped, STATUS_HEARTBEATS - 1)
        if not self._runtime.does_io:
            await self._after_heartbeat(regained=await self._node.heartbeat())
            self._heartbeats.record_heartbeat(self.context.ref, self._config.name if self._is_idle() else "")
        elif not self._heartbeat_in_flight:
            self._heartbeat_in_flight = True
            self.context.task(self._heartbeat_in_background(), "heartbeat")

    def _is_idle(self) -> bool:
        """Whether the heartbeats only renew the Lease of a simulated node, so that they may be paused."""
        has_other_duties = self._runtime.does_io or self._resizing or self._housekeeping or self._node.devices
        return self._node.has_lease and not has_other_duties and not self._runtime.problem

    async def _heartbeat_in_background(self) -> None:
        self.context.ref.tell_nowait(HeartbeatFinished(await self._node.heartbeat()))

    async def _after_heartbeat(self, *, regained: bool) -> None:
        if self._node.silent and self._runtime.does_io:
            return
        if regained:
            # Frames may have been lost during the outage, and the watch may be dead.
            await self._run_in_turn(partial(self._reopen_watch, "the API server is reached again"))
        elif self._is_silent():
            # The check goes through the mailbox, behind frames that arrived during the heartbeat, which may be slow.
            self.context.ref.tell_nowait(CheckWatch())
        if self._resizing and not (self._watch_turns is not None and self._watch_turns.locked()):
            await self._run_in_turn(partial(self._sync_changed_pods, []))
        self._heartbeat_count += 1
        if self._heartbeat_count % STATUS_HEARTBEATS == 0:
            await self._run_apart(self._report_node_status(), "node status")
        elif self._node.may_have_changed and self._node.has_lease:
            await self._run_apart(self._node.correct_status(), "node status")

    # Static pods

    def _get_static_pods(self) -> StaticPodManager:
        if self._static is None:
            from orchestrator.kubelet.static.mirrors import MirrorPodManager
            from orchestrator.kubelet.static.pods import StaticPodManager

            host, clock, name = self._host_info(), self._clock or self.context.clock, self._config.name
            warn = partial(self._recorder.event, InvolvedObject("v1", "Node", "", name, uid=name), WARNING)
            parts = (self.context, self._client, self._node, host, clock, self._recorder)
            mirrors = MirrorPodManager(*parts, lambda: self._get_pod_subsystems().boundary)
            self._static = StaticPodManager(self.context, mirrors, host, clock, warn)
        return self._static

    async def _start_static_pods(self, manifests: ManifestReader) -> None:
        """Start the static pods before contacting the API server.

        Pods of outdated manifests are removed first, because they may hold the same host ports.
        """
        static = self._get_static_pods()
        await static.start(manifests, self._runtime)
        try:
            await (self._orphans or self._create_orphan_remover()).remove_orphans(static.is_outdated)
        except RuntimeFailure as failure:
            log.warning("old static pods were not removed", node=self._config.name, reason=failure.message)
        await self._sync_pods(self._admit_static_changes())

    def _admit_static_changes(self) -> list[PodState]:
        new, ending = self._get_static_pods().apply_changes()
        for pod_state in new:
            self._admit_pod(pod_state)
        return [*new, *ending]

    def _store_static_status(self, pod_state: PodState) -> None:
        self._get_static_pods().store_status(pod_state)
        if pod_state.finished:
            self._forget_pod(pod_state)

    # The pods

    def _build_watch_query(self) -> WatchQuery:
        return WatchQuery(PODS, fields=f"spec.nodeName={self._config.name}")

    async def _replace_objects(self, listing: Listing) -> None:
        touched: list[PodState] = []
        metadata = [(item.decode_metadata(), item) for item in listing.items]
        listed_uids = {meta["uid"] for meta, _ in metadata}
        if self._static is not None:
            self._static.mirrors.forget_mirrors()
        # The oldest pod first, because it has priority for exclusive resources such as host ports.
        for meta, item in sorted(metadata, key=lambda pair: str(pair[0].get("creationTimestamp"))):
            if (known := self._pod_states.get(meta["uid"])) is not None:
                self._prepare_for_listed_object(known, is_deleting="deletionTimestamp" in meta)
            pod_state = self._store_pod(item.metadata, item.status, item.rest, item.revision)
            if pod_state is not None:
                touched.append(pod_state)
        for pod_state in list(self._pod_states.values()):
            if pod_state.uid not in listed_uids and not pod_state.static:
                pod_state.observed.object_deleted = True
                touched.append(pod_state)
        await self._run_apart(self._try_remove_orphans(listed_uids), "orphan removal")
        await self._sync_changed_pods(touched)

    def _prepare_for_listed_object(self, pod_state: PodState, *, is_deleting: bool) -> None:
        """Let a listed object replace what the kubelet holds even if it is older, because the state has gone back."""
        pod_state.revision = 0
        if pod_state.observed.object_deleted or (pod_state.pod().deleting and not is_deleting):
            if pod_state.finished:
                self._forget_pod(pod_state)
            else:
                pod_state.cancel_deletion()

    async def _try_remove_orphans(self, listed_uids: set[str]) -> None:
        try:
            await (self._orphans or self._create_orphan_remover()).remove_orphans(lambda uid: uid not in listed_uids)
        except RuntimeFailure as failure:
            log.warning("orphans were not removed", node=self._config.name, reason=failure.message)
            POD_REMOVAL.report_failure(failure.message, subject=self._config.name)
            self._schedule_orphan_search()
        else:
            POD_REMOVAL.report_success(subject=self._config.name)

    def _schedule_orphan_search(self) -> None:
        if not self._is_orphan_search_due:
            self._is_orphan_search_due = True
            self.context.send_after(REFRESH_SECONDS, FindOrphans())

    def _create_orphan_remover(self) -> OrphanRemover:
        return OrphanRemover(self._runtime, self._volume_manager, self._pod_states, self._request_pod_sync)

    def _apply_watch_events(self, events: list[Event]) -> Awaitable[None] | None:
        touched: dict[str, PodState] = {}
        for event in events:
            pod_state = self._apply_pod_event(event)
            if pod_state is not None:
                touched[pod_state.uid] = pod_state
        return self._sync_changed_pods(list(touched.values())) if touched or self._resizing else None

    def _apply_pod_event(self, event: Event) -> PodState | None:
        if not event.deleted:
            metadata, status, rest = event.value.parts
            return self._store_pod(metadata, status, rest, event.value.mod_revision)
        _, namespace, name = event.value.key.rsplit("/", 2)
        if self._static is not None:
            self._static.mirrors.on_pod_deleted(f"{namespace}/{name}")
        for pod_state in self._pod_states.values():
            if (
                pod_state.name == name
                and pod_state.namespace == namespace
                and not (pod_state.static or pod_state.observed.object_deleted)
            ):
                pod_state.observed.object_deleted = True
                return pod_state
        return None

    def _store_pod(self, metadata: bytes, status: bytes, rest: bytes, revision: int) -> PodState | None:
        """Store a pod. Returns its record if it may need work."""
        uid = decode_uid(metadata)
        pod_state = self._pod_states.get(uid)
        if pod_state is not None:
            if uid in self._unread_pods:
                return self._read_pod_again(pod_state, UnreadPod(metadata, status, rest, revision))
            return self._update_pod(pod_state, metadata, status, rest, revision)
        metadata, status, rest = intern_revision(revision, (metadata, status, rest))
        try:
            pod_state = PodState(metadata, status, rest, revision, self._wall_time())
        except Exception as error:
            unread = UnreadPod(metadata, status, rest, revision)
            pod_state = self._pod_states[uid] = unread.create_placeholder(self._wall_time())
            pod_state.observed.stop_by = self._stop_by
            return self._hold_unread_pod(pod_state, unread, error)
        return self._admit_pod(pod_state)

    def _update_pod(
        self, pod_state: PodState, metadata: bytes, status: bytes, rest: bytes, revision: int
    ) -> PodState | None:
        previous = (pod_state.metadata, pod_state.status, pod_state.rest)
        metadata, status, rest = intern_revision(revision, (metadata, status, rest), previous)
        try:
            if not pod_state.update_object(metadata, status, rest, revision):
                return None
            pod = pod_state.pod()
            if pod_state.rest != previous[2]:
                old_spec = decode_spec(previous[2])
                reset_backoffs_of_changed_images(pod_state.observed, old_spec, pod)
                self._set_resize(pod_state, detect_resize(pod_state.observed.resize, old_spec, pod.spec))
        except Exception as error:
            unread = UnreadPod(metadata, status, rest, revision)
            unread.apply_metadata(pod_state, previous[1], previous[2])
            return self._hold_unread_pod(pod_state, unread, error)
        if self._pod_services is not None and self._pod_services.boundary.suspended:
            self._pod_services.boundary.end_backoff(pod_state.uid)
        return pod_state

    def _hold_unread_pod(self, pod_state: PodState, unread: UnreadPod, error: Exception) -> PodState:
        self._unread_pods = {**self._unread_pods, pod_state.uid: unread}
        self._get_pod_subsystems().boundary.report_exception(pod_state, READING, error)
        return pod_state

    def _drop_unread_pod(self, uid: str) -> None:
        if uid in self._unread_pods:
            self._unread_pods = {other: unread for other, unread in self._unread_pods.items() if other != uid}

    def _read_pod_again(self, pod_state: PodState, unread: UnreadPod) -> PodState | None:
        """Read the newest revision of a pod whose last revision could not be read."""
        if pod_state.observed.is_ending(pod_state.pod()):
            unread.apply_metadata(pod_state, pod_state.status, pod_state.rest)
            return pod_state
        self._drop_unread_pod(pod_state.uid)
        if pod_state.pod().spec.containers:
            pod_state.revision, pod_state.conflicted = 0, True  # The same revision must count as a change.
        else:
            del self._pod_states[pod_state.uid]  # It is a placeholder.
        stored = self._store_pod(*unread)
        if pod_state.uid not in self._unread_pods:
            self._get_pod_subsystems().boundary.report_success(pod_state, READING)
        return stored

    def _is_held(self, uid: str) -> bool:
        return self._pod_services is not None and self._pod_services.boundary.is_held(uid)

    async def _retry_held_pod(self, uid: str) -> None:
        pod_state, boundary = self._pod_states.get(uid), self._get_pod_subsystems().boundary
        if pod_state is not None and not pod_state.syncing and not pod_state.observed.is_ending(pod_state.pod()):
            if uid in self._unread_pods:
                pod_state = self._read_pod_again(pod_state, self._unread_pods[uid])
            elif boundary.has_failed(uid, ADMISSION):
                self._admit_pod(self._pod_states.pop(uid))
            elif boundary.has_failed(uid, FIT_CHECK):
                self._request_fit_check(pod_state)
        await self._sync_changed_pods([] if pod_state is None else [pod_state])

    def _admit_pod(self, pod_state: PodState) -> PodState | None:
        """Admit a pod that is new to this kubelet, or fail it if it may not run here.

        Returns its record, or None for a mirror pod.
        """
        if not pod_state.static and CONFIG_MIRROR in (pod_state.pod().metadata.annotations or ()):
            self._get_static_pods().mirrors.on_mirror_updated(pod_state)
            return None
        boundary = self._get_pod_subsystems().boundary
        try:
            self._decide_admission(pod_state)
        except Exception as error:
            boundary.report_exception(pod_state, ADMISSION, error)
        else:
            if boundary.suspended:
                boundary.report_success(pod_state, ADMISSION)
        pod_state.observed.stop_by = self._stop_by
        self._pod_states[pod_state.uid] = pod_state
        return pod_state

    def _decide_admission(self, pod_state: PodState) -> None:
        pod = pod_state.pod()
        if "containerStatuses" in pod.status:
            self._set_resize(pod_state, restore_resize(pod))
        verdict = check_admission(pod_state, self._pod_states, self._config.settings.unsafe_sysctls)
        if (self._shutdown or self._node.pressure) and verdict is None and is_new(pod):
            verdict = SHUTDOWN_REJECTION if self._shutdown else find_pressure_rejection(pod_state, self._node.pressure)
        if verdict is not None:
            self._fail_pod(pod_state, verdict)
        elif not pod_state.static and needs_fit_check(pod, bound_here=self._runtime.does_io):
            self._request_fit_check(pod_state)

    def _request_fit_check(self, pod_state: PodState) -> None:
        self._unchecked.append(pod_state)
        pod_state.syncing = True  # No other message may start the pod before its check.

    def _set_resize(self, pod_state: PodState, resize: ResizeState | None) -> None:
        pod_state.observed.resize = resize
        if resize is not None:
            self._resizing = True
            self._heartbeats.resume()  # A deferred resize is tried again with each heartbeat.

    async def _sync_changed_pods(self, pod_states: list[PodState]) -> None:
        """Sync these pods and those whose resize the node grants now, after rejecting the new pods that do not fit.

        Both decisions may read the Node.
        """
        if self._resizing:
            settled = await self._get_pod_subsystems().resizer.decide_pending(self._pod_states)
            self._resizing = any(pod_state.observed.resize is not None for pod_state in self._pod_states.values())
            pod_states = list({pod_state.uid: pod_state for pod_state in (*pod_states, *settled)}.values())
        if self._unchecked:
            new, self._unchecked = self._unchecked, []
            for pod_state, verdict in await self._get_pod_subsystems().placement.find_rejections(new, self._pod_states):
                self._fail_pod(pod_state, verdict)
            for pod_state in new:
                pod_state.syncing = False
        await self._sync_pods(pod_states)

    def _fail_pod(self, pod_state: PodState, verdict: TerminationVerdict) -> None:
        pod_state.observed.verdict = verdict
        PodEventReporter(self._recorder, normal=False).report_verdict(pod_state, verdict)

    async def _stop_pods(self, seconds: float) -> list[str]:
        deadline = self._wall_time() + seconds
        if self._stop_by is None or deadline < self._stop_by - DEADLINE_TOLERANCE_SECONDS:
            self._stop_by = deadline
            for pod_state in self._pod_states.values():
                pod_state.observed.stop_by = self._stop_by
            await self._sync_pods(list(self._pod_states.values()))
        if self._runtime.problem:
            return []
        return [
            pod_state.title for pod_state in self._pod_states.values() if pod_state.observed.has_running_container()
        ]

    async def _advance_shutdown(self) -> list[str]:
        if self._shutdown is None:
            self._shutdown = NodeShutdown(self._config.settings.shutdown)
            self._node.shutting_down = True
            self._reporting = self.context.task(self._node.report_status(), "shutdown report")
        pod_states, now = self._pod_states.values(), self._wall_time()
        ending = self._shutdown.advance(pod_states, now)
        for pod_state, verdict in ending:
            pod_state.observed.verdict = verdict
        await self._sync_pods([pod_state for pod_state, _ in ending])
        unreported = set() if self._static is None else self._static.mirrors.unreported_uids()
        remaining = self._shutdown.pending_pods(pod_states, now, unreported=unreported)
        return (
            remaining
            if remaining or self._reporting.done() or self._shutdown.is_over(now)
            else [f"node/{self._config.name}"]
        )

    async def _run_due_probes(self, due: list[PodState]) -> None:
        """Run the due probes. Only pods that are not healthy and stable need a new plan."""
        to_sync = []
        services = self._get_pod_subsystems()
        for pod_state in due:
            if await services.pod_worker.run_due_probes(pod_state):
                services.wakes.schedule(pod_state)
            else:
                to_sync.append(pod_state)
        if to_sync:
            await self._sync_pods(to_sync)

    async def _sync_pods(self, pod_states: list[PodState]) -> None:
        if not pod_states:
            return
        services = self._get_pod_subsystems()
        for pod_state in pod_states:
            if not self._runtime.does_io:
                await services.pod_worker.sync_pod(pod_state)
                services.wakes.schedule(pod_state)
            elif pod_state.syncing:
                pod_state.needs_resync = True
                services.pod_worker.cancel_needless_pull(pod_state)
            elif self._orphans is None or pod_state.uid not in self._orphans.removing:
                pod_state.syncing = True
                self.context.task(self._sync_until_settled(pod_state, services), f"pod {pod_state.title}")
        services.writer.flush_soon()

    async def _sync_until_settled(self, pod_state: PodState, subsystems: PodSubsystems) -> None:
        try:
            await subsystems.pod_worker.sync_pod(pod_state)
            while pod_state.needs_resync and not pod_state.finished:
                await subsystems.pod_worker.sync_pod(pod_state)
        finally:
            pod_state.syncing = False
        subsystems.wakes.schedule(pod_state)
        subsystems.writer.flush_soon()

    def _forget_pod(self, pod_state: PodState) -> None:
        if self._pod_states.get(pod_state.uid) is pod_state:
            del self._pod_states[pod_state.uid]
            if self._pod_services is not None and self._pod_services.boundary.suspended:
                self._pod_services.boundary.forget_pod(pod_state.uid)
                self._drop_unread_pod(pod_state.uid)

    def _build_status(self) -> KubeletStatus:
        driving = sum(pod_state.syncing for pod_state in self._pod_states.values())
        return KubeletStatus(
            self._config.name, len(self._pod_states), driving, bool(self._node.uid), self._has_reported()
        )

    def _has_reported(self) -> bool:
        suspended = () if self._pod_services is None else self._pod_services.boundary.suspended
        pod_states = (pod_state for pod_state in self._pod_states.values() if pod_state.uid not in suspended)
        if not self._listed or any(pod_state.observed.lost_containers is None for pod_state in pod_states):
            return False
        are_mirrors_written = self._static is None or self._static.mirrors.is_idle
        return are_mirrors_written and (self._pod_services is None or self._pod_services.writer.is_idle)


async def _run_with_lock(lock: asyncio.Lock, work: Callable[[], Awaitable[object]]) -> None:
    async with lock:
        await work()

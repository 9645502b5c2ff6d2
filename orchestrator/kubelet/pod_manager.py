"""Creates the parts of a kubelet that work on pods, and passes each change of a pod to the right part."""

import asyncio
from collections.abc import Awaitable, Callable
from functools import partial
from typing import TYPE_CHECKING

from actors import Clock
from actors.clock_jumps import ClockJumpMonitor
from actors.log import Log
from orchestrator.api.features.declared import POD_LEVEL_RESIZE
from orchestrator.client.client import Listing
from orchestrator.client.recorder import WARNING, InvolvedObject
from orchestrator.kubelet.garbage.collector import create_image_provider
from orchestrator.kubelet.messages import (
    DisruptPod,
    Wake,
)
from orchestrator.kubelet.node.shutdown import NodeShutdown
from orchestrator.kubelet.node_parts import NodeParts
from orchestrator.kubelet.pod_intake import PodIntake
from orchestrator.kubelet.pods.boundary import PodBoundary
from orchestrator.kubelet.pods.clock_shift import shift_deadlines
from orchestrator.kubelet.pods.events import PodEventReporter
from orchestrator.kubelet.pods.executor import ActionExecutor
from orchestrator.kubelet.pods.hook import HookRunner
from orchestrator.kubelet.pods.observed import TerminationVerdict
from orchestrator.kubelet.pods.resizer import Resizer
from orchestrator.kubelet.pods.state import PodState
from orchestrator.kubelet.pods.wake_queue import WakeQueue
from orchestrator.kubelet.probes.manager import ProbeManager
from orchestrator.kubelet.runtime.errors import RuntimeFailure
from orchestrator.kubelet.status.phase import is_terminal
from orchestrator.kubelet.status.pod_status import HostInfo
from orchestrator.kubelet.status.writer import StatusWriter
from orchestrator.kubelet.volumes.volume_manager import LocalVolumeManager

if TYPE_CHECKING:
    from orchestrator.kubelet.dra.claims import ClaimManager
    from orchestrator.kubelet.housekeeping import Housekeeping
    from orchestrator.kubelet.static.manifests import ManifestReader
    from orchestrator.kubelet.static.mirrors import MirrorPodManager
    from orchestrator.kubelet.static.pods import StaticPodManager

DEADLINE_TOLERANCE_SECONDS = 0.5
"""A repeated ``StopPods`` counts only if its deadline is earlier by more than this, because message delays vary."""

log = Log(name="orchestrator.kubelet")

StorePod = Callable[[bytes, bytes, bytes, int], PodState | None]
"""Takes the metadata, the status, the rest and the revision of a pod. See ``PodIntake.store_pod``."""


class PodManager:
    """The pods of one node. A kubelet creates its manager with the first pod, which saves memory on empty nodes."""

    def __init__(self, parts: NodeParts) -> None:
        config, runtime = parts.config, parts.runtime
        spawn, request_sync = parts.context.task, parts.request_sync
        self._parts = parts
        self._pod_states = parts.pod_states
        self._static: StaticPodManager | None = None
        self._housekeeping: Housekeeping | None = None
        self._shutdown: NodeShutdown | None = None
        self._reporting: asyncio.Task[None]
        """Tells the API server that the node shuts down."""
        reports_total_requests = POD_LEVEL_RESIZE in config.declared_features
        self._host = HostInfo(config.address, runtime.name, config.ipv6, reports_total_requests)
        self.clock, self._clock_jumps = _choose_clocks(parts)
        self._clock_jumps.add_listener(self._handle_clock_jump)
        self._wakes = WakeQueue(self.clock, self._send_wake)
        self.boundary = PodBoundary(parts.context, parts.recorder, config.name, parts.pod_states, request_sync)
        clock, boundary = self.clock, self.boundary
        reporter = PodEventReporter(parts.recorder, normal=config.settings.normal_events)
        resizer = Resizer(parts.client, config.name, runtime, reporter, clock, boundary)
        self.intake = PodIntake(parts, clock, boundary, resizer, self._note_mirror_pod)
        claims: ClaimManager | None = getattr(parts.volume_manager, "claims", None)
        if claims is not None:
            claims.notify = request_sync
        self._writer = StatusWriter(
            parts.client,
            self._host,
            clock,
            boundary,
            spawn=spawn,
            forget=self.intake.forget_pod,
            store_static=self._store_static_status,
            devices=parts.node.devices,
            claims=claims,
        )
        executor = ActionExecutor(
            runtime,
            parts.volume_manager,
            hooks=HookRunner(runtime, parts.prober, clock),
            resizer=resizer,
            reporter=reporter,
            clock=clock,
            host=self._host,
            boundary=boundary,
            spawn=spawn,
            request_sync=request_sync,
            request_orphan_search=parts.orphans.schedule_search,
            images=create_image_provider(runtime, parts.images, requires_pulls=config.requires_pulls),
            max_restart_seconds=config.settings.max_restart_seconds,
            cluster_domain=config.cluster_domain,
            pod_states=parts.pod_states,
        )
        is_paused = parts.volume_manager.is_paused if isinstance(parts.volume_manager, LocalVolumeManager) else None
        self.worker = parts.dispatcher.get_worker_class()(
            runtime,
            executor,
            probes=ProbeManager(
                parts.prober, reporter, clock, boundary, spawn=spawn, request_sync=request_sync, is_paused=is_paused
            ),
            writer=self._writer,
            clock=clock,
            archive=parts.archive,
            wakes=self._wakes,
            pods_in_removal=parts.orphans.removing,
            boundary=boundary,
            spawn=spawn,
        )

    def close(self) -> None:
        self._clock_jumps.remove_listener(self._handle_clock_jump)
        self._wakes.stop()

    @property
    def mirrors(self) -> MirrorPodManager | None:
        return None if self._static is None else self._static.mirrors

    async def replace_pods(self, listing: Listing, store_pod: StorePod) -> None:
        """Replace the known pods with the listed pods, remove the orphans, and sync the pods."""
        touched: list[PodState] = []
        metadata = [(item.decode_metadata(), item) for item in listing.items]
        listed_uids = {meta["uid"] for meta, _ in metadata}
        if self._static is not None:
            self._static.mirrors.forget_mirrors()
        # The oldest pod first, because it has priority for exclusive resources such as host ports.
        for meta, item in sorted(metadata, key=lambda pair: str(pair[0].get("creationTimestamp"))):
            if (known := self._pod_states.get(meta["uid"])) is not None:
                self.intake.prepare_for_listed_object(known, is_deleting="deletionTimestamp" in meta)
            pod_state = store_pod(item.metadata, item.status, item.rest, item.revision)
            if pod_state is not None:
                touched.append(pod_state)
        for pod_state in list(self._pod_states.values()):
            if pod_state.uid not in listed_uids and not pod_state.static:
                pod_state.observed.object_deleted = True
                touched.append(pod_state)
        await self._parts.dispatcher.run(self._parts.orphans.search(listed_uids), "orphan removal")
        await self.sync_changed_pods(touched)

    def mark_deleted(self, namespace: str, name: str) -> PodState | None:
        """Note that a pod's object is gone. Returns the pod's record."""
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

    async def sync_changed_pods(self, pod_states: list[PodState]) -> None:
        """Sync pods whose objects have changed. Call this method only in the turn of the pod watch."""
        if pod_states := await self.intake.finish_admissions(pod_states):
            await self.worker.sync_pods(pod_states)

    async def sync_pod(self, uid: str) -> None:
        if self.boundary.is_held(uid):
            await self._parts.dispatcher.run_in_turn(self._retry_held_pod, uid)
        elif uid in self._pod_states:
            await self.worker.sync_pods([self._pod_states[uid]])

    async def _retry_held_pod(self, uid: str) -> None:
        pod_state = self.intake.retry_held_pod(uid)
        await self.sync_changed_pods([] if pod_state is None else [pod_state])

    def wake_due_pods(self) -> Awaitable[None]:
        return self.worker.wake_pods(self._wakes.pop_due(self._pod_states))

    def _send_wake(self) -> None:
        self._parts.context.ref.tell_nowait(Wake())

    def _handle_clock_jump(self, seconds: float) -> None:
        """Move all deadlines along with the wall clock, and plan every pod again."""
        if self.intake.stop_by is not None:
            self.intake.stop_by += seconds
        self._wakes.clear()
        for pod_state in self._pod_states.values():
            shift_deadlines(pod_state.observed, seconds)
            pod_state.wake_at = pod_state.plan_at = None
            self._parts.request_sync(pod_state.uid)

    def has_reported(self) -> bool:
        """Whether every pod has been observed, and all statuses are written."""
        suspended = self.boundary.suspended
        pod_states = (pod_state for pod_state in self._pod_states.values() if pod_state.uid not in suspended)
        if any(pod_state.observed.lost_containers is None for pod_state in pod_states):
            return False
        return self._writer.is_idle and (self._static is None or self._static.mirrors.is_idle)

    # Ending pods

    def compare_statuses(self) -> None:
        """Write each status that differs from the pod's state, even if no change was noticed."""
        for pod_state in self._pod_states.values():
            if not (pod_state.syncing or pod_state.finished or pod_state.uid in self.boundary.suspended):
                self._writer.mark_dirty(pod_state)
        self._writer.flush_soon()

    def start_housekeeping(self) -> None:
        if self._housekeeping is None:
            from orchestrator.kubelet.housekeeping import Housekeeping

            parts = self._parts
            self._housekeeping = Housekeeping(
                parts.context,
                parts.runtime,
                parts.volume_manager,
                self.boundary,
                node=parts.node,
                pod_states=self._pod_states,
                images=parts.images,
                evict=self._evict_pod,
            )
        self._housekeeping.start_round()

    def _evict_pod(self, pod_state: PodState, verdict: TerminationVerdict) -> None:
        if pod_state.observed.verdict is None:
            self.intake.fail_pod(pod_state, verdict)
            self._parts.request_sync(pod_state.uid)

    async def disrupt_pod(self, message: DisruptPod) -> bool:
        from orchestrator.kubelet.eviction.injected import build_injected_verdict, remove_evicted_pod

        pod_state = self._pod_states.get(message.uid)
        if pod_state is None or pod_state.observed.is_ending(pod_state.pod()) or is_terminal(pod_state.pod()):
            return False
        if message.container:
            was_killed = await self.worker.kill_for_memory(pod_state, message.container)
            self._parts.request_sync(pod_state.uid)
            return was_killed
        self._evict_pod(pod_state, await build_injected_verdict(pod_state, self._parts.runtime))
        if not self._parts.volume_manager.refreshes:
            removal = remove_evicted_pod(
                pod_state, self._parts.runtime, self._parts.volume_manager, self._parts.context.clock
            )
            self._parts.context.task(removal, "removal of an evicted pod")
        return True

    async def stop_pods(self, seconds: float) -> list[str]:
        deadline = self.clock.time() + seconds
        if self.intake.stop_by is None or deadline < self.intake.stop_by - DEADLINE_TOLERANCE_SECONDS:
            self.intake.stop_by = deadline
            for pod_state in self._pod_states.values():
                pod_state.observed.stop_by = self.intake.stop_by
            await self.worker.sync_pods(list(self._pod_states.values()))
        if self._parts.runtime.problem:
            return []
        return [
            pod_state.title for pod_state in self._pod_states.values() if pod_state.observed.has_running_container()
        ]

    async def advance_shutdown(self) -> list[str]:
        if self._shutdown is None:
            self._shutdown = NodeShutdown(self._parts.config.settings.shutdown)
            self._parts.node.shutting_down = True
            self._reporting = self._parts.context.task(self._parts.node.report_status(), "shutdown report")
        pod_states, now = self._pod_states.values(), self.clock.time()
        ending = self._shutdown.advance(pod_states, now)
        for pod_state, verdict in ending:
            pod_state.observed.verdict = verdict
        await self.worker.sync_pods([pod_state for pod_state, _ in ending])
        unreported = set() if self._static is None else self._static.mirrors.unreported_uids()
        remaining = self._shutdown.pending_pods(pod_states, now, unreported=unreported)
        return (
            remaining
            if remaining or self._reporting.done() or self._shutdown.is_over(now)
            else [f"node/{self._parts.config.name}"]
        )

    # Static pods

    def _get_static_pods(self) -> StaticPodManager:
        if self._static is None:
            from orchestrator.kubelet.static.mirrors import MirrorPodManager
            from orchestrator.kubelet.static.pods import StaticPodManager

            parts, name = self._parts, self._parts.config.name
            warn = partial(parts.recorder.event, InvolvedObject("v1", "Node", "", name, uid=name), WARNING)
            mirrors = MirrorPodManager(
                parts.context,
                parts.client,
                node=parts.node,
                host=self._host,
                clock=self.clock,
                recorder=parts.recorder,
                boundary=self.boundary,
            )
            self._static = StaticPodManager(parts.context, mirrors, self._host, self.clock, warn)
        return self._static

    def _note_mirror_pod(self, pod_state: PodState) -> None:
        self._get_static_pods().mirrors.on_mirror_updated(pod_state)

    async def start_static_pods(self, manifests: ManifestReader) -> None:
        """Start the static pods before contacting the API server.

        Pods of outdated manifests are removed first, because they may hold the same host ports.
        """
        static = self._get_static_pods()
        await static.start(manifests, self._parts.dispatcher)
        try:
            await self._parts.orphans.remove_orphans(static.is_outdated)
        except RuntimeFailure as failure:
            log.warning("old static pods were not removed", node=self._parts.config.name, reason=failure.message)
        await self.sync_static_pods()

    async def sync_static_pods(self) -> None:
        new, ending = self._get_static_pods().apply_changes()
        for pod_state in new:
            self.intake.admit_pod(pod_state)
        await self.worker.sync_pods([*new, *ending])

    def _store_static_status(self, pod_state: PodState) -> None:
        self._get_static_pods().store_status(pod_state)
        if pod_state.finished:
            self.intake.forget_pod(pod_state)


def _choose_clocks(parts: NodeParts) -> tuple[Clock, ClockJumpMonitor]:
    """Choose the pods' clock, and the monitor whose jumps move their deadlines.

    If the runtime does I/O, the clock reports a jump before it returns the new time. Other simulated nodes may have a
    wrong clock on purpose, and follow only the jumps of the system's clock.
    """
    monitor = parts.context.system.clock_jumps
    if not parts.runtime.does_io:
        return parts.clock or parts.context.clock, monitor
    if parts.clock is not None:
        monitor = parts.clock if isinstance(parts.clock, ClockJumpMonitor) else ClockJumpMonitor(parts.clock)
    return monitor, monitor

"""What a node with real containers does every few seconds: it evicts pods, updates volumes and collects garbage."""

from collections.abc import Callable, Mapping

from actors import Context
from actors.log import Log
from orchestrator.client.boundary import log_contained_exception
from orchestrator.health import BackgroundWork
from orchestrator.kubelet.eviction.disk_limits import check_storage_limits
from orchestrator.kubelet.eviction.evictor import Evictor
from orchestrator.kubelet.eviction.pressure import EVICTED, GRACE_SECONDS
from orchestrator.kubelet.garbage.cleanup import POD_REMOVAL, clean_up_ended_pods
from orchestrator.kubelet.garbage.collector import IMAGE_REMOVAL, ImageCollector
from orchestrator.kubelet.node.reporter import NodeReporter
from orchestrator.kubelet.pods.boundary import PodBoundary
from orchestrator.kubelet.pods.observed import TerminationVerdict
from orchestrator.kubelet.pods.state import PodState
from orchestrator.kubelet.runtime.errors import RuntimeFailure
from orchestrator.kubelet.runtime.runtime import Runtime
from orchestrator.kubelet.status.phase import is_terminal
from orchestrator.kubelet.volumes.desired_state import select_desired_volumes
from orchestrator.kubelet.volumes.volume_manager import LocalVolumeManager, VolumeManager

IMAGES_SECONDS = 60.0
"""Interval for looking for images to delete."""

VOLUME_REFRESH = BackgroundWork(
    "volume-refresh",
    "the files or the token in a pod's volume are not updated",
    "restore the object that the cause names, or delete the pod",
    expiry_seconds=60,
)

MEASUREMENT = BackgroundWork(
    "eviction", "a node cannot measure its machine, so it evicts no pods", "check the container engine and its log"
)

log = Log(name="orchestrator.kubelet")


class Housekeeping:
    """The periodic work of a kubelet, which runs in tasks of its actor. ``evict`` ends a pod."""

    def __init__(
        self,
        context: Context,
        runtime: Runtime,
        volume_manager: VolumeManager,
        boundary: PodBoundary,
        *,
        node: NodeReporter,
        pod_states: Mapping[str, PodState],
        images: ImageCollector | None,
        evict: Callable[[PodState, TerminationVerdict], None],
    ) -> None:
        self._context = context
        self._runtime = runtime
        self._volume_manager = volume_manager
        self._boundary = boundary
        self._node = node
        self._pod_states = pod_states
        self._images = images
        self._evict = evict
        self._evictor = Evictor(runtime, volume_manager, context.clock, node.config.settings, images, boundary)
        self._busy = False
        self._collected_at: float | None = context.clock.monotonic()
        # The time of the last image garbage collection; None while one is running.

    def start_round(self) -> None:
        """Begin a round of the periodic work, unless the last one is still under way."""
        if not self._busy:
            self._busy = True
            self._context.task(self._run_round(), "housekeeping")
        if self._images is not None:
            self._images.record_image_use(self._pod_states.values())
            last = self._collected_at
            if last is not None and self._context.clock.monotonic() - last >= IMAGES_SECONDS:
                self._collected_at = None
                self._context.task(self._collect_images(self._images), "image collection")

    async def _run_round(self) -> None:
        try:
            pod_states = [
                pod_state for pod_state in self._pod_states.values() if not self._boundary.is_held(pod_state.uid)
            ]
            for pod_state in pod_states:
                with self._boundary.guard(pod_state, "removal after eviction"):
                    if pod_state.observed.containers and pod_state.pod().status.get("reason") == EVICTED:
                        await clean_up_ended_pods([pod_state], self._runtime, self._volume_manager)
            await self._relieve_pressure(pod_states)
            for pod_state in pod_states:
                with self._boundary.guard(pod_state, "volume refresh"):
                    await self._maintain_volumes(pod_state)
            await self._retry_volume_removals()
        finally:
            self._busy = False

    async def _maintain_volumes(self, pod_state: PodState) -> None:
        observed = pod_state.observed
        if isinstance(self._volume_manager, LocalVolumeManager):
            await self._volume_manager.resume_abandoned_pod(pod_state)
        if observed.volumes_ready and observed.terminating_since is None and not pod_state.finished:
            await self._refresh_volumes(pod_state)
        if is_terminal(pod_state.pod()) and not observed.has_running_container():
            await self._remove_secrets(pod_state)

    async def _retry_volume_removals(self) -> None:
        if isinstance(self._volume_manager, LocalVolumeManager):
            for uid in self._volume_manager.list_failed_removals():
                if uid not in self._pod_states:  # A static pod or a restored pod may have come back.
                    try:
                        await self._volume_manager.remove_volumes(uid)
                    except Exception as error:
                        POD_REMOVAL.report_failure(
                            log_contained_exception(f"the deleted pod {uid}", error), subject=uid
                        )

    async def _remove_secrets(self, pod_state: PodState) -> None:
        if isinstance(self._volume_manager, LocalVolumeManager) and not pod_state.finished:
            await self._volume_manager.remove_secrets(pod_state)

    async def _refresh_volumes(self, pod_state: PodState) -> None:
        """Update the files of volumes from their ConfigMaps and Secrets, renew tokens, and enforce limits of disk."""
        pod = pod_state.pod()
        if is_terminal(pod) or pod_state.observed.is_ending(pod):
            return
        obj = select_desired_volumes(pod, pod_state.object(), pod_state.observed.containers)
        failures, eviction_reason = [], ""
        try:
            await self._volume_manager.prepare_volumes(pod, obj)
        except RuntimeFailure as failure:
            failures.append(failure.message)
        try:
            eviction_reason = await self._volume_manager.check_volume_limits(pod, obj) or await check_storage_limits(
                pod, pod_state.observed, self._runtime, self._volume_manager
            )
        except RuntimeFailure as failure:
            failures.append(failure.message)
        if not failures:
            VOLUME_REFRESH.report_success(subject=pod_state.title)
        elif pod_state.observed.is_ending(pod_state.pod()):  # Its ConfigMaps may have been deleted with it.
            return
        else:
            log.warning("volumes were not refreshed", pod=pod_state.title, reason=failures[0])
            VOLUME_REFRESH.report_failure(failures[0], subject=pod_state.title)
        if eviction_reason and not pod_state.static:  # A static pod is not evicted, because nothing would replace it.
            self._evict(pod_state, TerminationVerdict(EVICTED, eviction_reason, GRACE_SECONDS))

    async def _relieve_pressure(self, pod_states: list[PodState]) -> None:
        try:
            eviction = await self._evictor.choose_eviction(pod_states)
        except (RuntimeFailure, OSError) as failure:
            log.warning("the machine was not measured", node=self._node.config.name, reason=str(failure))
            MEASUREMENT.report_failure(failure, subject=self._node.config.name)
            return
        MEASUREMENT.report_success(subject=self._node.config.name)
        if eviction is not None:
            self._evict(*eviction)
        if self._evictor.pressure != self._node.pressure:
            self._node.pressure = self._evictor.pressure
            if self._node.uid:
                await self._node.report_status()

    async def _collect_images(self, images: ImageCollector) -> None:
        try:
            await images.collect()
        except (RuntimeFailure, OSError) as failure:
            log.warning("images were not collected", node=self._node.config.name, reason=str(failure))
            IMAGE_REMOVAL.report_failure(failure, subject=self._node.config.name)
        else:
            IMAGE_REMOVAL.report_success(subject=self._node.config.name)
        finally:
            self._collected_at = self._context.clock.monotonic()

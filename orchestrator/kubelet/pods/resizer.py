"""Decides which in-place resizes the node grants, applies them, and records their progress."""

from collections.abc import Mapping

import msgspec

from actors import Clock
from actors.log import Log
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.errors import StatusError
from orchestrator.client.client import Client
from orchestrator.client.errors import TransportError
from orchestrator.client.kinds import NODES
from orchestrator.kubelet.node_fit import get_granted_resources, holds_resources
from orchestrator.kubelet.pods.boundary import PodBoundary
from orchestrator.kubelet.pods.events import PodEventReporter
from orchestrator.kubelet.pods.pod import Resources
from orchestrator.kubelet.pods.qos import qos_class
from orchestrator.kubelet.pods.resize import (
    COMPUTE_RESOURCES,
    DEFERRED,
    ERROR,
    INFEASIBLE,
    POD_LEVEL,
    VOLUME_PREFIX,
    ResizeCondition,
    ResizeState,
    container_size,
    explain_shortfall,
    get_volume_bytes,
    is_resize_done,
    list_volume_keys,
    max_container_size,
    pod_requests,
    pod_size,
    resize_event_message,
    spec_resources,
)
from orchestrator.kubelet.pods.state import PodState
from orchestrator.kubelet.runtime.errors import RuntimeFailure
from orchestrator.kubelet.runtime.runtime import ContainerMetrics, ResizableRuntime, Runtime
from orchestrator.kubelet.volumes.volume_manager import LocalVolumeManager, VolumeManager

RETRY_SECONDS = 10.0
"""The delay before a failed resize is tried again."""

log = Log(name="orchestrator.kubelet")


class Resizer:
    """Grants and applies the in-place resizes of one kubelet's pods."""

    __slots__ = ("_boundary", "_client", "_clock", "_node", "_reporter", "_runtime")

    def __init__(
        self,
        client: Client,
        node: str,
        runtime: Runtime,
        reporter: PodEventReporter,
        clock: Clock,
        boundary: PodBoundary,
    ) -> None:
        self._boundary = boundary
        self._client = client
        self._node = node
        self._runtime = runtime
        self._reporter = reporter
        self._clock = clock

    async def decide_pending(self, pod_states: Mapping[str, PodState]) -> list[PodState]:
        """Decide on every resize that the node has not granted yet. Returns the pods whose resize state changed."""
        resizing = (candidate for candidate in pod_states.values() if candidate.observed.resize is not None)
        ranks = {candidate: self._boundary.evaluate(candidate, "resize rank", _rank_resize) for candidate in resizing}
        waiting = {candidate: rank for candidate, rank in ranks.items() if rank is not None}
        if not waiting:
            return []
        try:
            allocatable = ((await self._client.get(NODES, self._node)).get("status") or {}).get("allocatable") or {}
        except (StatusError, TransportError) as failure:
            log.warning("resizes wait", node=self._node, reason=str(failure))
            return []
        changed = []
        for pod_state in sorted(waiting, key=waiting.__getitem__):
            with self._boundary.guard(pod_state, "resize"):
                if self._grant_or_defer(pod_state, pod_states, allocatable):
                    changed.append(pod_state)
        return changed

    def _grant_or_defer(self, pod_state: PodState, pod_states: Mapping[str, PodState], allocatable: Object) -> bool:
        """Grant or defer the resize of one pod. Returns whether its resize state changed."""
        resize, pod = _resize_state(pod_state), pod_state.pod()
        wanted, generation, now = spec_resources(pod.spec), pod.metadata.generation, self._clock.time()
        deadline = pod_state.observed.get_active_deadline(pod)
        if deadline is not None and now >= deadline:
            return False  # The pod is ending, although a kubelet that has just started has no verdict yet.
        if wanted == resize.allocated:  # taken back
            resize.pending = None
            self._complete_if_done(pod_state)
            return True
        if isinstance(self._runtime, ResizableRuntime):
            neighbors = [other for other in pod_states.values() if other is not pod_state and holds_resources(other)]
            measurable = self._boundary.select_measurable(neighbors)
            others = [pod_requests(other.pod().spec, get_granted_resources(other)) for other in measurable]
            used = {item: sum(requests[item] for requests in others) for item in COMPUTE_RESOURCES}
            reason, message = DEFERRED, explain_shortfall(pod_requests(pod.spec, wanted), used, allocatable)
        else:
            reason, message = INFEASIBLE, f"the {self._runtime.name} runtime cannot resize containers"
        if message:
            return self._mark_pending(pod_state, ResizeCondition(reason, message, generation, now))
        resize.allocated, resize.pending, resize.retry_at = wanted, None, 0.0
        resize.progress = ResizeCondition("", "", generation, now)
        self._reporter.normal(pod_state, "ResizeStarted", resize_event_message("Pod resize started", pod, generation))
        self._complete_if_done(pod_state)
        return True

    def _mark_pending(self, pod_state: PodState, condition: ResizeCondition) -> bool:
        resize = _resize_state(pod_state)
        previous = resize.pending
        if previous is not None and (previous.reason, previous.generation) == (condition.reason, condition.generation):
            return False
        resize.pending = condition if previous is None else msgspec.structs.replace(condition, since=previous.since)
        text = resize_event_message(
            f"Pod resize {condition.reason}", pod_state.pod(), condition.generation, condition.message
        )
        self._reporter.warning(pod_state, f"Resize{condition.reason}", text)
        return True

    async def resize_container(self, pod_state: PodState, name: str) -> None:
        """Apply the granted resources to a running container. An error fails only the resize, not the container."""
        resize = _resize_state(pod_state)
        allocated, actuated = resize.allocated[name], resize.actuated[name]
        size, before = container_size(None, allocated), container_size(None, actuated)
        assert isinstance(self._runtime, ResizableRuntime), "otherwise nothing is granted"
        try:
            if size.memory_bytes and (not before.memory_bytes or size.memory_bytes < before.memory_bytes):
                await self._check_memory(pod_state.uid, name, size.memory_bytes)
            await self._runtime.resize_container(pod_state.observed.containers[name].id, size)
        except RuntimeFailure as failure:
            if pod_state.observed.resize is resize:
                self._record_failure(pod_state, resize, failure.message)
        else:
            self.record_actuated(pod_state, resize, name, allocated)

    async def resize_pod(self, pod_state: PodState, *, grow: bool) -> None:
        """Apply the granted pod-level resources; with ``grow``, only the increases."""
        resize, spec = _resize_state(pod_state), pod_state.pod().spec
        allocated = resize.allocated  # A newer size may be granted while the runtime works.
        size, before = pod_size(spec, allocated), pod_size(spec, resize.actuated)
        assert isinstance(self._runtime, ResizableRuntime), "otherwise nothing is granted"
        if size is None or (not grow and not _is_done(pod_state, pod=False)):
            return
        larger_size = size if before is None else max_container_size(size, before)
        if grow and larger_size == before:
            return
        try:
            if not grow and size.memory_bytes != larger_size.memory_bytes:
                await self._check_memory(pod_state.uid, POD_LEVEL, size.memory_bytes)
            await self._runtime.resize_pod(pod_state.uid, larger_size if grow else size)
        except RuntimeFailure as failure:
            if pod_state.observed.resize is resize:
                self._record_failure(pod_state, resize, failure.message)
        else:
            if not grow:
                self.record_actuated(pod_state, resize, POD_LEVEL, allocated[POD_LEVEL])

    async def resize_volume(self, pod_state: PodState, name: str, volumes: VolumeManager) -> None:
        """Apply the granted size to a volume in memory."""
        resize, key = _resize_state(pod_state), VOLUME_PREFIX + name
        allocated = resize.allocated
        if self._clock.time() < resize.retry_at:
            return  # The resize of a container or of the pod has just failed, and its error is the one to report.
        try:
            if isinstance(volumes, LocalVolumeManager):
                await volumes.resize_memory_volume(pod_state.pod(), name, get_volume_bytes(allocated, name))
        except RuntimeFailure as failure:
            if pod_state.observed.resize is resize:
                self._record_failure(pod_state, resize, failure.message)
        else:
            self.record_actuated(pod_state, resize, key, allocated[key])

    async def _check_memory(self, uid: str, name: str, limit: int) -> None:
        """Check a lower memory limit against the current usage.

        Raises ``RuntimeFailure`` if the container, or the pod, already uses more than its new limit: processes would be
        killed.
        """
        containers = [
            container for pod in await self._runtime.collect_stats() if pod.uid == uid for container in pod.containers
        ]
        used = sum(_memory_usage(container) for container in containers if name in (POD_LEVEL, container.name))
        if used >= limit:
            subject = f'container "{name}"' if name else "pod"
            text = f"attempting to set {subject} memory limit ({limit}) below current usage ({used})"
            raise RuntimeFailure("ResizeFailed", f"cannot decrease memory limits: {text}")

    def record_actuated(self, pod_state: PodState, resize: ResizeState, name: str, size: Resources) -> None:
        """Record that a resized or newly started container has ``size``.

        A newer size may have been granted meanwhile.
        """
        resize.actuated[name] = size
        if pod_state.observed.resize is resize:
            self._complete_if_done(pod_state)

    def _record_failure(self, pod_state: PodState, resize: ResizeState, message: str) -> None:
        """A granted resize could not be carried out."""
        now = self._clock.time()
        resize.retry_at = now + RETRY_SECONDS
        previous = resize.progress
        if previous is None or previous.message != message:
            generation = previous.generation if previous is not None else pod_state.pod().metadata.generation
            resize.progress = ResizeCondition(ERROR, message, generation, now if previous is None else previous.since)
            self._reporter.warning(
                pod_state, "ResizeError", resize_event_message("Pod resize error", pod_state.pod(), generation, message)
            )

    def _complete_if_done(self, pod_state: PodState) -> None:
        """End the resize when all running containers have what was granted. Forget it when that is also what the spec
        asks for."""
        resize, observed = _resize_state(pod_state), pod_state.observed
        if not observed.containers and (reported := _reported_running(pod_state)):
            # The kubelet has just started, and has not asked the runtime about this pod yet.
            if not is_resize_done(resize, [*reported, POD_LEVEL]):
                return
        elif not _is_done(pod_state, pod=observed.sandbox is not None and observed.sandbox.ready):
            return
        if not is_resize_done(resize, list_volume_keys(resize.allocated)):
            return
        if resize.progress is not None:
            generation, resize.progress = resize.progress.generation, None
            self._reporter.normal(
                pod_state, "ResizeCompleted", resize_event_message("Pod resize completed", pod_state.pod(), generation)
            )
        if resize.allocated == spec_resources(pod_state.pod().spec):
            observed.resize = None


def _is_done(pod_state: PodState, *, pod: bool) -> bool:
    """Whether the running containers, and with ``pod`` the pod as a whole, have what was granted."""
    observed = pod_state.observed
    running = [name for name in observed.containers if observed.is_running(name)]
    return is_resize_done(_resize_state(pod_state), [*running, POD_LEVEL] if pod else running)


def _reported_running(pod_state: PodState) -> list[str]:
    """The containers that run according to the pod's status."""
    status = pod_state.pod().status
    listed = [*(status.get("initContainerStatuses") or ()), *(status.get("containerStatuses") or ())]
    return [
        container_status["name"] for container_status in listed if "running" in (container_status.get("state") or {})
    ]


def _memory_usage(stats: ContainerMetrics) -> int:
    details = stats.details
    return stats.memory_bytes if details is None else details.memory_usage_bytes


def _resize_state(pod_state: PodState) -> ResizeState:
    assert pod_state.observed.resize is not None, "only pods that are resized come here"
    return pod_state.observed.resize


def _is_waiting(pod_state: PodState) -> bool:
    resize = pod_state.observed.resize
    if resize is None or not holds_resources(pod_state):
        return False
    return resize.pending is not None or spec_resources(pod_state.pod().spec) != resize.allocated


def _rank_resize(pod_state: PodState) -> tuple[bool, int, bool, float] | None:
    """The sort key of waiting resizes: those that free resources come first, then the highest priority, guaranteed
    pods, and the longest wait. None if the pod does not wait."""
    if not _is_waiting(pod_state):
        return None
    pod = pod_state.pod()
    return (
        _increases_requests(pod_state),
        -(pod.spec.priority or 0),
        qos_class(pod) != "Guaranteed",
        _pending_since(pod_state),
    )


def _increases_requests(pod_state: PodState) -> bool:
    spec = pod_state.pod().spec
    new, old = pod_requests(spec, spec_resources(spec)), pod_requests(spec, _resize_state(pod_state).allocated)
    return any(new[item] > old[item] for item in COMPUTE_RESOURCES)


def _pending_since(pod_state: PodState) -> float:
    pending = _resize_state(pod_state).pending
    return pending.since if pending is not None else float("inf")

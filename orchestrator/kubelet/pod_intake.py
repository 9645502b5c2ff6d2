"""Reads the pods that are bound to a node into records, and admits or rejects the new pods."""

from collections.abc import Callable

from actors import Clock
from orchestrator.apimachinery.interned import intern_revision
from orchestrator.kubelet.admission import check_admission
from orchestrator.kubelet.eviction.pressure import find_pressure_rejection
from orchestrator.kubelet.node.shutdown import SHUTDOWN_REJECTION
from orchestrator.kubelet.node_fit import NodeFitChecker, is_new, needs_fit_check
from orchestrator.kubelet.node_parts import NodeParts
from orchestrator.kubelet.pods.boundary import ADMISSION, FIT_CHECK, READING, PodBoundary
from orchestrator.kubelet.pods.events import PodEventReporter
from orchestrator.kubelet.pods.observed import TerminationVerdict
from orchestrator.kubelet.pods.pod import CONFIG_MIRROR, decode_spec, decode_uid
from orchestrator.kubelet.pods.resize import ResizeState, detect_resize, restore_resize
from orchestrator.kubelet.pods.resizer import Resizer
from orchestrator.kubelet.pods.restart import reset_backoffs_of_changed_images
from orchestrator.kubelet.pods.state import PodState
from orchestrator.kubelet.pods.unreadable import UnreadPod
from orchestrator.kubelet.runtime.runtime import ResumingRuntime


class PodIntake:
    """The only part of a kubelet that adds records to ``pod_states`` and removes them."""

    def __init__(
        self,
        parts: NodeParts,
        clock: Clock,
        boundary: PodBoundary,
        resizer: Resizer,
        on_mirror_updated: Callable[[PodState], None],
    ) -> None:
        self._parts = parts
        self._pod_states = parts.pod_states
        self._clock = clock
        self._boundary = boundary
        self._resizer = resizer
        self._on_mirror_updated = on_mirror_updated
        self._fit_checker = NodeFitChecker(parts.client, parts.config.name, clock, boundary)
        self._unread_pods: dict[str, UnreadPod] = {}
        self._unchecked: list[PodState] = []
        """New pods that may not fit the node."""
        self.is_resizing = False
        """Whether a pod has a resize under way."""
        self.stop_by: float | None = None
        """The time by which all pods must have stopped, including those that arrive later."""

    def store_pod(self, metadata: bytes, status: bytes, rest: bytes, revision: int) -> PodState | None:
        """Store a pod. Returns its record if it may need work."""
        uid = decode_uid(metadata)
        pod_state = self._pod_states.get(uid)
        if pod_state is not None:
            if uid in self._unread_pods:
                return self._read_pod_again(pod_state, UnreadPod(metadata, status, rest, revision))
            return self._update_pod(pod_state, metadata, status, rest, revision)
        metadata, status, rest = intern_revision(revision, (metadata, status, rest))
        try:
            pod_state = PodState(metadata, status, rest, revision, self._clock.time())
        except Exception as error:
            unread = UnreadPod(metadata, status, rest, revision)
            pod_state = self._pod_states[uid] = unread.create_placeholder(self._clock.time())
            pod_state.observed.stop_by = self.stop_by
            return self._hold_unread_pod(pod_state, unread, error)
        return self.admit_pod(pod_state)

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
        if self._boundary.suspended:
            self._boundary.end_backoff(pod_state.uid)
        return pod_state

    def _hold_unread_pod(self, pod_state: PodState, unread: UnreadPod, error: Exception) -> PodState:
        self._unread_pods[pod_state.uid] = unread
        self._boundary.report_exception(pod_state, READING, error)
        return pod_state

    def _read_pod_again(self, pod_state: PodState, unread: UnreadPod) -> PodState | None:
        """Read the newest revision of a pod whose last revision could not be read."""
        if pod_state.observed.is_ending(pod_state.pod()):
            unread.apply_metadata(pod_state, pod_state.status, pod_state.rest)
            return pod_state
        self._unread_pods.pop(pod_state.uid, None)
        if pod_state.pod().spec.containers:
            pod_state.revision, pod_state.conflicted = 0, True  # The same revision must count as a change.
        else:
            del self._pod_states[pod_state.uid]  # It is a placeholder.
        stored = self.store_pod(*unread)
        if pod_state.uid not in self._unread_pods:
            self._boundary.report_success(pod_state, READING)
        return stored

    def retry_held_pod(self, uid: str) -> PodState | None:
        """Repeat the step that raised an exception. Returns the pod's record if the pod may need work."""
        pod_state, boundary = self._pod_states.get(uid), self._boundary
        if pod_state is not None and not pod_state.syncing and not pod_state.observed.is_ending(pod_state.pod()):
            if uid in self._unread_pods:
                pod_state = self._read_pod_again(pod_state, self._unread_pods[uid])
            elif boundary.has_failed(uid, ADMISSION):
                self.admit_pod(self._pod_states.pop(uid))
            elif boundary.has_failed(uid, FIT_CHECK):
                self._request_fit_check(pod_state)
        return pod_state

    def admit_pod(self, pod_state: PodState) -> PodState | None:
        """Admit a pod that is new to this kubelet, or fail it if it may not run here.

        Returns its record, or None for a mirror pod.
        """
        if not pod_state.static and CONFIG_MIRROR in (pod_state.pod().metadata.annotations or ()):
            self._on_mirror_updated(pod_state)
            return None
        boundary = self._boundary
        try:
            self._decide_admission(pod_state)
        except Exception as error:
            boundary.report_exception(pod_state, ADMISSION, error)
        else:
            if boundary.suspended:
                boundary.report_success(pod_state, ADMISSION)
        pod_state.observed.stop_by = self.stop_by
        self._pod_states[pod_state.uid] = pod_state
        return pod_state

    def _decide_admission(self, pod_state: PodState) -> None:
        pod, node = pod_state.pod(), self._parts.node
        if "containerStatuses" in pod.status:
            self._set_resize(pod_state, restore_resize(pod))
            if isinstance(runtime := self._parts.runtime, ResumingRuntime) and runtime.claim_survivor(pod_state.uid):
                from orchestrator.kubelet.pods.resuming import resume_pod  # Only forks and worker processes need it.

                resume_pod(pod_state, runtime, self._parts.config.settings.max_restart_seconds)
        verdict = check_admission(pod_state, self._pod_states, self._parts.config.settings.unsafe_sysctls)
        if (node.shutting_down or node.pressure) and verdict is None and is_new(pod):
            verdict = SHUTDOWN_REJECTION if node.shutting_down else find_pressure_rejection(pod_state, node.pressure)
        if verdict is not None:
            self.fail_pod(pod_state, verdict)
        elif not pod_state.static and needs_fit_check(pod, bound_here=self._parts.runtime.does_io):
            self._request_fit_check(pod_state)

    def _request_fit_check(self, pod_state: PodState) -> None:
        self._unchecked.append(pod_state)
        pod_state.syncing = True  # No other message may start the pod before its check.

    def _set_resize(self, pod_state: PodState, resize: ResizeState | None) -> None:
        pod_state.observed.resize = resize
        if resize is not None:
            self.is_resizing = True
            self._parts.heartbeats.resume()  # A deferred resize is tried again with each heartbeat.

    async def finish_admissions(self, pod_states: list[PodState]) -> list[PodState]:
        """Reject the new pods that do not fit. Returns ``pod_states`` and the pods whose resize the node grants now.

        Both decisions may read the Node.
        """
        if self.is_resizing:
            settled = await self._resizer.decide_pending(self._pod_states)
            self.is_resizing = any(pod_state.observed.resize is not None for pod_state in self._pod_states.values())
            pod_states = list({pod_state.uid: pod_state for pod_state in (*pod_states, *settled)}.values())
        if self._unchecked:
            new, self._unchecked = self._unchecked, []
            for pod_state, verdict in await self._fit_checker.find_rejections(new, self._pod_states):
                self.fail_pod(pod_state, verdict)
            for pod_state in new:
                pod_state.syncing = False
        return pod_states

    def fail_pod(self, pod_state: PodState, verdict: TerminationVerdict) -> None:
        pod_state.observed.verdict = verdict
        PodEventReporter(self._parts.recorder, normal=False).report_verdict(pod_state, verdict)

    def prepare_for_listed_object(self, pod_state: PodState, *, is_deleting: bool) -> None:
        """Let a listed object replace what the kubelet holds even if it is older, because the state has gone back."""
        pod_state.revision = 0
        if pod_state.observed.object_deleted or (pod_state.pod().deleting and not is_deleting):
            if pod_state.finished:
                self.forget_pod(pod_state)
            else:
                pod_state.cancel_deletion()

    def forget_pod(self, pod_state: PodState) -> None:
        if self._pod_states.get(pod_state.uid) is pod_state:
            del self._pod_states[pod_state.uid]
            if self._boundary.suspended:
                self._boundary.forget_pod(pod_state.uid)
                self._unread_pods.pop(pod_state.uid, None)

"""Runs the due probes of a pod and records their results."""

from collections.abc import Callable
from functools import partial

from actors import Clock
from orchestrator.kubelet.pods.boundary import PodBoundary
from orchestrator.kubelet.pods.events import PodEventReporter
from orchestrator.kubelet.pods.executor import RequestSync, SpawnTask
from orchestrator.kubelet.pods.observed import ContainerState
from orchestrator.kubelet.pods.pod import Container
from orchestrator.kubelet.pods.restart import get_restart_policy
from orchestrator.kubelet.pods.state import PodState
from orchestrator.kubelet.probes import schedule
from orchestrator.kubelet.probes.prober import Prober, ProbeResult
from orchestrator.kubelet.probes.restoring import ensure_probing_state
from orchestrator.kubelet.probes.schedule import DueProbe, ProbingState
from orchestrator.kubelet.runtime.runtime import RunState
from orchestrator.kubelet.runtime.runtime import RuntimeContainer as Seen


class ProbeManager:
    """Runs the probes of all pods of one kubelet, except while a backup has paused them."""

    __slots__ = ("_boundary", "_clock", "_in_flight", "_is_paused", "_prober", "_reporter", "_request_sync", "_spawn")

    def __init__(
        self,
        prober: Prober,
        reporter: PodEventReporter,
        clock: Clock,
        boundary: PodBoundary,
        *,
        spawn: SpawnTask,
        request_sync: RequestSync,
        is_paused: Callable[[str], bool] | None = None,
    ) -> None:
        self._is_paused = is_paused
        self._boundary = boundary
        self._prober = prober
        self._reporter = reporter
        self._clock = clock
        self._spawn = spawn
        self._request_sync = request_sync
        self._in_flight: dict[tuple[str, schedule.ProbeKind], None] = {}
        """The probes under way, by container id and kind."""

    @property
    def does_io(self) -> bool:
        """Whether probes take time, and so run in the background."""
        return self._prober.does_io

    async def run(self, pod_state: PodState, now: float) -> tuple[bool, float | None]:
        """Run the due probes. Returns whether the state of a container changed, and the time of the next probe.

        While a container or its pod ends, only readiness is probed: the pod's endpoints say whether it still serves.
        """
        pod, ending = pod_state.pod(), pod_state.observed.terminating_since is not None
        if ending and (
            pod_state.observed.object_deleted or (pod_state.observed.stop_by is not None and not pod.deleting)
        ):
            return False, None
        changed, wake_at = False, None
        for container in pod.all_containers():
            if not schedule.has_probes(container):
                continue
            current = pod_state.observed.containers.get(container.name)
            if current is None or current.state is not RunState.RUNNING:
                continue
            probing = ensure_probing_state(container, pod_state.observed, now)
            local_state = pod_state.observed.container_state(container.name)
            if local_state.post_start:
                continue
            is_stopping = ending or local_state.stopping is not None
            local_state.probing = schedule.keep_only_readiness(probing) if is_stopping else probing
            changed = await self._run_due_probes(pod_state, container, current, local_state, now) or changed
            next_time = schedule.next_probe_time(local_state.probing)
            if next_time is not None and (wake_at is None or next_time < wake_at):
                wake_at = next_time
        return changed, wake_at

    async def recheck_healthy_pod(self, pod_state: PodState, now: float) -> float | None:
        """Run the due probes of a healthy pod. Returns the time of the next one, or None if anything has changed."""
        wake_at: float | None = None
        for container in pod_state.probed:
            current = pod_state.observed.containers.get(container.name)
            local_state = pod_state.observed.container_states.get(container.name)
            if (
                current is None
                or current.state is not RunState.RUNNING
                or local_state is None
                or local_state.stopping is not None
            ):
                return None
            probing = local_state.probing
            if probing is None or local_state.attempt != current.attempt or not (probing.started and probing.ready):
                return None
            for due_probe in schedule.due_probes(container, probing, now):
                result = await self._run_probe(pod_state, container, current, due_probe)
                if not result.success:
                    return None
                probing = schedule.apply_probe_result(
                    container, probing, due_probe.kind, success=True, now=now, until=result.until
                )
            local_state.probing = probing
            next_time = schedule.next_probe_time(probing)
            if next_time is not None and (wake_at is None or next_time < wake_at):
                wake_at = next_time
        return wake_at

    async def _run_due_probes(
        self, pod_state: PodState, container: Container, current: Seen, local_state: ContainerState, now: float
    ) -> bool:
        assert local_state.probing is not None
        due = schedule.due_probes(container, local_state.probing, now, include_postponed=not self._prober.does_io)
        if not due:
            return False
        if self._prober.does_io:
            local_state.probing = schedule.postpone_running_probes(local_state.probing, due, now)
            for due_probe in due:
                if (current.id, due_probe.kind) not in self._in_flight:
                    self._in_flight[current.id, due_probe.kind] = None
                    self._spawn(
                        self._run_probe_in_background(pod_state, container, current, due_probe),
                        f"{due_probe.kind} probe {pod_state.title}",
                    )
            return False
        changed = False
        for due_probe in due:
            result = await self._run_probe(pod_state, container, current, due_probe)
            changed = self._record_result(pod_state, container, due_probe, result) or changed
        return changed

    async def _run_probe(self, pod_state: PodState, container: Container, current: Seen, due: DueProbe) -> ProbeResult:
        sandbox = pod_state.observed.sandbox
        ip = sandbox.ip if sandbox is not None else ""
        return await self._prober.run_probe(container, due.kind, due.probe, container_id=current.id, ip=ip)

    async def _run_probe_in_background(
        self, pod_state: PodState, container: Container, probed: Seen, due: DueProbe
    ) -> None:
        probe = partial(self._probe_and_record, pod_state, container, probed, due)
        try:
            await self._boundary.run_with_retries(pod_state, f"{due.kind} probe of {probed.id}", probe)
        finally:
            del self._in_flight[probed.id, due.kind]

    async def _probe_and_record(self, pod_state: PodState, container: Container, probed: Seen, due: DueProbe) -> None:
        current = pod_state.observed.containers.get(container.name)
        if current is None or current.id != probed.id or current.state is not RunState.RUNNING:
            return  # The container has ended before a retry.
        if self._is_paused and self._is_paused(pod_state.uid):
            return
        result = await self._run_probe(pod_state, container, probed, due)
        if not result.success and self._is_paused and self._is_paused(pod_state.uid):
            return
        is_current = pod_state.observed.container_state(container.name).attempt == probed.attempt
        if is_current and self._record_result(pod_state, container, due, result):
            self._request_sync(pod_state.uid)

    def _record_result(self, pod_state: PodState, container: Container, due: DueProbe, result: ProbeResult) -> bool:
        local_state = pod_state.observed.container_state(container.name)
        before = local_state.probing
        if before is None:
            return False
        if due.kind is not schedule.ProbeKind.READINESS and pod_state.observed.terminating_since is not None:
            return False
        if result.errored:
            state = "failure" if result.has_response else "unknown"
            text = f"{due.kind.value.capitalize()} probe errored and resulted in {state} state: {result.message}"
            self._reporter.warning(pod_state, "Unhealthy", text, container.name)
            return False
        now = self._clock.time()
        after = schedule.apply_probe_result(
            container, before, due.kind, success=result.success, now=now, until=result.until
        )
        local_state.probing = after
        if not result.success:
            title = due.kind.value.capitalize()
            self._reporter.warning(pod_state, "Unhealthy", f"{title} probe failed: {result.message}", container.name)
        elif result.warning:
            text = f"{due.kind.value.capitalize()} probe warning: {result.warning}"
            self._reporter.warning(pod_state, "ProbeWarning", text, container.name)
        if after.unhealthy is not None and before.unhealthy is None:
            outcome = "" if get_restart_policy(pod_state.pod(), container) == "Never" else ", will be restarted"
            local_state.restart_reason = f"Container {container.name} failed {after.unhealthy} probe{outcome}"
        return _has_outcome_changed(before, after)


def _has_outcome_changed(before: ProbingState, after: ProbingState) -> bool:
    return (before.started, before.ready, before.unhealthy) != (after.started, after.ready, after.unhealthy)

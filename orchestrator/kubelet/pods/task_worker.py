"""Syncs each pod in a task of its own, for runtimes whose operations take time."""

from collections.abc import Mapping

from orchestrator.kubelet.metrics.definitions import POD_START_DURATION, POD_WORKER_DURATION
from orchestrator.kubelet.node.shutdown import find_stop_verdict
from orchestrator.kubelet.pods.action import Action
from orchestrator.kubelet.pods.pod import Pod
from orchestrator.kubelet.pods.pruned import restore_pruned_containers
from orchestrator.kubelet.pods.state import PodState
from orchestrator.kubelet.pods.vacating import follow_vacating
from orchestrator.kubelet.pods.worker import POD_SYNC, PodWorker
from orchestrator.kubelet.runtime.runtime import RunState, RuntimeContainer

SLOW_SYNC_SECONDS = 1.0
"""While a sync waits, as for a pull, the pod's due probes run and its status is published at this interval."""


class TaskPodWorker(PodWorker):
    """A pod's task lives while the pod needs work. Its status is also published between the steps of a sync."""

    __slots__ = ()

    async def sync_pods(self, pod_states: list[PodState]) -> None:
        for pod_state in pod_states:
            if pod_state.syncing:
                pod_state.needs_resync = True
                self._executor.cancel_needless_pull(pod_state)
            elif pod_state.uid not in self._pods_in_removal:
                pod_state.syncing = True
                self._spawn(self._sync_until_settled(pod_state), f"pod {pod_state.title}")
        self._writer.flush_soon()

    async def _sync_until_settled(self, pod_state: PodState) -> None:
        try:
            await self._sync_pod(pod_state)
            while pod_state.needs_resync and not pod_state.finished:
                await self._sync_pod(pod_state)
        finally:
            pod_state.syncing = False
        self._wakes.schedule(pod_state)
        self._writer.flush_soon()

    async def _sync_pod(self, pod_state: PodState) -> None:
        reporting = self._spawn(self._report_during_sync(pod_state), f"slow sync {pod_state.title}")
        try:
            with POD_WORKER_DURATION.measure(_classify_sync(pod_state)):
                await self._run_plans(pod_state)
        finally:
            reporting.cancel()

    async def _report_during_sync(self, pod_state: PodState) -> None:
        while True:
            await self._clock.sleep(SLOW_SYNC_SECONDS)
            if pod_state.observed.lost_containers is not None and pod_state.final_status is None:
                await self._boundary.attempt(pod_state, "probes during a sync", self._run_probes)
                self._publish_status(pod_state)

    async def _run_probes(self, pod_state: PodState) -> None:
        await self._probes.run(pod_state, self._clock.time())

    async def _probe_stable_pod(self, pod_state: PodState, now: float) -> float | None:
        if not self._probes.does_io:
            return None
        _, wake_at = await self._probes.run(pod_state, now)
        return wake_at

    def _handle_observation(
        self, pod_state: PodState, before: Mapping[str, RuntimeContainer], *, is_first: bool
    ) -> None:
        pod, observed = pod_state.pod(), pod_state.observed
        POD_SYNC.report_success(subject=pod_state.title)
        if not is_first and _has_just_started(pod, before, observed.containers):
            POD_START_DURATION.observe(max(self._clock.time() - observed.start_time, 0.0))
        restore_pruned_containers(pod, observed, before, self._clock.time())
        if observed.stop_by is not None and observed.verdict is None:
            observed.verdict = find_stop_verdict(pod, observed)
        if observed.is_vacating:
            follow_vacating(pod_state)
        has_sandbox = observed.sandbox is not None and observed.sandbox.ready
        if observed.containers and (observed.stop_by is not None or (is_first and not has_sandbox)):
            self._publish_status(pod_state)  # The stored status may still say that the pod runs.

    async def _execute_actions(self, pod_state: PodState, actions: tuple[Action, ...]) -> None:
        pod = pod_state.pod()
        if not pod_state.observed.is_ending(pod) and "containerStatuses" not in pod.status:
            self._publish_status(pod_state)  # The pod shows ContainerCreating while its images are pulled.
        await self._executor.execute_actions(pod_state, actions)
        self._publish_status(pod_state)

    def _publish_status(self, pod_state: PodState) -> None:
        self._writer.mark_dirty(pod_state)
        self._writer.flush_soon()


def _classify_sync(pod_state: PodState) -> str:
    """The label ``operation_type`` of the sync that begins now."""
    if pod_state.observed.lost_containers is None:
        return "create"
    return "kill" if pod_state.observed.is_ending(pod_state.pod()) else "sync"


def _has_just_started(
    pod: Pod, before: Mapping[str, RuntimeContainer], current: Mapping[str, RuntimeContainer]
) -> bool:
    """Whether the last of the pod's main containers has started for the first time between two observations."""

    def has_started(container: RuntimeContainer | None) -> bool:
        return container is not None and container.state is not RunState.CREATED

    started = [current.get(spec.name) for spec in pod.spec.containers if not has_started(before.get(spec.name))]
    return bool(started) and all(
        container is not None and has_started(container) and not container.attempt for container in started
    )

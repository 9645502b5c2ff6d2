"""Drives one pod to its specified state: observe, plan and execute until the plan is empty, then set a wake-up time."""

import asyncio
from collections.abc import Awaitable, Callable, Container, Coroutine, Mapping
from typing import Any

from msgspec.structs import replace

from actors import Clock
from actors.log import Log
from orchestrator.health import BackgroundWork
from orchestrator.kubelet.garbage.old_containers import OldContainerRemover
from orchestrator.kubelet.metrics.terminations import TerminationCounter
from orchestrator.kubelet.pods.action import Action
from orchestrator.kubelet.pods.archive import ContainerArchive, select_latest_attempts
from orchestrator.kubelet.pods.boundary import SYNC, PodBoundary
from orchestrator.kubelet.pods.executor import ActionExecutor
from orchestrator.kubelet.pods.plan import plan_pod
from orchestrator.kubelet.pods.pruned import restore_lost_containers
from orchestrator.kubelet.pods.restart import has_final_exits
from orchestrator.kubelet.pods.state import PodState
from orchestrator.kubelet.pods.wake_queue import WakeQueue
from orchestrator.kubelet.probes.manager import ProbeManager
from orchestrator.kubelet.probes.restoring import restore_probe_results
from orchestrator.kubelet.probes.schedule import has_probes
from orchestrator.kubelet.runtime.errors import RuntimeFailure
from orchestrator.kubelet.runtime.runtime import RunState, Runtime, RuntimeContainer, RuntimePod
from orchestrator.kubelet.state_file import STATE_WRITING
from orchestrator.kubelet.status.container_status import PULL_ERROR_SECONDS
from orchestrator.kubelet.status.phase import is_terminal, must_stop_sidecars
from orchestrator.kubelet.status.writer import StatusWriter

MAX_ROUNDS = 32
"""The most consecutive plans for one pod.

The pod then waits ``PAUSE_SECONDS``, so that a pod that never settles cannot block others.
"""
PAUSE_SECONDS = 1.0
RETRY_SECONDS = 5.0
"""The delay before a pod is observed again after the runtime failed to report its state."""
MAX_OOM_KILLS = 1024
"""The most injected kills that a node remembers, which is more than its containers."""

POD_SYNC = BackgroundWork(
    "pod-sync",
    "the container runtime does not tell the state of a pod",
    "check the container engine and its log",
    expiry_seconds=60,
)

log = Log(name="orchestrator.kubelet")


class PodWorker:
    """Brings pods to their specified state, one after another in the kubelet's handler.

    Each kubelet has one worker, which never syncs a pod twice at the same time.
    """

    __slots__ = (
        "_archive",
        "_boundary",
        "_clock",
        "_executor",
        "_old_containers",
        "_oom_kills",
        "_pods_in_removal",
        "_probes",
        "_runtime",
        "_spawn",
        "_wakes",
        "_writer",
        "terminations",
    )

    def __init__(
        self,
        runtime: Runtime,
        executor: ActionExecutor,
        probes: ProbeManager,
        writer: StatusWriter,
        clock: Clock,
        archive: ContainerArchive | None = None,
        *,
        wakes: WakeQueue,
        pods_in_removal: Container[str],
        boundary: PodBoundary,
        spawn: Callable[[Coroutine[Any, Any, None], str], asyncio.Task[Any]],
    ) -> None:
        self._wakes = wakes
        self._pods_in_removal = pods_in_removal
        """The pods that another task is removing, and that must not be synced meanwhile."""
        self._boundary = boundary
        self._spawn = spawn
        self._archive = archive
        self._runtime = runtime
        self._executor = executor
        self._probes = probes
        self._writer = writer
        self._clock = clock
        self._old_containers = OldContainerRemover(runtime, clock, boundary, spawn)
        self.terminations = TerminationCounter()
        self._oom_kills: tuple[str, ...] = ()
        """The ids of the containers that an injected fault has killed for memory."""

    async def kill_for_memory(self, pod_state: PodState, name: str) -> bool:
        """Kill a running container, and report it as OOMKilled. Returns whether the container was killed."""
        container = pod_state.observed.containers.get(name)
        if container is None or container.state is not RunState.RUNNING or container.id in self._oom_kills:
            return False
        self._oom_kills = (container.id, *self._oom_kills[: MAX_OOM_KILLS - 1])
        try:
            await self._runtime.kill_container(container.id)
        except RuntimeFailure:
            self._oom_kills = tuple(killed for killed in self._oom_kills if killed != container.id)
            return False
        return True

    def _mark_oom_kills(self, pod: RuntimePod) -> RuntimePod:
        containers = (
            replace(container, reason="OOMKilled")
            if container.id in self._oom_kills and container.exit_code
            else container
            for container in pod.containers
        )
        return replace(pod, containers=tuple(containers))

    async def sync_pods(self, pod_states: list[PodState]) -> None:
        """Do all that can be done for the pods now, schedule their next syncs and write their statuses."""
        for pod_state in pod_states:
            await self._run_plans(pod_state)
            self._wakes.schedule(pod_state)
        self._writer.flush_soon()

    async def _run_plans(self, pod_state: PodState) -> None:
        pod_state.plan_at, pod_state.probed = None, ()
        for _ in range(MAX_ROUNDS):
            pod_state.needs_resync = False
            if pod_state.finished:
                break
            try:
                if self._boundary.suspended and pod_state.uid in self._boundary.suspended:
                    if not await self._sync_suspended_pod(pod_state):
                        break
                elif not await self._plan_and_execute(pod_state):
                    break
            except RuntimeFailure as failure:
                log.warning("the runtime did not answer", pod=pod_state.title, reason=failure.message)
                if not self._runtime.problem:  # The node's Ready condition shows that problem.
                    POD_SYNC.report_failure(failure.message, subject=pod_state.title)
                pod_state.wake_at = self._clock.time() + RETRY_SECONDS
                break
            except Exception as error:
                was_backing_off = self._boundary.is_backing_off(pod_state.uid)
                self._boundary.report_exception(pod_state, SYNC, error)
                if was_backing_off:
                    pod_state.wake_at = None
                    break
        else:
            pod_state.wake_at = self._clock.time() + PAUSE_SECONDS
        self._writer.mark_dirty(pod_state)

    async def _sync_suspended_pod(self, pod_state: PodState) -> bool:
        """Like ``_plan_and_execute``. A pod that must end never waits for a retry."""
        boundary, uid = self._boundary, pod_state.uid
        is_held, is_backing_off = boundary.is_held(uid), boundary.is_backing_off(uid)
        if (is_held or is_backing_off) and pod_state.observed.is_ending(pod_state.pod()):
            await self._executor.tear_down(pod_state)
            return False
        if is_held:
            return False
        must_continue = await self._plan_and_execute(pod_state, acts=not is_backing_off)
        if not must_continue and not is_backing_off:
            boundary.report_success(pod_state, SYNC)
        return must_continue

    async def wake_pods(self, due: list[PodState]) -> None:
        """Run the due probes. Only pods that are not healthy and stable need a new plan."""
        to_sync = []
        for pod_state in due:
            if await self._run_due_probes(pod_state):
                self._wakes.schedule(pod_state)
            else:
                to_sync.append(pod_state)
        if to_sync:
            await self.sync_pods(to_sync)

    async def _run_due_probes(self, pod_state: PodState) -> bool:
        """Run only the due probes of a stable pod. False if the pod must be driven instead."""
        now = self._clock.time()
        if not pod_state.probed or pod_state.syncing or pod_state.needs_resync or pod_state.finished:
            return False
        if pod_state.plan_at is not None and pod_state.plan_at <= now:
            return False
        try:
            wake_at = await self._probe_stable_pod(pod_state, now)
        except Exception as error:
            self._boundary.report_exception(pod_state, SYNC, error)
            return False
        if wake_at is None:
            return False
        pod_state.wake_at = wake_at if pod_state.plan_at is None else min(wake_at, pod_state.plan_at)
        return True

    def _probe_stable_pod(self, pod_state: PodState, now: float) -> Awaitable[float | None]:
        """Return the time of the next probe, or None if the pod needs a plan."""
        return self._probes.recheck_healthy_pod(pod_state, now)

    def _handle_observation(
        self, pod_state: PodState, before: Mapping[str, RuntimeContainer], *, is_first: bool
    ) -> None:
        """React to the runtime's answer before the pod is planned. ``before`` holds the previous containers."""

    def _execute_actions(self, pod_state: PodState, actions: tuple[Action, ...]) -> Awaitable[None]:
        return self._executor.execute_actions(pod_state, actions)

    async def _plan_and_execute(self, pod_state: PodState, *, acts: bool = True) -> bool:
        """Make one plan, and execute it if ``acts``. True if another one must follow at once."""
        pod, observed = pod_state.pod(), pod_state.observed
        before = observed.containers
        runtime_pod = await self._runtime.observe(pod_state.uid)
        if self._oom_kills and runtime_pod is not None:
            runtime_pod = self._mark_oom_kills(runtime_pod)
        now = self._clock.time()  # A slow answer must not use up a grace period that begins with this plan.
        is_first = observed.lost_containers is None
        if is_first:
            if self._archive is not None:
                observed.archived_containers = await self._archive.load_containers(pod_state.uid)
            from_status = runtime_pod is None or not self._runtime.does_io
            restore_lost_containers(pod, observed, runtime_pod, now, from_status=from_status)
        observed.update_from_runtime(runtime_pod)
        if is_first and observed.containers:
            restore_probe_results(pod, observed, now)
        self._handle_observation(pod_state, before, is_first=is_first)
        if self._archive is not None and (observed.archived_containers or has_final_exits(pod)):
            await self._archive_containers(self._archive, pod_state)
        self.terminations.count_exits(pod, before, observed)
        if observed.old_containers:
            self._old_containers.start_removals(pod_state)
        ending = observed.is_ending(pod)
        if observed.terminating_since is None and (ending or must_stop_sidecars(pod, observed)):
            observed.terminating_since = now
        plan = plan_pod(pod, observed, now)
        if plan.verdict is not None:
            observed.verdict = plan.verdict
            self._executor.report_verdict(pod_state, plan.verdict)
            return True
        if plan.actions and acts:
            await self._execute_actions(pod_state, plan.actions)
            return True
        pod_state.wake_at = plan.wake_at
        if is_terminal(pod):
            return pod_state.needs_resync
        changed, wake_at = await self._probes.run(pod_state, now)
        if observed.container_states:
            self._schedule_backoff_wakeup(pod_state, now)
        pod_state.plan_at = pod_state.wake_at
        if wake_at is not None and (pod_state.wake_at is None or wake_at < pod_state.wake_at):
            pod_state.wake_at = wake_at
        if wake_at is not None and not ending:
            pod_state.probed = tuple(container for container in pod.all_containers() if has_probes(container))
        if observed.container_states and observed.terminating_since is None:
            self._executor.report_back_off(pod_state, now)
        return pod_state.needs_resync or (changed and _needs_plan(pod_state, wake_at, now))

    async def _archive_containers(self, archive: ContainerArchive, pod_state: PodState) -> None:
        """Record starts and exits on the disk, where they outlast both the runtime's containers and the status."""
        observed = pod_state.observed
        containers = select_latest_attempts((*observed.previous_containers.values(), *observed.containers.values()))
        if set(containers) == set(observed.archived_containers):
            return
        try:
            await archive.save_containers(pod_state.uid, containers)
            observed.archived_containers = containers
        except OSError as failure:  # The pod must go on, also to free a full disk. The next plan tries again.
            log.warning("containers were not recorded", pod=pod_state.title, reason=str(failure))
            STATE_WRITING.report_failure(failure, subject=pod_state.title)
        else:
            STATE_WRITING.report_success(subject=pod_state.title)

    def _schedule_backoff_wakeup(self, pod_state: PodState, now: float) -> None:
        """Wake up when a failed pull changes its reason from ErrImagePull to ImagePullBackOff."""
        for local_state in pod_state.observed.container_states.values():
            failure = local_state.failure
            if failure is not None and failure.backoff_reason:
                switch_at = failure.at + PULL_ERROR_SECONDS
                if now < switch_at and (pod_state.wake_at is None or switch_at < pod_state.wake_at):
                    pod_state.wake_at = switch_at


def _needs_plan(pod_state: PodState, wake_at: float | None, now: float) -> bool:
    """Whether changed probe results require another plan or probe at once.

    Usually they change only the status, unless a container is unhealthy or others wait for an init container.
    """
    if wake_at is None or wake_at <= now or pod_state.pod().spec.init_containers:
        return True
    return any(local_state.restart_reason for local_state in pod_state.observed.container_states.values())

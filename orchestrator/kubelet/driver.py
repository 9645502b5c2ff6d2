"""Drives one pod to its specified state: observe, plan and execute until the plan is empty, then set a wake-up time."""

from __future__ import annotations

from actors import Clock
from actors.log import Log
from orchestrator.kubelet.container_status import ERROR_SHOWN_SECONDS
from orchestrator.kubelet.executor import Executor
from orchestrator.kubelet.phase import is_terminal
from orchestrator.kubelet.plan import plan_pod
from orchestrator.kubelet.probe import has_exec_probes, has_probes
from orchestrator.kubelet.probes import Probes
from orchestrator.kubelet.record import Record
from orchestrator.kubelet.runtime.errors import RuntimeFailure
from orchestrator.kubelet.runtime.runtime import Runtime
from orchestrator.kubelet.status_writer import StatusWriter
from orchestrator.kubelet.terminations import Terminations

MAX_ROUNDS = 32
"""The most consecutive plans for one pod.

The pod then waits ``PAUSE_SECONDS``, so that a pod that never settles cannot block others.
"""
PAUSE_SECONDS = 1.0
RETRY_SECONDS = 5.0
"""The delay before a pod is observed again after the runtime failed to report its state."""

log = Log(name="orchestrator.kubelet")


class Driver:
    """One per kubelet. The kubelet never drives a pod twice at the same time."""

    __slots__ = ("_clock", "_executor", "_probes", "_runtime", "_writer", "terminations")

    def __init__(
        self, runtime: Runtime, executor: Executor, probes: Probes, writer: StatusWriter, clock: Clock
    ) -> None:
        self._runtime = runtime
        self._executor = executor
        self._probes = probes
        self._writer = writer
        self._clock = clock
        self.terminations = Terminations()

    async def drive(self, record: Record) -> None:
        """Do all that can be done for the pod now, set ``record.wake_at`` and mark the status for writing."""
        record.plan_at, record.probed = None, ()
        for _ in range(MAX_ROUNDS):
            record.again = False
            if record.finished:
                break
            try:
                if not await self._round(record):
                    break
            except RuntimeFailure as failure:
                log.warning("the runtime did not answer", pod=record.title, reason=failure.message)
                record.wake_at = self._clock.time() + RETRY_SECONDS
                break
        else:
            record.wake_at = self._clock.time() + PAUSE_SECONDS
        self._writer.mark(record)

    async def probe(self, record: Record) -> bool:
        """Run only the due probes of a stable pod. False if the pod must be driven instead."""
        now = self._clock.time()
        if not record.probed or record.working or record.again or record.finished:
            return False
        if record.plan_at is not None and record.plan_at <= now:
            return False
        if not self._runtime.does_io:
            wake_at = await self._probes.recheck(record, now)
        elif self._probes.does_io and not any(map(has_exec_probes, record.probed)):
            _, wake_at = await self._probes.run(record, now)
        else:  # An exec probe would fail if the runtime were down, so the pod's state is read from the runtime first.
            return False
        if wake_at is None:
            return False
        record.wake_at = wake_at if record.plan_at is None else min(wake_at, record.plan_at)
        return True

    async def _round(self, record: Record) -> bool:
        """Make and execute one plan. True if another one must follow at once."""
        pod, observed, now = record.pod(), record.observed, self._clock.time()
        before = observed.containers
        observed.see(await self._runtime.observe(record.uid))
        self.terminations.note(pod, before, observed.containers)
        ending = observed.ending(pod)
        if ending and observed.terminating_since is None:
            observed.terminating_since = now
        plan = plan_pod(pod, observed, now)
        if plan.verdict is not None:
            observed.verdict = plan.verdict
            return True
        if plan.actions:
            await self._executor.run(record, plan.actions)
            if self._runtime.does_io:
                self._writer.mark(record)
                self._writer.flush_soon()
            return True
        record.wake_at = plan.wake_at
        if is_terminal(pod):
            return record.again
        changed, wake_at = await self._probes.run(record, now)
        if observed.memory:
            self._wake_for_reason(record, now)
        record.plan_at = record.wake_at
        if wake_at is not None and (record.wake_at is None or wake_at < record.wake_at):
            record.wake_at = wake_at
        if wake_at is not None and not ending:
            record.probed = tuple(one for one in pod.every_container() if has_probes(one))
        if observed.memory and not ending:
            self._executor.report_back_off(record, now)
        return record.again or (changed and _needs_plan(record, wake_at, now))

    def _wake_for_reason(self, record: Record, now: float) -> None:
        """Wake up when a failed pull changes its reason from ErrImagePull to ImagePullBackOff."""
        for memory in record.observed.memory.values():
            failure = memory.failure
            if failure is not None and failure.backoff_reason:
                shown = failure.at + ERROR_SHOWN_SECONDS
                if now < shown and (record.wake_at is None or shown < record.wake_at):
                    record.wake_at = shown


def _needs_plan(record: Record, wake_at: float | None, now: float) -> bool:
    """Whether changed probe results require another plan or probe at once.

    Usually they change only the status, unless a container is unhealthy or others wait for an init container.
    """
    if wake_at is None or wake_at <= now or record.pod().spec.init_containers:
        return True
    return any(memory.unhealthy for memory in record.observed.memory.values())

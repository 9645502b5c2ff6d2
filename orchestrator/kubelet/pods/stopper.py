"""Executes the actions that stop a container: its preStop hook, its stop signal and SIGKILL."""

from collections.abc import Callable, Coroutine
from dataclasses import dataclass
from functools import partial
from typing import Any

from msgspec.structs import replace

from actors import Clock
from orchestrator.kubelet.pods.action import (
    KillContainer,
    SignalContainer,
    StopContainer,
)
from orchestrator.kubelet.pods.boundary import PodBoundary
from orchestrator.kubelet.pods.events import PodEventReporter
from orchestrator.kubelet.pods.hook import HookRunner
from orchestrator.kubelet.pods.observed import (
    ContainerState,
    StopProgress,
)
from orchestrator.kubelet.pods.pod import Container
from orchestrator.kubelet.pods.state import PodState
from orchestrator.kubelet.pods.termination_plan import MIN_GRACE_SECONDS
from orchestrator.kubelet.runtime.errors import RuntimeFailure
from orchestrator.kubelet.runtime.runtime import (
    Runtime,
)


@dataclass(slots=True)
class ContainerStopper:
    """Records each signal in the container's ``StopProgress`` only after the runtime has accepted the signal."""

    runtime: Runtime
    hooks: HookRunner
    reporter: PodEventReporter
    clock: Clock
    host_ip: str
    boundary: PodBoundary
    spawn: Callable[[Coroutine[Any, Any, None], str], object]
    request_sync: Callable[[str], None]

    async def stop_container(self, pod_state: PodState, action: StopContainer) -> None:
        now = self.clock.time()
        container = pod_state.pod().container(action.name)
        current = pod_state.observed.containers[action.name]
        local_state = pod_state.observed.container_state(action.name)
        lifecycle = container.lifecycle if container is not None and action.runs_hook else None
        hook = None if lifecycle is None else lifecycle.pre_stop
        local_state.stopping = StopProgress(
            now, action.deadline, hook_running=hook is not None and action.deadline > now
        )
        if container is not None and container.image != current.image and pod_state.observed.terminating_since is None:
            local_state.replaced_attempt = current.attempt
        self.reporter.normal(pod_state, "Killing", action.message, action.name)
        if action.deadline <= now:
            await self._send_kill_signal(local_state, current.id)
        elif hook is not None and container is not None:
            run_hook = partial(self._run_pre_stop_hook, pod_state, container, current.id)
            self.spawn(
                self.boundary.run_with_retries(pod_state, f"preStop of {current.id}", run_hook),
                f"pre-stop {pod_state.title} {action.name}",
            )
        else:
            await self._send_stop_signal(local_state, current.id)

    async def _run_pre_stop_hook(self, pod_state: PodState, container: Container, container_id: str) -> None:
        assert container.lifecycle is not None
        hook, local_state = container.lifecycle.pre_stop, pod_state.observed.container_state(container.name)
        assert hook is not None
        if local_state.stopping is None or not local_state.stopping.hook_running or local_state.stopping.killed_at:
            return  # The container has been stopped before a retry.
        # The plan sends the stop signal at the deadline. The hook may go on until its container is killed.
        attempt, seconds = (
            local_state.attempt,
            local_state.stopping.deadline - self.clock.time() + 2 * MIN_GRACE_SECONDS,
        )
        error = await self.hooks.run(
            container, hook, container_id=container_id, ip=pod_state.observed.get_ip(self.host_ip), seconds=seconds
        )
        if error:
            self.reporter.warning(pod_state, "FailedPreStopHook", f"PreStopHook failed: {error}", container.name)
        if local_state.stopping is not None and local_state.attempt == attempt:
            local_state.stopping = replace(local_state.stopping, hook_running=False)
            self.request_sync(pod_state.uid)

    async def signal_container(self, pod_state: PodState, action: SignalContainer) -> None:
        local_state = pod_state.observed.container_state(action.name)
        spared_until = self.clock.time() + MIN_GRACE_SECONDS
        await self._send_stop_signal(local_state, pod_state.observed.containers[action.name].id)
        assert local_state.stopping is not None
        if local_state.stopping.signal_failed_at:  # The time since then is part of ``signal_delay_seconds``.
            spared_until = local_state.stopping.signal_failed_at + MIN_GRACE_SECONDS
        local_state.stopping = replace(local_state.stopping, spared_until=spared_until)

    async def kill_container(self, pod_state: PodState, action: KillContainer) -> None:
        await self._send_kill_signal(
            pod_state.observed.container_state(action.name), pod_state.observed.containers[action.name].id
        )

    async def _send_stop_signal(self, local_state: ContainerState, container_id: str) -> None:
        assert local_state.stopping is not None
        start_time = self.clock.monotonic()
        try:
            await self.runtime.stop_container(container_id)
        except RuntimeFailure:
            if not local_state.stopping.signal_failed_at:
                began_at = self.clock.time() - (self.clock.monotonic() - start_time)
                local_state.stopping = replace(local_state.stopping, signal_failed_at=began_at)
            raise
        if failed_at := local_state.stopping.signal_failed_at:
            delay = self.clock.time() - failed_at
        else:
            delay = self.clock.monotonic() - start_time if self.runtime.does_io else 0.0
        local_state.stopping = replace(local_state.stopping, signalled=True, signal_delay_seconds=delay)

    async def _send_kill_signal(self, local_state: ContainerState, container_id: str) -> None:
        assert local_state.stopping is not None
        await self.runtime.kill_container(container_id)
        local_state.stopping = replace(local_state.stopping, signalled=True, killed_at=self.clock.time())

"""Removes the old attempts of containers in the background, so that no start waits for a removal."""

from collections.abc import Callable, Coroutine
from typing import Any

from actors import Clock
from orchestrator.kubelet.garbage.cleanup import POD_REMOVAL
from orchestrator.kubelet.pods.boundary import PodBoundary
from orchestrator.kubelet.pods.state import PodState
from orchestrator.kubelet.runtime.errors import RuntimeFailure
from orchestrator.kubelet.runtime.runtime import RunState, Runtime

RETRY_SECONDS = 10.0


class OldContainerRemover:
    """Runs one task for each old container of a node, until the container or its pod is gone."""

    __slots__ = ("_boundary", "_clock", "_removing", "_runtime", "_spawn")

    def __init__(
        self,
        runtime: Runtime,
        clock: Clock,
        boundary: PodBoundary,
        spawn: Callable[[Coroutine[Any, Any, None], str], object],
    ) -> None:
        self._runtime = runtime
        self._clock = clock
        self._boundary = boundary
        self._spawn = spawn
        self._removing: set[str] = set()

    def start_removals(self, pod_state: PodState) -> None:
        """Begin to remove the pod's old containers. The pod's plan removes an old container that runs."""
        for container in pod_state.observed.old_containers:
            if pod_state.observed.is_lost(container.id):
                pod_state.observed.forget_lost_container(container.id)
            elif container.state is not RunState.RUNNING and container.id not in self._removing:
                self._removing.add(container.id)
                self._spawn(self._remove_with_retries(pod_state, container.id), f"old container of {pod_state.title}")

    async def _remove_with_retries(self, pod_state: PodState, container_id: str) -> None:
        subject = f"container {container_id[:12]} of {pod_state.title}"
        with self._boundary.guard(pod_state, "removal of an old container"):
            while not pod_state.finished:
                try:
                    await self._runtime.remove_container(container_id)
                    break
                except RuntimeFailure as failure:
                    POD_REMOVAL.report_failure(failure.message, subject=subject)
                    await self._clock.sleep(RETRY_SECONDS)
        POD_REMOVAL.report_success(subject=subject)
        self._removing.remove(container_id)

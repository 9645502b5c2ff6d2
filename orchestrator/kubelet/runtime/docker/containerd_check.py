"""Notices that the containerd below a Docker engine has stalled or ended, and finds the exits that were lost meanwhile.

Without containerd the engine still lists its containers, but from memory: it starts none and learns of no exit. Even
after containerd has returned, the engine lists a container that ended in the meantime as running.
"""

import asyncio
import contextlib
import os
from collections.abc import Awaitable, Callable, Sequence
from typing import TYPE_CHECKING

from orchestrator.health import BackgroundWork, report_missed_events
from orchestrator.kubelet.runtime.docker.engine import (
    HEALTH_CHECK_SECONDS,
    open_request,
    request_json,
    translate_engine_errors,
)
from orchestrator.kubelet.runtime.docker.parsing import InspectResult
from orchestrator.kubelet.runtime.docker.tool import is_local_container_process
from orchestrator.kubelet.runtime.errors import RuntimeFailure

if TYPE_CHECKING:
    import aiodocker

CHECK_SECONDS = 30.0
"""Longer than the interval of the engine's health check, because the engine starts two programs for each answer."""
CONTAINERD = BackgroundWork(
    "docker-containerd",
    "containers do not start and their exits go unnoticed, because the Docker engine does not reach containerd",
    "restart containerd",
    expiry_seconds=3 * CHECK_SECONDS,
)


class ContainerdMonitor:
    """``inspect_containers`` returns the engine's descriptions of the node's containers."""

    def __init__(
        self,
        wait_for_client: Callable[[], Awaitable[aiodocker.Docker]],
        inspect_containers: Callable[[], Awaitable[Sequence[InspectResult]]],
    ) -> None:
        self._wait_for_client = wait_for_client
        self._inspect_containers = inspect_containers
        self._was_listed = False
        """Whether the engine has ever named containerd among its components."""
        self._suspects: set[str] = set()
        """The running containers that had no process at the last check. Their exit may have been on its way."""

    async def run(self) -> None:
        while True:
            docker = await self._wait_for_client()
            # The health check reports an engine that fails itself.
            with contextlib.suppress(RuntimeFailure), translate_engine_errors("EngineFailed"):
                if problem := await self._check_containerd(docker):
                    CONTAINERD.report_failure(problem)
                else:
                    CONTAINERD.report_success()
                    await self._announce_lost_exits(docker)
            await asyncio.sleep(CHECK_SECONDS)

    async def _check_containerd(self, docker: aiodocker.Docker) -> str:
        """Why containerd does not work, or "". The engine asks containerd for its version, and omits it on an error."""
        try:
            async with asyncio.timeout(HEALTH_CHECK_SECONDS):
                version = await request_json(docker, "version")
        except TimeoutError:
            async with asyncio.timeout(HEALTH_CHECK_SECONDS):
                await request_json(docker, "networks")  # This fails too if the engine itself has stalled.
            return f"no version within {HEALTH_CHECK_SECONDS:g} s"
        is_listed = any(component["Name"] == "containerd" for component in version.get("Components") or ())
        self._was_listed |= is_listed
        return "`docker version` no longer lists containerd" if self._was_listed and not is_listed else ""

    async def _announce_lost_exits(self, docker: aiodocker.Docker) -> None:
        """Kill the containers that run without a process. The engine then collects their exits and sends the events."""
        earlier, self._suspects = self._suspects, find_containers_without_process(await self._inspect_containers())
        await asyncio.gather(*(_kill_container(docker, container_id) for container_id in earlier & self._suspects))


def find_containers_without_process(containers: Sequence[InspectResult]) -> set[str]:
    """The IDs of running containers whose process is gone. Empty unless another container proves that this machine
    sees the engine's processes."""
    pids = {entry["Id"]: entry["State"]["Pid"] for entry in containers if entry["State"]["Status"] == "running"}
    if not any(is_local_container_process(container_id, pid) for container_id, pid in pids.items()):
        return set()
    return {container_id for container_id, pid in pids.items() if not _does_process_exist(pid)}


def _does_process_exist(pid: int) -> bool:
    """Unlike /proc, a signal also finds the processes that are hidden from this user."""
    try:
        os.kill(pid, 0)
    except OSError as error:
        return not isinstance(error, ProcessLookupError)
    return True


async def _kill_container(docker: aiodocker.Docker, container_id: str) -> None:
    report_missed_events("docker", f"the engine has missed the end of container {container_id[:12]}")
    with contextlib.suppress(RuntimeFailure), translate_engine_errors("KillFailed"):  # The next check tries again.
        async with open_request(docker, f"containers/{container_id}/kill", "POST"):
            pass

"""Adapts the limits of a container to what its engine can set."""

import asyncio
import re
from collections.abc import Collection, Mapping
from contextlib import suppress
from pathlib import Path
from typing import TYPE_CHECKING, Any

from orchestrator.kubelet.runtime.docker.engine import (
    find_missing_controllers,
    is_rootless,
    may_delegate_cgroups,
    request_json,
    translate_engine_errors,
)
from orchestrator.kubelet.runtime.docker.tool import is_local_container_process, run_tool
from orchestrator.kubelet.runtime.errors import RuntimeFailure

if TYPE_CHECKING:
    import aiodocker

MAX_OPEN_FILES = 1_048_576
"""Some programs allocate memory for each possible file descriptor, or close each one."""
CONTROLLER_SETTINGS = {
    "cpu": ("CpuShares", "CpuPeriod", "CpuQuota", "CgroupParent"),
    "memory": ("Memory", "MemorySwap", "PidsLimit"),  # systemd delegates the controllers memory and pids together.
}


class OpenFileLimit:
    """Docker 29 gives containers a soft limit of 1,024 open files, which no field of a pod can raise."""

    def __init__(self) -> None:
        self._remote_limits: str | None = None
        self._probe_lock = asyncio.Lock()

    async def build_ulimits(self, docker: aiodocker.Docker, sandbox: Mapping[str, Any]) -> list[dict[str, Any]]:
        """The ``Ulimits`` of a container. The pod's ``sandbox`` shows the engine's defaults."""
        if any(limit["Name"] == "nofile" for limit in sandbox["HostConfig"].get("Ulimits") or ()):
            return []  # The administrator has set default-ulimits.
        pid = sandbox["State"]["Pid"]
        if is_local_container_process(sandbox["Id"], pid):
            with suppress(OSError):
                return raise_open_files(await asyncio.to_thread(Path(f"/proc/{pid}/limits").read_text))
        async with self._probe_lock:
            if self._remote_limits is None:
                self._remote_limits = ""
                with suppress(RuntimeFailure):
                    self._remote_limits = (await run_tool(docker, ["/bin/cat", "/proc/self/limits"])).output.decode()
        return raise_open_files(self._remote_limits)


def raise_open_files(limits: str) -> list[dict[str, Any]]:
    """The ``Ulimits`` that raise the soft limit in the text of ``/proc/PID/limits``. Pure."""
    match = re.search(r"Max open files +(\d+) +(\d+)", limits)
    if match is None or int(match[1]) >= min(int(match[2]), MAX_OPEN_FILES):
        return []
    return [{"Name": "nofile", "Soft": min(int(match[2]), MAX_OPEN_FILES), "Hard": int(match[2])}]


async def list_missing_controllers(docker: aiodocker.Docker, engine_info: Mapping[str, Any]) -> list[str]:
    """The cgroup controllers that the machine has not delegated to a rootless engine. Raises ``RuntimeFailure``."""
    podman_host: Mapping[str, Any] = {}
    if "BuildahVersion" in engine_info and is_rootless(engine_info) and may_delegate_cgroups(engine_info):
        with translate_engine_errors("EngineFailed"):
            podman_host = (await request_json(docker, "libpod/info"))["host"]
    return list(find_missing_controllers(engine_info, podman_host))


def restrict_to_rootless(host: Mapping[str, Any], missing_controllers: Collection[str]) -> dict[str, Any]:
    """The ``HostConfig`` without the settings for which a rootless engine would refuse to start the container."""
    refused = {key for name in missing_controllers for key in CONTROLLER_SETTINGS[name]}
    settings = {key: value for key, value in host.items() if key not in refused}
    if "OomScoreAdj" in settings:  # Only root may lower the score.
        settings["OomScoreAdj"] = max(settings["OomScoreAdj"], int(Path("/proc/self/oom_score_adj").read_text()), 0)
    return settings

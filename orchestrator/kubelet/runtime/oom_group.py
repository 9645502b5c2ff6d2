"""Makes an OOM kill end the whole container on cgroup v2, as the kubelet does. Docker has no such setting. Blocking."""

from contextlib import suppress
from pathlib import Path

from orchestrator.kubelet.runtime.pod_cgroup import CGROUP_ROOT


def enable_group_kill(container_id: str, pid: int) -> None:
    """Set ``memory.oom.group``, if the container runs on this machine and this user may change its group."""
    with suppress(OSError):
        if group := find_container_cgroup(Path(f"/proc/{pid}/cgroup").read_text(), container_id):
            (group / "memory.oom.group").write_text("1")


def find_container_cgroup(memberships: str, container_id: str) -> Path | None:
    """Pure. None if the process is not the container's: the engine may count pids on another machine."""
    paths = (line.removeprefix("0::/") for line in memberships.splitlines() if line.startswith("0::/"))
    return next((CGROUP_ROOT / path for path in paths if container_id in path and not path.startswith("..")), None)

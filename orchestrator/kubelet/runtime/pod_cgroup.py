"""The control group of a pod with resources of its own, which limits its containers together. Blocking.

The runtime creates the groups of containers in it. That takes a runtime on this machine that manages control groups
itself, not through systemd, and a daemon that runs as root.
"""

import contextlib
import os
from collections.abc import Iterator
from pathlib import Path

from orchestrator.kubelet.runtime.docker.resources import cpu_and_memory_settings
from orchestrator.kubelet.runtime.errors import RuntimeFailure
from orchestrator.kubelet.runtime.runtime import ContainerSize

CGROUP_ROOT = Path("/sys/fs/cgroup")
FOLDER = "podium"
SHARED_PARENTS = {"cgroupfs": f"/{FOLDER}", "systemd": f"{FOLDER}.slice"}
"""The group of all pods, by cgroup driver. CPU shares count only among siblings, so beside the machine's other
containers and services, a pod without requests would starve."""
UNIFIED_MARKER = "cgroup.controllers"
"""This file exists only with cgroup v2."""
CONTROLLERS = ("cpu", "memory")
MAX_SHARES = 262_142
MAX_WEIGHT = 9999


def cgroup_path(uid: str) -> str:
    """The path as the runtime takes it, from the root of control groups."""
    return f"/{FOLDER}/pod{uid}"


def is_unified(root: Path = CGROUP_ROOT) -> bool:
    """Whether the machine uses cgroup v2."""
    return (root / UNIFIED_MARKER).exists()


def is_available(root: Path = CGROUP_ROOT) -> bool:
    directories = (root,) if is_unified(root) else tuple(root / name for name in CONTROLLERS)
    return all(os.access(directory, os.W_OK) for directory in directories)


def create_cgroup(uid: str, size: ContainerSize, root: Path = CGROUP_ROOT) -> None:
    """Create the group of a pod with its limits. Raises ``RuntimeFailure``."""
    unified = is_unified(root)
    name = cgroup_path(uid).lstrip("/")
    try:
        for hierarchy in (root,) if unified else (root / controller for controller in CONTROLLERS):
            (hierarchy / name).mkdir(parents=True, exist_ok=True)
        if unified:
            for parent in (root, root / FOLDER):
                (parent / "cgroup.subtree_control").write_text(
                    "".join(f" +{controller}" for controller in CONTROLLERS).strip()
                )
        _write_limits(uid, size, root)
    except OSError as failure:
        text = f"cannot limit the containers of the pod together: {failure}"
        raise RuntimeFailure("SandboxFailed", text) from failure


def resize_cgroup(uid: str, size: ContainerSize, root: Path = CGROUP_ROOT) -> None:
    """Change the limits of a pod. Raises ``RuntimeFailure``."""
    if not any(_cgroup_directories(uid, root)):
        text = "the pod began without limits of its own, which a running pod cannot get: create it again"
        raise RuntimeFailure("ResizeFailed", text)
    try:
        _write_limits(uid, size, root)
    except OSError as failure:
        text = f"cannot limit the containers of the pod together: {failure}"
        raise RuntimeFailure("ResizeFailed", text) from failure


def _write_limits(uid: str, size: ContainerSize, root: Path) -> None:
    unified, name = is_unified(root), cgroup_path(uid).lstrip("/")
    for file, value in cgroup_file_values(size, unified=unified).items():
        directory = root / name if unified else root / file.partition(".")[0] / name
        (directory / file).write_text(value)


def cgroup_file_values(size: ContainerSize, *, unified: bool) -> dict[str, str]:
    """Pure: the values for the files of a group."""
    engine_limits = cpu_and_memory_settings(size)
    shares, memory = int(engine_limits["CpuShares"]), engine_limits.get("Memory")
    quota, period = engine_limits.get("CpuQuota"), engine_limits.get("CpuPeriod")
    if unified:
        weight = 1 + (min(shares, MAX_SHARES) - 2) * MAX_WEIGHT // (MAX_SHARES - 2)
        cpu = {"cpu.weight": str(weight)} | ({"cpu.max": f"{quota} {period}"} if quota else {})
        return cpu | ({"memory.max": str(memory)} if memory else {})
    cpu = {"cpu.shares": str(shares)}
    if quota:
        cpu |= {"cpu.cfs_period_us": str(period), "cpu.cfs_quota_us": str(quota)}
    return cpu | ({"memory.limit_in_bytes": str(memory)} if memory else {})


def contains_container(uid: str, container_id: str, root: Path = CGROUP_ROOT) -> bool:
    """Whether the runtime has put a container into the group of its pod."""
    return any(
        container_id in child.name for directory in _cgroup_directories(uid, root) for child in directory.iterdir()
    )


def remove_cgroup(uid: str, root: Path = CGROUP_ROOT) -> None:
    """Remove the group of a pod without containers, if there is one. What the kernel still uses stays."""
    for directory in _cgroup_directories(uid, root):
        for folder, _, _ in os.walk(directory, topdown=False):
            with contextlib.suppress(OSError):
                os.rmdir(folder)


def _cgroup_directories(uid: str, root: Path) -> Iterator[Path]:
    """The existing directories of a pod's control group. With cgroup v1 there is one for each hierarchy."""
    name = cgroup_path(uid).lstrip("/")
    yield from (path for path in (root / name, *(hierarchy / name for hierarchy in root.iterdir())) if path.is_dir())

"""The control group of a pod with resources of its own, which limits its containers together. Blocking.

The runtime creates the groups of containers in it. That takes a runtime on this machine that manages control groups
itself, not through systemd, and a daemon that runs as root.
"""

from __future__ import annotations

import contextlib
import os
from collections.abc import Iterator
from pathlib import Path

from orchestrator.kubelet.runtime.docker.resources import limits
from orchestrator.kubelet.runtime.errors import RuntimeFailure
from orchestrator.kubelet.runtime.runtime import ContainerSize

ROOT = Path("/sys/fs/cgroup")
FOLDER = "podium"
UNIFIED = "cgroup.controllers"
"""This file exists only with cgroup v2."""
CONTROLLERS = ("cpu", "memory")
MAX_SHARES = 262_142
MAX_WEIGHT = 9999


def group_of(uid: str) -> str:
    """The path as the runtime takes it, from the root of control groups."""
    return f"/{FOLDER}/pod{uid}"


def is_available(root: Path = ROOT) -> bool:
    places = (root,) if (root / UNIFIED).exists() else tuple(root / name for name in CONTROLLERS)
    return all(os.access(place, os.W_OK) for place in places)


def make_group(uid: str, size: ContainerSize, root: Path = ROOT) -> None:
    """Create the group of a pod with its limits. Raises ``RuntimeFailure``."""
    unified = (root / UNIFIED).exists()
    name = group_of(uid).lstrip("/")
    try:
        for place in (root,) if unified else (root / one for one in CONTROLLERS):
            (place / name).mkdir(parents=True, exist_ok=True)
        if unified:
            for parent in (root, root / FOLDER):
                (parent / "cgroup.subtree_control").write_text("".join(f" +{one}" for one in CONTROLLERS).strip())
        _limit(uid, size, root)
    except OSError as failure:
        text = f"cannot limit the containers of the pod together: {failure}"
        raise RuntimeFailure("SandboxFailed", text) from failure


def resize_group(uid: str, size: ContainerSize, root: Path = ROOT) -> None:
    """Change the limits of a pod. Raises ``RuntimeFailure``."""
    if not any(_places(uid, root)):
        text = "the pod began without limits of its own, which a running pod cannot get: create it again"
        raise RuntimeFailure("ResizeFailed", text)
    try:
        _limit(uid, size, root)
    except OSError as failure:
        text = f"cannot limit the containers of the pod together: {failure}"
        raise RuntimeFailure("ResizeFailed", text) from failure


def _limit(uid: str, size: ContainerSize, root: Path) -> None:
    unified, name = (root / UNIFIED).exists(), group_of(uid).lstrip("/")
    for file, value in settings(size, unified=unified).items():
        place = root / name if unified else root / file.partition(".")[0] / name
        (place / file).write_text(value)


def settings(size: ContainerSize, *, unified: bool) -> dict[str, str]:
    """Pure: the values for the files of a group."""
    found = limits(size)
    shares, memory = int(found["CpuShares"]), found.get("Memory")
    quota, period = found.get("CpuQuota"), found.get("CpuPeriod")
    if unified:
        weight = 1 + (min(shares, MAX_SHARES) - 2) * MAX_WEIGHT // (MAX_SHARES - 2)
        cpu = {"cpu.weight": str(weight)} | ({"cpu.max": f"{quota} {period}"} if quota else {})
        return cpu | ({"memory.max": str(memory)} if memory else {})
    cpu = {"cpu.shares": str(shares)}
    if quota:
        cpu |= {"cpu.cfs_period_us": str(period), "cpu.cfs_quota_us": str(quota)}
    return cpu | ({"memory.limit_in_bytes": str(memory)} if memory else {})


def holds(uid: str, container_id: str, root: Path = ROOT) -> bool:
    """Whether the runtime has put a container into the group of its pod."""
    return any(container_id in child.name for place in _places(uid, root) for child in place.iterdir())


def remove_group(uid: str, root: Path = ROOT) -> None:
    """Remove the group of a pod without containers, if there is one. What the kernel still uses stays."""
    for place in _places(uid, root):
        for folder, _, _ in os.walk(place, topdown=False):
            with contextlib.suppress(OSError):
                os.rmdir(folder)


def _places(uid: str, root: Path) -> Iterator[Path]:
    """The existing directories of a pod's control group. With cgroup v1 there is one for each hierarchy."""
    name = group_of(uid).lstrip("/")
    yield from (path for path in (root / name, *(one / name for one in root.iterdir())) if path.is_dir())

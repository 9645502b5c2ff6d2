"""Plans the files that the command sees: those of the machine, with the container's volumes at their mount paths."""

from __future__ import annotations

import os
import sys
from collections.abc import Iterable, Sequence
from pathlib import Path

from orchestrator.kubelet.runtime.process.isolation.mount_paths import MountPathPlanner
from orchestrator.kubelet.runtime.process.isolation.program_files import ABSOLUTE_PATH
from orchestrator.kubelet.runtime.process.isolation.view import ROOT, ContainerView, Step, plan_bind
from orchestrator.kubelet.runtime.runtime import Mount
from orchestrator.kubelet.volumes.sub_path import create_nested_mount_points
from orchestrator.testing.explore.errors import ExploreError


def list_used_paths(command: Iterable[str], folder: Path) -> list[str]:
    """``folder``, and the existing paths that the command and the environment name, except the shared /tmp."""
    texts = (*command, *os.environ.values())
    names = (folder, sys.prefix, *texts, *(match for text in texts for match in ABSOLUTE_PATH.findall(text)))
    paths = {os.path.realpath(folder / name) for name in names if os.path.exists(folder / name)}
    return sorted(paths - {"/tmp"} | {os.path.realpath(folder)})


def plan_view(mounts: Sequence[Mount], used_paths: set[Path], folder: Path) -> list[Step]:
    """The steps for ``enter_new_root``. ``folder`` is the container's own directory. Raises ``ExploreError``."""
    view = ContainerView(
        folder=folder,
        root=Path("/proc"),
        strict=False,
        privileged=True,
        host_pid=True,
        host_ipc=True,
        hidden=frozenset(),
        program_files=frozenset(),
        volumes=(),
        devices=(),
        etc_files={},
    )
    machine: list[Step] = [
        ("link", str(path), {"destination": os.readlink(path)})
        if path.is_symlink()
        else plan_bind(path, path, optional=True)
        for path in ROOT.iterdir()
    ]
    mounts = [*mounts, *_list_uncovering_mounts(mounts, used_paths)]
    create_nested_mount_points(mounts, os.devnull)
    planner = MountPathPlanner(view, machine, program_paths=set(), named_paths=used_paths)
    steps = planner.plan(mounts)
    if {mount.source for mount in mounts} - {arguments.get("source") for _, _, arguments in steps}:
        raise ExploreError(f"a volume of the Deployment cannot be at its mountPath: {'; '.join(planner.warnings)}")
    return steps


def _list_uncovering_mounts(mounts: Sequence[Mount], used_paths: set[Path]) -> list[Mount]:
    """Keep what the command uses below a volume, such as its kubeconfig below an ``emptyDir`` at /tmp."""
    targets = {Path(mount.target).resolve() for mount in mounts}
    entries = {
        target / path.relative_to(target).parts[0]
        for path in used_paths
        for target in targets.intersection(path.parents)
    }
    return [Mount(str(entry), str(entry)) for entry in sorted(entries - targets) if os.path.exists(entry)]

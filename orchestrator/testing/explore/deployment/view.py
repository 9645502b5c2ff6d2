"""Plans the files that the command sees: those of the machine, with the container's volumes at their mount paths."""

import os
import sys
from collections.abc import Iterable, Sequence
from pathlib import Path

from orchestrator.kubelet.runtime.process.isolation.mount_paths import MountPathPlanner
from orchestrator.kubelet.runtime.process.isolation.program_files import ABSOLUTE_PATH
from orchestrator.kubelet.runtime.process.isolation.view import ROOT, ContainerView, Step, plan_bind
from orchestrator.kubelet.runtime.runtime import Mount
from orchestrator.testing.explore.errors import ExploreError


def list_used_paths(command: Iterable[str], folder: Path) -> list[str]:
    """``folder``, and the existing paths that the command and the environment name, except the shared /tmp."""
    texts = (*command, *os.environ.values())
    names: tuple[str | Path, ...] = (
        folder,
        sys.prefix,
        *texts,
        *(match for text in texts for match in ABSOLUTE_PATH.findall(text)),
    )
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
    covering = {mount: _plan_covering_volume(mount, used_paths) for mount in mounts}
    machine += sorted((step for steps in covering.values() for step in steps), key=lambda step: step[1])
    planner = MountPathPlanner(view, machine, program_paths=set(), named_paths=used_paths)
    steps = planner.plan([mount for mount in mounts if not covering[mount]])
    if {mount.source for mount in mounts} - {arguments.get("source") for _, _, arguments in steps}:
        raise ExploreError(f"a volume of the Deployment cannot be at its mountPath: {'; '.join(planner.warnings)}")
    return steps


def _plan_covering_volume(mount: Mount, used_paths: set[Path]) -> list[Step]:
    """The steps for a volume that would hide used paths, as an ``emptyDir`` at /tmp hides the kubeconfig; else none.

    The planner must take these paths for the machine's, so that it creates no mount point in them.
    """
    target = Path(mount.target).resolve()
    names = {path.relative_to(target).parts[0] for path in used_paths if target in path.parents}
    kept = [target / name for name in names if not os.path.islink(Path(mount.source, name))]  # Generated files win.
    return [plan_bind(mount.source, target), *(plan_bind(path, path, optional=True) for path in kept)] if kept else []

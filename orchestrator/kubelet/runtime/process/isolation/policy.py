"""Decides how a pod and its containers are confined, and expresses the decision for the shim.

No confined pod sees the data directory or other pods. A strictly confined pod also sees only the machine's system
directories, cannot change them, and does not run as a user of the machine if the daemon is root.
"""

from __future__ import annotations

import os
from collections.abc import Iterable, Sequence
from pathlib import Path
from typing import Any

import msgspec

from orchestrator.kubelet.container_config.hosts_file import HOSTS_PATH, POD_HOSTS_FILE
from orchestrator.kubelet.mountinfo import find_aliases, read_mounts
from orchestrator.kubelet.runtime.errors import RuntimeFailure
from orchestrator.kubelet.runtime.process.isolation import landlock
from orchestrator.kubelet.runtime.process.isolation.kernel_support import KernelSupport
from orchestrator.kubelet.runtime.process.isolation.mount_paths import MountPathPlanner, describe_misplaced_volumes
from orchestrator.kubelet.runtime.process.isolation.program_files import (
    find_code_files,
    find_named_paths,
    find_program_files,
)
from orchestrator.kubelet.runtime.process.isolation.view import (
    TEMPORARY_FOLDERS,
    TERMINATION_LOG,
    ContainerView,
    list_home_folders,
    plan_landlock_rules,
    plan_mounts,
)
from orchestrator.kubelet.runtime.runtime import ContainerConfig, Mount, PidNamespaceMode, SandboxConfig

FIRST_MAPPED_ID = 0x7000_0000
"""The machine's ID for root in a strictly confined container. It lies above the usual ranges of ``/etc/subuid``."""
MAPPED_IDS = 65536


class IsolationPolicy(msgspec.Struct, frozen=True):
    """The confinement of one node's pods. ``hidden`` lists the daemon's own files, such as the data directory."""

    kernel: KernelSupport = KernelSupport()
    hidden: tuple[Path, ...] = ()

    def check_pod(self, pod: SandboxConfig) -> None:
        """Raise ``RuntimeFailure`` if the pod must be confined strictly and this machine cannot do that."""
        if pod.strict and (reason := self.kernel.explain_missing_strictness()):
            raise RuntimeFailure("NotConfined", f"the pod must be confined strictly, but {reason}")

    def list_shim_options(self, pod: SandboxConfig) -> list[str]:
        """The namespaces and Landlock scopes that the shim creates for all containers of the pod."""
        own_pids = pod.sharing.processes is not PidNamespaceMode.NODE
        has_scopes = self.kernel.landlock_abi >= landlock.SCOPES_ABI
        options = {
            "mount": self.kernel.namespaces,
            "pid": self.kernel.namespaces and own_pids,
            "ipc": self.kernel.namespaces and not pod.sharing.host_ipc,
            "signals": has_scopes and own_pids and not self.kernel.namespaces,
            "abstract-sockets": has_scopes and pod.strict,
        }
        return [name for name, enabled in options.items() if enabled]

    def plan_container(
        self, pod: SandboxConfig, container: ContainerConfig, *, program: Sequence[str], folder: Path, root: Path
    ) -> dict[str, Any]:
        """The entries of a process specification that confine the container, and ``warnings`` about its volumes.

        ``container`` has the complete command and environment, and ``program`` is that of its image. Blocking.
        """
        # The view has the pod's /etc/hosts if the pod has its own network. Other pods need the machine's names.
        volumes = [mount for mount in container.mounts if not _is_generated_hosts_file(mount)]
        warnings = [describe_misplaced_volumes(volumes, "this machine permits no mount namespaces")] if volumes else []
        if not self.kernel.confines_pods:
            return {"warnings": warnings}
        strict = pod.strict and not container.privileged
        view = self._build_view(pod, container, program, folder.resolve(), root)
        if not self.kernel.namespaces:
            deny_sockets = strict and self.kernel.landlock_abi < landlock.RESOLVE_UNIX_ABI
            plan = {"rules": plan_landlock_rules(view), "abi": self.kernel.landlock_abi, "deny_sockets": deny_sockets}
            return {"landlock": plan, "warnings": warnings}
        own_ids = (container.user, container.group, *container.supplemental_groups)
        id_map = format_id_map(own_ids) if strict and self.kernel.root else ""
        planner = _create_planner(view, container, program)
        steps = planner.plan([*volumes, *_list_message_mounts(view, container.termination_message_path)])
        if strict:
            steps.append(("seal", "/", {}))
        plan = {"staging": str(view.folder / "mnt"), "steps": steps, "id_map": id_map}
        return {"namespaces": plan, "warnings": planner.warnings}

    def _build_view(
        self, pod: SandboxConfig, container: ContainerConfig, program: Sequence[str], folder: Path, root: Path
    ) -> ContainerView:
        strict, homes, mounts = pod.strict and not container.privileged, list_home_folders(), read_mounts()
        daemon_paths = {alias for path in self.hidden for alias in find_aliases(path.resolve(), mounts)}
        private_folders = {*homes, *map(Path, (*TEMPORARY_FOLDERS, "/run", "/dev/shm"))}
        program_files = find_program_files(program, private_folders)
        etc_files = (folder.parent / name for name in ("hosts", "resolv.conf"))
        has_own_network = (folder.parent / "resolv.conf").exists()
        return ContainerView(
            folder=folder,
            root=root,
            strict=strict,
            privileged=container.privileged,
            host_pid=pod.sharing.processes is PidNamespaceMode.NODE,
            host_ipc=pod.sharing.host_ipc,
            hidden=frozenset(daemon_paths | homes if strict else daemon_paths),
            program_files=frozenset(path for path in program_files if path.resolve() not in daemon_paths),
            volumes=container.mounts,
            devices=tuple(device.source for device in container.devices),
            etc_files={file.name: file for file in etc_files if has_own_network and os.path.getsize(file)},
        )


NO_ISOLATION = IsolationPolicy()


def _is_generated_hosts_file(mount: Mount) -> bool:
    return (Path(mount.source).name, Path(mount.target)) == (POD_HOSTS_FILE, HOSTS_PATH)


def _create_planner(view: ContainerView, container: ContainerConfig, program: Sequence[str]) -> MountPathPlanner:
    env, command = dict(container.env), container.command or program
    program_paths = {path for argv in (program, command) for path in find_code_files(argv, env.get("PATH", os.defpath))}
    program_paths |= {path for path in map(Path, program) if path.is_absolute() and os.path.isfile(path)}
    named_paths = find_named_paths([*program, *command, *env.values()])
    return MountPathPlanner(view, plan_mounts(view), program_paths=program_paths, named_paths=named_paths)


def _list_message_mounts(view: ContainerView, path: str) -> list[Mount]:
    """The mount for a ``terminationMessagePath`` that is neither the default nor in a volume."""
    if path == TERMINATION_LOG or any(Path(path).is_relative_to(volume.target) for volume in view.volumes):
        return []
    return [Mount(f"{view.folder}/root{path}", path)]


def format_id_map(own_ids: Iterable[int | None]) -> str:
    """The ``uid_map`` and ``gid_map`` of a container: the usual 65,536 IDs, and larger IDs that its spec names."""
    large_ids = sorted({number for number in own_ids if number is not None and number >= MAPPED_IDS})
    lines = [f"{number} {FIRST_MAPPED_ID + MAPPED_IDS + index} 1" for index, number in enumerate(large_ids)]
    return "\n".join([f"0 {FIRST_MAPPED_ID} {MAPPED_IDS}", *lines])

"""Decides how a pod and its containers are confined, and expresses the decision for the shim.

No confined pod sees the data directory or other pods. A strictly confined pod also sees only the machine's system
directories, cannot change them, and has no rights of root on the machine if the kernel can map its IDs.
"""

import os
from collections.abc import Iterable, Iterator, Mapping, Sequence
from pathlib import Path
from typing import Any

import msgspec

from orchestrator.kubelet.container_config.hosts_file import HOSTS_PATH, POD_HOSTS_FILE
from orchestrator.kubelet.mountinfo import find_aliases, read_mounts
from orchestrator.kubelet.runtime.errors import RuntimeFailure
from orchestrator.kubelet.runtime.process.isolation import landlock
from orchestrator.kubelet.runtime.process.isolation.kernel_support import WAY_OUT, KernelSupport
from orchestrator.kubelet.runtime.process.isolation.mount_paths import MountPathPlanner
from orchestrator.kubelet.runtime.process.isolation.namespaces import FIRST_MAPPED_ID
from orchestrator.kubelet.runtime.process.isolation.program_files import (
    find_code_files,
    find_named_paths,
    find_program_files,
)
from orchestrator.kubelet.runtime.process.isolation.view import (
    TEMPORARY_FOLDERS,
    TERMINATION_LOG,
    ContainerView,
    list_closed_paths,
    list_home_folders,
    list_own_folders,
    list_private_files,
    plan_landlock_rules,
    plan_mounts,
)
from orchestrator.kubelet.runtime.runtime import (
    PODIUM_ROOT_ANNOTATION,
    ContainerConfig,
    Mount,
    PidNamespaceMode,
    SandboxConfig,
)

TOKEN_PATH = "/var/run/secrets/kubernetes.io/serviceaccount"
MAPPED_IDS = 65536


class IsolationPolicy(msgspec.Struct, frozen=True):
    """The confinement of one node's pods. ``hidden`` lists the daemon's own files, such as the data directory."""

    kernel: KernelSupport = KernelSupport()
    hidden: tuple[Path, ...] = ()

    def check_pod(self, pod: SandboxConfig) -> None:
        """Raise ``RuntimeFailure`` if the pod must be confined strictly and this machine cannot do that."""
        if pod.strict and (reason := self.kernel.explain_missing_strictness(trusted=pod.trusted)):
            remedy = WAY_OUT if pod.trusted else "its namespace enforces the Pod Security level baseline or restricted"
            raise RuntimeFailure("NotConfined", f"the pod must be confined strictly, but {reason}; {remedy}")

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
        Raises ``RuntimeFailure`` if the container would miss a volume.
        """
        # The view has the pod's /etc/hosts if the pod has its own network. Other pods need the machine's names.
        volumes = [mount for mount in container.mounts if not _is_generated_hosts_file(mount)]
        strict = pod.strict and not container.privileged
        maps_ids = strict and self._can_map_ids(pod, container)
        if not self.kernel.namespaces:
            elsewhere = (volume for volume in volumes if os.path.realpath(volume.target) != volume.source)
            misplaced = dict.fromkeys(elsewhere, "this machine permits no mount namespaces")
            warnings = list(_accept_misplaced_volumes(container, misplaced))
            if not self.kernel.confines_pods:
                return {"warnings": warnings}
        view = self._build_view(pod, container, program, folder.resolve(), root)
        if maps_ids:
            view = msgspec.structs.replace(view, closed=frozenset(list_closed_paths(view)))
        elif strict and self.kernel.root:
            view = msgspec.structs.replace(view, hidden=view.hidden | set(list_private_files(Path("/etc"))))
        if not self.kernel.namespaces:
            return {**self._plan_landlock(pod, view, dict(container.env)), "warnings": warnings}
        planner = _create_planner(view, container, program)
        steps = planner.plan([*volumes, *_list_message_mounts(view, container.termination_message_path)])
        if strict:
            steps.append(("seal", "/", {}))
        id_map = format_id_map((container.user, container.group, *container.supplemental_groups)) if maps_ids else ""
        plan: dict[str, Any] = {"staging": str(view.folder / "mnt"), "steps": steps, "id_map": id_map}
        if view.read_only_root:
            plan["read_only"] = [str(path) for path in list_own_folders(view) if not planner.is_in_volume(path)]
        warnings = [*_accept_misplaced_volumes(container, planner.misplaced), *planner.warnings]
        return {"namespaces": plan, "warnings": warnings}

    def _can_map_ids(self, pod: SandboxConfig, container: ContainerConfig) -> bool:
        """A trusted pod keeps the machine's IDs if it would otherwise lose its volumes or rights that it asks for."""
        if not pod.trusted:
            return self.kernel.id_mapping
        shares_machine = pod.host_network or pod.sharing.host_ipc or pod.sharing.processes is PidNamespaceMode.NODE
        return self.kernel.volume_id_mapping and not (shares_machine or container.add_capabilities or container.devices)

    def _plan_landlock(self, pod: SandboxConfig, view: ContainerView, env: dict[str, str]) -> dict[str, Any]:
        rules = plan_landlock_rules(view)
        plan = {
            "rules": rules,
            "abi": self.kernel.landlock_abi,
            "deny_sockets": view.strict and self.kernel.landlock_abi < landlock.RESOLVE_UNIX_ABI,
            # A hostile program could change the address of a socket after the shim has checked it.
            "local_ipc": view.strict and pod.trusted and self.kernel.inspects_children,
            "checks_attributes": self.kernel.inspects_children,
            "root": self.kernel.root,
            "untrusted": view.strict and not pod.trusted,
        }
        if view.strict:  # A shell would find programs in hidden directories, and then fail to run them.
            allowed = [Path(path) for path, _ in rules]
            folders = (folder for folder in env["PATH"].split(":") if _is_within_reach(folder, allowed))
            env = env | {"PATH": ":".join(folders)}
        return {"landlock": plan, "env": env}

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
            read_only_root=container.read_only_root,
            message_path=container.termination_message_path,
        )


NO_ISOLATION = IsolationPolicy()


def _accept_misplaced_volumes(container: ContainerConfig, misplaced: Mapping[Mount, str]) -> Iterator[str]:
    """Yield a warning for each volume that is only below ``PODIUM_ROOT``, or raise ``RuntimeFailure``."""
    for volume, reason in misplaced.items():
        is_token = volume.is_generated and volume.target == TOKEN_PATH
        if volume in container.mounts and not is_token and not container.uses_podium_root:
            raise RuntimeFailure(
                "FailedMount",
                f"the volume for {volume.target} cannot be put at its mountPath, because {reason}; if the program "
                f"looks for it at $PODIUM_ROOT{volume.target}, give the pod the annotation "
                f"{PODIUM_ROOT_ANNOTATION}=true",
            )
        yield f"The volume for {volume.target} is at $PODIUM_ROOT{volume.target}, because {reason}"


def _is_within_reach(folder: str, allowed: Iterable[Path]) -> bool:
    path = Path(os.path.realpath(folder))
    return not os.path.isabs(folder) or any(path.is_relative_to(place) or place.parent == path for place in allowed)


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

"""Turns the configuration of a container into the specification of a process, which the shim starts. Blocking."""

import os
from ipaddress import ip_address
from pathlib import Path
from typing import Any

import msgspec

from orchestrator.kubelet.runtime.process.capabilities import dropped_capabilities
from orchestrator.kubelet.runtime.process.container_files import (
    create_container_folder,
    create_temporary_alias,
    locate_container_path,
    mount_in_pod,
    normalize_container_path,
    normalize_mounts,
)
from orchestrator.kubelet.runtime.process.host_ports import is_served_directly
from orchestrator.kubelet.runtime.process.images import Program
from orchestrator.kubelet.runtime.process.isolation.policy import IsolationPolicy
from orchestrator.kubelet.runtime.process.pod_files import StoredPod, shim_pid
from orchestrator.kubelet.runtime.runtime import ContainerConfig

DEFAULT_PATH = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"
PUBLIC_MOUNT_ROOT = Path("/run/podium")
"""Where the files of a container are mounted, because the container may not enter the data directory."""


def prepare_container(
    pod: StoredPod,
    config: ContainerConfig,
    *,
    folder: Path,
    program: Program,
    isolation: IsolationPolicy,
    own_network: bool,
) -> dict[str, Any]:
    """Create the container's directory ``folder``, and return the specification of its process.

    Raises ``OSError`` and ``RuntimeFailure``.
    """
    folder, kernel = folder.resolve(), isolation.kernel
    config = msgspec.structs.replace(
        config,
        mounts=normalize_mounts(config.mounts),
        working_dir=config.working_dir or program.working_dir,
        termination_message_path=normalize_container_path(config.termination_message_path),
    )
    mounted_by_script = bool(config.user) and own_network and not kernel.namespaces
    mounted = kernel.namespaces or mounted_by_script
    create_container_folder(folder, config, mounted=mounted)
    files = folder / "root"
    root = PUBLIC_MOUNT_ROOT / folder.name if mounted else files
    if mounted_by_script:
        volume_paths = [path for mount in config.mounts for path in (mount.source, mount.target)]
        mount_in_pod(shim_pid(folder.parent), [str(root), str(files), *volume_paths])
    # Landlock cannot give a container a /tmp of its own.
    has_own_temporary_folder = kernel.confines_pods and not mounted
    temporary_folder = {"TMPDIR": str(create_temporary_alias(folder))} if has_own_temporary_folder else {}
    argv = program.build_argv(config.command, config.args)
    env = _build_default_environment(pod, root, program) | temporary_folder | program.env | dict(config.env)
    finds_volumes = config.uses_podium_root or (program.ignores_volumes and not config.command)
    config = msgspec.structs.replace(
        config, command=tuple(argv), args=(), env=tuple(env.items()), uses_podium_root=finds_volumes
    )
    return {
        "argv": argv,
        "env": env,
        "cwd": f"{root}{normalize_container_path(config.working_dir)}".removesuffix("/"),
        "log": str(folder / "log"),
        "message_path": locate_container_path(files, config.mounts, config.termination_message_path),
        "pod_address": "" if own_network or pod.config.host_network else pod.sandbox.ip,
        "public_ports": [(port.protocol, port.port) for port in pod.config.ports if is_served_directly(port)],
        "hidden_program": argv[0] if pod.config.strict and argv[0] != program.argv[0] and _is_program(argv[0]) else "",
        "may_create_cgroup": kernel.root,
        **_describe_process(config, keeps_capabilities=kernel.root or not kernel.namespaces),
        **isolation.plan_container(pod.config, config, program=program.argv, folder=folder, root=root),
    }


def _is_program(path: str) -> bool:
    return os.path.isabs(path) and os.path.isfile(path) and os.access(path, os.X_OK)


def _build_search_path(program: Program) -> str:
    """If an image's program is in a virtual environment, a ``command`` such as ``python`` is found there first.

    The usual directories come last, because a confined pod may see none of those in the daemon's ``PATH``.
    """
    folder = Path(program.argv[0]).parent
    is_in_environment = folder.is_absolute() and os.path.exists(folder.parent / "pyvenv.cfg")
    folders = [*([str(folder)] if is_in_environment else []), *os.environ.get("PATH", DEFAULT_PATH).split(":")]
    return ":".join([*folders, *(usual for usual in DEFAULT_PATH.split(":") if usual not in folders)])


def _build_default_environment(pod: StoredPod, root: Path, program: Program) -> dict[str, str]:
    is_unassigned = pod.config.host_network and not ip_address(pod.sandbox.ip).is_loopback
    return {
        "PATH": _build_search_path(program),
        "HOME": str(root),
        "HOSTNAME": pod.config.kernel_hostname,
        "POD_IP": "127.0.0.1" if is_unassigned else pod.sandbox.ip,
        **({"POD_IPV6": pod.sandbox.ipv6} if pod.sandbox.ipv6 else {}),
        "POD_NAME": pod.config.name,
        "POD_NAMESPACE": pod.config.namespace,
        "PODIUM_ROOT": str(root),
    }


def _describe_process(config: ContainerConfig, *, keeps_capabilities: bool) -> dict[str, Any]:
    """In the user namespace of an ordinary user, capabilities would serve only to undo the container's mounts."""
    wanted = (("ALL",), ()) if config.privileged else (config.add_capabilities, config.drop_capabilities)
    requested = wanted if keeps_capabilities else ((), ("ALL",))
    return {
        "memory": config.memory_bytes,
        "user": config.user,
        "group": config.group,
        "groups": list(config.supplemental_groups),
        "log_rotation": [config.log_rotation.max_bytes, config.log_rotation.max_files],
        "tty": config.tty,
        "stdin": config.stdin,
        "stdin_once": config.stdin_once,
        "no_new_privileges": config.no_new_privileges,
        "dropped": dropped_capabilities(*requested),
        "stop_signal": config.stop_signal,
        "message_from_log": config.termination_message_policy == "FallbackToLogsOnError",
    }

"""Builds the engine's specifications of sandboxes and containers, with the labels that identify them. Pure."""

from typing import Any, NamedTuple

from orchestrator.kubelet.runtime.docker.pause import PAUSE_IMAGE
from orchestrator.kubelet.runtime.docker.resources import raise_to_minimum_memory, resource_settings
from orchestrator.kubelet.runtime.pod_cgroup import cgroup_path
from orchestrator.kubelet.runtime.runtime import (
    ContainerConfig,
    HostPort,
    Mount,
    PidNamespaceMode,
    Relabel,
    SandboxConfig,
)
from orchestrator.kubelet.settings import DEFAULT_LOG_ROTATION, LogRotation

OWNER_LABEL = "podium.dev/owner"
"""The label that names a container's data directory and node. A kubelet adopts or removes only its own containers."""
POD_UID = "podium.dev/pod-uid"
POD_NAME = "podium.dev/pod-name"
POD_NAMESPACE = "podium.dev/pod-namespace"
CONTAINER_LABEL = "podium.dev/container"
"""The container's name. A sandbox does not have this label."""
ATTEMPT = "podium.dev/attempt"
IMAGE_NAME = "podium.dev/image"
REPO_DIGEST = "podium.dev/repo-digest"
MESSAGE_FILE = "podium.dev/termination-message-file"
MESSAGE_FROM_LOG = "podium.dev/termination-message-from-log"
SANDBOX_NAME = "POD"
COMMON_HOST_CONFIG = {"RestartPolicy": {"Name": "no"}, "Init": False}
"""The settings of all containers and sandboxes, which override the defaults in the engine's ``daemon.json``."""
RELABEL_OPTIONS = {Relabel.NONE: "", Relabel.PRIVATE: "Z", Relabel.SHARED: "z"}
EngineSpec = dict[str, Any]


def engine_container_name(config_name: str, pod: SandboxConfig, attempt: int) -> str:
    """The container's name in the format of Kubernetes. The engine refuses to create the same name twice."""
    return f"k8s_{config_name}_{pod.name}_{pod.namespace}_{pod.pod_uid}_{attempt}"


def identity_labels(owner: str, pod: SandboxConfig, attempt: int) -> dict[str, str]:
    return {
        OWNER_LABEL: owner,
        POD_UID: pod.pod_uid,
        POD_NAME: pod.name,
        POD_NAMESPACE: pod.namespace,
        ATTEMPT: str(attempt),
    }


def build_sandbox_spec(owner: str, pod: SandboxConfig, network: str = "", *, grouped: bool = False) -> EngineSpec:
    """The request that creates a sandbox container.

    An empty ``network`` selects Docker's default network. ``grouped`` says that the pod has its own control group.
    """
    host: EngineSpec = {
        **COMMON_HOST_CONFIG,
        "LogConfig": _build_log_config(DEFAULT_LOG_ROTATION),
        "IpcMode": "host" if pod.sharing.host_ipc else "shareable",
        "Sysctls": pod.sysctls,
        "Dns": list(pod.dns_servers),
        "DnsSearch": list(pod.dns_searches),
        "DnsOptions": list(pod.dns_options),
    }
    if pod.selinux:  # Containers inherit the label of the sandbox together with its IPC namespace.
        host["SecurityOpt"] = [f"label={part}" for part in pod.selinux]
    if grouped:
        host["CgroupParent"] = cgroup_path(pod.pod_uid)
    if pod.sharing.handler:
        host["Runtime"] = pod.sharing.handler
    spec: EngineSpec = {"Image": PAUSE_IMAGE, "Labels": identity_labels(owner, pod, pod.attempt), "HostConfig": host}
    if pod.host_network:
        host["NetworkMode"] = "host"
        return spec
    if network:
        host["NetworkMode"] = network
    spec["Hostname"] = pod.kernel_hostname
    publish_ports(spec, pod.ports)
    return spec


def publish_ports(spec: dict[str, Any], ports: tuple[HostPort, ...]) -> None:
    """Add host ports to the request that creates a container."""
    if ports:
        spec["ExposedPorts"] = {_port_key(port): {} for port in ports}
        spec["HostConfig"]["PortBindings"] = _port_bindings(ports)


def _port_key(port: HostPort) -> str:
    return f"{port.container_port}/{port.protocol.lower()}"


def _port_bindings(ports: tuple[HostPort, ...]) -> dict[str, list[dict[str, str]]]:
    bindings: dict[str, list[dict[str, str]]] = {}
    for port in ports:
        bindings.setdefault(_port_key(port), []).append({"HostIp": port.address, "HostPort": str(port.port)})
    return bindings


class JoinedNamespaces(NamedTuple):
    """The engine's ids of the containers whose namespaces a container joins.

    ``target`` is the container that an ephemeral container targets.
    """

    sandbox: str
    target: str = ""
    group: str = ""
    """The control group of the pod, or the group that all pods share."""


def build_container_spec(
    owner: str,
    pod: SandboxConfig,
    config: ContainerConfig,
    joined: JoinedNamespaces,
    message_file: str,
    *,
    image_user: str = "",
) -> EngineSpec:
    """The request that creates a container. ``image_user`` is the user of the image; it is needed if only a group is
    configured."""
    container_labels = identity_labels(owner, pod, config.attempt) | {
        CONTAINER_LABEL: config.name,
        IMAGE_NAME: config.image,
        MESSAGE_FILE: message_file,
        MESSAGE_FROM_LOG: "yes" if config.termination_message_policy == "FallbackToLogsOnError" else "",
    }
    spec: EngineSpec = {
        "Image": config.image_id,
        "Labels": container_labels,
        "Env": [f"{name}={value}" for name, value in config.env],
        "Healthcheck": {"Test": ["NONE"]},  # Kubernetes has probes, and ignores the HEALTHCHECK of an image.
        "Tty": config.tty,
        "OpenStdin": config.stdin,
        "StdinOnce": config.stdin_once,
        "HostConfig": _host_config(config, joined, message_file),
    }
    if config.command:
        spec["Entrypoint"] = list(config.command)
    if config.args:
        spec["Cmd"] = list(config.args)
    if config.working_dir:
        spec["WorkingDir"] = config.working_dir
    if config.user is not None:
        spec["User"] = f"{config.user}" if config.group is None else f"{config.user}:{config.group}"
    elif config.group is not None:
        spec["User"] = f"{image_user.partition(':')[0] or 0}:{config.group}"
    if config.stop_signal:
        spec["StopSignal"] = config.stop_signal
    return spec


def _build_log_config(rotation: LogRotation) -> EngineSpec:
    """The engine's own default has no limit, and some of its drivers cannot be read."""
    return {"Type": "json-file", "Config": {"max-size": str(rotation.max_bytes), "max-file": str(rotation.max_files)}}


def _host_config(config: ContainerConfig, joined: JoinedNamespaces, message_file: str) -> EngineSpec:
    mounts = (*config.mounts, Mount(message_file, config.termination_message_path, relabel=Relabel.PRIVATE))
    host: EngineSpec = {
        "NetworkMode": f"container:{joined.sandbox}",
        "IpcMode": "host" if config.sharing.host_ipc else f"container:{joined.sandbox}",
        "PidMode": _pid_mode(config.sharing.processes, joined),
        **COMMON_HOST_CONFIG,
        "LogConfig": _build_log_config(config.log_rotation),
        "Binds": [_format_bind(mount) for mount in mounts if not _has_colon(mount)],
        "Mounts": [_build_mount(mount) for mount in mounts if _has_colon(mount)],
        "ReadonlyRootfs": config.read_only_root,
        "Privileged": config.privileged,
        "CapAdd": list(config.add_capabilities),
        "CapDrop": list(config.drop_capabilities),
        "GroupAdd": [str(group_id) for group_id in config.supplemental_groups],
    }
    if options := _security_options(config):
        host["SecurityOpt"] = options
    if config.devices:
        host["Devices"] = [
            {"PathOnHost": device.source, "PathInContainer": device.target, "CgroupPermissions": device.permissions}
            for device in config.devices
        ]
    if config.cdi_devices:
        host["DeviceRequests"] = [{"Driver": "cdi", "DeviceIDs": list(config.cdi_devices)}]
    if config.confinement.unmasked_proc:
        host["MaskedPaths"] = host["ReadonlyPaths"] = []
    if joined.group:
        host["CgroupParent"] = joined.group
    if config.sharing.handler:
        host["Runtime"] = config.sharing.handler
    return host | raise_to_minimum_memory(resource_settings(config))


def _has_colon(mount: Mount) -> bool:
    """``Binds`` cannot express a colon in a path. All other mounts use ``Binds``, because ``Mounts`` cannot relabel."""
    return ":" in mount.source or ":" in mount.target


def convert_mounts_with_commas(host: EngineSpec) -> EngineSpec:
    """Podman reads each entry of ``Mounts`` as a line of CSV, so paths with its delimiters move to ``Binds``."""
    kept, binds = [], []
    for entry in host.get("Mounts", ()):
        mount = Mount(entry["Source"], entry["Target"], entry.get("ReadOnly", False))
        if _has_colon(mount) or set(mount.source + mount.target).isdisjoint(',"\n'):
            kept.append(entry)
        else:
            binds.append(_format_bind(mount))
    return host | {"Mounts": kept, "Binds": [*host.get("Binds", ()), *binds]} if binds else host


def _build_mount(mount: Mount) -> EngineSpec:
    options = {"Propagation": mount.propagation or "rprivate", "CreateMountpoint": True}
    return {
        "Type": "bind",
        "Source": mount.source,
        "Target": mount.target,
        "ReadOnly": mount.read_only,
        "BindOptions": options,
    }


def _format_bind(mount: Mount) -> str:
    options = ",".join(
        filter(None, ("ro" if mount.read_only else "", mount.propagation, RELABEL_OPTIONS[mount.relabel]))
    )
    return f"{mount.source}:{mount.target}{f':{options}' if options else ''}"


def _pid_mode(processes: PidNamespaceMode, joined: JoinedNamespaces) -> str:
    """The PID namespace; empty for a new one."""
    if processes is PidNamespaceMode.NODE:
        return "host"
    other = joined.sandbox if processes is PidNamespaceMode.POD else joined.target
    return f"container:{other}" if other else ""


def _security_options(config: ContainerConfig) -> list[str]:
    profiles = config.confinement
    options = ["no-new-privileges"] if config.no_new_privileges else []
    if profiles.seccomp:
        options.append(f"seccomp={profiles.seccomp}")
    if profiles.apparmor:
        options.append(f"apparmor={profiles.apparmor}")
    return [*options, *(f"label={part}" for part in profiles.selinux)]

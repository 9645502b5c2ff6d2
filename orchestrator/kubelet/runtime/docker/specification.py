"""Builds the engine's specifications of sandboxes and containers, with the labels that identify them. Pure."""

from __future__ import annotations

from typing import Any, NamedTuple

from orchestrator.kubelet.runtime.docker.pause import IMAGE
from orchestrator.kubelet.runtime.docker.resources import resources
from orchestrator.kubelet.runtime.pod_group import group_of
from orchestrator.kubelet.runtime.runtime import ContainerConfig, HostPort, Mount, Processes, SandboxConfig

OWNER = "podium.dev/owner"
"""The label that names a container's data directory and node. A kubelet adopts or removes only its own containers."""
POD_UID = "podium.dev/pod-uid"
POD_NAME = "podium.dev/pod-name"
POD_NAMESPACE = "podium.dev/pod-namespace"
CONTAINER = "podium.dev/container"
"""The container's name. A sandbox does not have this label."""
ATTEMPT = "podium.dev/attempt"
IMAGE_NAME = "podium.dev/image"
MESSAGE_FILE = "podium.dev/termination-message-file"
MESSAGE_FROM_LOG = "podium.dev/termination-message-from-log"
SANDBOX_NAME = "POD"
LOG = {"Type": "json-file", "Config": {"max-size": str(10 * 2**20), "max-file": "2"}}
"""A log begins a new file at 10 MiB, and one older file is kept. The engine's own default has no limit, and some of its
drivers cannot be read."""
Spec = dict[str, Any]


def engine_name(config_name: str, pod: SandboxConfig, attempt: int) -> str:
    """The container's name in the format of Kubernetes. The engine refuses to create the same name twice."""
    return f"k8s_{config_name}_{pod.name}_{pod.namespace}_{pod.pod_uid}_{attempt}"


def labels(owner: str, pod: SandboxConfig, attempt: int) -> dict[str, str]:
    return {
        OWNER: owner,
        POD_UID: pod.pod_uid,
        POD_NAME: pod.name,
        POD_NAMESPACE: pod.namespace,
        ATTEMPT: str(attempt),
    }


def sandbox_spec(owner: str, pod: SandboxConfig, network: str = "", *, grouped: bool = False) -> Spec:
    """The request that creates a sandbox container.

    An empty ``network`` selects Docker's default network. ``grouped`` says that the pod has its own control group.
    """
    host: Spec = {
        "RestartPolicy": {"Name": "no"},
        "IpcMode": "host" if pod.sharing.host_ipc else "shareable",
        "Sysctls": pod.sysctls,
        "Dns": list(pod.dns_servers),
        "DnsSearch": list(pod.dns_searches),
        "DnsOptions": list(pod.dns_options),
    }
    if grouped:
        host["CgroupParent"] = group_of(pod.pod_uid)
    if pod.sharing.handler:
        host["Runtime"] = pod.sharing.handler
    spec: Spec = {"Image": IMAGE, "Labels": labels(owner, pod, pod.attempt), "HostConfig": host}
    if pod.host_network:
        host["NetworkMode"] = "host"
        return spec
    if network:
        host["NetworkMode"] = network
    spec["Hostname"] = pod.kernel_hostname
    if pod.ports:
        spec["ExposedPorts"] = {_port(one): {} for one in pod.ports}
        host["PortBindings"] = _bindings(pod.ports)
    return spec


def _port(port: HostPort) -> str:
    return f"{port.container_port}/{port.protocol.lower()}"


def _bindings(ports: tuple[HostPort, ...]) -> dict[str, list[dict[str, str]]]:
    bindings: dict[str, list[dict[str, str]]] = {}
    for one in ports:
        bindings.setdefault(_port(one), []).append({"HostIp": one.address, "HostPort": str(one.port)})
    return bindings


class Joined(NamedTuple):
    """The engine's ids of the containers whose namespaces a container joins.

    ``target`` is the container that an ephemeral container targets.
    """

    sandbox: str
    target: str = ""
    group: str = ""
    """The control group of the pod, if it has one."""


def container_spec(
    owner: str, pod: SandboxConfig, config: ContainerConfig, joined: Joined, message_file: str, *, image_user: str = ""
) -> Spec:
    """``image_user`` is the user of the image; it is needed if only a group is configured."""
    marks = labels(owner, pod, config.attempt) | {
        CONTAINER: config.name,
        IMAGE_NAME: config.image,
        MESSAGE_FILE: message_file,
        MESSAGE_FROM_LOG: "yes" if config.termination_message_policy == "FallbackToLogsOnError" else "",
    }
    spec: Spec = {
        "Image": config.image_id,
        "Labels": marks,
        "Env": [f"{name}={value}" for name, value in config.env],
        "Tty": config.tty,
        "OpenStdin": config.stdin,
        "StdinOnce": config.stdin_once,
        "HostConfig": _host(config, joined, message_file),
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


def _host(config: ContainerConfig, joined: Joined, message_file: str) -> Spec:
    binds = [_bind(one) for one in config.mounts]
    host: Spec = {
        "NetworkMode": f"container:{joined.sandbox}",
        "IpcMode": "host" if config.sharing.host_ipc else f"container:{joined.sandbox}",
        "PidMode": _processes(config.sharing.processes, joined),
        "RestartPolicy": {"Name": "no"},
        "LogConfig": LOG,
        "Binds": [*binds, f"{message_file}:{config.termination_message_path}"],
        "ReadonlyRootfs": config.read_only_root,
        "Privileged": config.privileged,
        "CapAdd": list(config.add_capabilities),
        "CapDrop": list(config.drop_capabilities),
        "GroupAdd": [str(one) for one in config.supplemental_groups],
    }
    if options := _security_options(config):
        host["SecurityOpt"] = options
    if config.devices:
        host["Devices"] = [
            {"PathOnHost": one.source, "PathInContainer": one.target, "CgroupPermissions": one.permissions}
            for one in config.devices
        ]
    if config.confinement.unmasked_proc:
        host["MaskedPaths"] = host["ReadonlyPaths"] = []
    if joined.group:
        host["CgroupParent"] = joined.group
    if config.sharing.handler:
        host["Runtime"] = config.sharing.handler
    return host | resources(config)


def _bind(mount: Mount) -> str:
    options = ",".join(filter(None, ("ro" if mount.read_only else "", mount.propagation)))
    return f"{mount.source}:{mount.target}{f':{options}' if options else ''}"


def _processes(processes: Processes, joined: Joined) -> str:
    """The PID namespace; empty for a new one."""
    if processes is Processes.NODE:
        return "host"
    other = joined.sandbox if processes is Processes.POD else joined.target
    return f"container:{other}" if other else ""


def _security_options(config: ContainerConfig) -> list[str]:
    profiles = config.confinement
    options = ["no-new-privileges"] if config.no_new_privileges else []
    if profiles.seccomp:
        options.append(f"seccomp={profiles.seccomp}")
    if profiles.apparmor:
        options.append(f"apparmor={profiles.apparmor}")
    return [*options, *(f"label={part}" for part in profiles.selinux)]

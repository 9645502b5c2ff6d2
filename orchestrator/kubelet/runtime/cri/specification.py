"""Builds the configurations of sandboxes and containers for the runtime, with the labels that identify them. Pure."""

from collections.abc import Mapping

from orchestrator.kubelet.runtime.cri import api_pb2 as api
from orchestrator.kubelet.runtime.docker.resources import resource_settings
from orchestrator.kubelet.runtime.errors import RuntimeFailure
from orchestrator.kubelet.runtime.runtime import (
    ContainerConfig,
    HostPort,
    Mount,
    PidNamespaceMode,
    PodSharedSettings,
    Relabel,
    SandboxConfig,
)

OWNER_LABEL = "podium.dev/owner"
"""The label that names a pod's data directory and node. A kubelet adopts or removes only its own pods."""
POD_UID = "io.kubernetes.pod.uid"
POD_NAME = "io.kubernetes.pod.name"
POD_NAMESPACE = "io.kubernetes.pod.namespace"
CONTAINER_LABEL = "io.kubernetes.container.name"
"""The labels by which tools such as ``crictl`` know the containers of Kubernetes."""
IMAGE_NAME = "podium.dev/image"
IMAGE_ID = "podium.dev/image-id"
MESSAGE_FROM_LOG = "podium.dev/termination-message-from-log"
STOP_SIGNAL = "podium.dev/stop-signal"
TTY = "podium.dev/tty"
RECURSIVE_MOUNTS = "podium.dev/recursive-read-only"
UNCONFINED = "unconfined"

MASKED_PATHS = (
    *("/proc/asound", "/proc/acpi", "/proc/interrupts", "/proc/kcore", "/proc/keys", "/proc/latency_stats"),
    *("/proc/timer_list", "/proc/timer_stats", "/proc/sched_debug", "/proc/scsi", "/sys/firmware"),
    "/sys/devices/virtual/powercap",
)
READ_ONLY_PATHS = ("/proc/bus", "/proc/fs", "/proc/irq", "/proc/sys", "/proc/sysrq-trigger")
"""The paths that containers do not see or not write without ``procMount: Unmasked``, as in Kubernetes."""

PROTOCOLS = {"TCP": api.TCP, "UDP": api.UDP, "SCTP": api.SCTP}
NAMESPACE_MODES = {
    PidNamespaceMode.CONTAINER: api.CONTAINER,
    PidNamespaceMode.POD: api.POD,
    PidNamespaceMode.NODE: api.NODE,
}
PROPAGATIONS = {"": api.PRIVATE, "rslave": api.HOST_TO_CONTAINER, "rshared": api.BIDIRECTIONAL}


def build_sandbox_config(owner: str, pod: SandboxConfig, folder: str, group: str = "") -> api.SandboxConfig:
    """Build the CRI configuration of a sandbox.

    ``folder`` is the directory for the logs of the pod, ``group`` its control group, if it has one.
    """
    identity_labels = {OWNER_LABEL: owner, POD_UID: pod.pod_uid, POD_NAME: pod.name, POD_NAMESPACE: pod.namespace}
    security = api.SandboxSecurity(
        namespace_options=_namespace_options(pod.sharing, host_network=pod.host_network),
        selinux_options=_selinux_options(pod.selinux),
        privileged=pod.privileged,
    )
    return api.SandboxConfig(
        metadata=api.SandboxMetadata(name=pod.name, uid=pod.pod_uid, namespace=pod.namespace, attempt=pod.attempt),
        hostname="" if pod.host_network else pod.kernel_hostname,
        log_directory=folder,
        dns_config=_build_resolver(pod),
        port_mappings=[_port_mapping(port) for port in pod.ports],
        labels=pod.labels | identity_labels,
        annotations=pod.annotations,
        linux=api.LinuxSandbox(cgroup_parent=group, security_context=security, sysctls=pod.sysctls),
    )


def _port_mapping(port: HostPort) -> api.PortMapping:
    return api.PortMapping(
        protocol=PROTOCOLS[port.protocol],
        container_port=port.container_port,
        host_port=port.port,
        host_ip=port.address,
    )


def _namespace_options(sharing: PodSharedSettings, *, host_network: bool, target: str = "") -> api.Namespaces:
    return api.Namespaces(
        network=api.NODE if host_network else api.POD,
        pid=api.TARGET if target else NAMESPACE_MODES[sharing.processes],
        ipc=api.NODE if sharing.host_ipc else api.POD,
        target_id=target,
    )


def _build_resolver(pod: SandboxConfig) -> api.Resolver | None:
    """None gives the pod the node's resolv.conf. For an empty message, containerd 2 would write an empty file."""
    resolver = api.Resolver(servers=pod.dns_servers, searches=pod.dns_searches, options=pod.dns_options)
    return resolver if resolver.ByteSize() else None


def build_container_config(
    sandbox: api.SandboxConfig,
    config: ContainerConfig,
    *,
    message_file: str,
    seccomp_file: str,
    target: str,
    recursive_mounts: bool = False,
) -> api.ContainerConfig:
    """Build the CRI configuration of a container.

    ``seccomp_file`` has the seccomp profile, if there is one. ``target`` is the runtime's id of the container that an
    ephemeral container targets. ``recursive_mounts`` says that the pod's handler has recursive read-only mounts.
    """
    identity_labels = {name: sandbox.labels[name] for name in (OWNER_LABEL, POD_UID, POD_NAME, POD_NAMESPACE)}
    annotations = {
        IMAGE_NAME: config.image,
        IMAGE_ID: config.image_id,
        MESSAGE_FROM_LOG: "yes" if config.termination_message_policy == "FallbackToLogsOnError" else "",
        STOP_SIGNAL: config.stop_signal,
        TTY: "yes" if config.tty else "",
        RECURSIVE_MOUNTS: "yes" if recursive_mounts else "",
    }
    host_network = sandbox.linux.security_context.namespace_options.network == api.NODE
    namespaces = _namespace_options(config.sharing, host_network=host_network, target=target)
    users = sandbox.linux.security_context.namespace_options.userns_options
    if users.uids:
        namespaces.userns_options.CopyFrom(users)
    mounts = (*config.mounts, Mount(message_file, config.termination_message_path, relabel=Relabel.PRIVATE))
    return api.ContainerConfig(
        metadata=api.ContainerMetadata(name=config.name, attempt=config.attempt),
        image=api.Image(image=config.image_id),
        command=config.command,
        args=config.args,
        working_dir=config.working_dir,
        envs=[api.KeyValue(key=name, value=value) for name, value in config.env],
        mounts=[_to_cri_mount(mount, users, may_recurse=recursive_mounts) for mount in mounts],
        cdi_devices=[api.CdiDevice(name=name) for name in config.cdi_devices],
        devices=[
            api.Device(container_path=device.target, host_path=device.source, permissions=device.permissions)
            for device in config.devices
        ],
        labels=identity_labels | {CONTAINER_LABEL: config.name},
        annotations={name: value for name, value in annotations.items() if value},
        log_path=log_name(config.name, config.attempt),
        stdin=config.stdin,
        stdin_once=config.stdin_once,
        tty=config.tty,
        linux=api.LinuxContainer(
            resources=to_cri_resources(resource_settings(config)),
            security_context=_security_context(config, namespaces, seccomp_file),
        ),
    )


def log_name(container: str, attempt: int) -> str:
    return f"{container}.{attempt}.log"


def _to_cri_mount(mount: Mount, users: api.UserNamespace, *, may_recurse: bool) -> api.Mount:
    if mount.recursive_read_only == "Enabled" and not may_recurse:
        text = f"the mount at {mount.target} requested recursive read-only mode, but it is not supported by the runtime"
        raise RuntimeFailure("CreateContainerConfigError", text)
    return api.Mount(
        container_path=mount.target,
        host_path=mount.source,
        readonly=mount.read_only,
        # CRI has only private labels, which would take shared files away from other pods.
        selinux_relabel=mount.relabel is Relabel.PRIVATE,
        propagation=PROPAGATIONS[mount.propagation],
        uid_mappings=users.uids,
        gid_mappings=users.gids,
        recursive_read_only=may_recurse and mount.recursive_read_only != "Disabled",
    )


def to_cri_resources(host_config: Mapping[str, int]) -> api.Resources:
    """Convert resource settings from the field names of Docker's ``HostConfig`` to a CRI message."""
    return api.Resources(
        cpu_period=host_config.get("CpuPeriod", 0),
        cpu_quota=host_config.get("CpuQuota", 0),
        cpu_shares=host_config.get("CpuShares", 0),
        memory_limit_in_bytes=host_config.get("Memory", 0),
        memory_swap_limit_in_bytes=host_config.get("MemorySwap", 0),
        oom_score_adj=host_config.get("OomScoreAdj", 0),
    )


def _security_context(config: ContainerConfig, namespaces: api.Namespaces, seccomp_file: str) -> api.ContainerSecurity:
    confinement = config.confinement
    masked = not (confinement.unmasked_proc or config.privileged)
    return api.ContainerSecurity(
        capabilities=api.Capabilities(
            add_capabilities=config.add_capabilities, drop_capabilities=config.drop_capabilities
        ),
        privileged=config.privileged,
        namespace_options=namespaces,
        selinux_options=_selinux_options(confinement.selinux),
        run_as_user=None if config.user is None else api.Int64(value=config.user),
        run_as_group=None if config.group is None else api.Int64(value=config.group),
        readonly_rootfs=config.read_only_root,
        supplemental_groups=config.supplemental_groups,
        supplemental_groups_policy=api.STRICT if config.only_these_groups else api.MERGE,
        no_new_privs=config.no_new_privileges,
        masked_paths=MASKED_PATHS if masked else (),
        readonly_paths=READ_ONLY_PATHS if masked else (),
        seccomp=_security_profile(UNCONFINED if config.privileged else confinement.seccomp, seccomp_file),
        # Without a value, the runtime applies its own profile if the kernel has AppArmor.
        apparmor=_security_profile(confinement.apparmor, confinement.apparmor) if confinement.apparmor else None,
    )


def _selinux_options(options: tuple[str, ...]) -> api.SELinux | None:
    parts = dict(part.split(":", 1) for part in options)
    return api.SELinux(**parts) if parts else None


def _security_profile(profile: str, reference: str) -> api.Profile:
    """The CRI security profile: the runtime's default, unconfined, or else the local profile ``reference``."""
    if profile in ("", UNCONFINED):
        return api.Profile(profile_type=api.Profile.UNCONFINED if profile else api.Profile.RUNTIME_DEFAULT)
    return api.Profile(profile_type=api.Profile.LOCALHOST, localhost_ref=reference)

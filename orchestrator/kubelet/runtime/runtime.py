"""The interface of container runtimes: sandboxes, images, containers, exec, logs and resource usage.

A runtime executes and reports. Restarts, back-off, grace periods and probes are decided by the kubelet. A container is
identified by pod UID, name and attempt, and the runtime refuses to create the same attempt twice.
"""

import asyncio
from collections.abc import AsyncIterator, Awaitable, Callable, Sequence
from enum import StrEnum
from pathlib import Path
from typing import Protocol, runtime_checkable

import msgspec

from orchestrator.client.nodes.usage import CgroupStats
from orchestrator.kubelet.settings import DEFAULT_LOG_ROTATION, LogRotation
from orchestrator.kubelet.support import RuntimeSupport

FALLBACK_LINES, FALLBACK_BYTES = 80, 2048
"""The end of a log that is the termination message with ``FallbackToLogsOnError`` (upstream's limits)."""

UNUSABLE_MEMORY_BYTES = 256 * 2**10
"""runc cannot start a container with a limit up to this amount. The usual cause is ``128m`` for ``128Mi``."""

PODIUM_ROOT_ANNOTATION = "podium.dev/uses-podium-root"
"""With the value ``true``, a pod states that its programs look for their volumes below ``$PODIUM_ROOT``."""


class RunState(StrEnum):
    """The state of a container, which is ``CREATED`` until its program runs."""

    CREATED = "created"
    RUNNING = "running"
    EXITED = "exited"


class Sandbox(msgspec.Struct, frozen=True, gc=False):
    """What the containers of a pod share: an address and, if the runtime supports it, a network namespace."""

    id: str
    pod_uid: str
    attempt: int
    ready: bool
    ip: str
    created_at: float
    ipv6: str = ""
    """The IPv6 address, in dual-stack clusters."""
    hardware_address: str = ""
    """The MAC address, if the runtime reports it."""

    @property
    def addresses(self) -> tuple[str, ...]:
        return (self.ip, self.ipv6) if self.ipv6 else (self.ip,)


class RuntimeContainer(msgspec.Struct, frozen=True, gc=False):
    """One attempt of a container. Times are in Unix seconds; 0.0 means that it has not happened."""

    id: str
    pod_uid: str
    name: str
    attempt: int
    image: str
    image_id: str
    state: RunState
    created_at: float = 0.0
    started_at: float = 0.0
    finished_at: float = 0.0
    exit_code: int = 0
    signal: int = 0
    reason: str = ""
    message: str = ""
    starting: bool = False
    """Whether the start of a ``CREATED`` container was requested."""
    repo_digest: str = ""
    """The image's name with its digest, if it has a digest. ``image_id`` identifies the image only on this node."""
    has_recursive_mounts: bool = False
    """Whether the mounts with ``recursiveReadOnly: IfPossible`` are recursively read-only."""


class RuntimePod(msgspec.Struct, frozen=True, gc=False):
    """The sandbox and containers of one pod, including older attempts, oldest first."""

    uid: str
    namespace: str
    name: str
    sandbox: Sandbox | None
    containers: tuple[RuntimeContainer, ...] = ()


class ContainerRole(StrEnum):
    """What a container is in its pod. A sidecar is an init container that keeps running beside the main containers."""

    MAIN = "main"
    INIT = "init"
    SIDECAR = "sidecar"


class Relabel(StrEnum):
    """The SELinux label that the runtime gives to the files of a mount. Without SELinux, it has no effect."""

    NONE = "none"
    PRIVATE = "private"
    """The label of the container, which the other containers of the pod normally share."""
    SHARED = "shared"
    """A label with which all containers may use the files."""


class Mount(msgspec.Struct, frozen=True):
    """A directory or file of the node (``source``) that is mounted in the container at ``target``."""

    source: str
    target: str
    read_only: bool = False
    propagation: str = ""
    """The mount propagation: ``rslave`` to see later mounts of the node below it, ``rshared`` for both directions."""
    is_sub_path: bool = False
    """Whether ``source`` is a checked path inside a volume. A symbolic link in it can only be the work of the pod."""
    is_generated: bool = False
    """Whether the kubelet writes the volume's files, as for a ConfigMap."""
    relabel: Relabel = Relabel.NONE
    recursive_read_only: str = "Disabled"


class Device(msgspec.Struct, frozen=True):
    """A device file of the node (``source``) that the container may use at ``target``."""

    source: str
    target: str
    permissions: str = "rwm"


class PidNamespaceMode(StrEnum):
    """Whose processes a container sees: its own, those of all containers of the pod, or those of the node."""

    CONTAINER = "container"
    POD = "pod"
    NODE = "node"


class HostPort(msgspec.Struct, frozen=True):
    """A port of the node that leads to a port of the pod. ``address`` is empty for all addresses of the node."""

    port: int
    container_port: int
    protocol: str = "TCP"
    address: str = ""


class ContainerSize(msgspec.Struct, frozen=True):
    """The part of a container's configuration that may change while it runs. A limit of 0 means no limit."""

    cpu_millis: int = 0
    cpu_request_millis: int = 0
    memory_bytes: int = 0


class PodSharedSettings(msgspec.Struct, frozen=True):
    """Settings that the sandbox and all containers of a pod have in common."""

    processes: PidNamespaceMode = PidNamespaceMode.CONTAINER
    host_ipc: bool = False
    handler: str = ""
    """The handler of the pod's RuntimeClass; empty for the default."""
    size: ContainerSize | None = None
    """What all containers of the pod may use together; None: only their own limits count."""


class SandboxConfig(msgspec.Struct, frozen=True):
    """What to create before the containers of a pod. ``domain`` is empty for a pod without a subdomain."""

    pod_uid: str
    namespace: str
    name: str
    attempt: int
    labels: dict[str, str] = {}
    annotations: dict[str, str] = {}
    hostname: str = ""
    domain: str = ""
    full_hostname: bool = False
    """Whether programs see the host name with its domain."""
    host_aliases: tuple[tuple[str, tuple[str, ...]], ...] = ()
    """Addresses with their names, for ``/etc/hosts``."""
    host_network: bool = False
    sharing: PodSharedSettings = PodSharedSettings()
    ports: tuple[HostPort, ...] = ()
    dns_servers: tuple[str, ...] = ()
    dns_searches: tuple[str, ...] = ()
    dns_options: tuple[str, ...] = ()
    sysctls: dict[str, str] = {}
    privileged: bool = False
    """Whether one of the pod's containers is privileged."""
    strict: bool = False
    """Whether the process runtime must also keep the pod from the files and rights of the machine's users."""
    trusted: bool = False
    """Whether only the node's settings make the pod ``strict``, and not the Pod Security level of its namespace. Such a
    pod could ask for any hostPath, so it may run with means of confinement that would not stop an attacker."""
    selinux: tuple[str, ...] = ()
    """The SELinux options of the pod, in the format of ``Confinement.selinux``."""
    host_users: bool = True
    may_change_routes: bool = False
    """Whether one of the pod's containers has the capability NET_ADMIN."""
    declared_ports: tuple[tuple[str, int], ...] = ()
    """The protocol and number of each port of the pod's containers."""

    @property
    def kernel_hostname(self) -> str:
        """The host name that programs get from the kernel."""
        hostname = self.hostname or self.name
        return f"{hostname}.{self.domain}" if self.full_hostname and self.domain else hostname


class Confinement(msgspec.Struct, frozen=True):
    """The profiles of the kernel's security modules. Empty values are the runtime's defaults."""

    seccomp: str = ""
    """The seccomp profile: ``unconfined`` or the JSON of a profile."""
    apparmor: str = ""
    """The AppArmor profile: ``unconfined`` or the name of a profile that is loaded on the node."""
    selinux: tuple[str, ...] = ()
    """The SELinux options: ``user:``, ``role:``, ``type:`` and ``level:`` followed by their values."""
    unmasked_proc: bool = False


class ContainerConfig(msgspec.Struct, frozen=True):
    """What to run. Empty ``command`` and ``args`` mean those of the image; a limit of 0 means no limit."""

    name: str
    attempt: int
    image: str
    image_id: str
    command: tuple[str, ...] = ()
    args: tuple[str, ...] = ()
    env: tuple[tuple[str, str], ...] = ()
    working_dir: str = ""
    mounts: tuple[Mount, ...] = ()
    devices: tuple[Device, ...] = ()
    cpu_millis: int = 0
    cpu_request_millis: int = 0
    memory_bytes: int = 0
    oom_score: int = 0
    """The ``oom_score_adj``, at most 1000. When memory runs out, containers with higher scores are killed first."""
    user: int | None = None
    non_root: bool = False
    """The container must not run as root: without a ``user``, the user of the image is checked."""
    group: int | None = None
    supplemental_groups: tuple[int, ...] = ()
    only_these_groups: bool = False
    """Whether the groups that the image gives its user are left out."""
    read_only_root: bool = False
    privileged: bool = False
    no_new_privileges: bool = False
    add_capabilities: tuple[str, ...] = ()
    drop_capabilities: tuple[str, ...] = ()
    confinement: Confinement = Confinement()
    sharing: PodSharedSettings = PodSharedSettings()
    target: str = ""
    """The container whose processes an ephemeral container sees."""
    tty: bool = False
    stdin: bool = False
    stdin_once: bool = False
    """Whether the program's input ends with the first client that attaches to it."""
    stop_signal: str = ""
    termination_message_path: str = "/dev/termination-log"
    termination_message_policy: str = "File"
    role: ContainerRole = ContainerRole.MAIN
    log_rotation: LogRotation = DEFAULT_LOG_ROTATION
    """For the runtimes in which the writer of a log rotates it. CRI leaves the rotation to the node."""
    cdi_devices: tuple[str, ...] = ()
    """Names of the Container Device Interface, such as ``example.com/gpu=0``, which the engine resolves."""
    uses_podium_root: bool = False
    """Whether the pod has ``PODIUM_ROOT_ANNOTATION``."""


class LogOptions(msgspec.Struct, frozen=True):
    """The options of ``pods/log``. ``tail_lines`` None means all lines; ``since`` is in Unix seconds."""

    follow: bool = False
    timestamps: bool = False
    tail_lines: int | None = None
    limit_bytes: int | None = None
    since: float = 0.0
    stream: str = "All"


class ExecResult(msgspec.Struct, frozen=True):
    """The result of a command. ``code`` is the exit status. ``output`` contains stdout and stderr, up to a maximum
    length."""

    code: int
    output: bytes


class ContainerMetrics(msgspec.Struct, frozen=True):
    """Usage of a running container: CPU time since its start, and the working set."""

    name: str
    cpu_nanoseconds: int
    memory_bytes: int
    started_at: float
    details: CgroupStats | None = None


class PodMetrics(msgspec.Struct, frozen=True):
    uid: str
    containers: tuple[ContainerMetrics, ...]


class RuntimeHandler(msgspec.Struct, frozen=True):
    """The features that a CRI runtime reports for a handler. The default handler has an empty name."""

    name: str = ""
    recursive_read_only_mounts: bool = False
    user_namespaces: bool = False


class MachineInfo(msgspec.Struct, frozen=True):
    """The capacity and software of a node's machine."""

    cpu_millis: int
    memory_bytes: int
    storage_bytes: int
    runtime_version: str
    architecture: str = "amd64"
    operating_system: str = "linux"
    kernel_version: str = ""
    os_image: str = ""
    machine_id: str = ""
    boot_id: str = ""
    swap_bytes: int = 0
    in_user_namespace: bool = False
    handlers: tuple[RuntimeHandler, ...] = ()


Notify = Callable[[str], None]
"""A callback with the UID of a pod whose state changed. It is called on the event loop and must not block.

"" says that the runtime's ``problem`` has ended, so that the node need not wait for its next heartbeat.
"""


class Session(Protocol):
    """A program in a container with its streams, for exec and attach."""

    async def write(self, data: bytes) -> None:
        """Write to the program's standard input. Waits while the program does not read."""

    async def close_input(self) -> None:
        """Close the program's standard input."""

    async def resize(self, columns: int, rows: int) -> None:
        """Resize the program's terminal, if it has one."""

    def output(self) -> AsyncIterator[tuple[int, bytes]]:
        """Yield ``(1, data)`` for stdout and ``(2, data)`` for stderr until the program has closed both."""

    async def wait(self) -> int:
        """Wait for the exit status."""

    async def close(self) -> None:
        """Release the session. The program of an exec is killed if it has a terminal; otherwise its input ends."""


class Login(msgspec.Struct, frozen=True):
    """Credentials for a registry: a user with a password, or an identity token."""

    username: str
    password: str
    identity_token: str = ""


class Logins(msgspec.Struct, frozen=True):
    """The credentials to try for an image. ``errors`` explains why some were not found."""

    credentials: tuple[Login, ...] = ()
    errors: tuple[str, ...] = ()
    from_secrets: tuple[Login, ...] = ()
    """The credentials that come from the pod's pull secrets, and not from the node."""


FindLogins = Callable[[str], Awaitable[Logins]]
"""Finds the credentials for the name of an image."""
EnsureImage = Callable[[str, str, FindLogins | None], Awaitable[str]]
"""``Runtime.ensure_image``, or a wrapper around it."""


@runtime_checkable
class ResizableRuntime(Protocol):
    """A runtime that can change the size of a running container."""

    async def resize_container(self, container_id: str, size: ContainerSize) -> None:
        """Change the CPU and memory of a running container. May be repeated. Raises ``RuntimeFailure``."""

    async def resize_pod(self, pod_uid: str, size: ContainerSize) -> None:
        """Change what the containers may use together, as ``PodSharedSettings.size`` of the sandbox. Raises
        ``RuntimeFailure``.

        Without effect if the runtime does not enforce it.
        """


@runtime_checkable
class ResumingRuntime(Protocol):
    """A runtime whose containers end with its process, and can go on in another process."""

    def claim_survivor(self, pod_uid: str) -> bool:
        """Whether the pod ran in a process that this one replaces. True at most once for a pod."""

    def resume_pod(self, pod: RuntimePod, labels: dict[str, str], configs: Sequence[ContainerConfig]) -> None:
        """Add a pod whose containers are in the given states. ``configs`` has an entry for each container."""


@runtime_checkable
class MountReporter(Protocol):
    """A runtime that cannot put every volume at its ``mountPath``."""

    def list_container_warnings(self, container_id: str) -> list[str]:
        """Where the files of a container that was just created differ from its spec."""


@runtime_checkable
class ImageUnpacker(Protocol):
    """A runtime that can write the files of an image to a directory of the node, for image volumes."""

    async def unpack_image(self, image_id: str, folder: Path) -> None:
        """Write the files of an image to ``folder``. Raises ``RuntimeFailure``."""


class Runtime(Protocol):
    """The runtime of one node. Methods may raise ``RuntimeFailure``. Stopping or removing twice is not an error."""

    name: str
    does_io: bool
    """Whether operations may take time. If not, the kubelet calls them in its handler, without a task for each pod."""
    starts: asyncio.Semaphore | None
    """Limits how many sandboxes and containers start at once; None means no limit."""
    support: RuntimeSupport
    """Which fields of a pod spec the runtime supports."""
    problem: str
    """Why no container can run now; "" if the runtime works. The node is not ready meanwhile."""

    async def start(self, notify: Notify) -> None:
        """Adopt existing pods and begin to report changes to ``notify``."""

    async def close(self) -> None:
        """Release all resources. Containers keep running."""

    async def machine(self) -> MachineInfo: ...

    async def pods(self) -> list[RuntimePod]:
        """All pods of the node of which a sandbox or container exists."""

    async def observe(self, uid: str) -> RuntimePod | None: ...

    async def create_sandbox(self, config: SandboxConfig) -> Sandbox: ...

    async def stop_sandbox(self, pod_uid: str) -> None:
        """Stop the sandbox and its network. Logs and exit statuses of its containers remain until ``remove_pod``."""

    async def remove_pod(self, pod_uid: str) -> None:
        """Remove the pod's sandbox, containers and logs. Running containers are killed."""

    async def ensure_image(self, image: str, policy: str, logins: FindLogins | None = None) -> str:
        """Provide the image by its pull policy and return its id. ``logins`` is called only before a pull.

        Raises ``ImageFailure``. After an ``OnlyLocalImage``, the caller may use the image that the error names.
        """

    async def create_container(self, pod_uid: str, config: ContainerConfig) -> str: ...

    async def start_container(self, container_id: str) -> str | None:
        """Start a container. If its program cannot be started, the container has ended and the cause is returned."""

    async def stop_container(self, container_id: str) -> None:
        """Send the stop signal (default SIGTERM) to the main process and return without waiting."""

    async def kill_container(self, container_id: str) -> None: ...

    async def remove_container(self, container_id: str) -> None: ...

    async def exec(self, container_id: str, command: list[str], timeout: float) -> ExecResult:
        """Run a command to its end. Raises ``ExecTimeout``."""

    async def open_exec(self, container_id: str, command: list[str], *, tty: bool, stdin: bool) -> Session: ...

    async def attach(self, container_id: str, *, stdin: bool) -> Session: ...

    def logs(self, container_id: str, options: LogOptions) -> AsyncIterator[bytes]:
        """Yield chunks of whole lines, oldest first. With ``follow`` it continues until the container ends."""

    async def collect_stats(self) -> list[PodMetrics]: ...

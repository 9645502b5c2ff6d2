"""What the owner of a node decides about it. ``cluster.kubelet_settings`` reads it from the configuration file."""

import msgspec

from orchestrator.apimachinery.encoded import Object

MAX_PODS = 110
CRITICAL_PRIORITY = 2_000_000_000
"""Pods of this priority keep the node working: they are always admitted, never evicted, and stopped last."""


class Threshold(msgspec.Struct, frozen=True):
    """The least that must stay available of a resource: an amount, or a percentage of its capacity."""

    amount: int = 0
    percent: float = 0.0

    def amount_for(self, capacity: int) -> int:
        return self.amount or int(capacity * self.percent / 100)


MEMORY_AVAILABLE, DISK_AVAILABLE, PIDS_AVAILABLE = "memory.available", "nodefs.available", "pid.available"
EVICTION_HARD = {MEMORY_AVAILABLE: Threshold(100 * 1024**2), DISK_AVAILABLE: Threshold(1024**3)}
"""The default eviction thresholds. Kubernetes' default of 10 % free disk is too much for a developer's machine."""

ShutdownStage = tuple[int, float]
"""A step of a node's shutdown: the lowest priority of its pods, and the seconds that they get."""


class ImagePolicy(msgspec.Struct, frozen=True):
    """Once the disk of images is ``high_percent`` full, unused ones are deleted until it is ``low_percent`` full."""

    high_percent: int = 85
    low_percent: int = 80
    min_age_seconds: float = 120.0
    """The minimum time from the pull of an image to its deletion."""
    max_age_seconds: float = 0.0
    """The time since its last use after which an image is deleted. 0: images stay while there is room."""


class LogRotation(msgspec.Struct, frozen=True):
    """A container's log begins a new file at ``max_bytes``, and has at most ``max_files``, with the current file."""

    max_bytes: int = 10 * 1024**2
    max_files: int = 2


DEFAULT_LOG_ROTATION = LogRotation()


class SoftEviction(msgspec.Struct, frozen=True):
    """Thresholds that evict pods only after they have been crossed for the ``grace_seconds`` of their signal."""

    thresholds: dict[str, Threshold] = {}
    grace_seconds: dict[str, float] = {}
    max_pod_grace_seconds: int = 0
    """The most time that such a pod gets to end. Negative: its own grace period."""


class PathMapping(msgspec.Struct, frozen=True):
    """A path that volumes name on a node, and the path of the machine that they get."""

    node_path: str
    machine_path: str
    read_only: bool = False


class NodeSettings(msgspec.Struct, frozen=True):
    """The settings of a node. A size of 0 is that of the machine. The ``reserved`` amounts are not available to
    pods."""

    labels: dict[str, str] = {}
    taints: tuple[Object, ...] = ()
    cpu_millis: int = 0
    memory_bytes: int = 0
    max_pods: int = MAX_PODS
    reserved_cpu_millis: int = 0
    reserved_memory_bytes: int = 0
    reserved_storage_bytes: int = 0
    eviction_hard: dict[str, Threshold] = msgspec.field(default_factory=EVICTION_HARD.copy)
    """The hard eviction thresholds, keyed by the names of Kubernetes' eviction signals."""
    pressure_transition_seconds: float = 300.0
    """How long a condition of the Node outlives its cause, so that evicted pods do not come back at once."""
    unsafe_sysctls: tuple[str, ...] = ()
    """The unsafe sysctls that pods may set: names, or prefixes that end in ``*``."""
    static_pod_path: str = ""
    images: ImagePolicy = ImagePolicy()
    shutdown: tuple[ShutdownStage, ...] = ()
    """The stages of a graceful node shutdown, lowest priority first.

    If empty, the node does not watch for a shutdown.
    """
    eviction_soft: SoftEviction = SoftEviction()
    strict_confinement: bool = True
    """Whether the process runtime keeps all pods from the user's files, and not only those of restricted namespaces."""
    normal_events: bool = True
    """Whether to record Events such as Pulled, Created and Started, in addition to warnings, and to write the last
    status of every simulated pod that is deleted."""
    max_restart_seconds: float = 300.0
    """The longest delay before a container is restarted."""
    system_log_directory: str = ""
    """The directory whose files the node serves at ``/logs/``. If empty, the node serves no logs of its machine."""
    system_log_query: bool = False
    """Whether ``/logs/`` also answers queries, which can read the journal."""
    log_rotation: LogRotation = DEFAULT_LOG_ROTATION
    host_paths: tuple[PathMapping, ...] = ()
    seccomp_default: bool = True
    """Whether a container without a seccomp profile gets the runtime's default profile."""


DEFAULT_SETTINGS = NodeSettings()

"""What a kubelet measures of its node: messages for ``metrics.k8s.io`` and for the documents of the kubelet's API.

All counters are cumulative. Rates result from the difference of two samples.
"""

import msgspec

from actors import Ask
from orchestrator.client.metrics.components import Sample


class CgroupStats(msgspec.Struct, frozen=True):
    """What a runtime with cgroups knows of a container beyond CPU time and working set."""

    memory_usage_bytes: int = 0
    """The working set and the cache of inactive files."""
    rss_bytes: int = 0
    cache_bytes: int = 0
    processes: int = 0
    cpu_periods: int = 0
    throttled_periods: int = 0
    throttled_nanoseconds: int = 0
    read_bytes: int = 0
    written_bytes: int = 0


class InterfaceStats(msgspec.Struct, frozen=True):
    """The counters of a network interface since the network was created."""

    interface: str
    received_bytes: int = 0
    received_packets: int = 0
    received_errors: int = 0
    received_dropped: int = 0
    sent_bytes: int = 0
    sent_packets: int = 0
    sent_errors: int = 0
    sent_dropped: int = 0


class DiskStats(msgspec.Struct, frozen=True):
    """A container's operations and bytes on one block device, such as ``/dev/sda``."""

    device: str
    reads: int
    writes: int
    read_bytes: int
    written_bytes: int


class FilesystemStats(msgspec.Struct, frozen=True):
    """A file system. ``used_bytes`` and ``available_bytes`` leave out what is reserved for root."""

    capacity_bytes: int
    available_bytes: int
    used_bytes: int
    inodes: int
    free_inodes: int


class VolumeUsage(msgspec.Struct, frozen=True):
    """The file system of a claimed volume. ``name`` is that of the volume in the pod."""

    pod_uid: str
    name: str
    namespace: str
    claim: str
    disk: FilesystemStats


class MachineUsage(msgspec.Struct, frozen=True):
    """The capacity and the usage of a whole machine, including processes outside of pods."""

    cpu_nanoseconds: int
    memory_bytes: int
    cores: int = 0
    memory_capacity_bytes: int = 0
    started_at: float = 0.0
    disk: FilesystemStats | None = None
    memory_available_bytes: int | None = None
    """What programs can still get without swapping; None if the system does not tell."""
    inactive_file_bytes: int = 0
    """Cached files that are not part of the working set in ``memory_bytes``."""
    rss_bytes: int = 0
    pressure: dict[str, dict[str, dict[str, float]]] = {}
    """Pressure stall information by resource, line and name, as in ``pressure["cpu"]["some"]["avg10"]``."""
    image_disk: FilesystemStats | None = None
    """The file system of images and of the files that containers write, if the runtime knows it."""


class ContainerUsage(msgspec.Struct, frozen=True):
    """Cumulative CPU time and working set of a running container, as ``metrics.k8s.io`` defines them."""

    name: str
    cpu_nanoseconds: int
    memory_bytes: int
    started_at: float
    details: CgroupStats | None = None
    disks: tuple[DiskStats, ...] = ()


class PodUsage(msgspec.Struct, frozen=True):
    namespace: str
    name: str
    uid: str
    containers: list[ContainerUsage]
    traffic: tuple[InterfaceStats, ...] = ()


class ContainerTermination(msgspec.Struct, frozen=True):
    """How a container ended. ``kind`` is ``container``, ``init_container`` or ``ephemeral_container``."""

    kind: str
    exit_code: int
    reason: str


class NodeUsage(msgspec.Struct, frozen=True):
    """A node's usage at ``taken_at`` (Unix seconds). CPU time and memory are sums over the pods."""

    node: str
    taken_at: float
    cpu_nanoseconds: int
    memory_bytes: int
    pods: list[PodUsage]
    machine: MachineUsage | None = None
    """The usage of the whole machine. None if it was not requested, or the node is simulated or runs elsewhere."""
    volumes: tuple[VolumeUsage, ...] = ()
    terminations: tuple[tuple[ContainerTermination, int], ...] = ()
    """How often containers have ended in each way since the kubelet started."""
    samples: tuple[Sample, ...] = ()
    """What the kubelet has measured of its own work."""


class PodStats(Ask[list[PodUsage]], wire_name="orchestrator.client.node_usage.PodStats"):
    """Read the usage of every pod on the node, or only of the one with ``uid``."""

    uid: str = ""


class NodeStats(Ask[NodeUsage], wire_name="orchestrator.client.node_usage.NodeStats"):
    """Read the usage of the node's pods and their sum."""

    machine: bool = False
    """Whether to read the usage of the whole machine too."""
    traffic: bool = False
    """Whether to read the counters of the pods' networks and disks too."""
    volumes: bool = False
    """Whether to read the file systems of claimed volumes too."""
    samples: bool = False
    """Whether to include the metrics of the kubelet's own work."""

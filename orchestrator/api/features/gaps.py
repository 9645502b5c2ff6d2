"""The requests that rely on a part of a feature gate that Podium lacks, and the warnings that they get."""

from collections.abc import Callable
from typing import Any, NamedTuple

from orchestrator.api.features.dropping import DisabledFields
from orchestrator.api.features.fields import CONTAINERS, EMBEDDED_SPECS, POD_SPEC, GatedField, Location, locate_in_kind
from orchestrator.api.volumes import LOCAL_PROVISIONER
from orchestrator.apimachinery.encoded import Object

KUBELET = "kubelet"
"""The holder of a path of the kubelet's API, and of the paths below it."""
RESIZE = "resize"
"""The holder of a pod's fields in a request to the subresource ``resize``."""

REAL_RUNTIMES = ("docker", "cri", "process")
ALL_RUNTIMES = (*REAL_RUNTIMES, "simulated")


class Gap(NamedTuple):
    gates: tuple[str, ...]
    """The warning is sent while any of these gates is on."""
    holder: str
    """A holder of ``GatedField``, or ``KUBELET`` or ``RESIZE``."""
    path: str
    consequence: str
    applies: Callable[[Any], bool] = bool
    """Selects the values that rely on the gates."""
    runtimes: tuple[str, ...] = REAL_RUNTIMES
    """The runtimes of the clusters that have the gap. An API server that runs alone has none."""

    def is_open(self, gates: frozenset[str], runtime: str) -> bool:
        """Whether a server with these enabled gates, in a cluster with this runtime, has the gap."""
        return not gates.isdisjoint(self.gates) and runtime in self.runtimes

    def format_warning(self, subject: str) -> str:
        return f"{subject}: in Podium, {self.consequence} (feature gate {self.gates[0]})"


def _match_kubelet_folder(name: str) -> Callable[[str], bool]:
    return lambda path: f"{path}/".startswith(f"/var/lib/kubelet/{name}/")


GAPS = (
    Gap(
        ("DynamicResourceAllocation",),
        POD_SPEC,
        "resourceClaims",
        "processes cannot get the devices of ResourceClaims, so the pod will not start",
        runtimes=("process",),
    ),
    Gap(
        ("DRAExtendedResource",),
        "DeviceClass",
        "spec.extendedResourceName",
        "processes do not get the devices that are allocated for this resource",
        runtimes=("process",),
    ),
    Gap(
        ("DRAExtendedResource",),
        POD_SPEC,
        f"{CONTAINERS}.resources.limits",
        "processes do not get the devices of a DeviceClass",
        lambda limits: any(name.startswith("deviceclass.resource.kubernetes.io/") for name in limits),
        ("process",),
    ),
    Gap(
        ("DRANodeAllocatableResources",),
        "ResourceSlice",
        "spec.devices.*.nodeAllocatableResources",
        "the scheduler does not count these resources against the node",
        runtimes=ALL_RUNTIMES,
    ),
    Gap(
        ("UserNamespacesSupport",),
        POD_SPEC,
        "hostUsers",
        "nodes create no user namespaces, so the pod will not start",
        lambda uses_host: not uses_host,
        ("docker", "process"),
    ),
    Gap(
        ("ProcMountType",),
        POD_SPEC,
        f"{CONTAINERS}.securityContext.procMount",
        "Unmasked needs a user namespace, which nodes do not create",
        lambda kind: kind == "Unmasked",
        ("docker", "process"),
    ),
    Gap(
        ("RecursiveReadOnlyMounts",),
        POD_SPEC,
        f"{CONTAINERS}.volumeMounts.*.recursiveReadOnly",
        "nodes cannot make the mounts below a mount read-only, so the pod will not start",
        lambda mode: mode == "Enabled",
        ("docker",),
    ),
    Gap(
        ("SELinuxChangePolicy", "SELinuxMount"),
        POD_SPEC,
        "securityContext.seLinuxChangePolicy",
        "nodes do not mount volumes with an SELinux context",
        lambda policy: policy == "MountOption",
    ),
    Gap(
        ("SELinuxMountReadWriteOncePod", "SELinuxMount"),
        "CSIDriver",
        "spec.seLinuxMount",
        "nodes do not mount volumes with an SELinux context",
    ),
    Gap(
        ("VolumeAttributesClass",),
        "VolumeAttributesClass",
        "driverName",
        f"the provisioner {LOCAL_PROVISIONER} does not apply attributes to its volumes",
        lambda driver: driver == LOCAL_PROVISIONER,
        ALL_RUNTIMES,
    ),
    Gap(
        ("InPlacePodVerticalScalingSchedulerPreemption",),
        RESIZE,
        "spec.preemptionPolicy",
        "the scheduler does not preempt other pods if the node has no room for a resize",
        lambda policy: policy != "Never",
        ALL_RUNTIMES,
    ),
    Gap(
        ("InPlacePodVerticalScalingMemoryBackedVolumes",),
        RESIZE,
        "spec",
        "a pod-level memory limit below the usage of a volume in memory may not be reported as in Kubernetes",
        lambda spec: "resources" in spec and any("medium" in v.get("emptyDir", ()) for v in spec.get("volumes", ())),
    ),
    Gap(
        ("PodsAPI",),
        POD_SPEC,
        "volumes.*.hostPath.path",
        "nodes do not serve the gRPC API for pods",
        _match_kubelet_folder("pods-api"),
    ),
    Gap(
        ("KubeletPodResourcesDynamicResources", "KubeletPodResourcesGet", "KubeletPodResourcesListUseActivePods"),
        POD_SPEC,
        "volumes.*.hostPath.path",
        "nodes do not serve the pod resources API",
        _match_kubelet_folder("pod-resources"),
    ),
    Gap(("ComponentFlagz",), KUBELET, "/flagz", "nodes do not serve this path"),
    Gap(("ComponentStatusz",), KUBELET, "/statusz", "nodes do not serve this path"),
    Gap(("ContainerCheckpoint",), KUBELET, "/checkpoint", "nodes cannot checkpoint containers"),
    Gap(("KubeletPSI",), KUBELET, "/stats/summary", "pods and containers have no pressure stall information"),
)

REASONS_FOR_NO_WARNING = {
    "AllowUnsafeMalformedObjectDeletion": "No single object can become unreadable, so no request needs the option.",
    "ChangeContainerStatusOnKubeletRestart": "The gate only marks containers as not ready when their kubelet restarts.",
    "DeclarativeValidation": "The gate selects how Kubernetes validates, not what it accepts.",
    "DeclarativeValidationBeta": "The gate selects how Kubernetes validates, not what it accepts.",
    "DefaultPodSysctls": "Only the kubelet setting `defaultPodSysctls` sets defaults, and Podium refuses that setting.",
    "KubeletCgroupDriverFromCRI": "The gate concerns only how a node learns the driver.",
    "KubeletSeparateDiskGC": "The gate concerns only how the disks of a machine are laid out.",
    "NodeSwap": "Only the kubelet setting `memorySwap` turns swap on, and Podium refuses that setting.",
    "StorageCapacityScoring": "Only the scheduler's configuration sets `shape`, and Podium refuses that argument.",
}
"""Why no request can rely on what is missing, for the incomplete default gates that have no gap."""


class FieldGaps:
    """The gaps in the objects of one server. ``runtime`` is empty if the server has no nodes."""

    def __init__(self, gates: frozenset[str], runtime: str) -> None:
        self._fields_by_holder: dict[str, list[tuple[Gap, DisabledFields]]] = {}
        for gap in GAPS:
            if gap.holder == KUBELET or not gap.is_open(gates, runtime):
                continue
            for holder in EMBEDDED_SPECS.get(gap.holder, (gap.holder,)):
                path = locate_in_kind(gap.holder, gap.path, holder) or gap.path
                fields = DisabledFields([GatedField(gap.gates[0], holder, path, gap.applies)])
                self._fields_by_holder.setdefault(holder, []).append((gap, fields))

    def has_gaps(self, holder: str) -> bool:
        """Whether an object of a built-in kind, or a ``RESIZE``, can cause a warning."""
        return holder in self._fields_by_holder

    def list_warnings(self, holder: str, obj: Object) -> list[str]:
        """The warnings for an object of a built-in kind, or for a ``RESIZE``. Each gap names its first field."""
        return [
            gap.format_warning(_format_location(location))
            for gap, fields in self._fields_by_holder.get(holder, ())
            for _, location in fields.find_fields(obj)[:1]
        ]


def list_kubelet_warnings(path: str) -> list[str]:
    """The warnings for a path of the kubelet's API. Nodes have no gates of their own, so none is considered."""
    folder = f"/{path.strip('/')}/"
    return [gap.format_warning(gap.path) for gap in GAPS if gap.holder == KUBELET and folder.startswith(f"{gap.path}/")]


def _format_location(location: Location) -> str:
    return "".join(f"[{key}]" if isinstance(key, int) else f".{key}" for key in location).removeprefix(".")

"""The fields that feature gates guard. The API server drops such a field while its gate is off.

Most rows are generated from the markers in Kubernetes' types. ``UNMARKED_FIELDS`` has the others.
"""

from collections.abc import Callable, Iterator
from functools import cache
from typing import Any, NamedTuple

import orjson

from orchestrator.api.generated import read_generated_file
from orchestrator.apimachinery.encoded import Object
from orchestrator.version import DEFAULT_MINOR

Location = tuple[str | int, ...]
"""The keys and list positions that lead to a value."""

POD_SPEC = "PodSpec"
CLAIM_SPEC = "ResourceClaimSpec"
EMBEDDED_SPECS = {
    POD_SPEC: {
        "Pod": "spec",
        "PodTemplate": "template.spec",
        "CronJob": "spec.jobTemplate.spec.template.spec",
        **dict.fromkeys(
            ("DaemonSet", "Deployment", "Job", "ReplicaSet", "ReplicationController", "StatefulSet"),
            "spec.template.spec",
        ),
    },
    CLAIM_SPEC: {"ResourceClaim": "spec", "ResourceClaimTemplate": "spec.spec"},
}
"""The types that several kinds contain, with their path in each kind."""

CONTAINERS = "initContainers|containers|ephemeralContainers.*"
_STATUSES = "status.initContainerStatuses|containerStatuses|ephemeralContainerStatuses.*"
DEFAULTED_GATES = ("MaxUnavailableStatefulSet", "SELinuxMountReadWriteOncePod", "VolumeLimitScaling")
"""The gates whose marked fields have a default."""


class GatedField(NamedTuple):
    gate: str
    holder: str
    """A built-in kind, or one of ``EMBEDDED_SPECS``."""
    path: str
    """Keys that are separated by dots. ``a|b`` means both keys, and ``*`` every element of a list or map."""
    applies: Callable[[Any], bool] | None = None
    """Selects the values that the gate guards. None means all values."""
    has_default: bool = False
    """Whether the field has a default, which is not set while the gate is off."""
    drops_empty_parent: bool = False
    find_dependents: Callable[[Object, Location], Iterator[Location]] | None = None
    """Finds the other values of an object that have to be dropped together with the value at a location."""


def _find_mounts(obj: Object, volume_location: Location) -> Iterator[Location]:
    spec_location = volume_location[:-2]
    spec: Any = obj
    for key in spec_location:
        spec = spec[key]
    name = spec["volumes"][volume_location[-1]].get("name")
    for group in ("initContainers", "containers", "ephemeralContainers"):
        for position, container in enumerate(spec.get(group) or ()):
            for index, mount in enumerate(container.get("volumeMounts") or ()):
                if mount.get("name") == name:
                    yield (*spec_location, group, position, "volumeMounts", index)


UNMARKED_FIELDS = (
    GatedField("ContainerRestartRules", POD_SPEC, "containers|ephemeralContainers.*.restartPolicy"),
    GatedField("ContainerRestartRules", POD_SPEC, "initContainers.*.restartPolicy", lambda policy: policy != "Always"),
    GatedField("ContainerStopSignals", POD_SPEC, f"{CONTAINERS}.lifecycle.stopSignal", drops_empty_parent=True),
    GatedField(
        "CrossNamespaceVolumeDataSource",
        "PersistentVolumeClaim",
        "spec.dataSourceRef",
        lambda reference: bool(reference.get("namespace")),
    ),
    GatedField("DeploymentReplicaSetTerminatingReplicas", "Deployment", "status.terminatingReplicas"),
    GatedField("DeploymentReplicaSetTerminatingReplicas", "ReplicaSet", "status.terminatingReplicas"),
    GatedField(
        "ImageVolume",
        POD_SPEC,
        "volumes.*",
        lambda volume: "image" in volume,
        drops_empty_parent=True,
        find_dependents=_find_mounts,
    ),
    GatedField("ImageVolumeWithDigest", "Pod", f"{_STATUSES}.volumeMounts.*.volumeStatus"),
    GatedField("JobManagedBy", "Job", "spec.managedBy"),
    GatedField("MatchLabelKeysInPodTopologySpread", POD_SPEC, "topologySpreadConstraints.*.matchLabelKeys"),
    GatedField("PodCertificateRequest", POD_SPEC, "volumes.*.projected.sources.*.podCertificate"),
    GatedField("UserNamespacesSupport", POD_SPEC, "hostUsers"),
)
"""The fields that kube-apiserver drops although they have no marker, or only for some values."""


@cache
def list_gated_fields(minor: int = DEFAULT_MINOR) -> tuple[GatedField, ...]:
    """The gated fields of the release that serves Kubernetes 1.``minor``."""
    rows = orjson.loads(read_generated_file("gated_fields.json", minor))
    marked = (GatedField(gate, holder, path, has_default=gate in DEFAULTED_GATES) for gate, holder, path in rows)
    return (*marked, *UNMARKED_FIELDS)


def locate_in_kind(holder: str, path: str, kind: str) -> str | None:
    """The whole path, in objects of ``kind``, of a path in ``holder``; None if the kind has no such holder."""
    if holder == kind:
        return path
    prefix = EMBEDDED_SPECS.get(holder, {}).get(kind)
    return None if prefix is None else f"{prefix}.{path}"

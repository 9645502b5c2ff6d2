"""The fields that feature gates guard. The API server drops such a field while its gate is off."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from typing import Any, NamedTuple

from orchestrator.apimachinery.encoded import Object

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
_PROBES = f"{CONTAINERS}.livenessProbe|readinessProbe|startupProbe"
_STATUSES = "status.initContainerStatuses|containerStatuses|ephemeralContainerStatuses.*"
_PROJECTIONS = "volumes.*.projected.sources.*"
_REQUESTS = ("devices.requests.*.exactly", "devices.requests.*.firstAvailable.*")
_DEVICES = "spec.devices.*"
_RESULTS = "status.allocation.devices.results.*"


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


GATED_FIELDS = (
    GatedField("AtomicWriteVolumeUserFields", POD_SPEC, "volumes.*.configMap|secret|downwardAPI|projected.defaultUser"),
    GatedField("AtomicWriteVolumeUserFields", POD_SPEC, "volumes.*.configMap|secret|downwardAPI.items.*.user"),
    GatedField("AtomicWriteVolumeUserFields", POD_SPEC, f"{_PROJECTIONS}.configMap|secret|downwardAPI.items.*.user"),
    GatedField(
        "AtomicWriteVolumeUserFields",
        POD_SPEC,
        f"{_PROJECTIONS}.serviceAccountToken|clusterTrustBundle|podCertificate.user",
    ),
    GatedField("ClusterTrustBundleProjection", POD_SPEC, f"{_PROJECTIONS}.clusterTrustBundle"),
    GatedField("ContainerRestartRules", POD_SPEC, f"{CONTAINERS}.restartPolicyRules"),
    GatedField("ContainerRestartRules", POD_SPEC, "containers|ephemeralContainers.*.restartPolicy"),
    GatedField("ContainerRestartRules", POD_SPEC, "initContainers.*.restartPolicy", lambda policy: policy != "Always"),
    GatedField("ContainerStopSignals", POD_SPEC, f"{CONTAINERS}.lifecycle.stopSignal", drops_empty_parent=True),
    GatedField("CoordinatedLeaderElection", "Lease", "spec.strategy|preferredHolder"),
    GatedField("CRDObservedGenerationTracking", "CustomResourceDefinition", "status.observedGeneration"),
    GatedField("CRDObservedGenerationTracking", "CustomResourceDefinition", "status.conditions.*.observedGeneration"),
    GatedField(
        "CrossNamespaceVolumeDataSource",
        "PersistentVolumeClaim",
        "spec.dataSourceRef",
        lambda reference: bool(reference.get("namespace")),
    ),
    GatedField("CSIServiceAccountTokenSecrets", "CSIDriver", "spec.serviceAccountTokenInSecrets"),
    GatedField("CSIVolumeHealth", "CSINode", "status.storageHealth"),
    GatedField("CSIVolumeHealth", "PersistentVolumeClaim", "status.healthStatus"),
    GatedField("CSIVolumeHealth", "Pod", "status.volumeHealth"),
    GatedField("DeploymentReplicaSetTerminatingReplicas", "Deployment", "status.terminatingReplicas"),
    GatedField("DeploymentReplicaSetTerminatingReplicas", "ReplicaSet", "status.terminatingReplicas"),
    GatedField("DRAAdminAccess", CLAIM_SPEC, "devices.requests.*.exactly.adminAccess"),
    GatedField("DRAAdminAccess", "ResourceClaim", f"{_RESULTS}.adminAccess"),
    *(GatedField("DRAConsumableCapacity", CLAIM_SPEC, f"{request}.capacity") for request in _REQUESTS),
    GatedField("DRAConsumableCapacity", CLAIM_SPEC, "devices.constraints.*.distinctAttribute"),
    GatedField("DRAConsumableCapacity", "ResourceClaim", f"{_RESULTS}.shareID|consumedCapacity"),
    GatedField("DRAConsumableCapacity", "ResourceClaim", "status.devices.*.shareID"),
    GatedField("DRAConsumableCapacity", "ResourceSlice", f"{_DEVICES}.allowMultipleAllocations"),
    GatedField("DRAConsumableCapacity", "ResourceSlice", f"{_DEVICES}.capacity.*.requestPolicy"),
    *(GatedField("DRADerivedAttributes", CLAIM_SPEC, f"{request}.derivedAttributes") for request in _REQUESTS),
    GatedField("DRADeviceBindingConditions", "ResourceClaim", f"{_RESULTS}.bindingConditions|bindingFailureConditions"),
    GatedField("DRADeviceBindingConditions", "ResourceClaim", "status.allocation.allocationTimestamp"),
    GatedField(
        "DRADeviceBindingConditions",
        "ResourceSlice",
        f"{_DEVICES}.bindingConditions|bindingFailureConditions|bindsToNode",
    ),
    GatedField("DRADeviceCompatibilityGroups", "ResourceSlice", f"{_DEVICES}.consumesCounters.*.compatibilityGroups"),
    *(GatedField("DRADeviceTaints", CLAIM_SPEC, f"{request}.tolerations") for request in _REQUESTS),
    GatedField("DRADeviceTaints", "ResourceSlice", f"{_DEVICES}.taints"),
    GatedField("DRAExtendedResource", "DeviceClass", "spec.extendedResourceName"),
    GatedField("DRAExtendedResource", "Pod", "status.extendedResourceClaimStatus"),
    GatedField("DRAListTypeAttributes", "ResourceSlice", f"{_DEVICES}.attributes.*.bools|ints|strings|versions"),
    GatedField("DRANodeAllocatableResources", "Pod", "status.nodeAllocatableResourceClaimStatuses"),
    GatedField("DRANodeAllocatableResources", "ResourceSlice", f"{_DEVICES}.nodeAllocatableResources"),
    GatedField("DRAOptionalNodeOperations", "ResourceClaim", f"{_RESULTS}.skipNodeOperations"),
    GatedField("DRAOptionalNodeOperations", "ResourceSlice", "spec.skipNodeOperations"),
    GatedField("DRAPartitionableDevices", "ResourceSlice", "spec.sharedCounters|perDeviceNodeSelection"),
    GatedField(
        "DRAPartitionableDevices", "ResourceSlice", f"{_DEVICES}.consumesCounters|nodeName|nodeSelector|allNodes"
    ),
    GatedField("DRAPartitionableDevicesType", "ResourceSlice", "spec.partitionTypeAttribute"),
    GatedField("DRAPrioritizedList", CLAIM_SPEC, "devices.requests.*.firstAvailable"),
    GatedField("DRAResourceClaimDeviceStatus", "ResourceClaim", "status.devices"),
    GatedField("EmptyDirVolumeMode", POD_SPEC, "volumes.*.emptyDir.mode"),
    GatedField("EnvFiles", POD_SPEC, f"{CONTAINERS}.env.*.valueFrom.fileKeyRef"),
    GatedField("EvictionRequestAPI", POD_SPEC, "evictionResponders"),
    GatedField("GenericWorkload", POD_SPEC, "schedulingGroup"),
    GatedField("GRPCContainerProbeTLS", POD_SPEC, f"{_PROBES}.grpc.mode"),
    GatedField("H2CContainerProbe", POD_SPEC, f"{_PROBES}.httpGet.protocol"),
    GatedField("H2CContainerProbe", POD_SPEC, f"{CONTAINERS}.lifecycle.postStart|preStop.httpGet.protocol"),
    GatedField("HostnameOverride", POD_SPEC, "hostnameOverride"),
    GatedField("HPAConfigurableTolerance", "HorizontalPodAutoscaler", "spec.behavior.scaleUp|scaleDown.tolerance"),
    GatedField(
        "ImageVolume",
        POD_SPEC,
        "volumes.*",
        lambda volume: "image" in volume,
        drops_empty_parent=True,
        find_dependents=_find_mounts,
    ),
    GatedField("ImageVolumeWithDigest", "Pod", f"{_STATUSES}.volumeMounts.*.volumeStatus"),
    GatedField("InPlacePodLevelResourcesVerticalScaling", "Pod", "status.resources|allocatedResources"),
    GatedField("InPlacePodVerticalScaling", POD_SPEC, f"{CONTAINERS}.resizePolicy"),
    GatedField("InPlacePodVerticalScalingSchedulerPreemption", "Node", "spec.podPreemptionPolicy"),
    GatedField("JobManagedBy", "Job", "spec.managedBy"),
    GatedField("KubeletInUserNamespace", "Node", "status.nodeInfo.runningInUserNamespace"),
    GatedField("MatchLabelKeysInPodTopologySpread", POD_SPEC, "topologySpreadConstraints.*.matchLabelKeys"),
    GatedField(
        "MaxUnavailableStatefulSet", "StatefulSet", "spec.updateStrategy.rollingUpdate.maxUnavailable", has_default=True
    ),
    GatedField("MutableCSINodeAllocatableCount", "CSIDriver", "spec.nodeAllocatableUpdatePeriodSeconds"),
    GatedField("MutableCSINodeAllocatableCount", "VolumeAttachment", "status.attachError|detachError.errorCode"),
    GatedField("NodeDeclaredFeatures", "Node", "status.declaredFeatures"),
    GatedField("PodCertificateRequest", POD_SPEC, f"{_PROJECTIONS}.podCertificate"),
    GatedField("PodLevelResources", POD_SPEC, "resources"),
    GatedField("ResourceHealthStatus", "Pod", f"{_STATUSES}.allocatedResourcesStatus"),
    GatedField("ResourceHealthStatusMessage", "Pod", f"{_STATUSES}.allocatedResourcesStatus.*.resources.*.message"),
    GatedField("SELinuxChangePolicy", POD_SPEC, "securityContext.seLinuxChangePolicy"),
    GatedField("SELinuxMountReadWriteOncePod", "CSIDriver", "spec.seLinuxMount", has_default=True),
    GatedField("UserNamespacesSupport", POD_SPEC, "hostUsers"),
    GatedField("VolumeBindMountOptions", POD_SPEC, f"{CONTAINERS}.volumeMounts.*.bindMountOptions"),
    GatedField("VolumeLimitScaling", "CSIDriver", "spec.preventPodSchedulingIfMissing", has_default=True),
    GatedField("WorkloadWithJob", "CronJob", "spec.jobTemplate.spec.scheduling"),
    GatedField("WorkloadWithJob", "Job", "spec.scheduling"),
)


def locate_in_kind(holder: str, path: str, kind: str) -> str | None:
    """The whole path, in objects of ``kind``, of a path in ``holder``; None if the kind has no such holder."""
    if holder == kind:
        return path
    prefix = EMBEDDED_SPECS.get(holder, {}).get(kind)
    return None if prefix is None else f"{prefix}.{path}"

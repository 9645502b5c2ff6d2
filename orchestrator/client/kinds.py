"""The kinds that components use, each as a constant that tells a request its group, version and resource."""

from functools import cached_property, lru_cache

import msgspec

from orchestrator.client.target import Target


class Kind(msgspec.Struct, frozen=True, dict=True):
    """A served resource. ``kind`` is empty while only the resource's name is known, before discovery."""

    group: str
    version: str
    resource: str
    kind: str
    namespaced: bool = True

    @property
    def api_version(self) -> str:
        return f"{self.group}/{self.version}" if self.group else self.version

    @cached_property
    def label(self) -> str:
        """A name that is unique within a cluster, such as ``pods`` or ``deployments.apps``."""
        return f"{self.resource}.{self.group}" if self.group else self.resource

    @cached_property
    def prefix(self) -> str:
        """The prefix of this kind's keys in the store, such as ``core/pods/``."""
        return f"{self.group or 'core'}/{self.resource}/"

    def target(self, namespace: str = "", name: str = "", subresource: str = "") -> Target:
        return Target(self.group, self.version, self.resource, namespace if self.namespaced else "", name, subresource)


PODS = Kind("", "v1", "pods", "Pod")
SERVICES = Kind("", "v1", "services", "Service")
ENDPOINTS = Kind("", "v1", "endpoints", "Endpoints")
EVENTS = Kind("", "v1", "events", "Event")
CONFIGMAPS = Kind("", "v1", "configmaps", "ConfigMap")
SECRETS = Kind("", "v1", "secrets", "Secret")
SERVICEACCOUNTS = Kind("", "v1", "serviceaccounts", "ServiceAccount")
REPLICATIONCONTROLLERS = Kind("", "v1", "replicationcontrollers", "ReplicationController")
RESOURCEQUOTAS = Kind("", "v1", "resourcequotas", "ResourceQuota")
PERSISTENTVOLUMECLAIMS = Kind("", "v1", "persistentvolumeclaims", "PersistentVolumeClaim")
PERSISTENTVOLUMES = Kind("", "v1", "persistentvolumes", "PersistentVolume", namespaced=False)
NODES = Kind("", "v1", "nodes", "Node", namespaced=False)
NAMESPACES = Kind("", "v1", "namespaces", "Namespace", namespaced=False)
DEPLOYMENTS = Kind("apps", "v1", "deployments", "Deployment")
REPLICASETS = Kind("apps", "v1", "replicasets", "ReplicaSet")
STATEFULSETS = Kind("apps", "v1", "statefulsets", "StatefulSet")
DAEMONSETS = Kind("apps", "v1", "daemonsets", "DaemonSet")
CONTROLLERREVISIONS = Kind("apps", "v1", "controllerrevisions", "ControllerRevision")
JOBS = Kind("batch", "v1", "jobs", "Job")
CRONJOBS = Kind("batch", "v1", "cronjobs", "CronJob")
HORIZONTALPODAUTOSCALERS = Kind("autoscaling", "v2", "horizontalpodautoscalers", "HorizontalPodAutoscaler")
PODDISRUPTIONBUDGETS = Kind("policy", "v1", "poddisruptionbudgets", "PodDisruptionBudget")
ENDPOINTSLICES = Kind("discovery.k8s.io", "v1", "endpointslices", "EndpointSlice")
LEASES = Kind("coordination.k8s.io", "v1", "leases", "Lease")
STORAGECLASSES = Kind("storage.k8s.io", "v1", "storageclasses", "StorageClass", namespaced=False)
CSINODES = Kind("storage.k8s.io", "v1", "csinodes", "CSINode", namespaced=False)
VOLUMEATTRIBUTESCLASSES = Kind(
    "storage.k8s.io", "v1", "volumeattributesclasses", "VolumeAttributesClass", namespaced=False
)
CSIDRIVERS = Kind("storage.k8s.io", "v1", "csidrivers", "CSIDriver", namespaced=False)
CSISTORAGECAPACITIES = Kind("storage.k8s.io", "v1", "csistoragecapacities", "CSIStorageCapacity")
VOLUMEATTACHMENTS = Kind("storage.k8s.io", "v1", "volumeattachments", "VolumeAttachment", namespaced=False)
RESOURCECLAIMS = Kind("resource.k8s.io", "v1", "resourceclaims", "ResourceClaim")
RESOURCECLAIMTEMPLATES = Kind("resource.k8s.io", "v1", "resourceclaimtemplates", "ResourceClaimTemplate")
RESOURCESLICES = Kind("resource.k8s.io", "v1", "resourceslices", "ResourceSlice", namespaced=False)
DEVICECLASSES = Kind("resource.k8s.io", "v1", "deviceclasses", "DeviceClass", namespaced=False)
DEVICETAINTRULES = Kind("resource.k8s.io", "v1", "devicetaintrules", "DeviceTaintRule", namespaced=False)
PRIORITYCLASSES = Kind("scheduling.k8s.io", "v1", "priorityclasses", "PriorityClass", namespaced=False)
RUNTIMECLASSES = Kind("node.k8s.io", "v1", "runtimeclasses", "RuntimeClass", namespaced=False)
INGRESSES = Kind("networking.k8s.io", "v1", "ingresses", "Ingress")
INGRESSCLASSES = Kind("networking.k8s.io", "v1", "ingressclasses", "IngressClass", namespaced=False)
NETWORKPOLICIES = Kind("networking.k8s.io", "v1", "networkpolicies", "NetworkPolicy")
SERVICECIDRS = Kind("networking.k8s.io", "v1", "servicecidrs", "ServiceCIDR", namespaced=False)
IPADDRESSES = Kind("networking.k8s.io", "v1", "ipaddresses", "IPAddress", namespaced=False)
CERTIFICATESIGNINGREQUESTS = Kind(
    "certificates.k8s.io", "v1", "certificatesigningrequests", "CertificateSigningRequest", namespaced=False
)
CLUSTERTRUSTBUNDLES = Kind("certificates.k8s.io", "v1", "clustertrustbundles", "ClusterTrustBundle", namespaced=False)
PODCERTIFICATEREQUESTS = Kind("certificates.k8s.io", "v1", "podcertificaterequests", "PodCertificateRequest")
SUBJECTACCESSREVIEWS = Kind(
    "authorization.k8s.io", "v1", "subjectaccessreviews", "SubjectAccessReview", namespaced=False
)
APISERVICES = Kind("apiregistration.k8s.io", "v1", "apiservices", "APIService", namespaced=False)
VALIDATINGADMISSIONPOLICIES = Kind(
    "admissionregistration.k8s.io",
    "v1",
    "validatingadmissionpolicies",
    "ValidatingAdmissionPolicy",
    namespaced=False,
)
CUSTOMRESOURCEDEFINITIONS = Kind(
    "apiextensions.k8s.io", "v1", "customresourcedefinitions", "CustomResourceDefinition", namespaced=False
)
STORAGEVERSIONMIGRATIONS = Kind(
    "storagemigration.k8s.io", "v1", "storageversionmigrations", "StorageVersionMigration", namespaced=False
)

WELL_KNOWN: tuple[Kind, ...] = tuple(value for value in list(globals().values()) if isinstance(value, Kind))
"""All constants of this module."""

_BY_RESOURCE = {(kind.group, kind.resource): kind for kind in WELL_KNOWN}
_BY_KIND = {(kind.group, kind.kind): kind for kind in WELL_KNOWN}


def parse_kind(text: str) -> Kind:
    """Parse ``deployments``, ``deployments.apps`` or ``certificates.example.com/v1``.

    A built-in kind needs no group. The version defaults to ``v1``.
    """
    name, _, version = text.partition("/")
    resource, _, group = name.partition(".")
    known = _BY_RESOURCE.get((group, resource))
    if known is None and not group:
        from orchestrator.api.schema import load_schema

        group = min((entry.group for entry in load_schema().resources if entry.plural == resource), default="")
        known = _BY_RESOURCE.get((group, resource))
    if known is not None and version in ("", known.version):
        return known
    return Kind(group, version or "v1", resource, "")


def find_kind(api_version: str, kind: str) -> Kind | None:
    """The constant for the ``apiVersion`` and ``kind`` of an object or owner reference; None if there is none."""
    group, _, _ = api_version.rpartition("/")
    return _BY_KIND.get((group, kind))


@lru_cache(maxsize=256)
def is_custom_group(group: str) -> bool:
    """Whether the kinds of ``group`` come from definitions or other servers."""
    from orchestrator.api.schema import load_schema

    return all(resource.group != group for resource in load_schema().resources)

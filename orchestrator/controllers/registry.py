"""The built-in controllers with their actors' names and ServiceAccounts.

To add a controller, see docs/development/add-a-controller.md.
"""

from importlib import import_module
from types import ModuleType
from typing import TYPE_CHECKING

import msgspec

from orchestrator.client import kinds
from orchestrator.client.protocol import Identity

if TYPE_CHECKING:
    from orchestrator.controllers.framework.controller import Controller

EVENT_SOURCES = {
    "daemonset": "daemonset-controller",
    "disruption": "controllermanager",
    "endpointslice": "endpoint-slice-controller",
    "endpointslice-mirroring": "endpoint-slice-mirroring-controller",
    "ephemeral-volume": "ephemeral_volume",
    "garbage-collector": "garbage-collector-controller",
    "node-ipam": "cidrAllocator",
    "resource-claim": "resource_claim",
    "service-cidr": "service-cidr-controller",
    "taint-eviction": "taint-eviction-controller",
    "volume-binder": "persistentvolume-controller",
    "volume-provisioner": "persistentvolume-controller",
}
"""The controllers that Kubernetes does not name after their ServiceAccounts in Events."""


class ControllerEntry(msgspec.Struct, frozen=True):
    name: str
    class_path: str
    """``module:Class`` within this package. Imported when the controller starts, after the API server."""
    account: str
    options: tuple[str, ...] = ()
    """Constructor arguments that ``orchestrator/cluster/components.py`` supplies."""
    triggers: tuple[kinds.Kind, ...] = ()
    """The controller has no work, and is not loaded, until one of these kinds has an object. Empty: it always runs."""

    def import_module(self) -> ModuleType:
        return import_module(f"orchestrator.controllers.{self.class_path.partition(':')[0]}")

    @property
    def class_name(self) -> str:
        return self.class_path.partition(":")[2]

    @property
    def controller(self) -> type[Controller]:
        controller_class: type[Controller] = getattr(self.import_module(), self.class_name)
        return controller_class

    @property
    def event_source(self) -> str:
        return EVENT_SOURCES.get(self.name, self.account)

    @property
    def identity(self) -> Identity:
        groups = ("system:serviceaccounts", "system:serviceaccounts:kube-system", "system:authenticated")
        return Identity(f"system:serviceaccount:kube-system:{self.account}", groups)


CONTROLLERS: list[ControllerEntry] = [
    ControllerEntry(
        "namespace",
        "accounts.namespace:NamespaceController",
        "namespace-controller",
        ("send_aggregated", "delays_deletion"),
    ),
    ControllerEntry("serviceaccount", "accounts.serviceaccount:ServiceAccountController", "service-account-controller"),
    ControllerEntry(
        "root-ca", "accounts.root_ca:RootCaPublisher", "root-ca-cert-publisher", ("certificate", "key_feed")
    ),
    ControllerEntry(
        "token-secrets",
        "accounts.token_secrets:TokenSecretController",
        "serviceaccount-token-controller",
        ("certificate", "key_feed"),
        triggers=(kinds.SECRETS,),
    ),
    ControllerEntry(
        "customresourcedefinition",
        "api.crd:CrdController",
        "custom-resource-definition-controller",
        triggers=(kinds.CUSTOMRESOURCEDEFINITIONS,),
    ),
    ControllerEntry(
        "certificate-signing",
        "accounts.certificate_signing:CertificateSigningController",
        "certificate-controller",
        ("sign", "kubelet_of"),
        triggers=(kinds.CERTIFICATESIGNINGREQUESTS,),
    ),
    ControllerEntry(
        "trust-bundle",
        "accounts.trust_bundle:TrustBundlePublisher",
        "kube-apiserver-serving-clustertrustbundle-publisher",
        ("certificate", "key_feed"),
    ),
    ControllerEntry(
        "token-cleaner", "accounts.expiry:BootstrapTokenCleaner", "token-cleaner", triggers=(kinds.SECRETS,)
    ),
    ControllerEntry(
        "podcertificaterequest-cleaner",
        "accounts.expiry:PodCertificateRequestCleaner",
        "podcertificaterequestcleaner",
        triggers=(kinds.PODCERTIFICATEREQUESTS,),
    ),
    ControllerEntry(
        "apiservice-registration",
        "api.api_services:ApiServiceController",
        "apiservice-registration-controller",
        ("schema",),
    ),
    ControllerEntry(
        "validatingadmissionpolicy-status",
        "api.policy_types:PolicyTypeCheckController",
        "validatingadmissionpolicy-status-controller",
        triggers=(kinds.VALIDATINGADMISSIONPOLICIES,),
    ),
    ControllerEntry(
        "storage-version-migrator",
        "api.storage_migration:StorageMigrationController",
        "storage-version-migrator-controller",
        triggers=(kinds.STORAGEVERSIONMIGRATIONS,),
    ),
    ControllerEntry(
        "deployment",
        "workloads.deployment:DeploymentController",
        "deployment-controller",
        triggers=(kinds.DEPLOYMENTS,),
    ),
    ControllerEntry(
        "replicaset",
        "workloads.replicaset:ReplicaSetController",
        "replicaset-controller",
        triggers=(kinds.REPLICASETS,),
    ),
    ControllerEntry(
        "replicationcontroller",
        "workloads.replicationcontroller:ReplicationManager",
        "replication-controller",
        triggers=(kinds.REPLICATIONCONTROLLERS,),
    ),
    ControllerEntry(
        "statefulset",
        "workloads.statefulset:StatefulSetController",
        "statefulset-controller",
        triggers=(kinds.STATEFULSETS,),
    ),
    ControllerEntry(
        "daemonset", "workloads.daemonset:DaemonSetController", "daemon-set-controller", triggers=(kinds.DAEMONSETS,)
    ),
    ControllerEntry("job", "jobs.job:JobController", "job-controller", triggers=(kinds.JOBS, kinds.PODS)),
    ControllerEntry("cronjob", "jobs.cronjob:CronJobController", "cronjob-controller", triggers=(kinds.CRONJOBS,)),
    ControllerEntry(
        "clusterrole-aggregation",
        "accounts.role_aggregation:RoleAggregationController",
        "clusterrole-aggregation-controller",
    ),
    ControllerEntry("endpointslice", "services.endpointslice:EndpointSliceController", "endpointslice-controller"),
    ControllerEntry(
        "endpointslice-mirroring",
        "services.endpointslice_mirror:EndpointSliceMirroringController",
        "endpointslicemirroring-controller",
    ),
    ControllerEntry(
        "network-policy",
        "services.network_policy:NetworkPolicyWarningController",
        "network-policy-controller",
        ("enforced", "has_router", "started_at", "has_real_pods"),
        triggers=(kinds.NETWORKPOLICIES,),
    ),
    ControllerEntry("service-cidr", "services.service_ranges:ServiceCidrController", "service-cidrs-controller"),
    ControllerEntry("ip-address", "services.ip_addresses:IpAddressController", "ip-address-controller"),
    ControllerEntry(
        "load-balancer",
        "services.load_balancer:LoadBalancerController",
        "service-controller",
        ("pool", "on_loopback", "first_port", "assigns_addresses"),
    ),
    ControllerEntry("endpoints", "services.endpoints:EndpointsController", "endpoint-controller"),
    ControllerEntry(
        "garbage-collector", "api.garbage_collector:GarbageCollector", "generic-garbage-collector", ("send_aggregated",)
    ),
    ControllerEntry(
        "node-ipam", "nodes.pod_ranges:NodeIpamController", "node-controller", ("first_pool", "second_pool")
    ),
    ControllerEntry("node-lifecycle", "nodes.lifecycle:NodeLifecycleController", "node-controller"),
    ControllerEntry(
        "taint-eviction", "nodes.taint_eviction:TaintEvictionController", "node-controller", triggers=(kinds.PODS,)
    ),
    ControllerEntry("pod-garbage-collector", "nodes.pod_gc:PodGarbageCollector", "pod-garbage-collector"),
    ControllerEntry(
        "disruption",
        "workloads.disruption:DisruptionController",
        "disruption-controller",
        triggers=(kinds.PODDISRUPTIONBUDGETS,),
    ),
    ControllerEntry(
        "stale-disruption",
        "nodes.stale_disruption:StaleDisruptionController",
        "disruption-controller",
        triggers=(kinds.PODS,),
    ),
    ControllerEntry(
        "resourcequota",
        "accounts.resource_quota:ResourceQuotaController",
        "resourcequota-controller",
        triggers=(kinds.RESOURCEQUOTAS,),
    ),
    ControllerEntry(
        "ttl-after-finished",
        "jobs.ttl_after_finished:TtlAfterFinishedController",
        "ttl-after-finished-controller",
        triggers=(kinds.JOBS,),
    ),
    ControllerEntry(
        "horizontal-pod-autoscaler",
        "workloads.autoscaler:AutoscalerController",
        "horizontal-pod-autoscaler",
        ("measure", "read_metrics"),
        triggers=(kinds.HORIZONTALPODAUTOSCALERS,),
    ),
    ControllerEntry(
        "volume-binder",
        "volumes.binder:VolumeBinder",
        "persistent-volume-binder",
        triggers=(kinds.PERSISTENTVOLUMECLAIMS, kinds.PERSISTENTVOLUMES),
    ),
    ControllerEntry(
        "volume-provisioner",
        "volumes.provisioner:VolumeProvisioner",
        "persistent-volume-binder",
        ("base_path", "ask_node", "started_at", "list_missing_nodes", "serves_local_path", "has_real_pods"),
        triggers=(kinds.PERSISTENTVOLUMECLAIMS, kinds.PERSISTENTVOLUMES),
    ),
    ControllerEntry(
        "ephemeral-volume",
        "volumes.ephemeral:EphemeralVolumeController",
        "ephemeral-volume-controller",
        triggers=(kinds.PODS,),
    ),
    ControllerEntry(
        "volume-attachment",
        "volumes.attachment:AttachDetachController",
        "attachdetach-controller",
        triggers=(kinds.PERSISTENTVOLUMES, kinds.VOLUMEATTACHMENTS, kinds.CSIDRIVERS),
    ),
    ControllerEntry(
        "resource-claim",
        "devices.claims:ResourceClaimController",
        "resource-claim-controller",
        triggers=(kinds.RESOURCECLAIMS, kinds.PODS),
    ),
    ControllerEntry(
        "device-taint-eviction",
        "devices.taint_eviction:DeviceTaintEvictionController",
        "device-taint-eviction-controller",
        triggers=(kinds.RESOURCECLAIMS, kinds.DEVICETAINTRULES),
    ),
    ControllerEntry(
        "claim-protection",
        "volumes.protection:ClaimProtectionController",
        "pvc-protection-controller",
        triggers=(kinds.PERSISTENTVOLUMECLAIMS,),
    ),
    ControllerEntry(
        "volume-protection",
        "volumes.protection:VolumeProtectionController",
        "pv-protection-controller",
        triggers=(kinds.PERSISTENTVOLUMES,),
    ),
    ControllerEntry(
        "attributes-protection",
        "volumes.protection:AttributesClassProtectionController",
        "volumeattributesclass-protection-controller",
        triggers=(kinds.VOLUMEATTRIBUTESCLASSES,),
    ),
]
"""In start order: controllers that others depend on come first."""

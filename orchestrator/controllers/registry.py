"""The built-in controllers with their actors' names and ServiceAccounts.

To add a controller, see docs/development/add-a-controller.md.
"""

from __future__ import annotations

from importlib import import_module
from typing import TYPE_CHECKING

import msgspec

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

    @property
    def controller(self) -> type[Controller]:
        module, _, name = self.class_path.partition(":")
        controller_class: type[Controller] = getattr(import_module(f"orchestrator.controllers.{module}"), name)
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
        "namespace", "accounts.namespace:NamespaceController", "namespace-controller", ("send_aggregated",)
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
    ),
    ControllerEntry(
        "customresourcedefinition",
        "api.crd:CrdController",
        "custom-resource-definition-controller",
    ),
    ControllerEntry(
        "certificate-signing",
        "accounts.certificate_signing:CertificateSigningController",
        "certificate-controller",
        ("sign", "kubelet_of"),
    ),
    ControllerEntry(
        "trust-bundle",
        "accounts.trust_bundle:TrustBundlePublisher",
        "kube-apiserver-serving-clustertrustbundle-publisher",
        ("certificate", "key_feed"),
    ),
    ControllerEntry("token-cleaner", "accounts.expiry:BootstrapTokenCleaner", "token-cleaner"),
    ControllerEntry(
        "podcertificaterequest-cleaner", "accounts.expiry:PodCertificateRequestCleaner", "podcertificaterequestcleaner"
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
    ),
    ControllerEntry(
        "storage-version-migrator",
        "api.storage_migration:StorageMigrationController",
        "storage-version-migrator-controller",
    ),
    ControllerEntry("deployment", "workloads.deployment:DeploymentController", "deployment-controller"),
    ControllerEntry("replicaset", "workloads.replicaset:ReplicaSetController", "replicaset-controller"),
    ControllerEntry(
        "replicationcontroller", "workloads.replicationcontroller:ReplicationManager", "replication-controller"
    ),
    ControllerEntry("statefulset", "workloads.statefulset:StatefulSetController", "statefulset-controller"),
    ControllerEntry("daemonset", "workloads.daemonset:DaemonSetController", "daemon-set-controller"),
    ControllerEntry("job", "jobs.job:JobController", "job-controller"),
    ControllerEntry("cronjob", "jobs.cronjob:CronJobController", "cronjob-controller"),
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
        ("enforced",),
    ),
    ControllerEntry("service-cidr", "services.service_ranges:ServiceCidrController", "service-cidrs-controller"),
    ControllerEntry("ip-address", "services.ip_addresses:IpAddressController", "ip-address-controller"),
    ControllerEntry(
        "load-balancer",
        "services.load_balancer:LoadBalancerController",
        "service-controller",
        ("pool", "on_loopback", "first_port"),
    ),
    ControllerEntry("endpoints", "services.endpoints:EndpointsController", "endpoint-controller"),
    ControllerEntry(
        "garbage-collector", "api.garbage_collector:GarbageCollector", "generic-garbage-collector", ("send_aggregated",)
    ),
    ControllerEntry("node-ipam", "nodes.pod_ranges:NodeIpamController", "node-controller", ("second_pool",)),
    ControllerEntry("node-lifecycle", "nodes.lifecycle:NodeLifecycleController", "node-controller"),
    ControllerEntry("taint-eviction", "nodes.taint_eviction:TaintEvictionController", "node-controller"),
    ControllerEntry("pod-garbage-collector", "nodes.pod_gc:PodGarbageCollector", "pod-garbage-collector"),
    ControllerEntry("disruption", "workloads.disruption:DisruptionController", "disruption-controller"),
    ControllerEntry("stale-disruption", "nodes.stale_disruption:StaleDisruptionController", "disruption-controller"),
    ControllerEntry("resourcequota", "accounts.resource_quota:ResourceQuotaController", "resourcequota-controller"),
    ControllerEntry(
        "ttl-after-finished", "jobs.ttl_after_finished:TtlAfterFinishedController", "ttl-after-finished-controller"
    ),
    ControllerEntry(
        "horizontal-pod-autoscaler",
        "workloads.autoscaler:AutoscalerController",
        "horizontal-pod-autoscaler",
        ("measure", "read_metrics"),
    ),
    ControllerEntry("volume-binder", "volumes.binder:VolumeBinder", "persistent-volume-binder"),
    ControllerEntry(
        "volume-provisioner",
        "volumes.provisioner:VolumeProvisioner",
        "persistent-volume-binder",
        ("base_path", "ask_node", "started_at", "list_missing_nodes", "serves_local_path"),
    ),
    ControllerEntry("ephemeral-volume", "volumes.ephemeral:EphemeralVolumeController", "ephemeral-volume-controller"),
    ControllerEntry("volume-attachment", "volumes.attachment:AttachDetachController", "attachdetach-controller"),
    ControllerEntry("resource-claim", "devices.claims:ResourceClaimController", "resource-claim-controller"),
    ControllerEntry(
        "device-taint-eviction",
        "devices.taint_eviction:DeviceTaintEvictionController",
        "device-taint-eviction-controller",
    ),
    ControllerEntry("claim-protection", "volumes.protection:ClaimProtectionController", "pvc-protection-controller"),
    ControllerEntry("volume-protection", "volumes.protection:VolumeProtectionController", "pv-protection-controller"),
    ControllerEntry(
        "attributes-protection",
        "volumes.protection:AttributesClassProtectionController",
        "volumeattributesclass-protection-controller",
    ),
]
"""In start order: controllers that others depend on come first."""

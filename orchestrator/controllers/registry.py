"""The built-in controllers with their actors' names and ServiceAccounts. To add one: docs/controllers.md."""

from __future__ import annotations

from importlib import import_module
from typing import TYPE_CHECKING

import msgspec

from orchestrator.client.protocol import Identity

if TYPE_CHECKING:
    from orchestrator.controllers.framework.controller import Controller


class ControllerEntry(msgspec.Struct, frozen=True):
    name: str
    found_at: str
    """``module:Class`` within this package. Imported when the controller starts, after the API server."""
    account: str
    options: tuple[str, ...] = ()
    """Constructor arguments that ``orchestrator/cluster/components.py`` supplies."""

    @property
    def controller(self) -> type[Controller]:
        module, _, name = self.found_at.partition(":")
        controller_class: type[Controller] = getattr(import_module(f"orchestrator.controllers.{module}"), name)
        return controller_class

    @property
    def identity(self) -> Identity:
        groups = ("system:serviceaccounts", "system:serviceaccounts:kube-system", "system:authenticated")
        return Identity(f"system:serviceaccount:kube-system:{self.account}", groups)


CONTROLLERS: list[ControllerEntry] = [
    ControllerEntry("namespace", "accounts.namespace:Namespaces", "namespace-controller"),
    ControllerEntry("serviceaccount", "accounts.serviceaccount:ServiceAccounts", "service-account-controller"),
    ControllerEntry("root-ca", "accounts.root_ca:RootCertificates", "root-ca-cert-publisher", ("certificate",)),
    ControllerEntry(
        "token-secrets", "accounts.token_secrets:TokenSecrets", "serviceaccount-token-controller", ("certificate",)
    ),
    ControllerEntry(
        "customresourcedefinition",
        "api.crd:Definitions",
        "custom-resource-definition-controller",
    ),
    ControllerEntry(
        "certificate-signing",
        "accounts.certificate_signing:CertificateSigning",
        "certificate-controller",
        ("sign", "kubelet_of"),
    ),
    ControllerEntry(
        "trust-bundle",
        "accounts.trust_bundle:TrustBundles",
        "kube-apiserver-serving-clustertrustbundle-publisher",
        ("certificate",),
    ),
    ControllerEntry("token-cleaner", "accounts.expiry:BootstrapTokens", "token-cleaner"),
    ControllerEntry(
        "podcertificaterequest-cleaner", "accounts.expiry:PodCertificateRequests", "podcertificaterequestcleaner"
    ),
    ControllerEntry("apiservice-registration", "api.api_services:ApiServices", "apiservice-registration-controller"),
    ControllerEntry(
        "validatingadmissionpolicy-status",
        "api.policy_types:PolicyTypes",
        "validatingadmissionpolicy-status-controller",
    ),
    ControllerEntry(
        "storage-version-migrator",
        "api.storage_migration:StorageMigrations",
        "storage-version-migrator-controller",
    ),
    ControllerEntry("deployment", "workloads.deployment:Deployments", "deployment-controller"),
    ControllerEntry("replicaset", "workloads.replicaset:ReplicaSetController", "replicaset-controller"),
    ControllerEntry(
        "replicationcontroller", "workloads.replicationcontroller:ReplicationManager", "replication-controller"
    ),
    ControllerEntry("statefulset", "workloads.statefulset:StatefulSetController", "statefulset-controller"),
    ControllerEntry("daemonset", "workloads.daemonset:DaemonSets", "daemon-set-controller"),
    ControllerEntry("job", "jobs.job:Jobs", "job-controller"),
    ControllerEntry("cronjob", "jobs.cronjob:CronJobs", "cronjob-controller"),
    ControllerEntry(
        "clusterrole-aggregation", "accounts.role_aggregation:RoleAggregation", "clusterrole-aggregation-controller"
    ),
    ControllerEntry("endpointslice", "services.endpointslice:EndpointSlices", "endpointslice-controller"),
    ControllerEntry(
        "endpointslice-mirroring",
        "services.endpointslice_mirror:EndpointSliceMirror",
        "endpointslicemirroring-controller",
    ),
    ControllerEntry(
        "network-policy", "services.network_policy:NetworkPolicies", "network-policy-controller", ("enforced",)
    ),
    ControllerEntry("service-cidr", "services.service_ranges:ServiceRanges", "service-cidrs-controller"),
    ControllerEntry("ip-address", "services.ip_addresses:IpAddresses", "ip-address-controller"),
    ControllerEntry(
        "load-balancer",
        "services.load_balancer:LoadBalancers",
        "service-controller",
        ("pool", "on_loopback", "first_port"),
    ),
    ControllerEntry("endpoints", "services.endpoints:EndpointsWriter", "endpoint-controller"),
    ControllerEntry("garbage-collector", "api.garbage_collector:GarbageCollector", "generic-garbage-collector"),
    ControllerEntry("node-ipam", "nodes.pod_ranges:PodRanges", "node-controller", ("second_pool",)),
    ControllerEntry("node-lifecycle", "nodes.lifecycle:NodeLifecycle", "node-controller"),
    ControllerEntry("taint-eviction", "nodes.taint_eviction:TaintEviction", "node-controller"),
    ControllerEntry("pod-garbage-collector", "nodes.pod_gc:PodCollector", "pod-garbage-collector"),
    ControllerEntry("disruption", "workloads.disruption:DisruptionController", "disruption-controller"),
    ControllerEntry("resourcequota", "accounts.resource_quota:ResourceQuotas", "resourcequota-controller"),
    ControllerEntry("ttl-after-finished", "jobs.ttl_after_finished:FinishedJobs", "ttl-after-finished-controller"),
    ControllerEntry(
        "horizontal-pod-autoscaler",
        "workloads.autoscaler:Autoscalers",
        "horizontal-pod-autoscaler",
        ("measure", "read_metrics"),
    ),
    ControllerEntry("volume-binder", "volumes.binder:VolumeBinder", "persistent-volume-binder"),
    ControllerEntry(
        "volume-provisioner",
        "volumes.provisioner:VolumeProvisioner",
        "persistent-volume-binder",
        ("base_path", "remove_directory"),
    ),
    ControllerEntry("ephemeral-volume", "volumes.ephemeral:EphemeralVolumes", "ephemeral-volume-controller"),
    ControllerEntry("volume-attachment", "volumes.attachment:VolumeAttachments", "attachdetach-controller"),
    ControllerEntry("resource-claim", "devices.claims:ResourceClaims", "resource-claim-controller"),
    ControllerEntry(
        "device-taint-eviction", "devices.taint_eviction:DeviceTaintEviction", "device-taint-eviction-controller"
    ),
    ControllerEntry("claim-protection", "volumes.protection:ClaimProtection", "pvc-protection-controller"),
    ControllerEntry("volume-protection", "volumes.protection:VolumeProtection", "pv-protection-controller"),
    ControllerEntry(
        "attributes-protection",
        "volumes.protection:AttributesProtection",
        "volumeattributesclass-protection-controller",
    ),
]
"""In start order: controllers that others depend on come first."""

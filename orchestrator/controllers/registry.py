"""The built-in controllers with their actors' names and ServiceAccounts. To add one: docs/controllers.md."""

from __future__ import annotations

from importlib import import_module
from typing import TYPE_CHECKING

import msgspec

from orchestrator.client.protocol import Identity

if TYPE_CHECKING:
    from orchestrator.controllers.machinery.controller import Controller


class Registered(msgspec.Struct, frozen=True):
    name: str
    found_at: str
    """``module:Class`` within this package. Imported when the controller starts, after the API server."""
    account: str
    options: tuple[str, ...] = ()
    """Constructor arguments that ``orchestrator/composition/components.py`` supplies."""

    @property
    def controller(self) -> type[Controller]:
        module, _, name = self.found_at.partition(":")
        found: type[Controller] = getattr(import_module(f"orchestrator.controllers.{module}"), name)
        return found

    @property
    def identity(self) -> Identity:
        groups = ("system:serviceaccounts", "system:serviceaccounts:kube-system", "system:authenticated")
        return Identity(f"system:serviceaccount:kube-system:{self.account}", groups)


CONTROLLERS: list[Registered] = [
    Registered("namespace", "accounts.namespace:Namespaces", "namespace-controller"),
    Registered("serviceaccount", "accounts.serviceaccount:ServiceAccounts", "service-account-controller"),
    Registered("root-ca", "accounts.root_ca:RootCertificates", "root-ca-cert-publisher", ("certificate",)),
    Registered(
        "token-secrets", "accounts.token_secrets:TokenSecrets", "serviceaccount-token-controller", ("certificate",)
    ),
    Registered(
        "customresourcedefinition",
        "machinery.crd:Definitions",
        "custom-resource-definition-controller",
    ),
    Registered(
        "certificate-signing",
        "accounts.certificate_signing:CertificateSigning",
        "certificate-controller",
        ("sign", "kubelet_of"),
    ),
    Registered(
        "trust-bundle",
        "accounts.trust_bundle:TrustBundles",
        "kube-apiserver-serving-clustertrustbundle-publisher",
        ("certificate",),
    ),
    Registered("token-cleaner", "accounts.expiry:BootstrapTokens", "token-cleaner"),
    Registered(
        "podcertificaterequest-cleaner", "accounts.expiry:PodCertificateRequests", "podcertificaterequestcleaner"
    ),
    Registered("apiservice-registration", "machinery.api_services:ApiServices", "apiservice-registration-controller"),
    Registered(
        "validatingadmissionpolicy-status",
        "machinery.policy_types:PolicyTypes",
        "validatingadmissionpolicy-status-controller",
    ),
    Registered(
        "storage-version-migrator",
        "machinery.storage_migration:StorageMigrations",
        "storage-version-migrator-controller",
    ),
    Registered("deployment", "workloads.deployment:Deployments", "deployment-controller"),
    Registered("replicaset", "workloads.replicaset:ReplicaSets", "replicaset-controller"),
    Registered(
        "replicationcontroller", "workloads.replicationcontroller:ReplicationControllers", "replication-controller"
    ),
    Registered("statefulset", "workloads.statefulset:StatefulSets", "statefulset-controller"),
    Registered("daemonset", "workloads.daemonset:DaemonSets", "daemon-set-controller"),
    Registered("job", "jobs.job:Jobs", "job-controller"),
    Registered("cronjob", "jobs.cronjob:CronJobs", "cronjob-controller"),
    Registered(
        "clusterrole-aggregation", "accounts.role_aggregation:RoleAggregation", "clusterrole-aggregation-controller"
    ),
    Registered("endpointslice", "services.endpointslice:EndpointSlices", "endpointslice-controller"),
    Registered(
        "endpointslice-mirroring",
        "services.endpointslice_mirror:EndpointSliceMirror",
        "endpointslicemirroring-controller",
    ),
    Registered("network-policy", "services.network_policy:NetworkPolicies", "network-policy-controller", ("enforced",)),
    Registered("service-cidr", "services.service_ranges:ServiceRanges", "service-cidrs-controller"),
    Registered("ip-address", "services.ip_addresses:IpAddresses", "ip-address-controller"),
    Registered(
        "load-balancer",
        "services.load_balancer:LoadBalancers",
        "service-controller",
        ("pool", "on_loopback", "first_port"),
    ),
    Registered("endpoints", "services.endpoints:EndpointsWriter", "endpoint-controller"),
    Registered("garbage-collector", "machinery.garbage:GarbageCollector", "generic-garbage-collector"),
    Registered("node-ipam", "nodes.pod_ranges:PodRanges", "node-controller", ("second_pool",)),
    Registered("node-lifecycle", "nodes.lifecycle:NodeLifecycle", "node-controller"),
    Registered("taint-eviction", "nodes.taint_eviction:TaintEviction", "node-controller"),
    Registered("pod-garbage-collector", "nodes.pod_gc:PodCollector", "pod-garbage-collector"),
    Registered("disruption", "workloads.disruption:Disruption", "disruption-controller"),
    Registered("resourcequota", "accounts.resource_quota:ResourceQuotas", "resourcequota-controller"),
    Registered("ttl-after-finished", "jobs.ttl_after_finished:FinishedJobs", "ttl-after-finished-controller"),
    Registered(
        "horizontal-pod-autoscaler",
        "workloads.autoscaler:Autoscalers",
        "horizontal-pod-autoscaler",
        ("measure", "read_metrics"),
    ),
    Registered("volume-binder", "volumes.binder:VolumeBinder", "persistent-volume-binder"),
    Registered(
        "volume-provisioner",
        "volumes.provisioner:VolumeProvisioner",
        "persistent-volume-binder",
        ("base_path", "remove_directory"),
    ),
    Registered("ephemeral-volume", "volumes.ephemeral:EphemeralVolumes", "ephemeral-volume-controller"),
    Registered("volume-attachment", "volumes.attachment:VolumeAttachments", "attachdetach-controller"),
    Registered("resource-claim", "devices.claims:ResourceClaims", "resource-claim-controller"),
    Registered(
        "device-taint-eviction", "devices.taint_eviction:DeviceTaintEviction", "device-taint-eviction-controller"
    ),
    Registered("claim-protection", "volumes.protection:ClaimProtection", "pvc-protection-controller"),
    Registered("volume-protection", "volumes.protection:VolumeProtection", "pv-protection-controller"),
    Registered(
        "attributes-protection",
        "volumes.protection:AttributesProtection",
        "volumeattributesclass-protection-controller",
    ),
]
"""In start order: controllers that others depend on come first."""

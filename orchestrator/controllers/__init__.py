"""The controllers of kube-controller-manager: each drives one kind of object to the state that its spec describes.

``registry.CONTROLLERS`` lists them all; ``orchestrator.cluster`` starts each as a supervised actor with its own
ServiceAccount. They read informer caches and write through ``client``, and never import the API server, the store or
another component. How to add one: docs/development/add-a-controller.md.

In reading order:

| folder | contents |
|---|---|
| ``framework`` | the base class ``Controller`` and what several controllers share |
| ``workloads`` | Deployment, ReplicaSet, StatefulSet, DaemonSet, autoscaling, disruption budgets |
| ``jobs`` | Job, CronJob, removal of finished Jobs |
| ``services`` | EndpointSlice and Endpoints, load balancers, network policies, ServiceCIDRs |
| ``nodes`` | node health and taints, eviction, garbage collection of pods |
| ``volumes`` | binding, provisioning and protection of PersistentVolumes and their claims |
| ``accounts`` | Namespace, ServiceAccount, cluster CA certificate, ResourceQuota, ClusterRole aggregation |
| ``api`` | garbage collection, CustomResourceDefinitions, APIServices, storage migration |
| ``devices`` | ResourceClaims, eviction of pods whose devices are tainted |
| ``stages`` | KWOK's Stages, for simulated nodes only |
"""

from orchestrator.controllers.framework.actions import Apply, Delete, Emit, RequeueAfter, RequeueAt, SetStatus
from orchestrator.controllers.framework.controller import Controller
from orchestrator.controllers.framework.keys import WatchedKind, own_keys, owner_keys
from orchestrator.controllers.framework.outcome import DONE, Outcome, requeue_after, retry

__all__ = [
    "DONE",
    "Apply",
    "Controller",
    "Delete",
    "Emit",
    "Outcome",
    "RequeueAfter",
    "RequeueAt",
    "SetStatus",
    "WatchedKind",
    "own_keys",
    "owner_keys",
    "requeue_after",
    "retry",
]

"""How much of a ResourceQuota the objects of a namespace use. Pure."""

from __future__ import annotations

from collections.abc import Iterable, Mapping

from orchestrator.api.groups.devices.allocation import PER_CLASS
from orchestrator.api.quota_scopes import is_in_quota_scope
from orchestrator.api.quota_usage import (
    COMPUTE_RESOURCES,
    COUNTED_RESOURCES,
    HUGE_PAGES_PREFIX,
    STORAGE_CLASS_INFIX,
    Usage,
    compute_quota_usage,
)
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.quantity import Quantity
from orchestrator.apimachinery.timestamps import parse_time
from orchestrator.client.view import View
from orchestrator.controllers.framework.pods import is_pod_active

SCOPED_KINDS = {"pods": "Pod", "persistentvolumeclaims": "PersistentVolumeClaim"}
"""The kinds that quotas may have scopes for."""


def get_counted_resource(name: str) -> str:
    """The resource (``pods``, ``deployments.apps``) whose objects count towards a quota name; "" if unknown."""
    if name.startswith("count/"):
        return name.removeprefix("count/")
    if name in COUNTED_RESOURCES:
        return name
    if name in ("services.nodeports", "services.loadbalancers"):
        return "services"
    if name == "requests.storage" or STORAGE_CLASS_INFIX in name:
        return "persistentvolumeclaims"
    if name.endswith(PER_CLASS):
        return "resourceclaims.resource.k8s.io"
    if name in COMPUTE_RESOURCES or name.startswith(("requests.", "limits.", HUGE_PAGES_PREFIX)):
        return "pods"
    return ""


class UsageCounter:
    """Counts the usage of the quota with this ``spec``.

    The usage of a running pod whose spec has never changed is constant, so later counts reuse it.
    """

    def __init__(self, spec: Object) -> None:
        self.spec = spec
        self._names = [name for name in spec.get("hard") or () if get_counted_resource(name)]
        self._usage_by_pod: dict[str, Usage] = {}

    def count_usage(self, objects: Mapping[str, Iterable[View]], now: float) -> dict[str, str]:
        """The usage of each limit. ``objects`` are those of the quota's namespace, by resource."""
        totals = dict.fromkeys(self._names, Quantity(0))
        previous, self._usage_by_pod = self._usage_by_pod, {}
        for resource, views in objects.items():
            for view in views:
                is_constant = resource == "pods" and _has_constant_usage(view)
                usage = previous.get(view.uid) if is_constant else None
                if usage is None:
                    usage = self._measure_object(resource, view, now)
                if is_constant:
                    self._usage_by_pod[view.uid] = usage
                for name, amount in usage.items():
                    totals[name] += amount
        return {name: str(total) for name, total in totals.items()}

    def _measure_object(self, resource: str, view: View, now: float) -> Usage:
        if not is_in_quota_scope(self.spec, SCOPED_KINDS.get(resource, ""), view.spec, view.status):
            return {}
        usage = _compute_object_usage(resource, view, now)
        return {name: usage[name] for name in self._names if name in usage}


def _has_constant_usage(pod: View) -> bool:
    return pod.generation == 1 and is_pod_active(pod)


def _compute_object_usage(resource: str, view: View, now: float) -> Usage:
    if resource == "pods" and _is_deletion_overdue(view, now):
        return {"count/pods": Quantity.from_units(1)}
    metadata = {"annotations": view.annotations, "generation": view.generation}
    obj = {"metadata": metadata, "spec": view.spec, "status": view.status}
    return compute_quota_usage(resource, obj)


def _is_deletion_overdue(pod: View, now: float) -> bool:
    """A pod that is stuck terminating, as on a lost node, must not keep its replacement from being created."""
    deleted_at, grace_seconds = pod.meta.deletionTimestamp, pod.meta.deletionGracePeriodSeconds
    return deleted_at is not None and grace_seconds is not None and now > parse_time(deleted_at) + grace_seconds

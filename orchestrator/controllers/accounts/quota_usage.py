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


def compute_usage(spec: Object, objects: Mapping[str, Iterable[View]], now: float) -> dict[str, str]:
    """The usage of each limit of the quota with this ``spec``. ``objects`` are those of its namespace, by resource."""
    totals = {name: Quantity(0) for name in spec.get("hard") or () if get_counted_resource(name)}
    for resource, views in objects.items():
        for view in views:
            if is_in_quota_scope(spec, SCOPED_KINDS.get(resource, ""), view.spec, view.status):
                for name, amount in _compute_object_usage(resource, view, now).items():
                    if name in totals:
                        totals[name] += amount
    return {name: str(total) for name, total in totals.items()}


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

"""How much of a ResourceQuota the objects of a namespace use. Pure."""

import math
from collections import Counter
from collections.abc import Iterable
from itertools import islice

from orchestrator.api.device_quota import compute_extended_usage, get_requesting_pod, index_extended_resources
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
from orchestrator.client.cache import Cache
from orchestrator.client.view import View

SCOPED_KINDS = {"pods": "Pod", "persistentvolumeclaims": "PersistentVolumeClaim"}
"""The kinds that quotas may have scopes for."""
_ZERO = Quantity(0)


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
    """Keeps the usage of the quota with this ``spec``. After the first count, only changed objects are measured."""

    def __init__(self, spec: Object) -> None:
        self.spec = spec
        self._names_by_resource: dict[str, list[str]] = {}
        self._amounts: dict[str, dict[str, Quantity]] = {}
        """For each limit, the amounts other than zero, by the key of the object."""
        for name in spec.get("hard") or ():
            if resource := get_counted_resource(name):
                self._names_by_resource.setdefault(resource, []).append(name)
                self._amounts[name] = {}
        self._total_nanos = dict.fromkeys(self._amounts, 0)
        self._claimed_nanos: Counter[str] = Counter()
        """What ResourceClaims add to the totals of extended resources."""
        self._stale_keys: dict[str, dict[str, None]] = {}
        """For each resource that was counted from a cache, the objects that the next count measures."""
        self.valid_until = math.inf
        """When the next terminating pod stops counting, in Unix seconds."""

    def mark_changed(self, resource: str, key: str) -> None:
        if resource in self._stale_keys:
            self._stale_keys[resource][key] = None

    def count_cached_objects(self, cache: Cache, namespace: str, now: float) -> None:
        """Count one resource. The caller must report all later changes in the namespace with ``mark_changed``."""
        resource = cache.kind.label
        if resource in self._stale_keys:
            views = {key: cache.get_key(key) for key in self._stale_keys[resource]}
        else:
            views = {view.key: view for view in cache.list(namespace)}
        for key, view in views.items():
            self._record_usage(resource, key, {} if view is None else self._measure_object(resource, view, now))
        # The usage of a terminating pod ends with its grace period, without a change of the pod.
        self._stale_keys[resource] = {
            key: None for key, view in views.items() if resource == "pods" and view is not None and view.deleting
        }
        if resource == "pods":
            ends = map(_compute_overdue_time, filter(None, map(views.get, self._stale_keys[resource])))
            self.valid_until = min((end for end in ends if end >= now), default=math.inf)

    def count_listed_objects(self, resource: str, views: Iterable[View], now: float) -> None:
        """Count one resource from all its objects in the namespace."""
        for name in self._names_by_resource[resource]:
            self._amounts[name], self._total_nanos[name] = {}, 0
        for view in views:
            self._record_usage(resource, view.key, self._measure_object(resource, view, now))

    def count_claimed_devices(self, views: Iterable[View], classes: Cache, pods: Cache) -> None:
        """Count all ResourceClaims of the namespace as the extended resources of their classes."""
        self._claimed_nanos.clear()
        resources = index_extended_resources(view.object for view in classes.list())
        if not resources or not is_in_quota_scope(self.spec, "", {}, {}):
            return
        oldest_first = sorted(views, key=lambda view: (view.meta.creationTimestamp or "", view.name))
        claims = [{"metadata": view.metadata, "spec": view.spec} for view in oldest_first]
        for position, claim in enumerate(claims):
            owner = get_requesting_pod(claim)
            pod = pods.get_key(f"{claim['metadata']['namespace']}/{owner['name']}") if owner else None
            usage = compute_extended_usage(claim, resources, pod.object if pod else None, islice(claims, position))
            self._claimed_nanos.update({name: amount.nanos for name, amount in usage.items()})

    def format_usage(self) -> dict[str, str]:
        """The usage of each limit. Like any sum of quantities, a total has the format of its first amount."""
        return {
            name: str(
                Quantity(self._total_nanos[name] + self._claimed_nanos[name], next(iter(amounts.values()), _ZERO).form)
            )
            for name, amounts in self._amounts.items()
        }

    def _record_usage(self, resource: str, key: str, usage: Usage) -> None:
        for name in self._names_by_resource[resource]:
            amounts, amount = self._amounts[name], usage.get(name, _ZERO)
            self._total_nanos[name] += amount.nanos - amounts.get(key, _ZERO).nanos
            if amount.nanos:
                amounts[key] = amount
            else:
                amounts.pop(key, None)

    def _measure_object(self, resource: str, view: View, now: float) -> Usage:
        if not is_in_quota_scope(self.spec, SCOPED_KINDS.get(resource, ""), view.spec, view.status):
            return {}
        return _compute_object_usage(resource, view, now)


def _compute_object_usage(resource: str, view: View, now: float) -> Usage:
    if resource == "pods" and now > _compute_overdue_time(view):
        return {"count/pods": Quantity.from_units(1)}
    metadata = {"annotations": view.annotations, "generation": view.generation}
    obj = {"metadata": metadata, "spec": view.spec, "status": view.status}
    return compute_quota_usage(resource, obj)


def _compute_overdue_time(pod: View) -> float:
    """A pod that is stuck terminating, as on a lost node, must not keep its replacement from being created."""
    deleted_at, grace_seconds = pod.meta.deletionTimestamp, pod.meta.deletionGracePeriodSeconds
    return math.inf if deleted_at is None or grace_seconds is None else parse_time(deleted_at) + grace_seconds

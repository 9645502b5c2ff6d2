"""How much of a ResourceQuota the objects of a namespace use. Pure."""

from __future__ import annotations

from collections.abc import Iterable, Mapping

from orchestrator.api.groups.devices.allocation import PER_CLASS, compute_device_quota_usage
from orchestrator.api.quota_scopes import is_in_quota_scope
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.quantity import Quantity
from orchestrator.client.view import View
from orchestrator.controllers.framework.pods import get_pod_info

OBJECT_COUNT_RESOURCES = {
    "pods": "pods",
    "services": "services",
    "replicationcontrollers": "replicationcontrollers",
    "secrets": "secrets",
    "configmaps": "configmaps",
    "persistentvolumeclaims": "persistentvolumeclaims",
    "resourcequotas": "resourcequotas",
}
"""Names in a quota that count objects of a core kind, with the resource that they count."""
SCOPED_KINDS = {"pods": "Pod", "persistentvolumeclaims": "PersistentVolumeClaim"}
"""The kinds that quotas may have scopes for."""
SERVICE_TYPES = {"services.nodeports": ("NodePort", "LoadBalancer"), "services.loadbalancers": ("LoadBalancer",)}
COMPUTE_RESOURCES = ("cpu", "memory", "ephemeral-storage")
_ZERO = Quantity(0)
Amounts = dict[str, Quantity]


def get_counted_resource(name: str) -> str:
    """The resource (``pods``, ``deployments.apps``) whose objects count towards a quota name; "" if unknown."""
    if name.startswith("count/"):
        return name.removeprefix("count/")
    if name in OBJECT_COUNT_RESOURCES:
        return OBJECT_COUNT_RESOURCES[name]
    if name in SERVICE_TYPES:
        return "services"
    if name == "requests.storage" or ".storageclass.storage.k8s.io/" in name:
        return "persistentvolumeclaims"
    if name.endswith(PER_CLASS):
        return "resourceclaims.resource.k8s.io"
    if name in COMPUTE_RESOURCES or name.startswith(("requests.", "limits.")):
        return "pods"
    return ""


def compute_usage(hard: Iterable[str], objects: Mapping[str, Iterable[View]], spec: Object) -> dict[str, str]:
    """The usage for each name in ``hard``. ``objects``: those of the namespace, by resource; ``spec``: the quota's."""
    totals: Amounts = {name: _ZERO for name in hard if get_counted_resource(name)}
    for name in totals:
        for view in objects.get(get_counted_resource(name), ()):
            totals[name] += compute_object_usage(name, view, spec)
    return {name: str(total) for name, total in totals.items()}


def compute_object_usage(name: str, view: View, spec: Object) -> Quantity:
    """What one object adds to the usage of one quota name."""
    resource = get_counted_resource(name)
    if not is_in_quota_scope(spec, SCOPED_KINDS.get(resource, ""), view.spec, view.status):
        return _ZERO
    if name == f"count/{resource}":
        return Quantity.from_units(1)
    if resource == "pods":
        return _ZERO if _is_finished_pod(view) else _compute_pod_usage(name, view)
    if name.endswith(PER_CLASS):
        return Quantity.from_units(compute_device_quota_usage(view.spec)[name])
    if name in SERVICE_TYPES:
        return Quantity.from_units(1) if view.spec.get("type") in SERVICE_TYPES[name] else _ZERO
    if resource == "persistentvolumeclaims" and name != "persistentvolumeclaims":
        return _compute_claim_usage(name, view)
    return Quantity.from_units(1)


def _is_finished_pod(view: View) -> bool:
    return get_pod_info(view).finished


def _compute_pod_usage(name: str, view: View) -> Quantity:
    if name == "pods":
        return Quantity.from_units(1)
    part, _, resource = name.partition(".")
    if part not in ("requests", "limits"):
        part, resource = "requests", name
    return sum_pod_resource(view.spec, part, resource)


def sum_pod_resource(spec: Object, part: str, resource: str) -> Quantity:
    """The sum over containers or the largest init container, whichever is greater, with sidecars and overhead."""
    containers = sum(
        (_read_container_quantity(container, part, resource) for container in spec.get("containers") or ()), _ZERO
    )
    sidecars, largest = _ZERO, _ZERO
    for container in spec.get("initContainers") or ():
        container_amount = _read_container_quantity(container, part, resource)
        if container.get("restartPolicy") == "Always":
            sidecars += container_amount
            container_amount = _ZERO
        largest = max(largest, container_amount + sidecars)
    total = max(containers + sidecars, largest)
    overhead = (spec.get("overhead") or {}).get(resource)
    return total + Quantity.parse(overhead) if overhead is not None and total else total


def _read_container_quantity(container: Object, part: str, resource: str) -> Quantity:
    value = ((container.get("resources") or {}).get(part) or {}).get(resource)
    return Quantity.parse(value) if value is not None else _ZERO


def _compute_claim_usage(name: str, view: View) -> Quantity:
    class_name = view.spec.get("storageClassName") or ""
    quota_class, _, class_resource = name.partition(".storageclass.storage.k8s.io/")
    if class_resource and quota_class != class_name:
        return _ZERO
    if name.endswith("persistentvolumeclaims"):
        return Quantity.from_units(1)
    requests = (view.spec.get("resources") or {}).get("requests") or {}
    return Quantity.parse(requests["storage"]) if "storage" in requests else _ZERO

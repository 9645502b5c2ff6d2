"""How much of a ResourceQuota the objects of a namespace use. Pure."""

from __future__ import annotations

from collections.abc import Iterable, Mapping

from orchestrator.api.devices.allocation import PER_CLASS, quota_usage
from orchestrator.api.quota_scopes import in_scope
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.quantity import Quantity
from orchestrator.client.view import View
from orchestrator.controllers.machinery.pods import pod

COUNTED = {
    "pods": "pods",
    "services": "services",
    "replicationcontrollers": "replicationcontrollers",
    "secrets": "secrets",
    "configmaps": "configmaps",
    "persistentvolumeclaims": "persistentvolumeclaims",
    "resourcequotas": "resourcequotas",
}
"""Names in a quota that count objects of a core kind, with the resource that they count."""
KINDS = {"pods": "Pod", "persistentvolumeclaims": "PersistentVolumeClaim"}
"""The kinds that quotas may have scopes for."""
SERVICE_TYPES = {"services.nodeports": ("NodePort", "LoadBalancer"), "services.loadbalancers": ("LoadBalancer",)}
COMPUTE = ("cpu", "memory", "ephemeral-storage")
_ZERO = Quantity(0)
Amounts = dict[str, Quantity]


def resource_of(name: str) -> str:
    """The resource (``pods``, ``deployments.apps``) whose objects count towards a quota name; "" if unknown."""
    if name.startswith("count/"):
        return name.removeprefix("count/")
    if name in COUNTED:
        return COUNTED[name]
    if name in SERVICE_TYPES:
        return "services"
    if name == "requests.storage" or ".storageclass.storage.k8s.io/" in name:
        return "persistentvolumeclaims"
    if name.endswith(PER_CLASS):
        return "resourceclaims.resource.k8s.io"
    if name in COMPUTE or name.startswith(("requests.", "limits.")):
        return "pods"
    return ""


def used(hard: Iterable[str], objects: Mapping[str, Iterable[View]], spec: Object) -> dict[str, str]:
    """The usage for each name in ``hard``. ``objects``: those of the namespace, by resource; ``spec``: the quota's."""
    totals: Amounts = {name: _ZERO for name in hard if resource_of(name)}
    for name in totals:
        for view in objects.get(resource_of(name), ()):
            totals[name] += amount(name, view, spec)
    return {name: str(total) for name, total in totals.items()}


def amount(name: str, view: View, spec: Object) -> Quantity:
    """What one object adds to the usage of one quota name."""
    resource = resource_of(name)
    if not in_scope(spec, KINDS.get(resource, ""), view.spec, view.status):
        return _ZERO
    if name == f"count/{resource}":
        return Quantity.of(1)
    if resource == "pods":
        return _ZERO if _gone(view) else _pod_amount(name, view)
    if name.endswith(PER_CLASS):
        return Quantity.of(quota_usage(view.spec)[name])
    if name in SERVICE_TYPES:
        return Quantity.of(1) if view.spec.get("type") in SERVICE_TYPES[name] else _ZERO
    if resource == "persistentvolumeclaims" and name != "persistentvolumeclaims":
        return _claim_amount(name, view)
    return Quantity.of(1)


def _gone(view: View) -> bool:
    return pod(view).finished


def _pod_amount(name: str, view: View) -> Quantity:
    if name == "pods":
        return Quantity.of(1)
    part, _, resource = name.partition(".")
    if part not in ("requests", "limits"):
        part, resource = "requests", name
    return pod_total(view.spec, part, resource)


def pod_total(spec: Object, part: str, resource: str) -> Quantity:
    """The sum over containers or the largest init container, whichever is greater, with sidecars and overhead."""
    containers = sum((_of(held, part, resource) for held in spec.get("containers") or ()), _ZERO)
    sidecars, largest = _ZERO, _ZERO
    for held in spec.get("initContainers") or ():
        own = _of(held, part, resource)
        if held.get("restartPolicy") == "Always":
            sidecars += own
            own = _ZERO
        largest = max(largest, own + sidecars)
    total = max(containers + sidecars, largest)
    overhead = (spec.get("overhead") or {}).get(resource)
    return total + Quantity.parse(overhead) if overhead is not None and total else total


def _of(container: Object, part: str, resource: str) -> Quantity:
    value = ((container.get("resources") or {}).get(part) or {}).get(resource)
    return Quantity.parse(value) if value is not None else _ZERO


def _claim_amount(name: str, view: View) -> Quantity:
    class_name = view.spec.get("storageClassName") or ""
    wanted, _, what = name.partition(".storageclass.storage.k8s.io/")
    if what and wanted != class_name:
        return _ZERO
    if name.endswith("persistentvolumeclaims"):
        return Quantity.of(1)
    requests = (view.spec.get("resources") or {}).get("requests") or {}
    return Quantity.parse(requests["storage"]) if "storage" in requests else _ZERO

"""The quota usage of an object. Pure."""

from __future__ import annotations

from orchestrator.api.devices.allocation import quota_usage
from orchestrator.api.quota_scopes import in_scope
from orchestrator.api.schema import Resource
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.quantity import Quantity
from orchestrator.apiserver.admission.limit_ranger import pod_resources

Usage = dict[str, Quantity]

COUNTED = frozenset(
    (
        "pods",
        "services",
        "secrets",
        "configmaps",
        "persistentvolumeclaims",
        "replicationcontrollers",
        "resourcequotas",
    )
)
"""Core resources that have a quota name of their own besides ``count/<plural>``."""


def usage_of(resource: Resource, obj: Object) -> Usage:
    """The usage of ``obj`` by quota name. A finished pod counts only as an object."""
    count = f"count/{resource.plural}.{resource.group}" if resource.group else f"count/{resource.plural}"
    usage = {count: Quantity.of(1)}
    if resource.group:
        if resource.group == "resource.k8s.io" and resource.kind == "ResourceClaim":
            usage |= {name: Quantity.of(devices) for name, devices in quota_usage(obj["spec"]).items()}
        return usage
    if resource.plural in COUNTED:
        usage[resource.plural] = Quantity.of(1)
    match resource.kind:
        case "Pod":
            if is_over(obj):
                usage.pop("pods")
            else:
                usage |= _compute(obj["spec"])
        case "Service":
            usage |= _service(obj["spec"])
        case "PersistentVolumeClaim":
            usage |= _claim(obj["spec"])
    return usage


def is_over(pod: Object) -> bool:
    return (pod.get("status") or {}).get("phase") in ("Succeeded", "Failed")


def _compute(spec: Object) -> Usage:
    found: Usage = {}
    resources = pod_resources(spec)
    for part, values in resources.items():
        for name, value in values.items():
            found[f"{part}.{name}"] = Quantity.parse(value)
            if part == "requests" and name in ("cpu", "memory", "ephemeral-storage"):
                found[name] = Quantity.parse(value)
    return found


def _service(spec: Object) -> Usage:
    found: Usage = {}
    kind, ports = spec.get("type"), spec.get("ports") or ()
    if kind == "LoadBalancer":
        found["services.loadbalancers"] = Quantity.of(1)
    if kind in ("NodePort", "LoadBalancer"):
        found["services.nodeports"] = Quantity.of(
            sum(1 for port in ports if port.get("nodePort") or kind == "NodePort")
        )
    return found


def _claim(spec: Object) -> Usage:
    asked = Quantity.parse(((spec.get("resources") or {}).get("requests") or {}).get("storage", "0"))
    found = {"requests.storage": asked}
    if name := spec.get("storageClassName"):
        prefix = f"{name}.storageclass.storage.k8s.io"
        found |= {f"{prefix}/requests.storage": asked, f"{prefix}/persistentvolumeclaims": Quantity.of(1)}
    return found


def matches_scopes(quota: Object, obj: Object) -> bool:
    """Whether ``obj`` is within the quota's scopes."""
    return in_scope(quota.get("spec") or {}, obj.get("kind") or "", obj.get("spec") or {}, obj.get("status") or {})

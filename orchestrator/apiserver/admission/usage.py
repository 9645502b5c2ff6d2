"""The quota usage of an object. Pure."""

from __future__ import annotations

from orchestrator.api.groups.devices.allocation import compute_device_quota_usage
from orchestrator.api.quota_scopes import is_in_quota_scope
from orchestrator.api.schema import Resource
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.quantity import Quantity
from orchestrator.apiserver.admission.limit_ranger import sum_pod_resources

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


def compute_quota_usage(resource: Resource, obj: Object) -> Usage:
    """The usage of ``obj`` by quota name. A finished pod counts only as an object."""
    count = f"count/{resource.plural}.{resource.group}" if resource.group else f"count/{resource.plural}"
    usage = {count: Quantity.from_units(1)}
    if resource.group:
        if resource.group == "resource.k8s.io" and resource.kind == "ResourceClaim":
            usage |= {
                name: Quantity.from_units(devices) for name, devices in compute_device_quota_usage(obj["spec"]).items()
            }
        return usage
    if resource.plural in COUNTED:
        usage[resource.plural] = Quantity.from_units(1)
    match resource.kind:
        case "Pod":
            if is_pod_finished(obj):
                usage.pop("pods")
            else:
                usage |= _measure_pod_usage(obj["spec"])
        case "Service":
            usage |= _measure_service_usage(obj["spec"])
        case "PersistentVolumeClaim":
            usage |= _measure_claim_usage(obj["spec"])
    return usage


def is_pod_finished(pod: Object) -> bool:
    return (pod.get("status") or {}).get("phase") in ("Succeeded", "Failed")


def _measure_pod_usage(spec: Object) -> Usage:
    usage: Usage = {}
    resources = sum_pod_resources(spec)
    for part, values in resources.items():
        for name, value in values.items():
            usage[f"{part}.{name}"] = Quantity.parse(value)
            if part == "requests" and name in ("cpu", "memory", "ephemeral-storage"):
                usage[name] = Quantity.parse(value)
    return usage


def _measure_service_usage(spec: Object) -> Usage:
    usage: Usage = {}
    kind, ports = spec.get("type"), spec.get("ports") or ()
    if kind == "LoadBalancer":
        usage["services.loadbalancers"] = Quantity.from_units(1)
    if kind in ("NodePort", "LoadBalancer"):
        usage["services.nodeports"] = Quantity.from_units(
            sum(1 for port in ports if port.get("nodePort") or kind == "NodePort")
        )
    return usage


def _measure_claim_usage(spec: Object) -> Usage:
    requested = Quantity.parse(((spec.get("resources") or {}).get("requests") or {}).get("storage", "0"))
    usage = {"requests.storage": requested}
    if name := spec.get("storageClassName"):
        prefix = f"{name}.storageclass.storage.k8s.io"
        usage |= {f"{prefix}/requests.storage": requested, f"{prefix}/persistentvolumeclaims": Quantity.from_units(1)}
    return usage


def matches_scopes(quota: Object, obj: Object) -> bool:
    """Whether ``obj`` is within the quota's scopes."""
    return is_in_quota_scope(
        quota.get("spec") or {}, obj.get("kind") or "", obj.get("spec") or {}, obj.get("status") or {}
    )

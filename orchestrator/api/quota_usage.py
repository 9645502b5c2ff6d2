"""What an object is charged in a ResourceQuota. Pure.

Admission and the quota controller both use this module: a recount that disagreed with admission would undo its charges.
"""

from orchestrator.api.groups.devices.allocation import compute_device_quota_usage
from orchestrator.api.pod_totals import include_actual_resources, sum_pod_resources
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.quantity import NANO, Quantity

Usage = dict[str, Quantity]

COUNTED_RESOURCES = frozenset(
    ("pods", "services", "secrets", "configmaps", "persistentvolumeclaims", "replicationcontrollers", "resourcequotas")
)
"""Core resources that have a quota name of their own besides ``count/<plural>``."""
COMPUTE_RESOURCES = ("cpu", "memory", "ephemeral-storage")
HUGE_PAGES_PREFIX = "hugepages-"
STORAGE_CLASS_INFIX = ".storageclass.storage.k8s.io/"
_CLASS_ANNOTATION = "volume.beta.kubernetes.io/storage-class"
_MANDATORY_NAMES = frozenset(("cpu", "memory", "requests.cpu", "requests.memory", "limits.cpu", "limits.memory"))
_ONE = Quantity.from_units(1)


def compute_quota_usage(resource: str, obj: Object) -> Usage:
    """The usage of ``obj`` by quota name. ``resource`` is a name such as ``pods`` or ``deployments.apps``."""
    usage = {f"count/{resource}": _ONE}
    spec, status = obj.get("spec") or {}, obj.get("status") or {}
    if resource == "pods" and status.get("phase") in ("Succeeded", "Failed"):
        return usage
    if resource in COUNTED_RESOURCES:
        usage[resource] = _ONE
    match resource:
        case "pods":
            usage |= _measure_pod_usage(include_actual_resources(spec, status, obj["metadata"].get("generation", 0)))
        case "services":
            usage |= _measure_service_usage(spec)
        case "persistentvolumeclaims":
            usage |= _measure_claim_usage(obj["metadata"].get("annotations") or {}, spec, status)
        case "resourceclaims.resource.k8s.io":
            usage |= {name: Quantity.from_units(devices) for name, devices in compute_device_quota_usage(spec).items()}
    return usage


def find_unspecified_resources(hard: Object, spec: Object) -> dict[str, list[str]]:
    """For each limit on cpu or memory in ``hard``, the containers of a pod that do not specify that resource.

    A pod with pod-level resources need not specify resources for its containers.
    """
    if any((spec.get("resources") or {}).get(part) for part in ("requests", "limits")):
        return {}
    unspecified: dict[str, list[str]] = {}
    for name in sorted(_MANDATORY_NAMES.intersection(hard)):
        part, _, resource = name.rpartition(".")
        for container in (*(spec.get("containers") or ()), *(spec.get("initContainers") or ())):
            if resource not in ((container.get("resources") or {}).get(part or "requests") or ()):
                unspecified.setdefault(name, []).append(container["name"])
    return unspecified


def _measure_pod_usage(spec: Object) -> Usage:
    usage: Usage = {}
    for part, amounts in sum_pod_resources(spec).items():
        for name, amount in amounts.items():
            if part == "requests" or name in COMPUTE_RESOURCES:
                usage[f"{part}.{name}"] = Quantity.parse(amount)
            if part == "requests" and (name in COMPUTE_RESOURCES or name.startswith(HUGE_PAGES_PREFIX)):
                usage[name] = Quantity.parse(amount)
    return usage


def _measure_service_usage(spec: Object) -> Usage:
    service_type, ports = spec.get("type"), spec.get("ports") or ()
    if service_type == "NodePort":
        return {"services.nodeports": Quantity.from_units(len(ports))}
    if service_type != "LoadBalancer":
        return {}
    if spec.get("allocateLoadBalancerNodePorts") is False:
        ports = [port for port in ports if port.get("nodePort")]
    return {"services.loadbalancers": _ONE, "services.nodeports": Quantity.from_units(len(ports))}


def _measure_claim_usage(annotations: Object, spec: Object, status: Object) -> Usage:
    """A claim whose request was lowered after an expansion is still charged for the allocated size."""
    requests, allocated = (spec.get("resources") or {}).get("requests") or {}, status.get("allocatedResources") or {}
    storage = max(Quantity.parse(amounts.get("storage", "0")) for amounts in (requests, allocated))
    if storage.nanos % NANO:
        storage = Quantity.from_units(storage.value())  # A size such as 0.1Gi is not a whole number of bytes.
    usage = {"requests.storage": storage}
    if class_name := annotations.get(_CLASS_ANNOTATION, spec.get("storageClassName")):
        prefix = class_name + STORAGE_CLASS_INFIX
        usage |= {f"{prefix}requests.storage": storage, f"{prefix}persistentvolumeclaims": _ONE}
    return usage

"""Helpers for claims and their allocations that the scheduler, the controllers and quota share."""

from collections import Counter
from collections.abc import Sequence

from orchestrator.apimachinery.encoded import Object

FINALIZER = "resource.kubernetes.io/delete-protection"
"""The finalizer on claims that the scheduler allocated. Only such claims are deallocated when their last pod ends."""
POD_CLAIM = "resource.kubernetes.io/pod-claim-name"
"""Annotation of a claim made from a template: its name in the pod's ``spec.resourceClaims``."""
EXTENDED_CLAIM = "resource.kubernetes.io/extended-resource-claim"
"""Annotation of a claim that the scheduler made for the extended resources of a pod."""
PER_CLASS = ".deviceclass.resource.k8s.io/devices"
"""The suffix that turns the name of a DeviceClass into a resource name of a ResourceQuota."""
IMPLICIT_RESOURCE = "deviceclass.resource.kubernetes.io/"
"""Every DeviceClass provides an extended resource whose name is this prefix plus the name of the class."""
MAX_DEVICES = 32
"""The maximum number of devices in one allocation."""
MAX_CONSUMERS = 256
"""Entries in ``status.reservedFor``."""

DeviceId = tuple[str, str, str]
"""(driver, pool, device)"""


def allocation_results(allocation: Object | None) -> Sequence[Object]:
    """The devices of an allocation."""
    return ((allocation or {}).get("devices") or {}).get("results") or ()


def device_id(result: Object) -> DeviceId:
    return result.get("driver") or "", result.get("pool") or "", result.get("device") or ""


def build_consumer_reference(name: str, uid: str) -> Object:
    """The entry of a pod in ``status.reservedFor``."""
    return {"resource": "pods", "name": name, "uid": uid}


def build_pod_owner_reference(name: str, uid: str) -> Object:
    """The owner reference of a claim that was made for a pod."""
    return {"apiVersion": "v1", "kind": "Pod", "name": name, "uid": uid, "controller": True}


def tolerates(toleration: Object, taint: Object) -> bool:
    if any(toleration.get(field) and toleration[field] != taint.get(field) for field in ("effect", "key")):
        return False
    return toleration.get("operator") == "Exists" or (toleration.get("value") or "") == (taint.get("value") or "")


def taint_rule_selects(rule: Object, device: DeviceId) -> bool:
    """Whether the spec of a DeviceTaintRule applies to the device. A rule without a selector applies to none."""
    selector = rule.get("deviceSelector")
    if selector is None:
        return False
    fields = zip(("driver", "pool", "device"), device, strict=True)
    return all(selector.get(field) in (None, value) for field, value in fields)


def get_rule_pool(rule: Object) -> str:
    """The name of the pool to which the spec of a DeviceTaintRule is restricted; "" if there is none."""
    return (rule.get("deviceSelector") or {}).get("pool") or ""


def compute_device_quota_usage(spec: Object) -> Counter[str]:
    """The most devices that a claim can get of each DeviceClass, by the resource name in a ResourceQuota."""
    usage: Counter[str] = Counter()
    for request in (spec.get("devices") or {}).get("requests") or ():
        request_usage: Counter[str] = Counter()
        for option in request.get("firstAvailable") or [request.get("exactly") or {}]:
            count = MAX_DEVICES if option.get("allocationMode") == "All" else option.get("count") or 0
            request_usage |= Counter({f"{option.get('deviceClassName')}{PER_CLASS}": count})
        usage += request_usage
    return usage

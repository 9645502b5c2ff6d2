"""What a ResourceClaim is charged in the quotas for extended resources (KEP-5004). Pure.

A pod can get a device through a claim, or through either extended resource of the device's class. The device counts
against all three limits, so that no way of asking avoids a quota.
"""

from collections.abc import Iterable, Mapping

from orchestrator.api.groups.devices.allocation import (
    EXTENDED_CLAIM,
    IMPLICIT_RESOURCE,
    PER_CLASS,
    compute_device_quota_usage,
)
from orchestrator.api.quota_usage import Usage, compute_quota_usage
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.meta import controller_of
from orchestrator.apimachinery.quantity import Quantity


def limits_extended_resources(hard: Iterable[str]) -> bool:
    return any(name.startswith("requests.") and "/" in name for name in hard)


def index_extended_resources(classes: Iterable[Object]) -> dict[str, str]:
    """The extended resources by the names of their DeviceClasses."""
    return {
        device_class["metadata"]["name"]: resource
        for device_class in classes
        if (resource := (device_class.get("spec") or {}).get("extendedResourceName"))
    }


def get_requesting_pod(claim: Object) -> Object | None:
    """The owner reference of a claim that says that it stands for the extended resources of a pod."""
    is_extended = (claim["metadata"].get("annotations") or {}).get(EXTENDED_CLAIM) == "true"
    return controller_of(claim["metadata"]) if is_extended else None


def compute_extended_usage(
    claim: Object, resources: Mapping[str, str], pod: Object | None, earlier_claims: Iterable[Object]
) -> Usage:
    """The devices of a claim, less those for which its requesting pod is charged already."""
    charged = compute_quota_usage("pods", pod) if pod and _is_claim_of_pod(claim, pod, earlier_claims) else {}
    usage: Usage = {}
    zero = Quantity(0)
    for name, devices in compute_device_quota_usage(claim.get("spec") or {}).items():
        if (class_name := name.removesuffix(PER_CLASS)) in resources:
            for limit in (f"requests.{resources[class_name]}", f"requests.{IMPLICIT_RESOURCE}{class_name}"):
                usage[limit] = usage.get(limit, zero) + Quantity.from_units(devices)
    return {name: rest for name, amount in usage.items() if (rest := amount - charged.get(name, zero)) > zero}


def _is_claim_of_pod(claim: Object, pod: Object, earlier_claims: Iterable[Object]) -> bool:
    """Anybody can name a pod as the owner, so only the first such claim counts.

    Kubernetes prefers the claim in the pod's status, but after a failed binding, that status names a deleted claim.
    """

    def names_pod(candidate: Object) -> bool:
        return bool((get_requesting_pod(candidate) or {}).get("uid") == pod["metadata"]["uid"])

    return names_pod(claim) and not any(map(names_pod, earlier_claims))

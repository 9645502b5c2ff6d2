"""Why a ResourceClaim, or a pod with one, gets no device."""

from collections.abc import Iterator

from orchestrator.api.groups.devices.allocation import allocation_results
from orchestrator.api.reason import format_names
from orchestrator.apimachinery.encoded import Object
from orchestrator.client.kinds import DEVICECLASSES, PODS, RESOURCECLAIMS, RESOURCECLAIMTEMPLATES, RESOURCESLICES
from orchestrator.diagnostics.search import RootCause, Search, get_object, is_missing, list_objects
from orchestrator.diagnostics.text import (
    find_condition,
    find_latest_event,
    format_namespace_flag,
    object_title,
    quote_event,
    to_clause,
)

NO_DEVICES = "cannot allocate all claims"
"""The scheduler's reason for a node that lacks free devices for a pod."""
SELECTOR_FAILED = "CEL runtime error"
"""Part of the scheduler's message if a selector cannot be evaluated for some device."""


def explain_missing_devices(pod: Object) -> Search[RootCause | None]:
    """The first claim that keeps an unscheduled pod waiting; None if something else does."""
    name, namespace = object_title(PODS, pod), pod["metadata"]["namespace"]
    message = (find_condition(pod, "PodScheduled") or {}).get("message", "")
    for entry, claim_name in _iter_claim_names(pod):
        if not claim_name:
            return (yield from _explain_uncreated_claim(pod, entry))
        claim = yield from get_object(RESOURCECLAIMS, claim_name, namespace)
        if claim is None and (yield from is_missing(RESOURCECLAIMS, claim_name, namespace)):
            return RootCause(
                f"{name} needs resourceclaim/{claim_name}, which does not exist",
                f"Create the claim in {namespace}, or correct spec.resourceClaims[{entry['name']}].",
            )
        reason = None if claim is None else (yield from _explain_unallocated_claim(claim, message))
        if reason is not None:
            return RootCause(f"{name} gets no device: {reason.sentence}", reason.next)
    return None


def explain_resource_claim(claim: Object) -> Search[RootCause | None]:
    """Explains why a ResourceClaim has no devices; None if it is allocated."""
    if (claim.get("status") or {}).get("allocation"):
        return None
    meta, name = claim["metadata"], object_title(RESOURCECLAIMS, claim)
    pods = yield from list_objects(PODS, meta["namespace"])
    user = next(
        (pod for pod in pods if any(claim_name == meta["name"] for _, claim_name in _iter_claim_names(pod))), None
    )
    message = (find_condition(user or {}, "PodScheduled") or {}).get("message", "")
    reason = yield from _explain_unallocated_claim(claim, message)
    if reason is not None:
        return reason
    if user is None:
        return RootCause(f"{name} gets its devices when a pod uses it", "Name it in spec.resourceClaims of a pod.")
    return RootCause(
        f"{name} gets its devices when {object_title(PODS, user)} is scheduled",
        f"podium why{format_namespace_flag(user)} {object_title(PODS, user)}",
    )


def _iter_claim_names(pod: Object) -> Iterator[tuple[Object, str]]:
    """Each entry of ``spec.resourceClaims`` that needs a claim, with the claim's name; "" until it is created."""
    statuses = (pod.get("status") or {}).get("resourceClaimStatuses") or ()
    generated_names = {status["name"]: status.get("resourceClaimName") for status in statuses}
    for entry in pod["spec"].get("resourceClaims") or ():
        name = entry.get("resourceClaimName") or generated_names.get(entry["name"], "")
        if name is not None:
            yield entry, name


def _explain_uncreated_claim(pod: Object, entry: Object) -> Search[RootCause | None]:
    namespace, template = pod["metadata"]["namespace"], entry.get("resourceClaimTemplateName", "")
    if (yield from is_missing(RESOURCECLAIMTEMPLATES, template, namespace)):
        return RootCause(
            f"{object_title(PODS, pod)} needs resourceclaimtemplate/{template}, which does not exist",
            f"Create the template in {namespace}, or correct spec.resourceClaims[{entry['name']}].",
        )
    event = yield from find_latest_event(pod, "FailedResourceClaimCreation")
    if event is None:
        return None
    return RootCause(
        f"{object_title(PODS, pod)} gets no claim from resourceclaimtemplate/{template}: {quote_event(event)}",
        "Correct what it names; the claim is then created.",
    )


def _explain_unallocated_claim(claim: Object, message: str) -> Search[RootCause | None]:
    """Why the claim has no devices, if the claim is the cause. ``message`` is the scheduler's about a pod with it."""
    if (claim.get("status") or {}).get("allocation"):
        return None
    name, classes = object_title(RESOURCECLAIMS, claim), _list_device_classes(claim)
    for class_name in classes:
        if (yield from is_missing(DEVICECLASSES, class_name)):
            known = format_names(
                device_class["metadata"]["name"] for device_class in (yield from list_objects(DEVICECLASSES))
            )
            return RootCause(
                f"{name} wants deviceClassName {class_name}, which does not exist; there is {known}",
                "Install the driver that brings the DeviceClass, or correct the name in a new claim.",
            )
    if SELECTOR_FAILED in message:
        return RootCause(
            f"a selector of {name} or of its class fails: {to_clause(message.partition(SELECTOR_FAILED + ':')[2])}",
            "Correct the expression; `has` and `in` test whether a device has an attribute.",
        )
    return (yield from _explain_device_shortage(name, classes)) if NO_DEVICES in message else None


def _explain_device_shortage(name: str, classes: list[str]) -> Search[RootCause]:
    offered = sum(
        len(resource_slice["spec"].get("devices") or ()) for resource_slice in (yield from list_objects(RESOURCESLICES))
    )
    prefix = f"{name} asks for devices of the class {format_names(classes)}"
    if not offered:
        return RootCause(f"{prefix}, and no ResourceSlice offers any", "Check that the driver of the devices runs.")
    in_use = [
        f"{device['device']} by {object_title(RESOURCECLAIMS, other)} in {other['metadata']['namespace']}"
        for other in (yield from list_objects(RESOURCECLAIMS))
        for device in allocation_results((other.get("status") or {}).get("allocation"))
    ]
    if not in_use:
        return RootCause(
            f"{prefix}, and no node has enough that match its selectors and constraints ({offered} in the cluster)",
            "Compare the claim with the devices: kubectl get resourceslices -o yaml",
        )
    return RootCause(
        f"{prefix}, and no node has enough that match and are free; in use: {format_names(in_use)}",
        "Wait until a pod that has such a device ends, add devices, or relax the claim's selectors.",
    )


def _list_device_classes(claim: Object) -> list[str]:
    """The device classes of all requests and of their alternatives."""
    requests = (claim["spec"].get("devices") or {}).get("requests") or ()
    options = [
        option for request in requests for option in request.get("firstAvailable") or (request.get("exactly") or {},)
    ]
    return [option["deviceClassName"] for option in options if option.get("deviceClassName")]

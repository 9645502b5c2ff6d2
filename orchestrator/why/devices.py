"""Why a ResourceClaim, or a pod with one, gets no device."""

from __future__ import annotations

from collections.abc import Iterator

from orchestrator.api.devices.allocation import results
from orchestrator.apimachinery.encoded import Object
from orchestrator.client.kinds import DEVICECLASSES, PODS, RESOURCECLAIMS, RESOURCECLAIMTEMPLATES, RESOURCESLICES
from orchestrator.why.search import Reason, Search, get, items, lacks
from orchestrator.why.text import condition, latest_event, listing, sentence, title

NO_DEVICES = "cannot allocate all claims"
"""The scheduler's reason for a node that lacks free devices for a pod."""
SELECTOR_FAILED = "CEL runtime error"
"""Part of the scheduler's message if a selector cannot be evaluated for some device."""


def why_no_devices(pod: Object) -> Search[Reason | None]:
    """The first claim that keeps an unscheduled pod waiting; None if something else does."""
    name, namespace = title(PODS, pod), pod["metadata"]["namespace"]
    message = (condition(pod, "PodScheduled") or {}).get("message", "")
    for entry, claim_name in _claim_names(pod):
        if not claim_name:
            return (yield from _not_created(pod, entry))
        claim = yield from get(RESOURCECLAIMS, claim_name, namespace)
        if claim is None and (yield from lacks(RESOURCECLAIMS, claim_name, namespace)):
            return Reason(
                f"{name} needs resourceclaim/{claim_name}, which does not exist",
                f"Create the claim in {namespace}, or correct spec.resourceClaims[{entry['name']}].",
            )
        found = None if claim is None else (yield from _unallocated(claim, message))
        if found is not None:
            return Reason(f"{name} gets no device: {found.sentence}", found.next)
    return None


def why_resource_claim(claim: Object) -> Search[Reason | None]:
    """Explains why a ResourceClaim has no devices; None if it is allocated."""
    if (claim.get("status") or {}).get("allocation"):
        return None
    meta, name = claim["metadata"], title(RESOURCECLAIMS, claim)
    pods = yield from items(PODS, meta["namespace"])
    user = next((pod for pod in pods if any(one == meta["name"] for _, one in _claim_names(pod))), None)
    message = (condition(user or {}, "PodScheduled") or {}).get("message", "")
    found = yield from _unallocated(claim, message)
    if found is not None:
        return found
    if user is None:
        return Reason(f"{name} gets its devices when a pod uses it", "Name it in spec.resourceClaims of a pod.")
    return Reason(f"{name} gets its devices when {title(PODS, user)} is scheduled", f"podium why {title(PODS, user)}")


def _claim_names(pod: Object) -> Iterator[tuple[Object, str]]:
    """Each entry of ``spec.resourceClaims`` that needs a claim, with the claim's name; "" until it is created."""
    statuses = (pod.get("status") or {}).get("resourceClaimStatuses") or ()
    made = {one["name"]: one.get("resourceClaimName") for one in statuses}
    for entry in pod["spec"].get("resourceClaims") or ():
        name = entry.get("resourceClaimName") or made.get(entry["name"], "")
        if name is not None:
            yield entry, name


def _not_created(pod: Object, entry: Object) -> Search[Reason | None]:
    namespace, template = pod["metadata"]["namespace"], entry.get("resourceClaimTemplateName", "")
    if (yield from lacks(RESOURCECLAIMTEMPLATES, template, namespace)):
        return Reason(
            f"{title(PODS, pod)} needs resourceclaimtemplate/{template}, which does not exist",
            f"Create the template in {namespace}, or correct spec.resourceClaims[{entry['name']}].",
        )
    refused = yield from latest_event(pod, "FailedResourceClaimCreation")
    if refused is None:
        return None
    return Reason(
        f"{title(PODS, pod)} gets no claim from resourceclaimtemplate/{template}: {sentence(refused['message'])}",
        "Correct what it names; the claim is then created.",
    )


def _unallocated(claim: Object, message: str) -> Search[Reason | None]:
    """Why the claim has no devices, if the claim is the cause. ``message`` is the scheduler's about a pod with it."""
    if (claim.get("status") or {}).get("allocation"):
        return None
    name, classes = title(RESOURCECLAIMS, claim), _classes(claim)
    for wanted in classes:
        if (yield from lacks(DEVICECLASSES, wanted)):
            known = listing(one["metadata"]["name"] for one in (yield from items(DEVICECLASSES)))
            return Reason(
                f"{name} wants deviceClassName {wanted}, which does not exist; there is {known}",
                "Install the driver that brings the DeviceClass, or correct the name in a new claim.",
            )
    if SELECTOR_FAILED in message:
        return Reason(
            f"a selector of {name} or of its class fails: {sentence(message.partition(SELECTOR_FAILED + ':')[2])}",
            "Correct the expression; `has` and `in` test whether a device has an attribute.",
        )
    return (yield from _shortage(name, classes)) if NO_DEVICES in message else None


def _shortage(name: str, classes: list[str]) -> Search[Reason]:
    offered = sum(len(one["spec"].get("devices") or ()) for one in (yield from items(RESOURCESLICES)))
    asks = f"{name} asks for devices of the class {listing(classes)}"
    if not offered:
        return Reason(f"{asks}, and no ResourceSlice offers any", "Check that the driver of the devices runs.")
    held = [
        f"{device['device']} by {title(RESOURCECLAIMS, other)} in {other['metadata']['namespace']}"
        for other in (yield from items(RESOURCECLAIMS))
        for device in results((other.get("status") or {}).get("allocation"))
    ]
    if not held:
        return Reason(
            f"{asks}, and no node has enough that match its selectors and constraints ({offered} in the cluster)",
            "Compare the claim with the devices: kubectl get resourceslices -o yaml",
        )
    return Reason(
        f"{asks}, and no node has enough that match and are free; in use: {listing(held)}",
        "Wait until a pod that has such a device ends, add devices, or relax the claim's selectors.",
    )


def _classes(claim: Object) -> list[str]:
    """The device classes of all requests and of their alternatives."""
    requests = (claim["spec"].get("devices") or {}).get("requests") or ()
    asked = [one for request in requests for one in request.get("firstAvailable") or (request.get("exactly") or {},)]
    return [one["deviceClassName"] for one in asked if one.get("deviceClassName")]

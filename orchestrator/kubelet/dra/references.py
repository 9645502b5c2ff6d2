"""Finds the ResourceClaims of a pod, and checks that the pod may use them. Pure."""

from collections.abc import Iterator

from orchestrator.apimachinery.encoded import Object
from orchestrator.kubelet.dra.ledger import ClaimRecord, ClaimUse
from orchestrator.kubelet.pods.pod import Pod
from orchestrator.kubelet.runtime.errors import RuntimeFailure
from orchestrator.kubelet.support import CONTAINER_GROUPS

PREPARE, UNPREPARE = "NodePrepareResources", "NodeUnprepareResources"


def list_claim_uses(pod: Pod, spec: Object) -> dict[str, list[ClaimUse]]:
    """The uses of each claim, by its name. Raises ``RuntimeFailure`` while a claim has not been generated."""
    uses: dict[str, list[ClaimUse]] = {}
    generated = _read_generated_names(pod)
    for entry in spec.get("resourceClaims") or ():
        if not entry.get("resourceClaimName") and entry["name"] not in generated:
            raise RuntimeFailure("ClaimFailed", f'pod "{pod.title}": ResourceClaim not created yet')
        if name := entry.get("resourceClaimName") or generated[entry["name"]]:
            uses.setdefault(name, []).extend(_iter_container_uses(spec, entry["name"]))
    if extended := pod.status.get("extendedResourceClaimStatus"):
        uses.setdefault(extended["resourceClaimName"], []).extend(
            ClaimUse(entry["containerName"], entry["requestName"]) for entry in extended.get("requestMappings") or ()
        )
    return uses


def _read_generated_names(pod: Pod) -> dict[str, str | None]:
    """None says that the pod needs no claim for this entry."""
    return {entry["name"]: entry.get("resourceClaimName") for entry in pod.status.get("resourceClaimStatuses") or ()}


def _iter_container_uses(spec: Object, name: str) -> Iterator[ClaimUse]:
    for container in (container for group in CONTAINER_GROUPS for container in spec.get(group) or ()):
        for entry in (container.get("resources") or {}).get("claims") or ():
            if entry["name"] == name:
                request = entry.get("request") or ""
                yield ClaimUse(container["name"], request, f"claim:{name}/{request}".removesuffix("/"))


def read_claim(pod: Pod, claim: Object) -> ClaimRecord:
    """A new record for the claim. Raises ``RuntimeFailure`` unless the claim is allocated and reserved for the pod."""
    metadata, status = claim["metadata"], claim.get("status") or {}
    name, uid = metadata["name"], metadata["uid"]
    is_owner = any(
        owner["uid"] == pod.uid and owner.get("controller") for owner in metadata.get("ownerReferences") or ()
    )
    if name in _read_generated_names(pod).values() and not is_owner:
        raise RuntimeFailure(
            "ClaimFailed", f"ResourceClaim {name} was not created for Pod {pod.title} (Pod is not owner)"
        )
    if "allocation" not in status or all(consumer["uid"] != pod.uid for consumer in status.get("reservedFor") or ()):
        text = f"pod {pod.metadata.name} ({pod.uid}) is not allowed to use ResourceClaim {name} ({uid})"
        raise RuntimeFailure("ClaimFailed", text)
    results = (status["allocation"].get("devices") or {}).get("results") or ()
    drivers = {
        method: sorted(
            {each["driver"] for each in results if {method, "*"}.isdisjoint(each.get("skipNodeOperations") or ())}
        )
        for method in (PREPARE, UNPREPARE)
    }
    return ClaimRecord(pod.metadata.namespace, name, uid, drivers)

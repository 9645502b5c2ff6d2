"""Gives the ResourceClaims of a copy the devices that they have in the original."""

from collections.abc import Iterable

from orchestrator.api.groups.devices.allocation import (
    EXTENDED_CLAIM,
    POD_CLAIM,
    build_consumer_reference,
    build_pod_owner_reference,
)
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.errors import StatusError
from orchestrator.apimachinery.meta import controller_of
from orchestrator.client.kinds import PODS, RESOURCECLAIMS
from orchestrator.embedding.forks.recorded import Skipped, strip_generated_fields
from orchestrator.embedding.verbs import ClusterVerbs

PodUids = dict[tuple[str, str], str]
"""The uids of the copy's pods, by namespace and name."""


async def restore_allocations(cluster: ClusterVerbs, claims: Iterable[Object]) -> list[Skipped]:
    """Restore the claims' allocations. Call it after restoring pods and before ResourceSlices, so the scheduler cannot
    allocate yet.
    """
    allocated = [claim for claim in claims if (claim.get("status") or {}).get("allocation")]
    if not allocated:
        return []
    await cluster.settle()
    copies = {_claim_identity(claim): claim for claim in (await cluster.client.list(RESOURCECLAIMS)).objects()}
    pods = [pod["metadata"] for pod in (await cluster.client.list(PODS)).objects()]
    uids = {(pod["namespace"], pod["name"]): pod["uid"] for pod in pods}
    skipped = []
    for claim in allocated:
        try:
            copy = copies.get(_claim_identity(claim)) or await _copy_extended_claim(cluster, claim, uids)
            if copy is not None:
                await _copy_allocation(cluster, copy, claim, uids)
        except StatusError as error:
            skipped.append(Skipped(f"ResourceClaim {_claim_namespace(claim)}/{claim['metadata']['name']}", str(error)))
    return skipped


def _claim_namespace(claim: Object) -> str:
    return str(claim["metadata"]["namespace"])


def _claim_identity(claim: Object) -> tuple[str, ...]:
    """What a claim and its copy have in common. A claim that is made from a template gets a random name."""
    meta = claim["metadata"]
    owner, entry = controller_of(meta), (meta.get("annotations") or {}).get(POD_CLAIM)
    return (meta["namespace"], owner["name"], entry) if owner and entry else (meta["namespace"], meta["name"])


async def _copy_extended_claim(cluster: ClusterVerbs, claim: Object, uids: PodUids) -> Object | None:
    """Creates the copy of a claim that the scheduler has made for the extended resources of a pod. None for others."""
    owner = controller_of(claim["metadata"])
    if owner is None or EXTENDED_CLAIM not in (claim["metadata"].get("annotations") or {}):
        return None
    uid = uids.get((_claim_namespace(claim), owner["name"]))
    if uid is None:
        return None
    copy = strip_generated_fields(claim)
    copy["metadata"]["ownerReferences"] = [build_pod_owner_reference(owner["name"], uid)]
    return await cluster.client.create(RESOURCECLAIMS, copy, _claim_namespace(claim))


async def _copy_allocation(cluster: ClusterVerbs, copy: Object, claim: Object, uids: PodUids) -> None:
    namespace, name = _claim_namespace(claim), copy["metadata"]["name"]
    users = [
        consumer["name"]
        for consumer in claim["status"].get("reservedFor") or ()
        if consumer["resource"] == PODS.resource
    ]
    consumers = [build_consumer_reference(pod, uids[namespace, pod]) for pod in users if (namespace, pod) in uids]
    finalizers = {"metadata": {"finalizers": claim["metadata"].get("finalizers")}}
    await cluster.client.patch(RESOURCECLAIMS, name, namespace, finalizers)
    status = {"status": {"allocation": claim["status"]["allocation"], "reservedFor": consumers or None}}
    await cluster.client.patch(RESOURCECLAIMS, name, namespace, status, subresource="status")

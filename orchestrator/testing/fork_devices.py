"""Gives the ResourceClaims of a copy the devices that they have in the original."""

from __future__ import annotations

from collections.abc import Iterable

from orchestrator.api.devices.allocation import EXTENDED_CLAIM, POD_CLAIM, pod_consumer, pod_owner
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.errors import StatusError
from orchestrator.apimachinery.meta import controller_of
from orchestrator.client.kinds import PODS, RESOURCECLAIMS
from orchestrator.embedding.verbs import ClusterVerbs
from orchestrator.testing.recorded import Skipped, clean

Uids = dict[tuple[str, str], str]
"""The uids of the copy's pods, by namespace and name."""


async def restore_allocations(cluster: ClusterVerbs, claims: Iterable[Object]) -> list[Skipped]:
    """Restore the claims' allocations. Call it after restoring pods and before ResourceSlices, so the scheduler cannot
    allocate yet.

    The claims of pods that the copy creates anew, such as those of a Job, are left to the scheduler.
    """
    allocated = [claim for claim in claims if (claim.get("status") or {}).get("allocation")]
    if not allocated:
        return []
    await cluster.settle()
    copies = {_identity(claim): claim for claim in (await cluster.client.list(RESOURCECLAIMS)).objects()}
    pods = [pod["metadata"] for pod in (await cluster.client.list(PODS)).objects()]
    uids = {(pod["namespace"], pod["name"]): pod["uid"] for pod in pods}
    skipped = []
    for claim in allocated:
        try:
            copy = copies.get(_identity(claim)) or await _extended(cluster, claim, uids)
            if copy is not None:
                await _allocate(cluster, copy, claim, uids)
        except StatusError as refusal:
            skipped.append(Skipped(f"ResourceClaim {_namespace(claim)}/{claim['metadata']['name']}", str(refusal)))
    return skipped


def _namespace(claim: Object) -> str:
    return str(claim["metadata"]["namespace"])


def _identity(claim: Object) -> tuple[str, ...]:
    """What a claim and its copy have in common. A claim that is made from a template gets a random name."""
    meta = claim["metadata"]
    owner, entry = controller_of(meta), (meta.get("annotations") or {}).get(POD_CLAIM)
    return (meta["namespace"], owner["name"], entry) if owner and entry else (meta["namespace"], meta["name"])


async def _extended(cluster: ClusterVerbs, claim: Object, uids: Uids) -> Object | None:
    """Creates the copy of a claim that the scheduler has made for the extended resources of a pod. None for others."""
    owner = controller_of(claim["metadata"])
    if owner is None or EXTENDED_CLAIM not in (claim["metadata"].get("annotations") or {}):
        return None
    uid = uids.get((_namespace(claim), owner["name"]))
    if uid is None:
        return None
    made = clean(claim)
    made["metadata"]["ownerReferences"] = [pod_owner(owner["name"], uid)]
    return await cluster.client.create(RESOURCECLAIMS, made, _namespace(claim))


async def _allocate(cluster: ClusterVerbs, copy: Object, claim: Object, uids: Uids) -> None:
    namespace, name = _namespace(claim), copy["metadata"]["name"]
    users = [one["name"] for one in claim["status"].get("reservedFor") or () if one["resource"] == PODS.resource]
    consumers = [pod_consumer(pod, uids[namespace, pod]) for pod in users if (namespace, pod) in uids]
    finalizers = {"metadata": {"finalizers": claim["metadata"].get("finalizers")}}
    await cluster.client.patch(RESOURCECLAIMS, name, namespace, finalizers)
    status = {"status": {"allocation": claim["status"]["allocation"], "reservedFor": consumers or None}}
    await cluster.client.patch(RESOURCECLAIMS, name, namespace, status, subresource="status")

"""The scheduler's writes of ResourceClaims.

Every write is conditional on the revision that was read just before, and the writes of one claim are made in the order
in which they were decided. A write without a definite response may have been made, so it is repeated until it has one.
"""

import asyncio
from collections.abc import Awaitable, Callable
from functools import partial
from weakref import WeakValueDictionary

from actors import Clock
from orchestrator.api.groups.devices.allocation import (
    EXTENDED_CLAIM,
    FINALIZER,
    allocation_results,
    build_consumer_reference,
    build_pod_owner_reference,
    device_id,
)
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.errors import StatusError
from orchestrator.apimachinery.timestamps import rfc3339
from orchestrator.client.client import Client
from orchestrator.client.errors import TransportError
from orchestrator.client.kinds import PODS, RESOURCECLAIMS, Kind
from orchestrator.scheduler.devices.state import ClaimUse, ExtendedUse
from orchestrator.scheduler.outcome import Assignment, ClaimRelease, ClaimWork

RETRY_SECONDS = 0.5
"""The delay before a write without a definite response is repeated."""
QUICK_CONFLICTS = 4
"""A write that hits a conflict is retried without delay until it has failed more than this many times."""
QUIET_FAILURES = 10
NOT_FOUND, CONFLICT = 404, 409
RETRYABLE_CODES = frozenset((408, 429, 500, 502, 503, 504))

Warn = Callable[[str], None]


class ClaimUnusable(Exception):
    """The claim cannot be used as planned. The message says why."""


class ClaimWriter:
    def __init__(self, client: Client, clock: Clock) -> None:
        self._client = client
        self._clock = clock
        self._locks: WeakValueDictionary[str, asyncio.Lock] = WeakValueDictionary()
        self.revision = 0
        """The highest revision of a claim that was read or written."""

    async def reserve(self, work: ClaimWork, warn: Warn) -> str:
        """Allocates the claims and reserves them for the pod. Returns why that failed; "" if it did not.

        ``warn`` is called if a write has to be repeated for long."""
        try:
            for use in work.plan.uses:
                await self._retry_under_lock(use.key, partial(self._reserve_claim, use, work.assignment), warn)
            if work.plan.extended is not None:
                await self._retry_under_lock(
                    work.claim_keys()[-1], partial(self._create_extended_claim, work, work.plan.extended), warn
                )
        except (ClaimUnusable, StatusError) as error:
            return str(error)
        return ""

    async def release(self, release: ClaimRelease) -> str:
        """Withdraws a pod from a claim. Returns the error message, or "" on success."""
        try:
            await self._retry_under_lock(release.key, partial(self._release_claim, release))
        except StatusError as error:
            return "" if error.code == NOT_FOUND else str(error)
        return ""

    async def fence_previous_scheduler(self) -> int:
        """Makes sure that no allocation of an earlier scheduler is still in flight.

        Returns a revision that includes all of that scheduler's allocations.

        The finalizer is stored before an allocation is sent, and removing it makes that write fail with a conflict.
        """
        while True:
            try:
                listing = await self._client.list(RESOURCECLAIMS)
                doubtful = [
                    claim
                    for claim in listing.objects()
                    if FINALIZER in (claim["metadata"].get("finalizers") or ()) and _read_allocation(claim) is None
                ]
                if not doubtful:
                    return listing.revision
                for claim in doubtful:
                    await self._set_finalizer(claim, False)
            except StatusError, TransportError:
                await self._clock.sleep(RETRY_SECONDS)

    async def _retry_under_lock(
        self, key: str, attempt: Callable[[], Awaitable[None]], warn: Warn | None = None
    ) -> None:
        async with self._locks.setdefault(key, asyncio.Lock()):
            failures = 0
            while True:
                try:
                    return await attempt()
                except StatusError as error:
                    if error.code != CONFLICT and error.code not in RETRYABLE_CODES:
                        raise
                    failures += 1
                    if error.code == CONFLICT and failures <= QUICK_CONFLICTS:
                        continue
                    if failures == QUIET_FAILURES and warn is not None:
                        warn(f"still trying to write claim {key}: {error}")
                except TransportError:
                    pass
                await self._clock.sleep(RETRY_SECONDS)

    async def _reserve_claim(self, use: ClaimUse, pod: Assignment) -> None:
        claim = await self._get_object(RESOURCECLAIMS, use.key)
        if claim is None or claim["metadata"]["uid"] != use.uid or claim["metadata"].get("deletionTimestamp"):
            raise ClaimUnusable(f"claim {use.key} got deleted in the meantime")
        status = claim.get("status") or {}
        consumers = status.get("reservedFor") or []
        allocation = _read_allocation(claim)
        if allocation is None:
            if not use.new:
                raise ClaimUnusable(f"claim {use.key} got deallocated elsewhere in the meantime")
            claim = await self._set_finalizer(claim, True)
            allocation = {**use.allocation, "allocationTimestamp": rfc3339(self._clock.time())}
        elif _allocation_identity(allocation) != _allocation_identity(use.allocation):
            raise ClaimUnusable(f"claim {use.key} got allocated elsewhere in the meantime")
        if all(consumer["uid"] != pod.uid for consumer in consumers):
            consumers = [*consumers, build_consumer_reference(pod.key.partition("/")[2], pod.uid)]
            await self._write_status(claim, {**status, "allocation": allocation, "reservedFor": consumers})

    async def _create_extended_claim(self, work: ClaimWork, extended: ExtendedUse) -> None:
        """Creates the claim for the extended resources, and tells the kubelet in the pod's status."""
        assignment, key = work.assignment, work.claim_keys()[-1]
        namespace, _, name = assignment.key.partition("/")
        pod = await self._get_object(PODS, assignment.key)
        claim = await self._get_object(RESOURCECLAIMS, key)
        if claim is None:
            metadata = {
                "name": work.extended_name,
                "annotations": {EXTENDED_CLAIM: "true"},
                "ownerReferences": [build_pod_owner_reference(name, assignment.uid)],
            }
            head = {"apiVersion": "resource.k8s.io/v1", "kind": RESOURCECLAIMS.kind, "metadata": metadata}
            created = await self._client.create(
                RESOURCECLAIMS, {**head, "spec": {"devices": extended.devices}}, namespace
            )
            claim = self._track_revision(created)
        await self._reserve_claim(ClaimUse(key, claim["metadata"]["uid"], extended.allocation, True), assignment)
        if pod is None or pod["metadata"]["uid"] != assignment.uid:
            raise ClaimUnusable(f"pod {assignment.key} got deleted in the meantime")
        containers = [*(pod["spec"].get("initContainers") or ()), *pod["spec"]["containers"]]
        mappings = [
            {"containerName": containers[index]["name"], "resourceName": resource, "requestName": request}
            for index, resource, request in extended.mappings
        ]
        status = {"extendedResourceClaimStatus": {"resourceClaimName": work.extended_name, "requestMappings": mappings}}
        await self._client.patch(
            PODS, name, namespace, {"metadata": {"uid": assignment.uid}, "status": status}, subresource="status"
        )

    async def _release_claim(self, release: ClaimRelease) -> None:
        claim = await self._get_object(RESOURCECLAIMS, release.key)
        if claim is None or claim["metadata"]["uid"] != release.uid:
            return
        pod = await self._get_object(PODS, release.pod)
        if pod is not None and pod["metadata"]["uid"] == release.pod_uid and pod["spec"].get("nodeName"):
            return  # bound after all
        status = claim.get("status") or {}
        consumers = status.get("reservedFor") or []
        others = [consumer for consumer in consumers if consumer["uid"] != release.pod_uid]
        allocated_by_scheduler = FINALIZER in (claim["metadata"].get("finalizers") or ())
        if not others and (allocated_by_scheduler or release.deallocate):
            claim = await self._set_finalizer(await self._write_status(claim, {}), False)
        elif others != consumers:
            await self._write_status(claim, {**status, "reservedFor": others})
        if release.delete:
            metadata = claim["metadata"]
            await self._client.delete(RESOURCECLAIMS, metadata["name"], metadata["namespace"], uid=release.uid)

    async def _get_object(self, kind: Kind, key: str) -> Object | None:
        namespace, _, name = key.partition("/")
        try:
            obj = await self._client.get(kind, name, namespace)
        except StatusError as error:
            if error.code != NOT_FOUND:
                raise
            return None
        return self._track_revision(obj) if kind == RESOURCECLAIMS else obj

    async def _set_finalizer(self, claim: Object, protected: bool) -> Object:
        """Adds or removes the finalizer."""
        metadata = claim["metadata"]
        finalizers = metadata.get("finalizers") or []
        if (FINALIZER in finalizers) == protected:
            return claim
        updated = (
            [*finalizers, FINALIZER] if protected else [finalizer for finalizer in finalizers if finalizer != FINALIZER]
        )
        change = {"metadata": {"resourceVersion": metadata["resourceVersion"], "finalizers": updated or None}}
        return self._track_revision(
            await self._client.patch(RESOURCECLAIMS, metadata["name"], metadata["namespace"], change)
        )

    async def _write_status(self, claim: Object, status: Object) -> Object:
        return self._track_revision(await self._client.update_status(RESOURCECLAIMS, {**claim, "status": status}))

    def _track_revision(self, claim: Object) -> Object:
        self.revision = max(self.revision, int(claim["metadata"]["resourceVersion"]))
        return claim


def _read_allocation(claim: Object) -> Object | None:
    return (claim.get("status") or {}).get("allocation")


def _allocation_identity(allocation: Object) -> object:
    """What must be equal in two allocations, whatever defaults the server has added."""
    return [(device_id(result), result.get("shareID")) for result in allocation_results(allocation)], allocation.get(
        "nodeSelector"
    )

"""The scheduler's writes of ResourceClaims.

Every write is conditional on the revision that was read just before, and the writes of one claim are made in the order
in which they were decided. A write without a definite answer may have been made, so it is repeated until it has one.
"""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable
from functools import partial
from weakref import WeakValueDictionary

from actors import Clock
from orchestrator.api.devices.allocation import EXTENDED_CLAIM, FINALIZER, device_id, pod_consumer, pod_owner, results
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.errors import StatusError
from orchestrator.apimachinery.timestamps import rfc3339
from orchestrator.client.client import Client
from orchestrator.client.errors import TransportError
from orchestrator.client.kinds import PODS, RESOURCECLAIMS, Kind
from orchestrator.scheduler.devices.state import ExtendedUse, Use
from orchestrator.scheduler.outcome import Assignment, ClaimWork, Release

AGAIN_SECONDS = 0.5
"""The delay before a write without a definite answer is repeated."""
QUICK_CONFLICTS = 4
"""A write that hits a conflict is retried without delay until it has failed more than this many times."""
QUIET_FAILURES = 10
NOT_FOUND, CONFLICT = 404, 409
INDEFINITE = frozenset((408, 429, 500, 502, 503, 504))

Warn = Callable[[str], None]


class Refused(Exception):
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
                await self._in_turn(use.key, partial(self._reserve, use, work.assignment), warn)
            if work.plan.extended is not None:
                await self._in_turn(work.claims()[-1], partial(self._extend, work, work.plan.extended), warn)
        except (Refused, StatusError) as error:
            return str(error)
        return ""

    async def release(self, release: Release) -> str:
        """Withdraws a pod from a claim. Returns the error message, or "" on success."""
        try:
            await self._in_turn(release.key, partial(self._release, release))
        except StatusError as error:
            return "" if error.code == NOT_FOUND else str(error)
        return ""

    async def take_over(self) -> int:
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
                    if FINALIZER in (claim["metadata"].get("finalizers") or ()) and _allocation(claim) is None
                ]
                if not doubtful:
                    return listing.revision
                for claim in doubtful:
                    await self._protect(claim, False)
            except (StatusError, TransportError):
                await self._clock.sleep(AGAIN_SECONDS)

    async def _in_turn(self, key: str, attempt: Callable[[], Awaitable[None]], warn: Warn | None = None) -> None:
        async with self._locks.setdefault(key, asyncio.Lock()):
            failures = 0
            while True:
                try:
                    return await attempt()
                except StatusError as error:
                    if error.code != CONFLICT and error.code not in INDEFINITE:
                        raise
                    failures += 1
                    if error.code == CONFLICT and failures <= QUICK_CONFLICTS:
                        continue
                    if failures == QUIET_FAILURES and warn is not None:
                        warn(f"still trying to write claim {key}: {error}")
                except TransportError:
                    pass
                await self._clock.sleep(AGAIN_SECONDS)

    async def _reserve(self, use: Use, pod: Assignment) -> None:
        claim = await self._read(RESOURCECLAIMS, use.key)
        if claim is None or claim["metadata"]["uid"] != use.uid or claim["metadata"].get("deletionTimestamp"):
            raise Refused(f"claim {use.key} got deleted in the meantime")
        status = claim.get("status") or {}
        consumers = status.get("reservedFor") or []
        allocation = _allocation(claim)
        if allocation is None:
            if not use.new:
                raise Refused(f"claim {use.key} got deallocated elsewhere in the meantime")
            claim = await self._protect(claim, True)
            allocation = {**use.allocation, "allocationTimestamp": rfc3339(self._clock.time())}
        elif _essence(allocation) != _essence(use.allocation):
            raise Refused(f"claim {use.key} got allocated elsewhere in the meantime")
        if all(each["uid"] != pod.uid for each in consumers):
            consumers = [*consumers, pod_consumer(pod.key.partition("/")[2], pod.uid)]
            await self._write_status(claim, {**status, "allocation": allocation, "reservedFor": consumers})

    async def _extend(self, work: ClaimWork, extended: ExtendedUse) -> None:
        """Creates the claim for the extended resources, and tells the kubelet in the pod's status."""
        at, key = work.assignment, work.claims()[-1]
        namespace, _, name = at.key.partition("/")
        pod = await self._read(PODS, at.key)
        claim = await self._read(RESOURCECLAIMS, key)
        if claim is None:
            metadata = {
                "name": work.extended_name,
                "annotations": {EXTENDED_CLAIM: "true"},
                "ownerReferences": [pod_owner(name, at.uid)],
            }
            head = {"apiVersion": "resource.k8s.io/v1", "kind": RESOURCECLAIMS.kind, "metadata": metadata}
            made = await self._client.create(RESOURCECLAIMS, {**head, "spec": {"devices": extended.devices}}, namespace)
            claim = self._seen(made)
        await self._reserve(Use(key, claim["metadata"]["uid"], extended.allocation, True), at)
        if pod is None or pod["metadata"]["uid"] != at.uid:
            raise Refused(f"pod {at.key} got deleted in the meantime")
        containers = [*(pod["spec"].get("initContainers") or ()), *pod["spec"]["containers"]]
        mappings = [
            {"containerName": containers[index]["name"], "resourceName": resource, "requestName": request}
            for index, resource, request in extended.served
        ]
        status = {"extendedResourceClaimStatus": {"resourceClaimName": work.extended_name, "requestMappings": mappings}}
        await self._client.patch(
            PODS, name, namespace, {"metadata": {"uid": at.uid}, "status": status}, subresource="status"
        )

    async def _release(self, release: Release) -> None:
        claim = await self._read(RESOURCECLAIMS, release.key)
        if claim is None or claim["metadata"]["uid"] != release.uid:
            return
        pod = await self._read(PODS, release.pod)
        if pod is not None and pod["metadata"]["uid"] == release.pod_uid and pod["spec"].get("nodeName"):
            return  # bound after all
        status = claim.get("status") or {}
        consumers = status.get("reservedFor") or []
        others = [each for each in consumers if each["uid"] != release.pod_uid]
        ours = FINALIZER in (claim["metadata"].get("finalizers") or ())
        if not others and (ours or release.deallocate):
            claim = await self._protect(await self._write_status(claim, {}), False)
        elif others != consumers:
            await self._write_status(claim, {**status, "reservedFor": others})
        if release.delete:
            metadata = claim["metadata"]
            await self._client.delete(RESOURCECLAIMS, metadata["name"], metadata["namespace"], uid=release.uid)

    async def _read(self, kind: Kind, key: str) -> Object | None:
        namespace, _, name = key.partition("/")
        try:
            found = await self._client.get(kind, name, namespace)
        except StatusError as error:
            if error.code != NOT_FOUND:
                raise
            return None
        return self._seen(found) if kind == RESOURCECLAIMS else found

    async def _protect(self, claim: Object, protected: bool) -> Object:
        """Adds or removes the finalizer."""
        metadata = claim["metadata"]
        held = metadata.get("finalizers") or []
        if (FINALIZER in held) == protected:
            return claim
        wanted = [*held, FINALIZER] if protected else [each for each in held if each != FINALIZER]
        change = {"metadata": {"resourceVersion": metadata["resourceVersion"], "finalizers": wanted or None}}
        return self._seen(await self._client.patch(RESOURCECLAIMS, metadata["name"], metadata["namespace"], change))

    async def _write_status(self, claim: Object, status: Object) -> Object:
        return self._seen(await self._client.update_status(RESOURCECLAIMS, {**claim, "status": status}))

    def _seen(self, claim: Object) -> Object:
        self.revision = max(self.revision, int(claim["metadata"]["resourceVersion"]))
        return claim


def _allocation(claim: Object) -> Object | None:
    return (claim.get("status") or {}).get("allocation")


def _essence(allocation: Object) -> object:
    """What must be equal in two allocations, whatever defaults the server has added."""
    return [(device_id(each), each.get("shareID")) for each in results(allocation)], allocation.get("nodeSelector")

"""Namespace: deletes the content of a namespace that is being deleted, pods first, and then its finalizer.

Until the namespace is empty, its conditions report what remains and which finalizers hold it.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Mapping, Sequence
from typing import ClassVar

import msgspec

from orchestrator.apimachinery import conditions
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.errors import StatusError
from orchestrator.apimachinery.timestamps import parse_time
from orchestrator.client.cache import Index
from orchestrator.client.kinds import CUSTOMRESOURCEDEFINITIONS, EVENTS, NAMESPACES, PODS, Kind
from orchestrator.client.requests import update, update_status
from orchestrator.client.served import defined, served
from orchestrator.client.view import View, decode_metadata
from orchestrator.controllers.machinery.controller import Controller
from orchestrator.controllers.machinery.keys import Watched, own_keys
from orchestrator.controllers.machinery.outcome import DONE, Outcome, refusals, requeue_after, retry

AGAIN_SECONDS = 0.25
"""Delay before the remaining content is deleted and counted again."""
AGAIN_MAX_SECONDS = 5.0
"""The longest delay between two deletion passes. The delay grows while finalizers or pods hold the namespace."""
FINALIZER = "kubernetes"


class Remaining(msgspec.Struct, frozen=True):
    """What remains in a namespace."""

    resources: dict[str, int]
    """The number of remaining objects of each kind, by ``Kind.label``."""
    finalizers: dict[str, int]
    failures: list[str]

    @property
    def empty(self) -> bool:
        return not self.resources and not self.failures


def status(namespace: View, left: Remaining, now: float) -> Object:
    """Pure: the status with conditions that report the progress of the deletion."""
    made = [
        _condition(
            "NamespaceDeletionDiscoveryFailure", False, "ResourcesDiscovered", "All resources successfully discovered"
        ),
        _condition(
            "NamespaceDeletionGroupVersionParsingFailure",
            False,
            "ParsedGroupVersions",
            "All legacy kube types successfully parsed",
        ),
        _content(left.failures),
        _resources(left.resources),
        _finalizers(left.finalizers),
    ]
    held = namespace.status.get("conditions") or []
    for type, value, reason, message in made:
        held = conditions.put(held, conditions.make(type, value, reason, message, now))
    return {**namespace.status, "phase": "Terminating", "conditions": held}


Condition = tuple[str, bool, str, str]


def _condition(type: str, value: bool, reason: str, message: str) -> Condition:
    return type, value, reason, message


def _content(failures: Sequence[str]) -> Condition:
    type = "NamespaceDeletionContentFailure"
    if failures:
        text = f"Failed to delete all resource types, {len(failures)} remaining: {', '.join(sorted(failures))}"
        return type, True, "ContentDeletionFailed", text
    return type, False, "ContentDeleted", "All content successfully deleted, may be waiting on finalization"


def _resources(resources: dict[str, int]) -> Condition:
    type = "NamespaceContentRemaining"
    if not resources:
        return type, False, "ContentRemoved", "All content successfully removed"
    parts = [
        f"{label.partition('.')[0]}.{label.partition('.')[2]} has {n} resource instances"
        for label, n in sorted(resources.items())
    ]
    return type, True, "SomeResourcesRemain", f"Some resources are remaining: {', '.join(parts)}"


def _finalizers(finalizers: dict[str, int]) -> Condition:
    type = "NamespaceFinalizersRemaining"
    if not finalizers:
        return type, False, "ContentHasNoFinalizers", "All content-preserving finalizers finished"
    parts = [f"{name} in {n} resource instances" for name, n in sorted(finalizers.items())]
    return (
        type,
        True,
        "SomeFinalizersRemain",
        f"Some content in the namespace has finalizers remaining: {', '.join(parts)}",
    )


class Namespaces(Controller, kind=NAMESPACES):
    """Empties namespaces that are being deleted."""

    workers: ClassVar[int] = 10

    def watches(self) -> list[Watched]:
        return [Watched(NAMESPACES, own_keys)]

    def reads(self) -> Mapping[Kind, Mapping[str, Index]]:
        return {CUSTOMRESOURCEDEFINITIONS: {}}

    async def reconcile(self, key: str) -> Outcome:
        namespace = self.cache(NAMESPACES).get_key(key)
        if namespace is None or not namespace.deleting:
            return DONE
        if FINALIZER not in (namespace.spec.get("finalizers") or ()):
            return DONE
        left = await self._delete_content(key)
        if left.empty:
            return await self._finalize(key, namespace)
        made = status(namespace, left, self.now())
        if made != namespace.status:
            refused = refusals(await self.write(key, NAMESPACES, [update_status(NAMESPACES, namespace, made)]))
            if refused and refused[0][1] not in ("NotFound", "Conflict"):
                return retry(refused[0][2])
        if left.failures:
            return retry(left.failures[0])
        return requeue_after(self._delay(key))

    def _delay(self, key: str) -> float:
        """The delay before the next deletion pass: a quarter of the deletion's duration so far, within fixed bounds."""
        namespace = self.cache(NAMESPACES).get_key(key)
        since = (
            conditions.find(namespace.status.get("conditions") or [], "NamespaceContentRemaining")
            if namespace
            else None
        )
        if since is None or "lastTransitionTime" not in since:
            return AGAIN_SECONDS
        waited = self.now() - parse_time(since["lastTransitionTime"])
        return min(max(AGAIN_SECONDS, waited / 4), AGAIN_MAX_SECONDS)

    async def _delete_content(self, name: str) -> Remaining:
        """Delete the pods, then, once none is left, everything else. Returns what remains."""
        left = Remaining({}, {}, [])
        await self._delete_all(PODS, name, left)
        if left.empty:
            kinds = [*served(), EVENTS, *defined(self.cache(CUSTOMRESOURCEDEFINITIONS).list())]
            for kind in kinds:
                if kind.namespaced and kind != PODS:
                    await self._delete_all(kind, name, left)
        return left

    async def _delete_all(self, kind: Kind, namespace: str, left: Remaining) -> None:
        try:
            listing = await self.client.list(kind, namespace)
            if not listing.items:
                return
            await self.client.delete_collection(kind, namespace, propagation="Background")
            listing = await self.client.list(kind, namespace)
        except StatusError as refused:
            if refused.code not in (404, 405):
                left.failures.append(f"{kind.label}: {refused}")
            return
        if listing.items:
            left.resources[kind.label] = len(listing.items)
            held = Counter(name for item in listing.items for name in decode_metadata(item.metadata).finalizers)
            for name, count in held.items():
                left.finalizers[name] = left.finalizers.get(name, 0) + count

    async def _finalize(self, key: str, namespace: View) -> Outcome:
        kept = [name for name in namespace.spec.get("finalizers") or () if name != FINALIZER]
        obj = namespace.object
        obj["spec"] = {**obj.get("spec", {}), "finalizers": kept}
        responses = await self.write(key, NAMESPACES, [update(NAMESPACES, obj, subresource="finalize")])
        refused = refusals(responses)
        return retry(refused[0][2]) if refused and refused[0][1] != "NotFound" else DONE

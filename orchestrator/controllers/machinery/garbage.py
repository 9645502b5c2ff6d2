"""Garbage collection: an object is deleted when all its owners are gone.

Deletion propagates in one of three ways: background (the owner is deleted, then its dependents), foreground (dependents
with ``blockOwnerDeletion`` are deleted first) and orphan (dependents lose the owner reference and stay). Owners are
identified by uid. One that is missing from the caches is looked up on the server before it counts as absent.
"""

from __future__ import annotations

from collections import OrderedDict
from collections.abc import Collection, Iterable, Mapping
from typing import Any, ClassVar

import msgspec

from orchestrator.apimachinery.errors import StatusError
from orchestrator.client.cache import index_of_metadata
from orchestrator.client.definitions import definition_of
from orchestrator.client.kinds import CUSTOMRESOURCEDEFINITIONS, Kind
from orchestrator.client.protocol import MAX_BATCH_REQUESTS, Request, Want
from orchestrator.client.requests import delete, patch
from orchestrator.client.served import served
from orchestrator.client.subscription import Keys
from orchestrator.client.view import Owner, View
from orchestrator.controllers.machinery.controller import Controller
from orchestrator.controllers.machinery.keys import Watched
from orchestrator.controllers.machinery.outcome import DONE, Outcome, requeue_after, retry

FOREGROUND = "foregroundDeletion"
ORPHAN = "orphan"
BY_OWNER_UID = "owners"
MAX_ABSENT = 4096
"""The most uids of absent owners that are cached, so that the dependents of one owner cause a single lookup."""
DEFINITIONS = "definitions"
"""A special queue key whose reconcile starts watches for the kinds of new CustomResourceDefinitions."""


class Owners(msgspec.Struct, frozen=True):
    """The owner references of an object, in the terms of kube-controller-manager's garbage collector.

    ``solid``: the owner exists. ``dangling``: it is absent. ``waiting``: it is being deleted in the foreground, after
    this object.
    """

    solid: list[Owner]
    dangling: list[Owner]
    waiting: list[Owner]


@index_of_metadata
def owner_uids(view: View) -> Iterable[str]:
    """Index: all owners of an object, not only its controller."""
    return [reference.uid for reference in view.meta.ownerReferences]


def in_foreground(view: View) -> bool:
    return view.deleting and FOREGROUND in view.meta.finalizers


def orphaning(view: View) -> bool:
    return view.deleting and ORPHAN in view.meta.finalizers


def propagation(view: View) -> str:
    """The propagation policy for deleting an object without owners, as its finalizers request it."""
    if ORPHAN in view.meta.finalizers:
        return "Orphan"
    return "Foreground" if FOREGROUND in view.meta.finalizers else "Background"


def without(view: View, uids: Iterable[str]) -> dict[str, Any]:
    """The merge patch that removes the references to these owners."""
    gone = set(uids)
    kept = [held for held in view.metadata.get("ownerReferences", []) if held["uid"] not in gone]
    return {"metadata": {"uid": view.uid, "resourceVersion": str(view.revision), "ownerReferences": kept or None}}


def unblocked(view: View) -> dict[str, Any]:
    """The merge patch that clears ``blockOwnerDeletion``; it breaks a cycle of objects that wait for each other."""
    kept = [{**held, "blockOwnerDeletion": False} for held in view.metadata.get("ownerReferences", [])]
    return {"metadata": {"uid": view.uid, "resourceVersion": str(view.revision), "ownerReferences": kept}}


def without_finalizer(view: View, finalizer: str) -> dict[str, Any]:
    kept = [held for held in view.meta.finalizers if held != finalizer]
    return {"metadata": {"uid": view.uid, "resourceVersion": str(view.revision), "finalizers": kept or None}}


class GarbageCollector(Controller, kind=CUSTOMRESOURCEDEFINITIONS):
    """A key is ``<label of the kind> <namespace/name>``, so that all kinds share one queue."""

    workers: ClassVar[int] = MAX_BATCH_REQUESTS
    """Enough concurrent deletes to fill a batch, so that kubelets learn of their deleted pods together."""

    def __init__(self, *args: Any, **options: Any) -> None:
        super().__init__(*args, **options)
        self._kinds: dict[str, Kind] = {}
        self._by_name: dict[tuple[str, str], Kind] = {}
        self._absent: OrderedDict[str, None] = OrderedDict()
        self._owner_indexes: dict[str, Mapping[str, Collection[str]]] = {}
        """The index ``BY_OWNER_UID`` of each kind; rebuilt when another kind is added."""
        self._indexed_caches = 0

    def watches(self) -> list[Watched]:
        for kind in served():
            self._add_kind(kind)
        known = [self._watched(kind) for kind in self._kinds.values() if kind != CUSTOMRESOURCEDEFINITIONS]
        return [self._watched_definitions(), *known]

    def _add_kind(self, kind: Kind) -> None:
        self._kinds[kind.label] = kind
        self._by_name[(kind.group, kind.kind)] = kind

    def _watched(self, kind: Kind) -> Watched:
        return Watched(kind, self._keys_of(kind), {BY_OWNER_UID: owner_uids})

    def _watched_definitions(self) -> Watched:
        """Watch CustomResourceDefinitions: they add kinds to collect, and may have owners (as with Gatekeeper)."""
        watched = self._watched(CUSTOMRESOURCEDEFINITIONS)

        def keys(old: View | None, new: View | None) -> Iterable[str]:
            return [*watched.keys(old, new), *((DEFINITIONS,) if new is not None else ())]

        return Watched(CUSTOMRESOURCEDEFINITIONS, keys, watched.indexes)

    def _keys_of(self, kind: Kind) -> Keys:
        label = kind.label

        def keys(old: View | None, new: View | None) -> Iterable[str]:
            if old is not None and new is not None and old.uid != new.uid:
                return [*keys(old, None), *keys(None, new)]  # The object was recreated during a watch gap.
            if new is not None:
                found = [f"{label} {new.key}"] if self._needs_work(old, new) else []
                if old is not None and old.meta.ownerReferences != new.meta.ownerReferences:
                    found += self._waiting_owner_keys(old)
                return found
            if old is None:
                return ()
            self._remember_absent(old.uid)
            return [*self._dependent_keys(old.uid), *self._waiting_owner_keys(old)]

        return keys

    def _remember_absent(self, uid: str) -> None:
        self._absent[uid] = None
        if len(self._absent) > MAX_ABSENT:
            self._absent.popitem(last=False)

    def _needs_work(self, old: View | None, new: View) -> bool:
        """Whether an existing object is being deleted with a GC finalizer, or has an owner that is not cached."""
        if in_foreground(new) or orphaning(new):
            return old is None or not old.deleting or old.meta.finalizers != new.meta.finalizers
        references = new.meta.ownerReferences
        if not references or (old is not None and old.meta.ownerReferences == references):
            return False
        return any(self._cached(new, reference) is None for reference in references)

    def _dependent_keys(self, uid: str) -> list[str]:
        return [f"{label} {view.key}" for label, view in self._dependents(uid)]

    def _waiting_owner_keys(self, view: View) -> list[str]:
        found = []
        for reference in view.meta.ownerReferences:
            owner = self._cached(view, reference)
            if owner is not None and in_foreground(owner[1]):
                found.append(f"{owner[0].label} {owner[1].key}")
        return found

    def _dependents(self, uid: str) -> list[tuple[str, View]]:
        if self._indexed_caches < len(self.caches):
            self._indexed_caches = len(self.caches)
            self._owner_indexes = {
                label: held.index(BY_OWNER_UID)
                for label in self._kinds
                if (held := self.caches.get(label)) is not None and held.has_index(BY_OWNER_UID)
            }
        labels = [label for label, uids in self._owner_indexes.items() if uid in uids]
        return [(label, view) for label in labels for view in self.caches[label].by_index(BY_OWNER_UID, uid)]

    def _cached(self, view: View, reference: Owner) -> tuple[Kind, View] | None:
        kind = self._by_name.get((reference.apiVersion.rpartition("/")[0], reference.kind))
        cache = self.caches.get(kind.label) if kind is not None else None
        if kind is None or cache is None:
            return None
        owner = cache.get(view.namespace if kind.namespaced else "", reference.name)
        return (kind, owner) if owner is not None and owner.uid == reference.uid else None

    async def reconcile(self, key: str) -> Outcome:
        if key == DEFINITIONS:
            return await self._follow_custom_kinds()
        label, _, place = key.partition(" ")
        kind, cache = self._kinds[label], self.caches[label]
        view = cache.get_key(place)
        if view is None:
            return DONE
        if orphaning(view):
            return await self._orphan_dependents(key, kind, view)
        if in_foreground(view):
            return await self._finish_foreground(key, kind, view)
        if view.deleting or not view.meta.ownerReferences:
            return DONE
        if not kind.namespaced and (misplaced := self._namespaced_owner(view)) is not None:
            self._report_namespace(kind, view, misplaced)
            return DONE
        return await self._execute(key, kind, view, await self._classify(kind, view))

    async def _follow_custom_kinds(self) -> Outcome:
        """Watch new custom kinds. If the watched version of a kind is no longer served, switch to another version."""
        for definition in map(definition_of, self.cache(CUSTOMRESOURCEDEFINITIONS).list()):
            kind = definition.kind
            held = self._kinds.get(kind.label)
            if "Established" in definition.holds and (held is None or not definition.serves(held)):
                self._add_kind(kind)
                watched = self._watched(kind)
                await self.informers.cache(kind, watched.indexes)
                self.caches[kind.label] = await self.informers.subscribe(
                    kind, self.context.ref, watched.keys, tag=kind.label
                )
                self._indexed_caches = 0
        return DONE

    def _namespaced_owner(self, view: View) -> Owner | None:
        """The first namespaced owner of a cluster-scoped object. An object with such an owner is never collected."""
        for reference in view.meta.ownerReferences:
            kind = self._by_name.get((reference.apiVersion.rpartition("/")[0], reference.kind))
            if kind is not None and kind.namespaced:
                return reference
        return None

    def _report_namespace(self, kind: Kind, view: View, owner: Owner) -> None:
        place = f"namespace: {view.namespace}, name: {owner.name}, uid: {owner.uid}"
        text = f'ownerRef [{owner.apiVersion}/{owner.kind}, {place}] does not exist in namespace "{view.namespace}"'
        self.event(kind, view, "OwnerRefInvalidNamespace", text, warning=True)

    async def _classify(self, kind: Kind, view: View) -> Owners:
        owners = Owners([], [], [])
        for reference in view.meta.ownerReferences:
            owner = self._cached(view, reference)
            if owner is not None:
                (owners.waiting if in_foreground(owner[1]) else owners.solid).append(reference)
            elif reference.uid in self._absent:
                owners.dangling.append(reference)
            elif await self._owner_exists(view, reference):
                owners.solid.append(reference)
            else:
                owners.dangling.append(reference)
                if self._lives_elsewhere(reference):
                    self._report_namespace(kind, view, reference)
        return owners

    def _lives_elsewhere(self, reference: Owner) -> bool:
        """Whether the owner is in another namespace than the object that names it."""
        kind = self._by_name.get((reference.apiVersion.rpartition("/")[0], reference.kind))
        cache = self.caches.get(kind.label) if kind is not None else None
        return cache is not None and any(held.uid == reference.uid for held in cache.list())

    async def _owner_exists(self, view: View, reference: Owner) -> bool:
        """Ask the server. The owner of an unknown kind counts as existing."""
        kind = self._by_name.get((reference.apiVersion.rpartition("/")[0], reference.kind))
        if kind is None:
            return True
        try:
            live = await self.client.get(kind, reference.name, view.namespace if kind.namespaced else "")
        except StatusError as refused:
            if refused.code != 404:
                raise
            self._remember_absent(reference.uid)
            return False
        if live["metadata"]["uid"] != reference.uid:
            self._remember_absent(reference.uid)
            return False
        return True

    async def _execute(self, key: str, kind: Kind, view: View, owners: Owners) -> Outcome:
        if owners.solid:
            gone = [owner.uid for owner in (*owners.dangling, *owners.waiting)]
            return await self._patch(key, kind, view, without(view, gone)) if gone else DONE
        if owners.waiting and (dependents := self._dependents(view.uid)):
            blocks = any(owner.blockOwnerDeletion for owner in view.meta.ownerReferences)
            if blocks and any(in_foreground(held) for _, held in dependents):
                outcome = await self._patch(key, kind, view, unblocked(view))
                return outcome if outcome.retry else requeue_after(0.0)
            return await self._delete(key, kind, view, "Foreground")
        return await self._delete(key, kind, view, propagation(view))

    async def _finish_foreground(self, key: str, kind: Kind, view: View) -> Outcome:
        blocking = [
            (label, held)
            for label, held in self._dependents(view.uid)
            if any(owner.uid == view.uid and owner.blockOwnerDeletion for owner in held.meta.ownerReferences)
        ]
        if not blocking:
            return await self._patch(key, kind, view, without_finalizer(view, FOREGROUND))
        for label, held in blocking:
            if not held.deleting:
                self.queue.add(f"{label} {held.key}")
        return DONE

    async def _orphan_dependents(self, key: str, kind: Kind, view: View) -> Outcome:
        dependents = self._dependents(view.uid)
        by_label: dict[str, list[Request]] = {}
        for label, held in dependents:
            change = without(held, [view.uid])
            request = patch(self._kinds[label], held.name, held.namespace, change, want=Want.REVISION)
            by_label.setdefault(label, []).append(request)
        for label, requests in by_label.items():
            responses = await self.write(key, self._kinds[label], requests)
            if any(response.code >= 400 and response.code != 404 for response in responses):
                return retry("the owner reference of a dependent could not be removed")
        return await self._patch(key, kind, view, without_finalizer(view, ORPHAN))

    async def _patch(self, key: str, kind: Kind, view: View, change: dict[str, Any]) -> Outcome:
        request = patch(kind, view.name, view.namespace, change, want=Want.REVISION)
        return await self._submit(key, kind, request)

    async def _delete(self, key: str, kind: Kind, view: View, policy: str) -> Outcome:
        request = delete(kind, view.name, view.namespace, uid=view.uid, revision=view.revision, propagation=policy)
        return await self._submit(key, kind, request)

    async def _submit(self, key: str, kind: Kind, request: Request) -> Outcome:
        (response,) = await self.client.batch([request])
        self.expect(key, kind, response.revision if response.code < 400 else 0)
        if response.code >= 400 and response.code != 404:
            return retry(f"{request.verb} answered {response.code}")
        return DONE

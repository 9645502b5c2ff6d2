"""Garbage collection: an object is deleted when all its owners are gone.

Deletion propagates in one of three ways: background (the owner is deleted, then its dependents), foreground (dependents
with ``blockOwnerDeletion`` are deleted first) and orphan (dependents lose the owner reference and stay). Owners are
identified by uid. One that is missing from the caches is looked up on the server before it counts as absent.
"""

from collections import OrderedDict
from collections.abc import Collection, Iterable, Mapping
from typing import Any, ClassVar

from orchestrator.apimachinery.errors import StatusError
from orchestrator.client.cache import Cache
from orchestrator.client.definitions import get_definition_summary
from orchestrator.client.kinds import APISERVICES, CUSTOMRESOURCEDEFINITIONS, Kind
from orchestrator.client.protocol import MAX_BATCH_REQUESTS, Request, ResponseDetail
from orchestrator.client.requests import delete, patch
from orchestrator.client.served_kinds import list_built_in_kinds
from orchestrator.client.subscription import Keys
from orchestrator.client.view import Metadata, Owner, View
from orchestrator.controllers.api.aggregated_caches import POLL_AFTER_WRITE_SECONDS, POLL_SECONDS, AggregatedCaches
from orchestrator.controllers.api.aggregated_client import (
    AGGREGATED,
    AggregatedClient,
    SendAggregatedRequest,
    index_aggregated_services,
)
from orchestrator.controllers.api.collection_rules import (
    FOREGROUND,
    ORPHAN,
    ClassifiedOwners,
    blocks_deletion,
    build_remove_finalizer_patch,
    build_remove_owners_patch,
    build_unblock_patch,
    choose_propagation_policy,
    index_by_owner_uids,
    index_by_uid,
    is_deleting_dependents,
    is_orphaning_dependents,
)
from orchestrator.controllers.framework.controller import Controller
from orchestrator.controllers.framework.keys import WatchedKind, own_keys
from orchestrator.controllers.framework.outcome import DONE, Outcome, requeue_after, retry

BY_OWNER_UID = "owners"
BY_UID = "metadata.uid"
MAX_ABSENT = 4096
"""The most absent owners that are cached, so that the dependents of one owner cause a single lookup."""
DELETED_KIND_SECONDS = 60.0
"""How long a kind stays watched after its definition is gone, because the deletions of its objects may arrive later."""
UNCACHED_OWNER_SECONDS = 10.0
"""When an owner that only the server has shown is checked again. It may come and go during a gap of its watch."""
UNKNOWN_KIND_SECONDS = 60.0
"""The interval at which an owner of an unknown kind is looked up again, because its definition may come later."""
DEFINITION_LABEL = "Definition"
"""In place of a kind's label in a queue key: start to watch the kind of the named CustomResourceDefinition."""
AGGREGATED_KEY = "aggregated"
"""A special queue key whose reconcile polls the objects of aggregated APIs."""


class GarbageCollector(Controller, kind=CUSTOMRESOURCEDEFINITIONS):
    """A key is ``<label of the kind> <namespace/name>``, so that all kinds share one queue."""

    workers: ClassVar[int] = MAX_BATCH_REQUESTS
    """Enough concurrent deletes to fill a batch, so that kubelets learn of their deleted pods together."""

    def __init__(self, *args: Any, send_aggregated: SendAggregatedRequest | None = None, **options: Any) -> None:
        super().__init__(*args, **options)
        self._aggregated: AggregatedCaches | None = None
        if send_aggregated is not None:
            indexes = {BY_OWNER_UID: index_by_owner_uids, BY_UID: index_by_uid}
            self._aggregated = AggregatedCaches(AggregatedClient(send_aggregated), indexes)
        self._polled_caches: dict[str, Cache] = {}
        """The caches of aggregated kinds, by label. They have no informer and are not in ``caches``."""
        self._kinds: dict[str, Kind] = {}
        self._kinds_by_name: dict[tuple[str, str], Kind] = {}
        self._absent_owners: OrderedDict[str | tuple[str, Owner], None] = OrderedDict()
        """The uids of deleted objects, and the references that led to no object from a namespace. Such a reference
        may have a wrong name or namespace, so it says nothing about other references to its uid."""
        self._owner_indexes: dict[str, Mapping[str, Collection[str]]] = {}
        """The index ``BY_OWNER_UID`` of each kind; rebuilt when another kind is added."""
        self._indexed_caches = 0
        self._blockers: dict[str, tuple[Metadata, list[tuple[str, str]]]] = {}
        """By uid of an owner in foreground deletion: its metadata when its dependents were last listed, and the kind's
        label and the key of each dependent that blocked the deletion."""
        self._forget_at: dict[str, float] = {}
        """By the name of a deleted definition: when its kind is no longer watched (monotonic)."""

    async def start(self) -> None:
        await super().start()
        for kind in self.informers.list_temporary_kinds():  # An earlier instance may have missed a deletion.
            self.queue.add(f"{DEFINITION_LABEL} {kind.label}")

    def watches(self) -> list[WatchedKind]:
        for kind in list_built_in_kinds():
            self._add_kind(kind)
        kind_watches = [self._build_watch(kind) for kind in self._kinds.values() if kind != CUSTOMRESOURCEDEFINITIONS]
        api_services = WatchedKind(APISERVICES, _keys_for_api_service, {AGGREGATED: index_aggregated_services})
        return [self._build_definitions_watch(), *kind_watches, api_services]

    def _add_kind(self, kind: Kind) -> None:
        self._kinds[kind.label] = kind
        self._kinds_by_name[(kind.group, kind.kind)] = kind

    def _find_cache(self, label: str) -> Cache | None:
        return self._polled_caches.get(label, self.caches.get(label))

    def _build_watch(self, kind: Kind) -> WatchedKind:
        return WatchedKind(kind, self._build_keys_function(kind), {BY_OWNER_UID: index_by_owner_uids})

    def _build_definitions_watch(self) -> WatchedKind:
        """Watch CustomResourceDefinitions: they add kinds to collect, and may have owners (as with Gatekeeper)."""
        watched = self._build_watch(CUSTOMRESOURCEDEFINITIONS)

        def keys_for_definition(old: View | None, new: View | None) -> Iterable[str]:
            return [*watched.keys(old, new), *(f"{DEFINITION_LABEL} {key}" for key in own_keys(old, new))]

        return WatchedKind(CUSTOMRESOURCEDEFINITIONS, keys_for_definition, watched.indexes)

    def _build_keys_function(self, kind: Kind) -> Keys:
        label = kind.label

        def keys_for_change(old: View | None, new: View | None) -> Iterable[str]:
            if old is not None and new is not None and old.uid != new.uid:
                return [
                    *keys_for_change(old, None),
                    *keys_for_change(None, new),
                ]  # The object was recreated during a watch gap.
            if new is not None:
                changed_keys = [f"{label} {new.key}"] if self._needs_work(old, new) else []
                if old is not None and old.meta.ownerReferences != new.meta.ownerReferences:
                    changed_keys += self._waiting_owner_keys(old)
                return changed_keys
            if old is None:
                return ()
            self._blockers.pop(old.uid, None)
            self._remember_absent(old.uid)
            return [*self._dependent_keys(old.uid), *self._waiting_owner_keys(old)]

        return keys_for_change

    def _remember_absent(self, owner: str | tuple[str, Owner]) -> None:
        self._absent_owners[owner] = None
        if len(self._absent_owners) > MAX_ABSENT:
            self._absent_owners.popitem(last=False)

    def _needs_work(self, old: View | None, new: View) -> bool:
        """Whether an existing object is being deleted with a GC finalizer, or has an owner that is not cached or
        that waits for its dependents."""
        if is_deleting_dependents(new) or is_orphaning_dependents(new):
            return old is None or not old.deleting or old.meta.finalizers != new.meta.finalizers
        references = new.meta.ownerReferences
        if not references or (old is not None and old.meta.ownerReferences == references):
            return False
        owners = (self._find_cached_owner(new, reference) for reference in references)
        return any(owner is None or is_deleting_dependents(owner[1]) for owner in owners)

    def _dependent_keys(self, uid: str) -> list[str]:
        return [f"{label} {view.key}" for label, view in self._list_dependents(uid)]

    def _waiting_owner_keys(self, view: View) -> list[str]:
        keys = []
        for reference in view.meta.ownerReferences:
            owner = self._find_cached_owner(view, reference)
            if owner is not None and is_deleting_dependents(owner[1]):
                keys.append(f"{owner[0].label} {owner[1].key}")
        return keys

    def _list_dependents(self, uid: str) -> list[tuple[str, View]]:
        if self._indexed_caches < len(self.caches):
            self._indexed_caches = len(self.caches)
            self._owner_indexes = {
                label: cache.index(BY_OWNER_UID)
                for label in self._kinds
                if (cache := self._find_cache(label)) is not None and cache.has_index(BY_OWNER_UID)
            }
        labels = [label for label, uids in self._owner_indexes.items() if uid in uids]
        caches = ((label, self._polled_caches.get(label) or self.caches[label]) for label in labels)
        return [(label, view) for label, cache in caches for view in cache.by_index(BY_OWNER_UID, uid)]

    def _find_owner_kind(self, reference: Owner) -> Kind | None:
        return self._kinds_by_name.get((reference.apiVersion.rpartition("/")[0], reference.kind))

    def _find_cached_owner(self, view: View, reference: Owner) -> tuple[Kind, View] | None:
        kind = self._find_owner_kind(reference)
        cache = self._find_cache(kind.label) if kind is not None else None
        if kind is None or cache is None:
            return None
        owner = cache.get(view.namespace if kind.namespaced else "", reference.name)
        return (kind, owner) if owner is not None and owner.uid == reference.uid else None

    async def reconcile(self, key: str) -> Outcome:
        if key == AGGREGATED_KEY:
            return await self._poll_aggregated_kinds()
        label, _, object_key = key.partition(" ")
        if label == DEFINITION_LABEL:
            return await self._watch_custom_kind(object_key)
        cache = self._find_cache(label)
        if cache is None or (view := cache.get_key(object_key)) is None:
            return DONE
        kind = self._kinds[label]
        if is_orphaning_dependents(view):
            return await self._orphan_dependents(key, kind, view)
        if is_deleting_dependents(view):
            return await self._finish_foreground_deletion(key, kind, view)
        if view.deleting or not view.meta.ownerReferences:
            return DONE
        if not kind.namespaced and (misplaced := self._find_namespaced_owner(view)) is not None:
            self._report_invalid_namespace(kind, view, misplaced)
            return DONE
        owners = await self._classify_owners(kind, view)
        outcome = await self._collect_or_prune_owners(key, kind, view, owners)
        if outcome == DONE and any(self._find_owner_kind(reference) is None for reference in owners.solid):
            return requeue_after(UNKNOWN_KIND_SECONDS)
        if outcome == DONE and any(self._find_cached_owner(view, reference) is None for reference in owners.solid):
            return requeue_after(UNCACHED_OWNER_SECONDS)
        return outcome

    async def _watch_custom_kind(self, definition_name: str) -> Outcome:
        """Watch a new custom kind. If its watched version is no longer served, switch to another version."""
        view = self.cache(CUSTOMRESOURCEDEFINITIONS).get_key(definition_name)
        if view is None:
            return await self._forget_custom_kind(definition_name)
        self._forget_at.pop(definition_name, None)
        definition = get_definition_summary(view)
        kind = definition.kind
        watched_kind = self._kinds.get(kind.label)
        if "Established" in definition.holds and (watched_kind is None or not definition.serves(watched_kind)):
            self._add_kind(kind)
            watched = self._build_watch(kind)
            await self.informers.cache(kind, watched.indexes, temporary=True)
            self.caches[kind.label] = await self.informers.subscribe(
                kind, self.context.ref, watched.keys, tag=kind.label, temporary=True
            )
            self._indexed_caches = 0
        return DONE

    async def _forget_custom_kind(self, label: str) -> Outcome:
        now = self.context.clock.monotonic()
        if (seconds := self._forget_at.setdefault(label, now + DELETED_KIND_SECONDS) - now) > 0:
            return requeue_after(max(seconds, 1.0))
        del self._forget_at[label]
        if label in self.caches and all(kind.label != label for kind in list_built_in_kinds()):
            del self.caches[label], self._kinds[label]
            self._handled_relists.pop(label, None)
            self._freshness.forget_kind(label)
            self._kinds_by_name = {name: kind for name, kind in self._kinds_by_name.items() if kind.label != label}
            self._owner_indexes, self._indexed_caches = {}, 0
        await self.informers.stop_temporary(label, self.context.system)
        return DONE

    async def _poll_aggregated_kinds(self) -> Outcome:
        """Refresh the caches of aggregated kinds, and enqueue the objects that their changes concern."""
        api_services = self.cache(APISERVICES).by_index(AGGREGATED, AGGREGATED)
        if self._aggregated is None or not (api_services or self._polled_caches):
            return DONE
        changes = await self._aggregated.poll(api_services)
        for label in self._polled_caches.keys() - self._aggregated.caches.keys() - self.caches.keys():
            kind = self._kinds.pop(label)
            self._kinds_by_name.pop((kind.group, kind.kind), None)
            self.queue.add(f"{DEFINITION_LABEL} {label}")  # A CustomResourceDefinition may have taken over the kind.
        self._polled_caches = {
            label: cache for label, cache in self._aggregated.caches.items() if label not in self.caches
        }
        for cache in self._polled_caches.values():
            self._add_kind(cache.kind)
        self._indexed_caches = 0
        for kind, old, new in changes:
            for key in self._build_keys_function(kind)(old, new):
                self.queue.add(key)
        return requeue_after(POLL_SECONDS)

    def _find_namespaced_owner(self, view: View) -> Owner | None:
        """The first namespaced owner of a cluster-scoped object. An object with such an owner is never collected."""
        for reference in view.meta.ownerReferences:
            kind = self._find_owner_kind(reference)
            if kind is not None and kind.namespaced:
                return reference
        return None

    def _report_invalid_namespace(self, kind: Kind, view: View, owner: Owner) -> None:
        owner_text = f"namespace: {view.namespace}, name: {owner.name}, uid: {owner.uid}"
        text = (
            f'ownerRef [{owner.apiVersion}/{owner.kind}, {owner_text}] does not exist in namespace "{view.namespace}"'
        )
        self.event(kind, view, "OwnerRefInvalidNamespace", text, warning=True)

    async def _classify_owners(self, kind: Kind, view: View) -> ClassifiedOwners:
        owners = ClassifiedOwners([], [], [])
        for reference in view.meta.ownerReferences:
            owner = self._find_cached_owner(view, reference)
            if owner is not None:
                (owners.waiting if is_deleting_dependents(owner[1]) else owners.solid).append(reference)
            elif reference.uid in self._absent_owners or (view.namespace, reference) in self._absent_owners:
                owners.dangling.append(reference)
            elif await self._owner_exists(view, reference):
                owners.solid.append(reference)
            else:
                owners.dangling.append(reference)
                if await self._is_in_other_namespace(reference):
                    self._report_invalid_namespace(kind, view, reference)
        return owners

    async def _is_in_other_namespace(self, reference: Owner) -> bool:
        """Whether the owner is in another namespace than the object that names it."""
        kind = self._find_owner_kind(reference)
        cache = self._find_cache(kind.label) if kind is not None else None
        if cache is not None and not cache.has_index(BY_UID):  # Most kinds never need this index.
            await self.informers.cache(cache.kind, {BY_UID: index_by_uid}, temporary=True)
        return cache is not None and cache.count(BY_UID, reference.uid) > 0

    async def _owner_exists(self, view: View, reference: Owner) -> bool:
        """Ask the server. The owner of an unknown kind counts as existing."""
        kind = self._find_owner_kind(reference)
        if kind is None:
            return True
        try:
            is_polled = kind.label in self._polled_caches
            client = self._aggregated.client if self._aggregated is not None and is_polled else self.client
            live = await client.get(kind, reference.name, view.namespace if kind.namespaced else "")
        except StatusError as error:
            if error.code != 404:
                raise
            self._remember_absent((view.namespace, reference))
            return False
        if live["metadata"]["uid"] != reference.uid:
            self._remember_absent((view.namespace, reference))
            return False
        return True

    async def _collect_or_prune_owners(self, key: str, kind: Kind, view: View, owners: ClassifiedOwners) -> Outcome:
        if owners.solid:
            stale_uids = [owner.uid for owner in (*owners.dangling, *owners.waiting)]
            return (
                await self._patch_object(key, kind, view, build_remove_owners_patch(view, stale_uids))
                if stale_uids
                else DONE
            )
        if owners.waiting and (dependents := self._list_dependents(view.uid)):
            blocks = any(owner.blockOwnerDeletion for owner in view.meta.ownerReferences)
            if blocks and any(is_deleting_dependents(dependent) for _, dependent in dependents):
                outcome = await self._patch_object(key, kind, view, build_unblock_patch(view))
                return outcome if outcome.retry else requeue_after(0.0)
            return await self._delete_object(key, kind, view, "Foreground")
        return await self._delete_object(key, kind, view, choose_propagation_policy(view))

    async def _finish_foreground_deletion(self, key: str, kind: Kind, view: View) -> Outcome:
        if self._has_known_blocker(view):
            return DONE
        dependents = self._list_dependents(view.uid)
        for label, dependent in dependents:
            if not dependent.deleting:
                self.queue.add(f"{label} {dependent.key}")
        blockers = [(label, dependent.key) for label, dependent in dependents if blocks_deletion(dependent, view.uid)]
        if blockers:
            self._blockers[view.uid] = view.meta, blockers
            return DONE
        return await self._patch_object(key, kind, view, build_remove_finalizer_patch(view, FOREGROUND))

    def _has_known_blocker(self, owner: View) -> bool:
        """Whether a dependent from the last list still blocks. Newer dependents are enqueued by their own changes."""
        metadata, blockers = self._blockers.get(owner.uid, (None, []))
        while blockers and metadata is owner.meta:
            label, key = blockers[-1]
            cache = self._find_cache(label)
            if cache is not None and (dependent := cache.get_key(key)) and blocks_deletion(dependent, owner.uid):
                return True
            blockers.pop()
        return False

    async def _orphan_dependents(self, key: str, kind: Kind, view: View) -> Outcome:
        await self._poll_aggregated_kinds()  # A dependent that is missed here would be deleted after its owner.
        dependents = self._list_dependents(view.uid)
        by_label: dict[str, list[Request]] = {}
        for label, dependent in dependents:
            change = build_remove_owners_patch(dependent, [view.uid])
            request = patch(
                self._kinds[label], dependent.name, dependent.namespace, change, want=ResponseDetail.REVISION
            )
            if label not in self._polled_caches:
                by_label.setdefault(label, []).append(request)
            elif (outcome := await self._write_object(key, self._kinds[label], dependent, request)).retry:
                return outcome
        for label, requests in by_label.items():
            responses = await self.write(key, self._kinds[label], requests)
            if any(response.code >= 400 and response.code != 404 for response in responses):
                return retry("the owner reference of a dependent could not be removed")
        return await self._patch_object(key, kind, view, build_remove_finalizer_patch(view, ORPHAN))

    async def _patch_object(self, key: str, kind: Kind, view: View, change: dict[str, Any]) -> Outcome:
        request = patch(kind, view.name, view.namespace, change, want=ResponseDetail.REVISION)
        return await self._write_object(key, kind, view, request)

    async def _delete_object(self, key: str, kind: Kind, view: View, policy: str) -> Outcome:
        request = delete(kind, view.name, view.namespace, uid=view.uid, revision=view.revision, propagation=policy)
        return await self._write_object(key, kind, view, request)

    async def _write_object(self, key: str, kind: Kind, view: View, request: Request) -> Outcome:
        if self._aggregated is not None and kind.label in self._polled_caches:
            code = await self._aggregated.write(request, view)
            self.queue.add_after(AGGREGATED_KEY, POLL_AFTER_WRITE_SECONDS)
        else:
            (response,) = await self.client.batch([request])
            code = response.code
            self.expect(key, kind, response.revision if code < 400 else 0)
        return retry(f"{request.verb} answered {code}") if code >= 400 and code != 404 else DONE


def _keys_for_api_service(old: View | None, new: View | None) -> Iterable[str]:
    return (AGGREGATED_KEY,) if any(view is not None and view.spec.get("service") for view in (old, new)) else ()

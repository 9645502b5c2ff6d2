"""ResourceQuota: the status shows the namespace's usage of each hard limit.

Admission adds to the usage in the transaction that stores an object. This controller recounts the usage and so
subtracts what was deleted. It counts from caches that have reached the quota's revision, and writes the result only if
the quota still has that revision. No delay can therefore make it drop the charge of an object that exists.
"""

from collections.abc import Iterable, Mapping
from functools import partial
from typing import Any, ClassVar

from orchestrator.api.device_quota import limits_extended_resources
from orchestrator.api.pod_totals import include_actual_resources
from orchestrator.apimachinery.encoded import Object
from orchestrator.client.cache import Index
from orchestrator.client.kinds import (
    CONFIGMAPS,
    CUSTOMRESOURCEDEFINITIONS,
    DEVICECLASSES,
    PERSISTENTVOLUMECLAIMS,
    PODS,
    REPLICATIONCONTROLLERS,
    RESOURCECLAIMS,
    RESOURCEQUOTAS,
    SECRETS,
    SERVICES,
    Kind,
)
from orchestrator.client.requests import update_status
from orchestrator.client.served_kinds import list_built_in_kinds, list_custom_kinds
from orchestrator.client.subscription import IdleFilteredKeys
from orchestrator.client.view import PartDecoder, View
from orchestrator.controllers.accounts.quota_usage import UsageCounter, get_counted_resource
from orchestrator.controllers.framework.controller import Controller
from orchestrator.controllers.framework.keys import WatchedKind, own_keys
from orchestrator.controllers.framework.outcome import Outcome, list_failed_writes, requeue_after, retry
from orchestrator.controllers.framework.pace import BUILT_IN_BURST
from orchestrator.controllers.framework.pods import get_pod_info

RESYNC_SECONDS = 300.0
"""Maximum time between two recounts of a quota."""
CACHE_WAITS_SECONDS = (0.002, 0.01, 0.05)
"""The pauses within one reconcile in which a cache can catch up. A busy quota would be ahead again at a later one."""
COUNTED_KINDS = (PODS, SERVICES, REPLICATIONCONTROLLERS, SECRETS, CONFIGMAPS, PERSISTENTVOLUMECLAIMS)


class ResourceQuotaController(Controller, kind=RESOURCEQUOTAS):
    """Keeps the usage in the status of quotas up to date."""

    pace_seconds: ClassVar[float] = 0.25
    """The minimum time between recounts of a quota, so that many deletes in a short time cause one recount."""
    _burst = BUILT_IN_BURST

    def __init__(self, *args: Any, **options: Any) -> None:
        super().__init__(*args, **options)
        self._kinds = {kind.label: kind for kind in COUNTED_KINDS}
        self._watched_custom_kinds: set[Kind] = set()
        self._counters: dict[str, UsageCounter] = {}

    def watches(self) -> list[WatchedKind]:
        counted = [
            WatchedKind(kind, IdleFilteredKeys(self._has_no_quotas, partial(self._keys_for_changed_usage, kind.label)))
            for kind in COUNTED_KINDS
        ]
        return [WatchedKind(RESOURCEQUOTAS, self._keys_for_quota, {"namespace": _index_by_namespace}), *counted]

    def reads(self) -> Mapping[Kind, Mapping[str, Index]]:
        return {CUSTOMRESOURCEDEFINITIONS: {}}

    def _keys_for_quota(self, old: View | None, new: View | None) -> Iterable[str]:
        """The quota itself. A created or deleted quota also changes the count of quotas in its namespace."""
        if old is not None and new is None:
            self._counters.pop(old.key, None)  # The counter would miss changes until the quota is created again.
        counting_keys = (
            self._keys_for_changed_usage(RESOURCEQUOTAS.label, old, new) if old is None or new is None else ()
        )
        return [*own_keys(old, new), *counting_keys]

    def _has_no_quotas(self) -> bool:
        return self.cache(RESOURCEQUOTAS).empty("namespace")

    def _keys_for_changed_usage(self, resource: str, old: View | None, new: View | None) -> Iterable[str]:
        """A deleted object or a finished pod frees quota in its namespace, and so may a change of its spec. A created
        object is not charged if its API server did not know the quota yet."""
        view = new or old
        assert view is not None
        quota_keys = self.cache(RESOURCEQUOTAS).index("namespace").get(view.namespace, ())
        for counter in filter(None, map(self._counters.get, quota_keys)):
            counter.mark_changed(resource, view.key)
        return quota_keys if quota_keys and (old is None or new is None or _may_free_quota(old, new)) else ()

    async def reconcile(self, key: str) -> Outcome:
        quota = self.cache(RESOURCEQUOTAS).get_key(key)
        if quota is None:
            return Outcome()
        hard: Object = quota.spec.get("hard") or {}
        counter = self._counters.get(key)
        if counter is None or counter.spec != quota.spec:
            counter = self._counters[key] = UsageCounter(quota.spec)
        for label in sorted({get_counted_resource(name) for name in hard} - {""}):
            kind = RESOURCEQUOTAS if label == RESOURCEQUOTAS.label else await self._watch_counted_kind(label)
            if kind is None:
                counter.count_listed_objects(label, await self._list_custom_objects(label, quota.namespace), self.now())
            elif await self._wait_for_cache(kind, quota.revision):
                counter.count_cached_objects(self.cache(kind), quota.namespace, self.now())
            else:
                self.expect(key, kind, quota.revision)
                return requeue_after(self.pace_seconds)
        if limits_extended_resources(hard):
            await self._watch_devices()
            for kind in (DEVICECLASSES, RESOURCECLAIMS):
                if not await self._wait_for_cache(kind, quota.revision):
                    self.expect(key, kind, quota.revision)
                    return requeue_after(self.pace_seconds)
            claims = self.cache(RESOURCECLAIMS).list(quota.namespace)
            counter.count_claimed_devices(claims, self.cache(DEVICECLASSES), self.cache(PODS))
        status = {"hard": hard, "used": counter.format_usage()}
        if status != quota.status:
            failures = list_failed_writes(
                await self.write(key, RESOURCEQUOTAS, [update_status(RESOURCEQUOTAS, quota, status)])
            )
            if failures and failures[0][1] not in ("NotFound", "Conflict"):  # A changed quota is recounted anyway.
                return retry(failures[0][2])
        return requeue_after(min(RESYNC_SECONDS, max(counter.valid_until - self.now(), 0.0) + 1.0))

    async def _wait_for_cache(self, kind: Kind, revision: int) -> bool:
        """Wait briefly until the cache of ``kind`` has reached ``revision``. Returns whether it has."""
        if self.cache(kind).revision < revision:
            self.informers.request_progress(kind)
        for seconds in CACHE_WAITS_SECONDS:
            if self.cache(kind).revision >= revision:
                break
            await self.context.clock.sleep(seconds)
        return self.cache(kind).revision >= revision

    async def _list_custom_objects(self, label: str, namespace: str) -> list[View]:
        """List a custom kind from the server, because its cache would stall if the definition were deleted."""
        kinds = list_custom_kinds(filter(None, [self.cache(CUSTOMRESOURCEDEFINITIONS).get_key(label)]))
        kind = next((candidate for candidate in kinds if candidate.label == label and candidate.namespaced), None)
        if kind is None:
            return []
        if kind not in self._watched_custom_kinds or self.context.path not in self.informers.list_subscribers(kind):
            self._watched_custom_kinds.intersection_update(self.informers.kinds())
            self._watched_custom_kinds.add(kind)
            await self.informers.subscribe(
                kind, self.context.ref, partial(self._keys_for_changed_usage, label), tag=label, temporary=True
            )
        decoder = PartDecoder()
        return [View(encoded, decoder) for encoded in (await self.client.list(kind, namespace)).items]

    async def _watch_devices(self) -> None:
        await self._watch_counted_kind(RESOURCECLAIMS.label)
        if DEVICECLASSES.label not in self.caches:
            self.caches[DEVICECLASSES.label] = await self.informers.subscribe(
                DEVICECLASSES, self.context.ref, lambda old, new: list(self._counters), tag=DEVICECLASSES.label
            )
        await self.informers.synced(DEVICECLASSES)

    async def _watch_counted_kind(self, label: str) -> Kind | None:
        """The built-in kind that a quota counts, as in ``count/deployments.apps``. The first call starts a watch."""
        if label in self._kinds:
            return self._kinds[label]
        kind = next(
            (candidate for candidate in list_built_in_kinds() if candidate.label == label and candidate.namespaced),
            None,
        )
        if kind is not None:
            self.caches[label] = await self.informers.subscribe(
                kind, self.context.ref, partial(self._keys_for_changed_usage, label), tag=label
            )
            await self.informers.synced(kind)
            self._kinds[label] = kind
        return kind


def _index_by_namespace(view: View) -> Iterable[str]:
    return (view.namespace,)


def _may_free_quota(old: View, new: View) -> bool:
    kind = new.rest.get("kind")
    if kind == PODS.kind:
        if get_pod_info(new).finished != get_pod_info(old).finished or new.generation != old.generation:
            return True
        if new.meta.deletionTimestamp != old.meta.deletionTimestamp:
            return True
        return new.generation > 1 and _read_occupied_spec(new) != _read_occupied_spec(old)
    if kind == PERSISTENTVOLUMECLAIMS.kind:
        return new.spec != old.spec or new.status != old.status
    return kind == SERVICES.kind and new.spec != old.spec


def _read_occupied_spec(pod: View) -> Object:
    """The spec with the resources that the pod occupies. They change when a resize is complete or refused."""
    return include_actual_resources(pod.spec, pod.status, pod.generation)

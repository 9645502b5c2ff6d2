"""ResourceQuota: the status shows the namespace's usage of each hard limit.

Admission adds to the usage before an object is created; this controller recounts it and subtracts what was deleted. A
created object may not be in the store yet, or not in a cache. So usage is lowered only when admission has not charged
the quota for ``SETTLE_SECONDS``, and from caches that were brought up to date after that.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import Any, ClassVar

from orchestrator.api.pod_totals import include_actual_resources
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.quantity import Quantity
from orchestrator.client.cache import Index
from orchestrator.client.kinds import (
    CONFIGMAPS,
    CUSTOMRESOURCEDEFINITIONS,
    PERSISTENTVOLUMECLAIMS,
    PODS,
    REPLICATIONCONTROLLERS,
    RESOURCEQUOTAS,
    SECRETS,
    SERVICES,
    Kind,
)
from orchestrator.client.requests import update_status
from orchestrator.client.served_kinds import list_built_in_kinds, list_custom_kinds
from orchestrator.client.subscription import IdleFilteredKeys
from orchestrator.client.view import PartDecoder, View
from orchestrator.controllers.accounts.quota_usage import compute_usage, get_counted_resource
from orchestrator.controllers.framework.controller import Controller
from orchestrator.controllers.framework.keys import WatchedKind, own_keys
from orchestrator.controllers.framework.outcome import Outcome, list_failed_writes, requeue_after, retry
from orchestrator.controllers.framework.pods import get_pod_info

RESYNC_SECONDS = 300.0
"""Maximum time between two recounts of a quota."""
SETTLE_SECONDS = 1.0
"""A write that admission charged for is committed within this time, or has failed."""
COUNTED_KINDS = (PODS, SERVICES, REPLICATIONCONTROLLERS, SECRETS, CONFIGMAPS, PERSISTENTVOLUMECLAIMS)


class ResourceQuotaController(Controller, kind=RESOURCEQUOTAS):
    """Keeps the usage in the status of quotas up to date."""

    pace_seconds: ClassVar[float] = 0.25
    """The minimum time between recounts of a quota, so that many deletes in a short time cause one recount."""

    def __init__(self, *args: Any, **options: Any) -> None:
        super().__init__(*args, **options)
        self._kinds = {kind.label: kind for kind in COUNTED_KINDS}
        self._watched_custom_kinds: set[Kind] = set()
        self._charged: dict[str, tuple[int, float]] = {}
        """For each quota's key: its last revision, and the monotonic time at which to bring the caches up to date (0:
        already done)."""

    def watches(self) -> list[WatchedKind]:
        counted = [
            WatchedKind(kind, IdleFilteredKeys(self._has_no_quotas, self._keys_for_freed_usage))
            for kind in COUNTED_KINDS
        ]
        return [WatchedKind(RESOURCEQUOTAS, self._keys_for_quota, {"namespace": _index_by_namespace}), *counted]

    def reads(self) -> Mapping[Kind, Mapping[str, Index]]:
        return {CUSTOMRESOURCEDEFINITIONS: {}}

    def _keys_for_quota(self, old: View | None, new: View | None) -> Iterable[str]:
        """The quota itself; a deleted quota also lowers the count of quotas in the others of its namespace."""
        return own_keys(old, new) if new is not None else [*own_keys(old, new), *self._keys_for_freed_usage(old, new)]

    def _has_no_quotas(self) -> bool:
        return self.cache(RESOURCEQUOTAS).empty("namespace")

    def _keys_for_freed_usage(self, old: View | None, new: View | None) -> Iterable[str]:
        """A deleted object or a finished pod frees quota in its namespace, and so may a change of its spec."""
        quotas = self.cache(RESOURCEQUOTAS)
        if old is None or (new is not None and not _may_free_quota(old, new)):
            return ()
        return [quota.key for quota in quotas.by_index("namespace", old.namespace)]

    async def reconcile(self, key: str) -> Outcome:
        quota = self.cache(RESOURCEQUOTAS).get_key(key)
        if quota is None:
            self._charged.pop(key, None)
            return Outcome()
        hard: Object = quota.spec.get("hard") or {}
        objects: dict[str, list[View]] = {}
        for label in sorted({get_counted_resource(name) for name in hard} - {""}):
            objects[label] = await self._list_counted_objects(label, quota.namespace)
        status = {"hard": hard, "used": compute_usage(quota.spec, objects, self.now())}
        wait = await self._seconds_until_settled(key, quota.revision)
        if wait and _lowers_usage(status["used"], quota.status.get("used") or {}):
            return requeue_after(wait)
        if status != quota.status:
            failures = list_failed_writes(
                await self.write(key, RESOURCEQUOTAS, [update_status(RESOURCEQUOTAS, quota, status)])
            )
            if failures and failures[0][1] != "NotFound":
                return retry(failures[0][2])
        return requeue_after(wait or RESYNC_SECONDS)

    async def _seconds_until_settled(self, key: str, revision: int) -> float:
        """Seconds until the caches contain every object that admission charged to the quota up to ``revision``; 0 if
        they already do."""
        now = self.context.clock.monotonic()
        charged, due = self._charged.get(key, (0, 0.0))
        if charged != revision:
            due = now + SETTLE_SECONDS
            self._charged[key] = revision, due
        if not due:
            return 0.0
        if due > now:
            return due - now
        if await self._freshness.expect_latest(key):  # the next recount reads up-to-date caches
            self._charged[key] = revision, 0.0
        return self.pace_seconds

    async def _list_counted_objects(self, label: str, namespace: str) -> list[View]:
        kind = RESOURCEQUOTAS if label == RESOURCEQUOTAS.label else self._kinds.get(label)
        if kind is None:
            kind = await self._watch_counted_kind(label)
            if kind is None:
                return await self._list_custom_objects(label, namespace)
        return list(self.cache(kind).list(namespace))

    async def _list_custom_objects(self, label: str, namespace: str) -> list[View]:
        """List a custom kind from the server, because its cache would stall if the definition were deleted."""
        kinds = list_custom_kinds(self.cache(CUSTOMRESOURCEDEFINITIONS).list())
        kind = next((candidate for candidate in kinds if candidate.label == label and candidate.namespaced), None)
        if kind is None:
            return []
        if kind not in self._watched_custom_kinds:
            self._watched_custom_kinds.add(kind)
            await self.informers.subscribe(kind, self.context.ref, self._keys_for_freed_usage, tag=label)
        decoder = PartDecoder()
        return [View(encoded, decoder) for encoded in (await self.client.list(kind, namespace)).items]

    async def _watch_counted_kind(self, label: str) -> Kind | None:
        """Start watching another kind that a quota counts, such as ``count/deployments.apps``."""
        kind = next(
            (candidate for candidate in list_built_in_kinds() if candidate.label == label and candidate.namespaced),
            None,
        )
        if kind is not None:
            self._kinds[label] = kind
            self.caches[label] = await self.informers.subscribe(
                kind, self.context.ref, self._keys_for_freed_usage, tag=label
            )
            await self.informers.synced(kind)
        return kind


def _lowers_usage(counted: dict[str, str], charged: Object) -> bool:
    return any(Quantity.parse(value) < Quantity.parse(charged.get(name, "0")) for name, value in counted.items())


def _index_by_namespace(view: View) -> Iterable[str]:
    return (view.namespace,)


def _may_free_quota(old: View, new: View) -> bool:
    kind = new.rest.get("kind")
    if kind == PODS.kind:
        if get_pod_info(new).finished != get_pod_info(old).finished or new.generation != old.generation:
            return True
        return new.generation > 1 and _read_occupied_spec(new) != _read_occupied_spec(old)
    if kind == PERSISTENTVOLUMECLAIMS.kind:
        return new.spec != old.spec or new.status != old.status
    return kind == SERVICES.kind and new.spec != old.spec


def _read_occupied_spec(pod: View) -> Object:
    """The spec with the resources that the pod occupies. They change when a resize is complete or refused."""
    return include_actual_resources(pod.spec, pod.status, pod.generation)

"""Keeps a summary of each workload's dependents, so that a reconcile reads only the objects that have changed.

A summary depends only on the arguments of its constructor, the cached objects and the time. It is therefore not
affected by failed writes, and can always be built again.
"""

from collections.abc import Callable, Iterable, Mapping
from itertools import takewhile
from typing import Any, Self

import msgspec

from orchestrator.apimachinery.timestamps import MAX_CLOCK_SKEW_SECONDS
from orchestrator.client.cache import Cache, Selector
from orchestrator.client.kinds import Kind
from orchestrator.client.subscription import OwnerKeys
from orchestrator.client.view import View
from orchestrator.controllers.framework.pods import get_pod_info, is_pod_available
from orchestrator.controllers.framework.sorted_sets import SortedGroups

_TIMERS = "timers"


class Dependents:
    """The objects that a workload controls. A subclass summarizes them in ``_index_object``. Pure."""

    def __init__(self, selector: Selector | None = None, min_ready_seconds: int = 0) -> None:
        self.selector = selector
        self.min_ready_seconds = min_ready_seconds
        self.now = 0.0
        self.members: dict[str, View] = {}
        self.mismatched: dict[str, View] = {}
        """The controlled objects that do not belong to the workload and are not being deleted, by key."""
        self._expiries: SortedGroups[tuple[float, str]] = SortedGroups()

    def load(self, views: Iterable[View], now: float) -> Self:
        self.update({view.key: view for view in views}, now)
        return self

    def update(self, changes: Mapping[str, View | None], now: float) -> None:
        """Apply the new state of some objects; None removes an object. ``now`` must never decrease."""
        self.now = now
        if self._expiries:
            expired = takewhile(lambda timer: timer[0] <= now, self._expiries[_TIMERS])
            changes = {**{key: self.members[key] for _, key in expired}, **changes}
        for key, view in changes.items():
            old = self.members.get(key)
            if key in self.mismatched:
                del self.mismatched[key]
            if self._expiries:
                self._expiries.discard(key)
            if view is not None and ((old is not None and old.meta is view.meta) or self._is_member(view)):
                self.members[key] = view
                self._index_object(key, old, view)
                if (expiry := self._find_expiry(view)) is not None:
                    self._expiries.put(key, (expiry, key), (_TIMERS,))
                continue
            if view is not None and not view.deleting:
                self.mismatched[key] = view
            if old is not None:
                del self.members[key]
                self._index_object(key, old, None)

    def _is_member(self, view: View) -> bool:
        """Whether a controlled object belongs to the workload, by its metadata."""
        return self.selector is None or self.selector.matches(view.labels)

    def _index_object(self, key: str, old: View | None, new: View | None) -> None:
        """Update the summary after a member was added, changed or removed, or has reached its expiry."""
        raise NotImplementedError

    def _find_expiry(self, view: View) -> float | None:
        """When an unchanged member must be indexed again. By default, when the availability of a pod changes."""
        if not self.min_ready_seconds or not (pod_info := get_pod_info(view)).ready:
            return None
        available_at = pod_info.ready_since + self.min_ready_seconds
        if available_at <= self.now or pod_info.ready_since <= 0:
            return None
        is_far_ahead = is_pod_available(pod_info, self.min_ready_seconds, self.now)
        return pod_info.ready_since - MAX_CLOCK_SKEW_SECONDS if is_far_ahead else available_at

    def compute_availability_delay(self, is_awaited: Callable[[View], bool]) -> float | None:
        """Seconds until the next ready pod becomes available, among the pods that ``is_awaited`` accepts."""
        for expiry, key in self._expiries[_TIMERS] if self._expiries else ():
            pod = self.members[key]
            if is_awaited(pod) and not is_pod_available(get_pod_info(pod), self.min_ready_seconds, self.now):
                return expiry - self.now
        return None


class _TrackedSummary[Summary: Dependents](msgspec.Struct):
    summary: Summary
    owner_uids: tuple[str, ...]
    changes: dict[str, View | None]
    inputs: object = None
    """What the summary was built from; None while the summary is incomplete."""


class DependentsTracker[Summary: Dependents]:
    """The summaries of one controller, by the workload's key. Only ``refresh`` applies changes to a summary."""

    def __init__(self, kind: Kind, caches: Mapping[str, Cache]) -> None:
        self._label = kind.label
        self._caches = caches
        self._by_key: dict[str, _TrackedSummary[Summary]] = {}
        self._by_owner: dict[str, dict[str, _TrackedSummary[Summary]]] = {}

    def refresh[*Arguments](
        self,
        key: str,
        owner_uids: tuple[str, ...],
        now: float,
        create: Callable[[*Arguments], Summary],
        *arguments: *Arguments,
    ) -> Summary:
        """Return ``create(*arguments)`` with the cached dependents of these owners, reusing the last summary."""
        # An informer that has crashed lists again, and may not have reported its last changes.
        inputs = owner_uids, arguments, [cache.relisted_at for cache in self._caches.values()]
        tracked = self._by_key.get(key)
        if tracked is None or tracked.inputs != inputs or now < tracked.summary.now:
            self.forget(key)
            tracked = self._by_key[key] = _TrackedSummary(create(*arguments), owner_uids, {})
            for uid in owner_uids:
                self._by_owner.setdefault(uid, {})[key] = tracked
                for view in self._caches[self._label].by_owner(uid):
                    tracked.changes[view.key] = view
        tracked.inputs = None
        tracked.summary.update(tracked.changes, now)
        tracked.inputs, tracked.changes = inputs, {}
        return tracked.summary

    def find_summary(self, key: str) -> Summary | None:
        return self._by_key[key].summary if key in self._by_key else None

    def forget(self, key: str) -> None:
        for uid in self._by_key.pop(key).owner_uids if key in self._by_key else ():
            del self._by_owner[uid][key]
            if not self._by_owner[uid]:
                del self._by_owner[uid]

    def record_change(self, old: View | None, new: View | None) -> None:
        old_uid = old.owner.uid if old is not None and old.owner is not None else ""
        new_uid = new.owner.uid if new is not None and new.owner is not None else ""
        if old is not None and old_uid != new_uid and old_uid in self._by_owner:
            for tracked in self._by_owner[old_uid].values():
                tracked.changes[old.key] = None
                if old.key not in tracked.summary.members and old.key not in tracked.summary.mismatched:
                    del tracked.changes[old.key]  # This bounds the changes of a summary that is rarely refreshed.
        if new is not None and new_uid in self._by_owner:
            for tracked in self._by_owner[new_uid].values():
                tracked.changes[new.key] = new


class TrackingKeys(OwnerKeys):
    """Returns the same keys as ``keys``, and reports each change to ``trackers``."""

    __slots__ = ("_trackers",)

    def __init__(self, keys: OwnerKeys, *trackers: DependentsTracker[Any]) -> None:
        super().__init__(keys.kind, keys.key, keys.others, keys.reads)
        self._trackers = trackers

    def __call__(self, old: View | None, new: View | None) -> Iterable[str]:
        for tracker in self._trackers:
            if tracker._by_owner:
                tracker.record_change(old, new)
        return super().__call__(old, new)

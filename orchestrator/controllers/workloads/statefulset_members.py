"""The pods of a StatefulSet, with their ordinals grouped by state. Pure."""

from bisect import bisect_left
from collections.abc import Iterator

from orchestrator.client.cache import Selector
from orchestrator.client.view import View
from orchestrator.controllers.framework.dependents import Dependents
from orchestrator.controllers.framework.pods import RUNNING, get_pod_info, is_pod_available
from orchestrator.controllers.framework.sorted_sets import RangeSet, SortedGroups
from orchestrator.controllers.workloads.controller_revisions import HASH_LABEL
from orchestrator.controllers.workloads.statefulset_pod import NAME_LABEL, parse_ordinal

EXISTING, READY, OUTDATED = "existing", "ready", "outdated"
AVAILABLE, UNHEALTHY = "available", "unhealthy"
"""A terminating pod can be available in the status, but the plan counts the pod as unhealthy."""
ALIVE, FINISHED, UNLABELED = "alive", "finished", "unlabeled"
OUTDATED_SERVING, OUTDATED_BROKEN = "outdated and serving", "outdated and broken"
"""The last five groups have no terminating pods."""


class StatefulSetMembers(Dependents):
    """Only pods named ``<name>-<ordinal>`` are members."""

    def __init__(self, name: str, selector: Selector, min_ready_seconds: int) -> None:
        super().__init__(selector, min_ready_seconds)
        self._name = name
        self._update_revision = ""
        self._namesakes: dict[int, dict[str, View]] = {}
        """The pods of each ordinal, by key. Names can differ in leading zeros; the last name counts."""
        self._claim_settings: object = None
        self._wanted_ordinals = range(0)
        self.by_ordinal: dict[int, View] = {}
        self.ordinals = RangeSet()
        self.healthy_ordinals = RangeSet()
        self.groups: SortedGroups[int] = SortedGroups()
        self.alive_by_revision: SortedGroups[int] = SortedGroups()
        self.terminating_by_revision: SortedGroups[int] = SortedGroups()
        self.unchecked_claims: set[int] = set()
        """The ordinals whose claims may need a write. The controller removes those that need none."""
        self.deferred_claims = RangeSet()
        """The ordinals whose claims need a write when it is their pod's turn."""

    def set_update_revision(self, revision: str) -> None:
        if revision != self._update_revision:
            self._update_revision = revision
            for number, pod in self.by_ordinal.items():
                self._classify_pod(number, pod)

    def list_claims_to_check(self, settings: object, wanted: range, reached: range) -> list[int]:
        """The ordinals whose claims may need a write. ``settings`` are the parts of the spec that affect all claims."""
        if settings != self._claim_settings:
            self.unchecked_claims.update(self.by_ordinal)
        elif wanted != self._wanted_ordinals:
            old, new = RangeSet([self._wanted_ordinals]), RangeSet([wanted])
            self.unchecked_claims.update(((old - new) | (new - old)) & self.ordinals)
        self._claim_settings, self._wanted_ordinals = settings, wanted
        if self.deferred_claims:
            due = self.deferred_claims & RangeSet([reached])
            self.deferred_claims -= due
            self.unchecked_claims.update(due)
        self.unchecked_claims = {number for number in self.unchecked_claims if number in self.by_ordinal}
        return sorted(self.unchecked_claims)

    def count_pods(self, group: str, ordinals: range) -> int:
        numbers = self.groups[group]
        return bisect_left(numbers, ordinals.stop) - bisect_left(numbers, ordinals.start)

    def iter_descending(self, group: str, *ranges: range) -> Iterator[View]:
        """The pods of a group within each of the ranges of ordinals, from the highest ordinal down."""
        for ordinals in ranges if group in self.groups else ():
            numbers = self.groups[group]
            for position in range(bisect_left(numbers, ordinals.start), bisect_left(numbers, ordinals.stop))[::-1]:
                yield self.by_ordinal[numbers[position]]

    def _is_member(self, view: View) -> bool:
        return parse_ordinal(self._name, view.name) is not None and super()._is_member(view)

    def _index_object(self, key: str, old: View | None, new: View | None) -> None:
        number = int(key.rpartition("-")[2])
        if number not in self._namesakes:
            self._namesakes[number] = {}
            self.ordinals.add(number)
        namesakes = self._namesakes[number]
        if new is None:
            del namesakes[key]
        else:
            namesakes[key] = new
        if namesakes:
            pod = self.by_ordinal[number] = namesakes[max(namesakes)]
            self.unchecked_claims.add(number)
            self._classify_pod(number, pod)
            return
        del self._namesakes[number], self.by_ordinal[number]
        self.ordinals.discard(number)
        self.healthy_ordinals.discard(number)
        for groups in (self.groups, self.alive_by_revision, self.terminating_by_revision):
            groups.discard(number)

    def _classify_pod(self, number: int, pod: View) -> None:
        pod_info, labels = get_pod_info(pod), pod.labels
        revision = labels.get(HASH_LABEL, "")
        is_alive, is_outdated = not pod.deleting, revision != self._update_revision
        is_ready = pod_info.phase == RUNNING and pod_info.ready
        is_available = is_ready and is_pod_available(pod_info, self.min_ready_seconds, self.now)
        memberships = {
            EXISTING: True,
            READY: is_ready,
            OUTDATED: is_outdated,
            AVAILABLE: is_available,
            UNHEALTHY: not (is_alive and is_available),
            ALIVE: is_alive,
            FINISHED: is_alive and pod_info.finished,
            UNLABELED: is_alive and labels.get(NAME_LABEL) != pod.meta.name,
            OUTDATED_SERVING: is_alive and is_outdated and is_available,
            OUTDATED_BROKEN: is_alive and is_outdated and not is_available,
        }
        self.groups.put(number, number, [group for group in memberships if memberships[group]])
        self.alive_by_revision.put(number, number, (revision,) if is_alive else ())
        self.terminating_by_revision.put(number, number, () if is_alive else (revision,))
        if memberships[UNHEALTHY]:
            self.healthy_ordinals.discard(number)
        else:
            self.healthy_ordinals.add(number)

"""An index of the webhooks or policies that cover each kind of request, and that may select a write."""

from abc import ABC, abstractmethod
from collections import defaultdict
from collections.abc import Callable, Hashable, Iterator, Mapping, Sequence
from typing import NamedTuple

from orchestrator.api.custom.catalog import ResourceCatalog
from orchestrator.api.groups.admission_rules import REVIEWS
from orchestrator.api.schema import Resource
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.label_indexes import SelectorIndex
from orchestrator.apimachinery.selectors import Selector
from orchestrator.apiserver.admission.matching.request import is_delete_without_admission, operation_of
from orchestrator.apiserver.admission.matching.rules import ANY, AdmissionRule, list_equivalent_resources
from orchestrator.apiserver.admission.matching.selectors import get_namespace_labels, list_object_labels
from orchestrator.apiserver.keys import split_key
from orchestrator.apiserver.mirror import ObjectMirror
from orchestrator.apiserver.writes.write import Operation, Write

GROUP = "admissionregistration.k8s.io"


class EntryKey(NamedTuple):
    """Entries run in the order of their keys."""

    is_from_api: bool
    """Entries from files come first."""
    owner: str
    """The name of the webhook's configuration, or of the policy."""
    member: int | str
    """The position of the webhook in its configuration, or the name of the binding."""


class MatchSelectors(NamedTuple):
    """Selectors that a write must meet to be selected."""

    namespaces: Selector
    objects: Selector
    selects_by_labels_only: bool
    """Whether the selection depends neither on the caller nor on the object's name."""


class _RequestMatches[MatchT]:
    """The matches for one kind of request, indexed by their namespace selector and then by their object selector."""

    def __init__(self, operation: str, resource: Resource, equivalents: Sequence[Resource], subresource: str) -> None:
        self.resource = resource
        self.request = operation, resource, equivalents, subresource
        self.matches: dict[EntryKey, MatchT] = {}
        self.uncacheable: set[EntryKey] = set()
        self.snapshot: dict[EntryKey, MatchT] | None = None
        """A copy of ``matches`` that the writes in progress share; None after a change."""
        self._namespace_selectors: dict[EntryKey, Selector] = {}
        self._object_indexes: dict[Selector, SelectorIndex[EntryKey]] = {}
        self._namespace_index: SelectorIndex[SelectorIndex[EntryKey]] = SelectorIndex()

    def add(self, key: EntryKey, match: MatchT, selectors: MatchSelectors) -> None:
        self.matches[key], self.snapshot = match, None
        if not selectors.selects_by_labels_only:
            self.uncacheable.add(key)
        namespaces = self._namespace_selectors[key] = selectors.namespaces
        if (index := self._object_indexes.get(namespaces)) is None:
            index = self._object_indexes[namespaces] = SelectorIndex()
            self._namespace_index.put(index, namespaces)
        index.put(key, selectors.objects)

    def discard(self, key: EntryKey) -> None:
        if self.matches.pop(key, None) is None:
            return
        self.snapshot = None
        self.uncacheable.discard(key)
        namespaces = self._namespace_selectors.pop(key)
        self._object_indexes[namespaces].discard(key)
        if not self._object_indexes[namespaces]:
            self._namespace_index.discard(self._object_indexes.pop(namespaces))

    def find_keys(self, mirror: ObjectMirror, write: Write) -> list[EntryKey]:
        """The keys of the matches that may select the write, in order."""
        if len(self.matches) <= 1:
            return list(self.matches)
        labels = get_namespace_labels(mirror, write)
        indexes = self._object_indexes.values() if labels is None else self._namespace_index.find_selecting(labels)
        label_sets = list_object_labels(write) or [{}]
        return sorted({key for index in indexes for label_set in label_sets for key in index.find_selecting(label_set)})


class CoverageIndex[PhaseT: Hashable, EntryT, MatchT](ABC):
    """Finds the entries whose rules cover an operation, resource and subresource.

    The matches of a kind of request are computed at its first use, updated with each entry, and discarded when the
    catalog of resources changes. ``on_change`` is called when the set of covered requests may have changed.
    """

    def __init__(self, mirror: ObjectMirror, kinds: ResourceCatalog, on_change: Callable[[], None]) -> None:
        self._mirror = mirror
        self._kinds = kinds
        self._on_change = on_change
        self._generation = kinds.generation
        self._static_objects: dict[str, list[Object]] = {}
        self._plurals: dict[tuple[PhaseT, EntryKey], set[str]] = {}
        """The resources that the rules of each entry name. Equivalent resources have the same plural."""
        self._entries: dict[tuple[PhaseT, str], dict[EntryKey, EntryT]] = {}
        """By phase, and by each of their plurals or ``ANY``."""
        self._matches: defaultdict[tuple[PhaseT, str], dict[tuple[str, ...], _RequestMatches[MatchT]]] = defaultdict(
            dict
        )
        """By phase, and both by their plural and by ``ANY``."""

    def find_candidates(self, phase: PhaseT, write: Write) -> list[MatchT]:
        """The matches that may select the write, in the order of the entries."""
        found = self._get_write_matches(phase, write)
        return [] if found is None else [found.matches[key] for key in found.find_keys(self._mirror, write)]

    def iter_candidates(self, phase: PhaseT, write: Write) -> Iterator[MatchT]:
        """Like ``find_candidates``, for a caller that may replace ``write.new``, and thus its labels, after each match.

        Later changes of the entries do not affect the write.
        """
        if (found := self._get_write_matches(phase, write)) is None:
            return
        snapshot = found.snapshot = found.snapshot or dict(found.matches)
        pending = found.find_keys(self._mirror, write)[::-1]
        while pending:
            key, labels = pending.pop(), list_object_labels(write)
            yield snapshot[key]
            if list_object_labels(write) != labels:
                keys = found.find_keys(self._mirror, write) if found.snapshot is snapshot else sorted(snapshot)
                pending = [later for later in reversed(keys) if later > key]

    def covers_request(self, phase: PhaseT, operation: Operation, resource: Resource, subresource: str) -> bool:
        """Whether any entry may apply to the kind of request. Implements ``Plugin.handles``."""
        if self._get_matches(phase, operation, resource, subresource) is not None:
            return True
        may_create = operation is Operation.UPDATE and not subresource  # an update or a patch of a missing object
        return may_create and self._get_matches(phase, Operation.CREATE, resource, subresource) is not None

    def is_selection_cacheable(self, phase: PhaseT, operation: Operation, resource: Resource, subresource: str) -> bool:
        """Whether equal creates select the same entries. Implements ``Plugin.is_selection_cacheable``."""
        if operation is not Operation.CREATE or subresource:
            return False
        found = self._get_matches(phase, operation, resource, subresource)
        return found is None or not found.uncacheable

    def set_static_objects(self, objects: Mapping[str, list[Object]]) -> None:
        """Replace the objects from files, which are given by their plural name. They precede the objects of the API."""
        for plural, current in objects.items():
            for obj in self._static_objects.get(plural, ()):
                self._replace_object(plural, obj, None, is_from_api=False)
            for obj in current:
                self._replace_object(plural, None, obj, is_from_api=False)
            self._static_objects[plural] = current

    def _on_object_changed(self, key: str, before: Object | None, after: Object | None) -> None:
        self._replace_object(split_key(key)[1], before, after, is_from_api=True)

    def _get_write_matches(self, phase: PhaseT, write: Write) -> _RequestMatches[MatchT] | None:
        if is_delete_without_admission(write):
            return None
        return self._get_matches(phase, operation_of(write), write.resource, write.call.subresource)

    def _get_matches(
        self, phase: PhaseT, operation: str, resource: Resource, subresource: str
    ) -> _RequestMatches[MatchT] | None:
        """The matches of a kind of request; None if there are none."""
        if not self._entries or (resource.group, resource.plural) in REVIEWS:
            return None
        if self._generation != self._kinds.generation:
            self._matches.clear()
            self._generation = self._kinds.generation
        request = operation, resource.group, resource.version, resource.plural, subresource
        found = self._matches[phase, ANY].get(request)
        if found is None:
            found = _RequestMatches(operation, resource, list_equivalent_resources(self._kinds, resource), subresource)
            for plural in (resource.plural, ANY):
                self._matches[phase, plural][request] = found
                for key, entry in self._entries.get((phase, plural), {}).items():
                    self._add_match(found, key, entry)
        return found if found.matches else None

    def _add_match(self, found: _RequestMatches[MatchT], key: EntryKey, entry: EntryT) -> None:
        is_exempt = key.is_from_api and self._is_exempt(found.resource)
        if not is_exempt and (match := self._match_entry(entry, *found.request)) is not None:
            found.add(key, match, self._build_selectors(match))

    def _add_entry(self, phase: PhaseT, key: EntryKey, entry: EntryT, rules: Sequence[AdmissionRule]) -> None:
        """Add an entry that covers no request beyond ``rules``. Without rules, it may cover any request."""
        plurals = {plural for rule in rules for plural, _ in rule.resources}
        self._plurals[phase, key] = plurals if rules and ANY not in plurals else {ANY}
        for plural in self._plurals[phase, key]:
            self._entries.setdefault((phase, plural), {})[key] = entry
            for found in self._matches.get((phase, plural), {}).values():
                self._add_match(found, key, entry)
        self._on_change()

    def _discard_entry(self, phase: PhaseT, key: EntryKey) -> None:
        for plural in self._plurals.pop((phase, key), ()):
            del self._entries[phase, plural][key]
            if not self._entries[phase, plural]:
                del self._entries[phase, plural]
            for found in self._matches.get((phase, plural), {}).values():
                found.discard(key)
        self._on_change()

    @abstractmethod
    def _replace_object(self, plural: str, before: Object | None, after: Object | None, *, is_from_api: bool) -> None:
        """Update the entries that depend on an object."""

    @abstractmethod
    def _is_exempt(self, resource: Resource) -> bool:
        """Whether only entries from files may cover the resource."""

    @abstractmethod
    def _match_entry(
        self, entry: EntryT, operation: str, resource: Resource, equivalents: Sequence[Resource], subresource: str
    ) -> MatchT | None:
        """How the rules of ``entry`` cover the kind of request; None if they do not."""

    @abstractmethod
    def _build_selectors(self, match: MatchT) -> MatchSelectors:
        """The selectors by which the match is indexed."""

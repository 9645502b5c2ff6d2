"""An index of the webhooks or policies that cover each kind of request."""

from __future__ import annotations

from abc import ABC, abstractmethod
from collections.abc import Callable, Hashable, Iterable, Mapping, Sequence
from typing import Generic, TypeVar

from orchestrator.api.custom.catalog import ResourceCatalog
from orchestrator.api.groups.admission_rules import REVIEWS
from orchestrator.api.schema import Resource
from orchestrator.apimachinery.encoded import Object
from orchestrator.apiserver.admission.matching.rules import list_equivalent_resources
from orchestrator.apiserver.mirror import ObjectMirror
from orchestrator.apiserver.writes.write import Operation

GROUP = "admissionregistration.k8s.io"

PhaseT = TypeVar("PhaseT", bound=Hashable)
"""Mutating or validating admission."""
EntryT = TypeVar("EntryT")
"""A webhook or a policy."""
MatchT = TypeVar("MatchT")
"""An entry together with how its rules match a kind of request."""


class CoverageIndex(ABC, Generic[PhaseT, EntryT, MatchT]):
    """Finds the entries whose rules cover an operation, resource and subresource.

    Results are cached until the entries or the catalog of resources change. ``on_change`` is called when the set of
    covered requests may have changed.
    """

    def __init__(self, mirror: ObjectMirror, kinds: ResourceCatalog, on_change: Callable[[], None]) -> None:
        self._mirror = mirror
        self._kinds = kinds
        self._on_change = on_change
        self._generation = kinds.generation
        self._entries: dict[PhaseT, tuple[EntryT, ...]] = {}
        self._static_objects: dict[str, list[Object]] = {}
        self._matches: dict[tuple[PhaseT, str, str, str, str, str], tuple[MatchT, ...]] = {}

    def find_matches(self, phase: PhaseT, operation: str, resource: Resource, subresource: str) -> tuple[MatchT, ...]:
        """The matches of the entries whose rules cover the kind of request, in the order of the entries."""
        entries = self._entries.get(phase)
        if not entries or (resource.group, resource.plural) in REVIEWS:
            return ()
        if self._generation != self._kinds.generation:
            self._matches.clear()
            self._generation = self._kinds.generation
        key = phase, operation, resource.group, resource.version, resource.plural, subresource
        matches = self._matches.get(key)
        if matches is None:
            if self._is_exempt(resource):
                entries = tuple(entry for entry in entries if self._is_static(entry))
            equivalents = list_equivalent_resources(self._kinds, resource)
            results = (self._match_entry(entry, operation, resource, equivalents, subresource) for entry in entries)
            matches = self._matches[key] = tuple(match for match in results if match is not None)
        return matches

    def covers_request(self, phase: PhaseT, operation: Operation, resource: Resource, subresource: str) -> bool:
        """Whether any entry may apply to the kind of request. Implements ``Plugin.handles``."""
        if self.find_matches(phase, operation, resource, subresource):
            return True
        may_create = operation is Operation.UPDATE and not subresource  # an update or a patch of a missing object
        return may_create and bool(self.find_matches(phase, Operation.CREATE, resource, subresource))

    def is_selection_cacheable(self, phase: PhaseT, operation: Operation, resource: Resource, subresource: str) -> bool:
        """Whether equal creates select the same entries. Implements ``Plugin.is_selection_cacheable``."""
        if operation is not Operation.CREATE or subresource:
            return False
        return all(map(self._selects_by_labels_only, self.find_matches(phase, operation, resource, subresource)))

    def set_static_objects(self, objects: Mapping[str, list[Object]]) -> None:
        """Replace the objects from files, which are given by their plural name. They precede the objects of the API."""
        self._static_objects.update(objects)
        self._rebuild_entries()

    def _list_objects_by_name(self, plural: str, *, is_static: bool) -> list[Object]:
        if is_static:
            return self._static_objects.get(plural, [])
        return sorted(self._mirror.items(GROUP, plural), key=lambda obj: str(obj["metadata"]["name"]))

    def _replace_entries(self, phase: PhaseT, entries: Iterable[EntryT]) -> None:
        self._entries[phase] = tuple(entries)
        self._matches.clear()
        self._on_change()

    @abstractmethod
    def _rebuild_entries(self) -> None:
        """Build the entries of both phases again."""

    @abstractmethod
    def _is_exempt(self, resource: Resource) -> bool:
        """Whether only entries from files may cover the resource."""

    @abstractmethod
    def _is_static(self, entry: EntryT) -> bool:
        """Whether the entry is from a file."""

    @abstractmethod
    def _match_entry(
        self, entry: EntryT, operation: str, resource: Resource, equivalents: Sequence[Resource], subresource: str
    ) -> MatchT | None:
        """How the rules of ``entry`` cover the kind of request; None if they do not."""

    @abstractmethod
    def _selects_by_labels_only(self, match: MatchT) -> bool:
        """Whether the selection of a request depends neither on the caller nor on the object's name."""

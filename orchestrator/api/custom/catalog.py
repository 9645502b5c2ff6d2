"""All served kinds: the built-in ones of the schema, and those of CustomResourceDefinitions. Pure."""

from collections.abc import Iterator, Mapping, Sequence
from itertools import takewhile
from typing import Any

import msgspec

from orchestrator.api.custom.definition import CustomResource, build_served_resources
from orchestrator.api.schema import Resource, Schema, Type
from orchestrator.apimachinery.conditions import has_true_condition
from orchestrator.apimachinery.encoded import Object

Key = tuple[str, str, str]
"""Group, version and kind, or group, version and plural."""
MAX_REMOVED = 1024
"""How many removed definitions are remembered. Beyond that, each copy of the catalog needs one full update."""


class DefinitionChanges(msgspec.Struct, frozen=True, array_like=True):
    """Definitions whose kinds are served at ``generation``: all (``complete``), or those that changed."""

    generation: int
    changed: list[Object] = []
    removed: list[str] = []
    complete: bool = True


class CustomSchemas(Mapping[Key, Object]):
    """Schemas by group, version and kind, each decoded when it is read."""

    def __init__(self, resources: Mapping[Key, CustomResource]) -> None:
        self._resources = resources

    def __getitem__(self, key: Key) -> Object:
        return self._resources[key].compiled.decode_schema()

    def __contains__(self, key: object) -> bool:
        return key in self._resources

    def __iter__(self) -> Iterator[Key]:
        return iter(self._resources)

    def __len__(self) -> int:
        return len(self._resources)


class ResourceCatalog:
    """The built-in and custom resources, with the methods of ``Schema``. A custom kind never hides a built-in one.

    ``generation`` is incremented with every change, so that copies in other processes can tell whether they are
    current, and get only what changed (``changes_since``).
    """

    def __init__(self, schema: Schema, generation: int = 0) -> None:
        self._schema = schema
        self.generation = generation
        self._oldest_generation = generation
        """The earliest generation since which ``_changes`` has recorded every change."""
        self._changes: dict[str, int] = {}
        """The generation of the last change of each definition, removed ones included, oldest first."""
        self._definitions: dict[str, tuple[Object, list[CustomResource]]] = {}
        self._by_group: dict[str, dict[str, tuple[Object, list[CustomResource]]]] = {}
        """The entries of ``_definitions`` by their group."""
        self._names: dict[tuple[str, str], list[str]] = {}
        """The names of definitions by group and accepted plural, which a status can set to any text."""
        self._by_plural: dict[Key, CustomResource] = {}
        self._by_kind: dict[Key, CustomResource] = {}
        self._custom: tuple[CustomResource, ...] | None = ()

    @property
    def built_in(self) -> Sequence[Resource]:
        return self._schema.resources

    @property
    def custom(self) -> tuple[CustomResource, ...]:
        """The resources of all definitions."""
        if self._custom is None:
            self._custom = tuple(resource for _, resources in self._definitions.values() for resource in resources)
        return self._custom

    @property
    def served(self) -> tuple[Resource, ...]:
        """All resources of this API server."""
        return (*self._schema.served, *self.custom)

    @property
    def resources(self) -> tuple[Resource, ...]:
        """All resources whose objects have a type."""
        return (*self._schema.resources, *self.custom)

    @property
    def schemas(self) -> CustomSchemas:
        """The OpenAPI schemas of the custom kinds."""
        return CustomSchemas(dict(self._by_kind))

    @property
    def fingerprints(self) -> dict[Key, str]:
        """A hash of the schema of each custom kind."""
        return {key: resource.compiled.fingerprint for key, resource in self._by_kind.items()}

    def select_group(self, group: str) -> ResourceCatalog:
        """A copy without the custom kinds of other groups."""
        catalog = ResourceCatalog(self._schema, self.generation)
        for name, entry in self._by_group.get(group, {}).copy().items():  # A worker thread may call this method.
            catalog._index_definition(name, *entry)
        return catalog

    def list_custom_versions(self, group: str, plural: str) -> list[CustomResource]:
        """The served versions of a custom resource."""
        return [
            resource for name in self._names.get((group, plural), ()) for resource in self.get_defined_resources(name)
        ]

    def get_defined_resources(self, definition: str) -> list[CustomResource]:
        return self._definitions.get(definition, ({}, []))[1]

    def changes_since(self, generation: int) -> DefinitionChanges:
        """The definitions that changed after ``generation``; all definitions if that generation is unknown."""
        if not self._oldest_generation <= generation <= self.generation:
            return DefinitionChanges(self.generation, [definition for definition, _ in self._definitions.values()])
        names = list(takewhile(lambda name: self._changes[name] > generation, reversed(self._changes)))[::-1]
        present = [self._definitions[name][0] for name in names if name in self._definitions]
        return DefinitionChanges(
            self.generation, present, [name for name in names if name not in self._definitions], False
        )

    def apply_changes(self, definitions: DefinitionChanges) -> None:
        """Update this copy with the result of another catalog's ``changes_since``. Ignores changes that arrive late."""
        if not definitions.complete and definitions.generation <= self.generation:
            return
        if definitions.complete:
            for name in [*self._definitions]:
                self._remove_definition(name)
        for name in definitions.removed:
            self._remove_definition(name)
        for definition in definitions.changed:
            self._add_definition(definition["metadata"]["name"], definition)
        self.generation = definitions.generation

    def put(self, definition: Object) -> None:
        """Adds or replaces a definition. Its kinds are served while its condition ``Established`` is true."""
        name = definition["metadata"]["name"]
        if not is_established(definition):
            self.drop(name)
            return
        current = self._definitions.get(name)
        if current is None or not _serves_same_kinds(current[0], definition):
            self._add_definition(name, definition)
            self._record_change(name)

    def drop(self, name: str) -> None:
        if name in self._definitions:
            self._remove_definition(name)
            self._record_change(name)

    def bump_generation(self) -> None:
        """Increments ``generation``, so that copies refresh, after something other than a definition has changed."""
        self.generation += 1

    def _record_change(self, name: str) -> None:
        self.generation += 1
        self._changes.pop(name, None)
        self._changes[name] = self.generation
        if len(self._changes) > len(self._definitions) + MAX_REMOVED:
            self._changes, self._oldest_generation = {}, self.generation

    def _add_definition(self, name: str, definition: Object) -> None:
        self._remove_definition(name)
        built_in = self._schema.list_plurals(definition["spec"]["group"])
        resources = [
            resource
            for resource in build_served_resources(definition, self._schema.minor)
            if resource.plural not in built_in
        ]
        self._index_definition(name, definition, resources)

    def _index_definition(self, name: str, definition: Object, resources: list[CustomResource]) -> None:
        self._definitions[name] = (definition, resources)
        self._by_group.setdefault(definition["spec"]["group"], {})[name] = self._definitions[name]
        if resources:
            self._names.setdefault((resources[0].group, resources[0].plural), []).append(name)
        for resource in resources:
            self._by_plural[resource.group, resource.version, resource.plural] = resource
            self._by_kind[resource.group, resource.version, resource.kind] = resource
        self._custom = None

    def _remove_definition(self, definition: str) -> None:
        if definition not in self._definitions:
            return
        removed, resources = self._definitions.pop(definition)
        group = removed["spec"]["group"]
        del self._by_group[group][definition]
        if not self._by_group[group]:
            del self._by_group[group]
        if resources:
            self._names[group, resources[0].plural].remove(definition)
            if not self._names[group, resources[0].plural]:
                del self._names[group, resources[0].plural]
        for resource in resources:
            for index, name in ((self._by_plural, resource.plural), (self._by_kind, resource.kind)):
                if index.get((resource.group, resource.version, name)) is resource:
                    del index[resource.group, resource.version, name]
        self._custom = None

    def resource(self, group: str, version: str, plural: str) -> Resource | None:
        return self._schema.resource(group, version, plural) or self._by_plural.get((group, version, plural))

    def kind(self, group: str, version: str, kind: str) -> Resource | None:
        return self._schema.kind(group, version, kind) or self._by_kind.get((group, version, kind))

    def has_type(self, group: str, version: str, kind: str) -> bool:
        return self._schema.has_type(group, version, kind) or (group, version, kind) in self._by_kind

    def type(self, group: str, version: str, kind: str) -> Type:
        """Returns the type of a built-in or custom kind. Raises KeyError if there is no such kind."""
        custom = self._by_kind.get((group, version, kind))
        if custom is not None:
            return custom.type
        return self._schema.type(group, version, kind)


def is_established(definition: Object) -> bool:
    return has_true_condition(definition, "Established")


def _serves_same_kinds(old: Object, new: Object) -> bool:
    """Whether the two definitions serve the same kinds: spec, accepted names, uid and deletion state are equal."""
    return _get_serving_state(old) == _get_serving_state(new)


def _get_serving_state(definition: Object) -> tuple[Any, ...]:
    metadata = definition["metadata"]
    accepted = (definition.get("status") or {}).get("acceptedNames")
    return definition["spec"], accepted, bool(metadata.get("deletionTimestamp")), metadata.get("uid")

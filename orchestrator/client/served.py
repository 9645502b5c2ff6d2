"""All kinds that the API serves, built in and custom, for components such as the garbage collector."""

from __future__ import annotations

from collections.abc import Iterable
from functools import cache

from orchestrator.api.schema import schema
from orchestrator.client.definitions import definition_of
from orchestrator.client.kinds import Kind
from orchestrator.client.view import View

NOT_KEPT = frozenset((("", "events"), ("events.k8s.io", "events"), ("", "componentstatuses"), ("", "bindings")))
"""The resources that this module does not list: events, which expire by themselves, and kinds that are not stored."""


@cache
def served() -> tuple[Kind, ...]:
    """The built-in kinds that support list, watch and delete, each in the first version of the schema."""
    found: dict[tuple[str, str], Kind] = {}
    for resource in schema().resources:
        place = (resource.group, resource.plural)
        if place in found or place in NOT_KEPT or not {"list", "watch", "delete"} <= set(resource.verbs):
            continue
        found[place] = Kind(resource.group, resource.version, resource.plural, resource.kind, resource.namespaced)
    return tuple(found.values())


def defined(definitions: Iterable[View]) -> list[Kind]:
    """The kinds of all established CustomResourceDefinitions, in their storage version."""
    return [found.kind for found in map(definition_of, definitions) if "Established" in found.holds]

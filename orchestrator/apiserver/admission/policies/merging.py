"""Merges the result of an ``ApplyConfiguration`` into an object, as server-side apply does. Pure."""

from collections.abc import Iterator
from typing import Any

from orchestrator.api.codec.type_check import check_and_prune
from orchestrator.api.schema import Type
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.managed_fields.layouts import get_layout
from orchestrator.apimachinery.managed_fields.leaf import LayoutError


class MutationError(Exception):
    """The result of a mutation does not fit the object. The message is Kubernetes'."""


def merge_apply_configuration(obj: Object, configuration: Any, type: Type | None) -> Object:
    """Returns ``obj`` with the fields of ``configuration``. Raises MutationError.

    Lists and maps that are replaced as a whole (``atomic``) are refused, because their other items would be lost.
    """
    if not isinstance(configuration, dict):
        raise MutationError("unsupported return type from ApplyConfiguration expression")
    applied = {**configuration, "apiVersion": obj.get("apiVersion"), "kind": obj.get("kind")}
    if type is None:
        raise MutationError("error applying patch: the kind has no schema")
    result = check_and_prune(applied, type)
    if result.errors or result.unknown:
        reason = (result.errors or result.unknown)[0]
        raise MutationError(f"error applying patch: failed to convert patch object to typed object: {reason}")
    atomic_paths = list(_find_atomic_paths(applied, type, ""))
    if atomic_paths:
        text = f"may not mutate atomic arrays, maps or structs: {', '.join(atomic_paths)}"
        raise MutationError(f"error applying patch: invalid ApplyConfiguration: {text}")
    fields = get_layout(type, not type.structural)
    try:
        fields.owned_fields(applied, "")
        merged_object: Object = fields.merge(obj, applied)
    except LayoutError as error:
        raise MutationError(f"error applying patch: {error}") from error
    return merged_object


def _find_atomic_paths(value: Any, type: Type, path: str) -> Iterator[str]:
    """The paths of the values that would be replaced as a whole."""
    if isinstance(value, dict) and type.kind in ("object", "map"):
        if type.map_type == "atomic":
            yield path
        for name, item in value.items():
            if name in type.fields:
                yield from _find_atomic_paths(item, type.fields[name].type, f"{path}.{name}")
    elif isinstance(value, list) and type.kind == "list":
        if type.list_type not in ("set", "map"):
            yield path
        if type.items is not None:
            for position, item in enumerate(value):
                yield from _find_atomic_paths(item, type.items, f"{path}[{position}]")

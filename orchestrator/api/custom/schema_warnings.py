"""Warns the author of a CustomResourceDefinition about schema settings that have no effect. Pure."""

from collections.abc import Iterable, Iterator

from orchestrator.api.custom.formats import is_known_format
from orchestrator.api.custom.value_validation import JUNCTORS
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.quoting import quote


def warn_ineffective_settings(schemas: Iterable[Object]) -> list[str]:
    """The distinct warnings about unknown formats, and about lists of type ``set`` that hold objects or arrays."""
    formats: dict[str, None] = {}
    sets: set[str] = set()
    for schema in _iter_nested_schemas(schemas):
        name = schema.get("format")
        if name and not is_known_format(name, schema.get("type") or ""):
            formats[f"unrecognized format {quote(name)}"] = None
        if schema.get("x-kubernetes-list-type") == "set":
            kind = (schema.get("items") or {}).get("type")
            if kind in ("object", "array"):
                sets.add(
                    f'x-kubernetes-list-type: set for items of type "{kind}" is not supported by server-side apply '
                    "or CEL validation rules"
                )
    return [*formats, *sorted(sets)]


def _iter_nested_schemas(schemas: Iterable[Object]) -> Iterator[Object]:
    """Yields the schemas and all their nested schemas."""
    pending = list(schemas)
    while pending:
        schema = pending.pop()
        yield schema
        pending.extend((schema.get("properties") or {}).values())
        for key in ("items", "additionalProperties", "not"):
            if isinstance(schema.get(key), dict):
                pending.append(schema[key])
        for key in JUNCTORS:
            if isinstance(schema.get(key), list):
                pending.extend(schema[key])

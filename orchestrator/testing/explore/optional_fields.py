"""Finds the fields of the samples that their CustomResourceDefinitions do not require. Pure."""

import copy
from collections.abc import Iterable, Iterator, Sequence
from typing import Any

from msgspec.structs import replace

from orchestrator.apimachinery.encoded import Object
from orchestrator.testing.explore.records import OptionalField
from orchestrator.testing.explore.sources import Step

MAX_DEPTH = 4
"""Deeper fields mostly belong to embedded types, such as a pod's template, which an operator only copies."""
FieldPath = tuple[str | int, ...]


def list_optional_fields(steps: Sequence[Step], cluster_objects: Iterable[Object]) -> list[OptionalField]:
    """Each field of a kind appears once, for the first object that has the field. Outer fields come first."""
    schemas = {
        (f"{obj['spec']['group']}/{version['name']}", obj["spec"]["names"]["kind"]): version["schema"][
            "openAPIV3Schema"
        ]
        for obj in cluster_objects
        if obj["kind"] == "CustomResourceDefinition"
        for version in obj["spec"]["versions"]
    }
    fields: dict[tuple[str, FieldPath], OptionalField] = {}
    for number, step in enumerate(steps, 1):
        for index, obj in enumerate(step.objects):
            if schema := schemas.get((obj["apiVersion"], obj["kind"])):
                spec_schema = schema.get("properties", {}).get("spec", {})
                for path, is_declared in _walk_fields(obj.get("spec"), spec_schema, ("spec",)):
                    fields.setdefault((obj["kind"], path), OptionalField(number, index, path, is_declared))
    return sorted(fields.values(), key=lambda field: len(field.path))


def omit_field(step: Step, field: OptionalField) -> Step:
    objects = copy.deepcopy(step.objects)
    parent: Any = objects[field.index]
    for key in field.path[:-1]:
        parent = parent[key]
    del parent[field.path[-1]]
    return replace(step, objects=objects)


def _walk_fields(value: Any, schema: Object, path: FieldPath) -> Iterator[tuple[FieldPath, bool]]:
    """The first item stands for a list. The entries of maps and the fields with defaults are left alone."""
    if len(path) >= MAX_DEPTH:
        return
    if isinstance(value, list) and value:
        yield from _walk_fields(value[0], schema.get("items", {}), (*path, 0))
    elif isinstance(value, dict) and "additionalProperties" not in schema:
        properties = schema.get("properties", {})
        for name, inner in value.items():
            if name not in schema.get("required", ()) and "default" not in properties.get(name, {}):
                yield (*path, name), name in properties
            yield from _walk_fields(inner, properties.get(name, {}), (*path, name))

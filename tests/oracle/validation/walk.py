"""Changes one field of a valid object at a time: removes the field, adds it, and sets it to other values."""

from collections import defaultdict
from collections.abc import Iterator
from functools import cache
from typing import Any, NamedTuple

from orchestrator.api.schema import Type, load_schema
from orchestrator.version import DEFAULT_MINOR
from tests.oracle.validation.manifests import FieldPath, Sample, Write, load_samples

VALUES: dict[str, list[Any]] = {
    "string": ["other", "Bad Value!", "", "../a", "/a", "a.b", "a" * 300],
    "int32": [2, -1, 0, 70000],
    "int64": [2, -1, 0, 2**33],
    "number": [2, -1],
    "boolean": [True, False],
    "quantity": ["2", "-1", "0", "1500m"],
    "int_or_string": [2, -1, 0, 70000, "Bad Value!", "150%"],
    "time": ["2020-02-02T00:00:00Z"],
    "micro_time": ["2020-02-02T00:00:00.000000Z"],
    "bytes": ["Yg==", ""],
    "raw": [{"other": 1}],
    "json": ["other"],
    "schema_or_bool": [True, False],
}
"""The values for each type. The first value is valid in most fields, and updates use only the first two."""
MAP_KEYS = ("other", "Bad Key!", "example.com/other")
SHARED_TYPES = frozenset(
    (
        "PodSpec",
        "JobSpec",
        "JSONSchemaProps",
        "Probe",
        "LabelSelector",
        "NodeSelector",
        "PersistentVolumeSpec",
        "PersistentVolumeClaimSpec",
        "Container",
        "PodAffinityTerm",
    )
)
"""Types with the same rules everywhere. Their absent fields are added only below the first path with the type."""


class Location(NamedTuple):
    path: FieldPath
    type: Type
    value: Any
    """None if the sample lacks the field."""
    is_parent_present: bool

    @property
    def field(self) -> FieldPath:
        return _strip_positions(self.path)


def _strip_positions(path: FieldPath) -> FieldPath:
    return tuple(0 if isinstance(step, int) else step for step in path)


def _iter_locations(
    parent: Location, owner: str, homes: dict[str, Any], *, adds_fields: bool = True
) -> Iterator[Location]:
    kind, value = parent.type, parent.value
    if kind.short_name in SHARED_TYPES and adds_fields:
        adds_fields = value is not None and homes.setdefault(kind.name, (owner, parent.field)) == (owner, parent.field)
    if kind.short_name == "ObjectMeta":
        children = [
            (key, kind.fields[key].type, (value or {}).get(key))
            for key in ("name", "labels", "annotations", "finalizers")
        ]
    elif kind.kind == "object":
        children = [(key, field.type, (value or {}).get(key)) for key, field in kind.fields.items()]
    elif kind.kind == "list":
        children = [(position, kind.items, item) for position, item in enumerate(value or [None])]
    elif kind.kind == "map":
        children = [(key, kind.items, item) for key, item in (value or {"cpu": None}).items()]
    else:
        return
    for step, child_type, child in children:
        location = Location((*parent.path, step), child_type, child, value is not None)
        if (adds_fields or child is not None) and location.path not in (("kind",), ("apiVersion",)):
            yield location
            yield from _iter_locations(location, owner, homes, adds_fields=adds_fields)


def _list_values(location: Location, via: str) -> list[Any]:
    kind, value = location.type, location.value
    if kind.kind == "object":
        return [{}]
    if kind.kind == "list":
        return [[*value, value[0]], value[::-1]] if value else []
    if kind.kind == "map":
        item = next(iter(value.values())) if value else VALUES.get(kind.items.kind, [{}])[0]
        return [{**(value or {}), key: item} for key in MAP_KEYS]
    if kind.enum:
        return [*kind.enum[:8], "other", ""]
    # The rules of labels and annotations are the same for all kinds.
    is_brief = via == "update" or (location.path[0] == "metadata" and len(location.path) > 2)
    return VALUES.get(kind.kind, [])[: 2 if is_brief else None]


def _list_ways(sample: Sample, location: Location) -> list[str]:
    if location.path[0] == "status":
        return ["status"] if "status" in sample.walk and "status" in sample.resource.subresources else []
    is_updated = location.is_parent_present and location.path != ("metadata", "name")
    return [via for via in sample.walk if via == "create" or (via != "status" and is_updated)]


def _walk_kind(samples: list[Sample], minor: int, homes: dict[str, Any]) -> Iterator[tuple[Sample, Write]]:
    """A field gets all values once, and again for each other value that a sample has. Where a sample lacks the field,
    the field gets the value of another sample, which finds the fields that exclude each other."""
    resource = samples[0].resource
    root = load_schema(minor).type(resource.group, resource.version, resource.kind)
    locations = [
        (sample, location)
        for sample in samples
        for location in _iter_locations(Location((), root, sample.manifest, True), resource.kind, homes)
    ]
    examples = {location.field: location.value for _, location in reversed(locations) if location.value is not None}
    locations.sort(key=lambda entry: not entry[1].is_parent_present)  # A valid parent hides no error of its fields.
    seen: set[tuple[Any, ...]] = set()
    for sample, location in locations:
        for via in _list_ways(sample, location):
            is_borrowed = location.value is None and location.field in examples
            variant = sample.name if is_borrowed else "" if location.path[-1] == "name" else repr(location.value)
            if (key := (via, location.field, variant)) in seen or (is_borrowed and not location.is_parent_present):
                continue
            seen.add(key)
            values = [examples[location.field]] if is_borrowed else [None, *_list_values(location, via)]
            if location.path != ("metadata",):
                yield from ((sample, Write(via, {location.path: value})) for value in values if value != location.value)


@cache
def walk_samples(minor: int = DEFAULT_MINOR) -> dict[str, list[Write]]:
    """The writes for each sample, by its name."""
    by_kind, writes, homes = defaultdict(list), defaultdict(list), {}
    for sample in load_samples():
        if sample.walk:
            by_kind[sample.resource.api_version, sample.resource.kind].append(sample)
    for samples in by_kind.values():
        for sample, write in _walk_kind(samples, minor, homes):
            writes[sample.name].append(write)
    return writes

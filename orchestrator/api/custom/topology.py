"""Validates the extensions of a schema that say how lists and maps are merged. Pure.

Source: kubernetes.io/docs/reference/using-api/server-side-apply (Merge strategy).
"""

from collections.abc import Iterator

from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.field import FieldError, Path, forbidden, invalid, not_supported, required

LIST_TYPE = "x-kubernetes-list-type"
MAP_TYPE = "x-kubernetes-map-type"
KEYS = "x-kubernetes-list-map-keys"
_EXTENSIONS = ((MAP_TYPE, "object", ("atomic", "granular")), (LIST_TYPE, "array", ("atomic", "set", "map")))
"""Each extension with the type that can have it, and its values."""


def require_keyword_value(schema: Object, key: str, expected: str, path: Path, condition: str) -> Iterator[FieldError]:
    """An error unless the keyword ``key`` has the value that ``condition`` demands."""
    actual, text = schema.get(key), f"must be {expected} if {condition}"
    if actual != expected:
        yield invalid(path.child(key), actual, text) if actual else required(path.child(key), text)


def validate_list_and_map_types(schema: Object, path: Path) -> Iterator[FieldError]:
    """The errors in the list type, the map type and the keys of one schema, not of those below it."""
    for name, kind, values in _EXTENSIONS:
        if schema.get(name) is not None:
            yield from require_keyword_value(schema, "type", kind, path, f"{name} is specified")
            if schema[name] not in values:
                yield not_supported(path.child(name), schema[name], values)
    if schema.get(KEYS):
        yield from require_keyword_value(schema, LIST_TYPE, "map", path, f"{KEYS} is non-empty")
    merged, items = schema.get(LIST_TYPE), schema.get("items")
    if merged == "map":
        yield from _validate_map_list(schema, path)
    elif merged == "set" and schema.get("type") == "array" and isinstance(items, dict):
        yield from _validate_set_items(items, path.child("items"))
    if merged in ("map", "set") and isinstance(items, dict) and items.get("nullable"):
        yield forbidden(path.child("items", "nullable"), f"cannot be nullable when {LIST_TYPE} is {merged}")


def _validate_set_items(items: Object, path: Path) -> Iterator[FieldError]:
    text = f"must be atomic as item of a list with {LIST_TYPE}=set"
    if items.get("type") == "array" and items.get(LIST_TYPE) not in (None, "atomic"):
        yield invalid(path.child(LIST_TYPE), items[LIST_TYPE], text)
    elif items.get("type") == "object" and items.get(MAP_TYPE) != "atomic":
        yield invalid(path.child(MAP_TYPE), items.get(LIST_TYPE), text)


def _validate_map_list(schema: Object, path: Path) -> Iterator[FieldError]:
    keys, items = schema.get(KEYS) or [], schema.get("items")
    if not keys:
        yield required(path.child(KEYS), f"must not be empty if {LIST_TYPE} is map")
    if items is None:
        yield required(path.child("items"), f"must have a schema if {LIST_TYPE} is map")
    elif not isinstance(items, dict):
        yield invalid(path.child("items"), items, f"must only have a single schema if {LIST_TYPE} is map")
    elif items.get("type") != "object":
        text = f"must be object if parent array's {LIST_TYPE} is map"
        yield invalid(path.child("items", "type"), items.get("type") or "", text)
    else:
        properties = items.get("properties") or {}
        if not properties.keys() >= set(keys):
            yield invalid(path.child(KEYS), keys, "entries must all be names of item properties")
        if len(set(keys)) < len(keys):
            yield invalid(path.child(KEYS), keys, "must not contain duplicate entries")
        for name in dict.fromkeys(keys):
            if name in properties:
                yield from _validate_map_key(items, name, path.child("items", "properties").key(name))


def _validate_map_key(items: Object, name: str, path: Path) -> Iterator[FieldError]:
    key, because = items["properties"][name], f"this property is in {KEYS}, so it"
    if key.get("type") in ("array", "object"):
        yield invalid(path.child("type"), "object", f"must be a scalar type if parent array's {LIST_TYPE} is map")
    if key.get("default") is None and name not in (items.get("required") or ()):
        yield required(path.child("default"), f"{because} must have a default or be a required property")
    if key.get("nullable"):
        yield forbidden(path.child("nullable"), f"{because} cannot be nullable")

"""Validates custom objects by their structural schema, with the messages of Kubernetes' validator. Pure.

Rules that OpenAPI cannot express are in ``expressions``. A value of the wrong type gets only that one error. Source:
kubernetes.io/docs/tasks/extend-kubernetes/custom-resources/custom-resource-definitions (Validation).
"""

from __future__ import annotations

import json
from collections.abc import Callable, Iterator
from functools import lru_cache
from typing import Any

from orchestrator.api.custom.formats import check_of
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.field import ErrorType as Fault
from orchestrator.apimachinery.field import FieldError, Path, duplicate, invalid, not_supported, required
from orchestrator.apimachinery.names import dns_1035_label
from orchestrator.apimachinery.quoting import quote

MAX_PATTERNS = 1024
"""Compiled patterns kept."""
MAX_INTEGER = 1 << 63
"""Integers have 64 bits."""
MAX_WHOLE = 1 << 53
"""A ``multipleOf`` check that uses floats fails if the quotient is this large or larger."""
TOLERATED = 1e-9
JUNCTORS = ("allOf", "anyOf", "oneOf", "not")
PLACE = "body"


ABSENT: Any = object()
"""Marks that there is no old value, or that a list element cannot be matched to an old element."""


def faults(value: Any, schema: Object, path: Path, old: Any = ABSENT) -> Iterator[FieldError]:
    """The errors in ``value``, outermost first, except duplicate elements, which ``duplicates`` reports.

    ``old``: the value before an update. What was invalid before may stay as long as it does not change (KEP-4008).
    """
    if old is ABSENT:
        yield from _faults(value, schema, path, ABSENT)
        return
    found = list(_faults(value, schema, path, old))
    if found and value != old:
        yield from found


def _faults(value: Any, schema: Object, path: Path, old: Any) -> Iterator[FieldError]:
    if value is None and schema.get("nullable"):
        yield from _valued(value, schema, path)
        return
    wanted = schema.get("type", "")
    if schema.get("x-kubernetes-int-or-string"):
        if not (isinstance(value, str) or _is(value, "integer")):
            yield _wrong_type(value, "integer,string", path)
            return
    elif wanted and not _is(value, wanted) and not _passes_as_string(value, schema):
        yield _wrong_type(value, wanted, path)
        return
    yield from _valued(value, schema, path)
    if isinstance(value, dict):
        yield from _object(value, schema, path, old)
    elif isinstance(value, list):
        yield from _list(value, schema, path, old)
    elif isinstance(value, str):
        yield from _string(value, schema, path)
    elif _is(value, "number"):
        yield from _number(value, schema, path)
    yield from _junctors(value, schema, path)


def type_name(value: Any) -> str:
    """The JSON type of ``value``."""
    match value:
        case None:
            return "null"
        case bool():
            return "boolean"
        case int():
            return "integer" if -MAX_INTEGER <= value < MAX_INTEGER else "number"
        case float():
            return "number"
        case str():
            return "string"
        case list():
            return "array"
    return "object"


def _is(value: Any, wanted: str) -> bool:
    found = type_name(value)
    if wanted == "number":
        return found in ("number", "integer")
    if wanted == "integer" and found == "number":
        return isinstance(value, float) and value.is_integer() and abs(value) < MAX_INTEGER
    return found == wanted


def _passes_as_string(value: Any, schema: Object) -> bool:
    """Kubernetes' validator does not check the type of an array where a string with a known format is expected."""
    return isinstance(value, list) and schema["type"] == "string" and check_of(schema.get("format") or "") is not None


def _wrong_type(value: Any, wanted: str, path: Path) -> FieldError:
    found = type_name(value)
    detail = f'{path} in {PLACE} must be of type {wanted}: "{found}"'
    return FieldError(Fault.TYPE_INVALID, str(path), found, detail)


def _should(path: Path, value: Any, what: str) -> FieldError:
    return invalid(path, value, f"{path} in {PLACE} should {what}")


def _valued(value: Any, schema: Object, path: Path) -> Iterator[FieldError]:
    enum = schema.get("enum")
    if enum is not None and value not in enum:
        yield not_supported(path, value, [each if isinstance(each, str) else json.dumps(each) for each in enum])


def _embedded(value: Object, path: Path) -> Iterator[FieldError]:
    """The errors in the ``apiVersion`` and ``kind`` of an embedded resource."""
    for name in ("apiVersion", "kind"):
        found, place = value.get(name), path.child(name)
        if name not in value:
            yield required(place)
        elif not isinstance(found, str):
            yield invalid(place, found, "must be a string")
        elif not found:
            yield invalid(place, found, "must not be empty")
        elif name == "apiVersion" and found.count("/") > 1:
            yield invalid(place, found, f"unexpected GroupVersion string: {found}")
        elif name == "kind" and (wrong := dns_1035_label(found.lower())):
            yield invalid(place, found, f"may have mixed case, but should otherwise match: {','.join(wrong)}")


def _object(value: Object, schema: Object, path: Path, old: Any) -> Iterator[FieldError]:
    if schema.get("x-kubernetes-embedded-resource"):
        yield from _embedded(value, path)
    for name in schema.get("required", ()):
        if name not in value:
            yield required(path.child(name))
    least, most = schema.get("minProperties"), schema.get("maxProperties")
    if least is not None and len(value) < least:
        yield _should(path, len(value), f"have at least {least} properties")
    if most is not None and len(value) > most:
        yield FieldError(Fault.TOO_MANY, str(path), len(value), f"must have at most {most} {_items(most)}")
    properties, rest = schema.get("properties", {}), schema.get("additionalProperties")
    before = old if isinstance(old, dict) else {}
    for name, item in value.items():
        if name in properties:
            yield from faults(item, properties[name], path.child(name), before.get(name, ABSENT))
        elif isinstance(rest, dict):
            yield from faults(item, rest, Path(f"{path}.{name}"), before.get(name, ABSENT))


def _list(value: list[Any], schema: Object, path: Path, old: Any) -> Iterator[FieldError]:
    least, most = schema.get("minItems"), schema.get("maxItems")
    if least is not None and len(value) < least:
        yield _should(path, len(value), f"have at least {least} items")
    if most is not None and len(value) > most:
        yield FieldError(Fault.TOO_MANY, str(path), len(value), f"must have at most {most} {_items(most)}")
    items = schema.get("items")
    if isinstance(items, dict):
        before = _by_key(old, schema)
        for position, item in enumerate(value):
            known = before.get(_key(item, schema), ABSENT) if before else ABSENT
            yield from faults(item, items, path.index(position), known)


def _by_key(old: Any, schema: Object) -> dict[str, Any]:
    """The elements of a list of type ``map`` by their key. Elements of other lists have no identity: returns {}."""
    if schema.get("x-kubernetes-list-type") != "map" or not isinstance(old, list):
        return {}
    return {_key(item, schema): item for item in old}


def _key(item: Any, schema: Object) -> str:
    keys = schema.get("x-kubernetes-list-map-keys", ())
    return json.dumps([item.get(key) for key in keys] if isinstance(item, dict) else item, sort_keys=True)


def _items(count: int) -> str:
    return "item" if count == 1 else "items"


def has_unique_lists(schema: Object) -> bool:
    """Whether the schema has a list of type ``set`` or ``map`` at any depth."""
    if schema.get("x-kubernetes-list-type") in ("set", "map"):
        return True
    below = [*schema.get("properties", {}).values(), schema.get("items"), schema.get("additionalProperties")]
    return any(isinstance(each, dict) and has_unique_lists(each) for each in below)


def duplicates(value: Any, schema: Object, path: Path) -> Iterator[FieldError]:
    """Duplicate elements in lists of type ``set`` or ``map``, at every depth."""
    if isinstance(value, dict):
        properties, rest = schema.get("properties", {}), schema.get("additionalProperties")
        for name, item in value.items():
            if name in properties:
                yield from duplicates(item, properties[name], path.child(name))
            elif isinstance(rest, dict):
                yield from duplicates(item, rest, path.key(name))
    elif isinstance(value, list):
        yield from _twice(value, schema, path)
        if isinstance(schema.get("items"), dict):
            for position, item in enumerate(value):
                yield from duplicates(item, schema["items"], path.index(position))


def _twice(value: list[Any], schema: Object, path: Path) -> Iterator[FieldError]:
    kind, keys = schema.get("x-kubernetes-list-type"), schema.get("x-kubernetes-list-map-keys", ())
    seen: set[str] = set()
    for position, item in enumerate(value):
        if kind == "set":
            told = item
        elif kind == "map" and isinstance(item, dict):
            told = {key: item[key] for key in keys if key in item}
        else:
            continue
        text = json.dumps(told, sort_keys=True)
        if text in seen:
            yield duplicate(path.index(position), told)
        seen.add(text)


def _string(value: str, schema: Object, path: Path) -> Iterator[FieldError]:
    least, most = schema.get("minLength"), schema.get("maxLength")
    if least is not None and len(value) < least:
        yield _should(path, value, f"be at least {least} chars long")
    if most is not None and len(value) > most:
        unit = "byte" if most == 1 else "bytes"
        yield FieldError(Fault.TOO_LONG, str(path), "<value omitted>", f"may not be more than {most} {unit}")
    pattern = schema.get("pattern")
    if pattern and not _pattern(pattern)(value):
        yield _should(path, value, f"match '{pattern}'")
    name = schema.get("format")
    check = check_of(name) if name else None
    if check is not None and not check(value):
        yield FieldError(
            Fault.TYPE_INVALID, str(path), value, f"{path} in {PLACE} must be of type {name}: {quote(value)}"
        )


@lru_cache(MAX_PATTERNS)
def _pattern(pattern: str) -> Callable[[str], bool]:
    """Returns a test for texts. An invalid pattern, which an old definition may have, matches everything."""
    from orchestrator.api.cel.errors import EvaluationError
    from orchestrator.api.cel.library.patterns import matcher

    try:
        return matcher(pattern)
    except EvaluationError:
        return lambda text: True


def _number(value: float, schema: Object, path: Path) -> Iterator[FieldError]:
    least, most, unit = schema.get("minimum"), schema.get("maximum"), schema.get("multipleOf")
    if least is not None:
        if schema.get("exclusiveMinimum") and value <= least:
            yield _should(path, value, f"be greater than {least:g}")
        elif value < least:
            yield _should(path, value, f"be greater than or equal to {least:g}")
    if most is not None:
        if schema.get("exclusiveMaximum") and value >= most:
            yield _should(path, value, f"be less than {most:g}")
        elif value > most:
            yield _should(path, value, f"be less than or equal to {most:g}")
    if unit and not _is_multiple(value, unit):
        yield _should(path, value, f"be a multiple of {unit:g}")


def _is_multiple(value: float, unit: float) -> bool:
    """Whether ``value`` is a multiple of ``unit``, within Go's tolerance for floats: 0.3 is a multiple of 0.1."""
    if isinstance(value, int) and float(unit).is_integer():
        return not value % int(unit)
    times = value / unit if unit >= 1 else 1 / unit * value
    return abs(times) < MAX_WHOLE and abs(times - round(times)) <= TOLERATED * abs(round(times))


def _junctors(value: Any, schema: Object, path: Path) -> Iterator[FieldError]:
    if schema.get("allOf") and any(not _valid(value, each, path) for each in schema["allOf"]):
        yield invalid(path, value, f'"{path}" must validate all the schemas (allOf)')
    if schema.get("anyOf") and not any(_valid(value, each, path) for each in schema["anyOf"]):
        yield invalid(path, value, f'"{path}" must validate at least one schema (anyOf)')
    if schema.get("oneOf"):
        count = sum(_valid(value, each, path) for each in schema["oneOf"])
        if count != 1:
            found = "Found none valid" if not count else f"Found {count} valid alternatives"
            yield invalid(path, value, f'"{path}" must validate one and only one schema (oneOf). {found}')
    if schema.get("not") and _valid(value, schema["not"], path):
        yield invalid(path, value, f'"{path}" must not validate the schema (not)')


def _valid(value: Any, schema: Object, path: Path) -> bool:
    return next(faults(value, schema, path), None) is None

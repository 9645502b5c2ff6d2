"""One change of an object at a random location, and the patches that make it."""

import copy
from collections.abc import Iterator
from dataclasses import dataclass
from random import Random
from typing import Any, Final

from orchestrator.api.schema import Type
from orchestrator.apimachinery.copying import deep_copy
from tests.oracle.generated.values import mistaken_value, plausible_value

Object = dict[str, Any]
Step = str | int
MISSING: Final = object()
FIXED: Final = frozenset(("apiVersion", "kind", "name", "namespace", "managedFields", "creationTimestamp", "selfLink"))
"""Fields at the top level and in the metadata that are never changed here. ``episodes`` changes them deliberately."""
UNKNOWN: Final = ("replica", "imagePullPolicies", "Spec", "lables")


@dataclass(frozen=True, slots=True)
class FieldLocation:
    """The location of an existing or possible field: the steps from the root, its type, and the types of all fields
    above it."""

    steps: tuple[Step, ...]
    type: Type
    above: tuple[Type, ...]


def list_locations(
    obj: Any, kind: Type, steps: tuple[Step, ...] = (), above: tuple[Type, ...] = ()
) -> Iterator[FieldLocation]:
    """Every field of the objects that are there, set or not, and every element of their lists."""
    if kind.kind == "object" and isinstance(obj, dict):
        for name, field in kind.fields.items():
            if len(steps) <= 1 and name in FIXED:
                continue
            yield FieldLocation((*steps, name), field.type, (*above, kind))
            if name in obj:
                yield from list_locations(obj[name], field.type, (*steps, name), (*above, kind))
    elif kind.kind == "list" and isinstance(obj, list) and kind.items is not None:
        for position, element in enumerate(obj):
            yield FieldLocation((*steps, position), kind.items, (*above, kind))
            yield from list_locations(element, kind.items, (*steps, position), (*above, kind))


def value_at(obj: Any, steps: tuple[Step, ...]) -> Any:
    for step in steps:
        if isinstance(obj, dict) and step not in obj:
            return MISSING
        obj = obj[step]
    return obj


def with_value(obj: Object, steps: tuple[Step, ...], value: Any) -> Object:
    """A copy with ``value`` there; without the field if it is ``MISSING``."""
    changed = deep_copy(obj)
    owner = value_at(changed, steps[:-1])
    if value is MISSING:
        if not isinstance(owner, dict) or steps[-1] in owner:
            del owner[steps[-1]]
    else:
        owner[steps[-1]] = value
    return changed


def draw_new_value(obj: Object, location: FieldLocation, random: Random, *, mistakes: float) -> Any:
    """A new value for the location: a plausible value, a wrong value, or ``MISSING``."""
    old = value_at(obj, location.steps)
    draw = random.random()
    if draw < mistakes:
        if location.type.kind == "object" and random.random() < 0.4:
            base = old if isinstance(old, dict) else {}
            return {**base, random.choice(UNKNOWN): random.choice(("x", 1))}
        if location.type.kind == "list" and isinstance(old, list) and old and random.random() < 0.5:
            return [*old, copy.deepcopy(old[0])]
        return mistaken_value(location.type, random)
    if draw < mistakes + 0.12 and old is not MISSING:
        return MISSING
    return plausible_value(location.type, str(_last_field_name(location.steps)), random, depth=2)


def _last_field_name(steps: tuple[Step, ...]) -> Step:
    return next((step for step in reversed(steps) if isinstance(step, str)), "")


def choose_location(obj: Object, kind: Type, random: Random) -> FieldLocation:
    """A random location. Each depth is equally likely, although there are more deep fields. The metadata, which all
    kinds share, is chosen seldom."""
    locations = list(list_locations(obj, kind))
    seldom = "metadata" if random.random() < 0.85 else ""
    locations = [
        location for location in locations if location.steps[0] not in (seldom, "status" if seldom else "")
    ] or locations
    depth = random.choice(sorted({len(location.steps) for location in locations}))
    return random.choice([location for location in locations if len(location.steps) == depth])


def merge_patch(obj: Object, location: FieldLocation, value: Any) -> Object:
    """A JSON merge patch with the change: lists are sent whole."""
    cut = next((index for index, step in enumerate(location.steps) if isinstance(step, int)), len(location.steps))
    if cut < len(location.steps):
        value = value_at(with_value(obj, location.steps, value), location.steps[:cut])
    return _nest_value(location.steps[:cut], None if value is MISSING else value)


def _nest_value(steps: tuple[Step, ...], value: Any) -> Any:
    for step in reversed(steps):
        value = {step: value}
    return value


def strategic_patch(obj: Object, location: FieldLocation, value: Any) -> Object:
    """A strategic merge patch: an element of a list is named by its merge key, other lists are sent whole."""
    result = None if value is MISSING else value
    for depth in range(len(location.steps) - 1, -1, -1):
        step, owner = location.steps[depth], location.above[depth]
        if isinstance(step, str):
            result = {step: result}
            continue
        element, key = value_at(obj, location.steps[: depth + 1]), owner.merge_key
        if not key or not isinstance(result, dict) or not isinstance(element, dict) or key not in element:
            return merge_patch(obj, location, value)
        result = [{key: element[key], **result}]
    return dict(result)


def json_patch(obj: Object, location: FieldLocation, value: Any) -> list[Object]:
    path = "".join("/" + str(step).replace("~", "~0").replace("/", "~1") for step in location.steps)
    if value is MISSING:
        return [{"op": "remove", "path": path}]
    op = "add" if value_at(obj, location.steps) is MISSING else "replace"
    return [{"op": op, "path": path, "value": value}]

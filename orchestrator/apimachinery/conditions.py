"""Reads the status conditions of objects, and builds new lists of conditions. Pure."""

from collections.abc import Sequence
from typing import Any

from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.timestamps import rfc3339


def find(conditions: Sequence[Object], type: str) -> Object | None:
    for condition in conditions:
        if condition.get("type") == type:
            return condition
    return None


def read_status(obj: Object) -> Object:
    """The status if it is a map. In a custom object, each field can have any type."""
    status = obj.get("status")
    return status if isinstance(status, dict) else {}


def list_conditions(obj: Object) -> list[Object]:
    conditions = read_status(obj).get("conditions")
    return [entry for entry in conditions if isinstance(entry, dict)] if isinstance(conditions, list) else []


def find_condition(obj: Object, name: str) -> Object | None:
    """The first condition of type ``name`` that has a status. Like kubectl, this function ignores case."""
    named = (entry for entry in list_conditions(obj) if str(entry.get("type")).lower() == name.lower())
    return next((entry for entry in named if entry.get("status") is not None), None)


def has_true_condition(obj: Object, type: str) -> bool:
    return is_true(list_conditions(obj), type)


def has_current_condition(obj: Object, name: str, status: str, *, zero_is_unset: bool = False) -> bool:
    """The rule of ``kubectl wait``: the condition has this status, and does not describe an earlier generation.

    With ``zero_is_unset``, the generation of the status applies to a condition whose own generation is 0.
    """
    condition = find_condition(obj, name)
    if condition is None or str(condition["status"]).lower() != status.lower():
        return False
    is_unset = zero_is_unset and not condition.get("observedGeneration")
    generation = read_observed_generation(obj, {} if is_unset else condition)
    return generation is None or generation >= obj["metadata"].get("generation", 0)


def read_observed_generation(obj: Object, condition: Object) -> int | None:
    """The generation of ``obj`` that ``condition`` describes, or None if its controller gives no integer."""
    return next(iter(_list_generations(condition, read_status(obj))), None)


def is_status_outdated(obj: Object) -> bool:
    """Whether the status, and each condition that names a generation, describes an earlier generation of ``obj``."""
    observed = _list_generations(read_status(obj), *list_conditions(obj))
    return bool(observed) and max(observed) < obj["metadata"].get("generation", 0)


def _list_generations(*parts: Object) -> list[int]:
    return [part["observedGeneration"] for part in parts if type(part.get("observedGeneration")) is int]


def describe_condition(condition: Object) -> str:
    details = ": ".join(str(condition[field]) for field in ("reason", "message") if condition.get(field))
    return f"{condition['type']} is {condition['status']}" + (f" ({details})" if details else "")


def is_true(conditions: Sequence[Object], type: str) -> bool:
    condition = find(conditions, type)
    return condition is not None and condition.get("status") == "True"


def make(type: str, status: bool | str, reason: str, message: str, now: float) -> Object:
    text = status if isinstance(status, str) else ("True" if status else "False")
    return {"type": type, "status": text, "lastTransitionTime": rfc3339(now), "reason": reason, "message": message}


def put(conditions: Sequence[Object], condition: Object) -> list[Object]:
    """Replace the condition of the same type, or append. ``lastTransitionTime`` is kept while ``status`` is the same;
    an equal condition is not written again."""
    existing = find(conditions, condition["type"])
    if existing is None:
        return [*conditions, condition]
    if _have_equal_fields(existing, condition, ("status", "reason", "message", "observedGeneration")):
        return list(conditions)
    if existing.get("status") == condition["status"] and "lastTransitionTime" in existing:
        condition = {**condition, "lastTransitionTime": existing["lastTransitionTime"]}
    return [condition if other is existing else other for other in conditions]


def build_patch(conditions: Sequence[Object], condition: Object) -> Object:
    """``put`` as a strategic merge patch of a status, which keeps what others have written since ``conditions``."""
    updated = put(conditions, condition)
    order = [{"type": entry.get("type", "")} for entry in updated]
    return {"$setElementOrder/conditions": order, "conditions": [find(updated, condition["type"])]}


def drop(conditions: Sequence[Object], type: str) -> list[Object]:
    return [condition for condition in conditions if condition.get("type") != type]


def _have_equal_fields(condition: Object, other: Object, names: Sequence[str]) -> bool:
    empty: Any = ""
    return all(condition.get(name, empty) == other.get(name, empty) for name in names)

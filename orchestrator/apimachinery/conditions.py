"""Functions on lists of status conditions. They return new lists. Pure."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any

from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.timestamps import rfc3339


def find(conditions: Sequence[Object], type: str) -> Object | None:
    return next((condition for condition in conditions if condition.get("type") == type), None)


def is_status_outdated(obj: Object) -> bool:
    """Whether the status, and each condition that names a generation, describes an earlier generation of ``obj``."""
    status = obj.get("status")
    if not isinstance(status, dict):
        return False
    listed = status.get("conditions")
    parts = (status, *(listed if isinstance(listed, list) else ()))
    generations = [part.get("observedGeneration") for part in parts if isinstance(part, dict)]
    observed = [generation for generation in generations if isinstance(generation, int)]
    return bool(observed) and max(observed) < obj["metadata"].get("generation", 0)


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


def drop(conditions: Sequence[Object], type: str) -> list[Object]:
    return [condition for condition in conditions if condition.get("type") != type]


def _have_equal_fields(condition: Object, other: Object, names: Sequence[str]) -> bool:
    empty: Any = ""
    return all(condition.get(name, empty) == other.get(name, empty) for name in names)

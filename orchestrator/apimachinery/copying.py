"""Copy-on-write for objects: the changed copy shares all unchanged parts with the original."""

from collections.abc import Sequence
from typing import Any

from orchestrator.apimachinery.encoded import Object


def put(obj: Object, path: Sequence[str], value: Any) -> Object:
    """A copy of ``obj`` with ``value`` at ``path``. Copies only the dicts along the path and creates missing ones."""
    copy = dict(obj)
    if len(path) == 1:
        copy[path[0]] = value
        return copy
    child = obj.get(path[0])
    copy[path[0]] = put(child if isinstance(child, dict) else {}, path[1:], value)
    return copy


def drop(obj: Object, path: Sequence[str]) -> Object:
    """A copy of ``obj`` without the value at ``path``; ``obj`` itself if the path does not exist."""
    key = path[0]
    if key not in obj:
        return obj
    if len(path) == 1:
        return {name: value for name, value in obj.items() if name != key}
    child = obj[key]
    if not isinstance(child, dict):
        return obj
    changed = drop(child, path[1:])
    if changed is child:
        return obj
    copy = dict(obj)
    copy[key] = changed
    return copy


def get(obj: Any, path: Sequence[str], default: Any = None) -> Any:
    """The value at ``path``, or ``default`` if the path does not exist."""
    for key in path:
        if not isinstance(obj, dict) or key not in obj:
            return default
        obj = obj[key]
    return obj


def deep_copy(value: Any) -> Any:
    """A deep copy of a JSON value, several times faster than ``copy.deepcopy``."""
    if isinstance(value, dict):
        return {key: deep_copy(item) if isinstance(item, (dict, list)) else item for key, item in value.items()}
    if isinstance(value, list):
        return [deep_copy(item) if isinstance(item, (dict, list)) else item for item in value]
    return value

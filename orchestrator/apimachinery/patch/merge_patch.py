"""JSON merge patch (RFC 7396): dicts merge, null removes, everything else replaces."""

from typing import Any


def apply(doc: Any, patch: Any) -> Any:
    """The patched document. Changes neither argument; unpatched parts are shared with ``doc``."""
    if not isinstance(patch, dict):
        return patch
    result = dict(doc) if isinstance(doc, dict) else {}
    for key, value in patch.items():
        if value is None:
            result.pop(key, None)
        elif value.__class__ is dict:
            result[key] = apply(result.get(key), value)
        else:
            result[key] = value
    return result


def diff(old: dict[str, Any], new: dict[str, Any]) -> dict[str, Any]:
    """The patch that turns ``old`` into ``new``; empty when they are equal. No dict in ``new`` may have null values."""
    patch: dict[str, Any] = {}
    for key, value in new.items():
        before: Any = old.get(key)
        if value == before:
            continue
        both = value.__class__ is dict and before.__class__ is dict
        patch[key] = diff(before, value) if both else value
    for key in old:
        if key not in new:
            patch[key] = None
    return patch

"""The fields in which two versions of an object differ, as lines of text. Pure."""

from collections.abc import Iterator
from itertools import islice, zip_longest
from typing import Any

QUIET_FIELDS = ("metadata.resourceVersion", "metadata.managedFields", "metadata.generation")
"""Fields that change with every write, and are left out of the differences."""
MAX_VALUE = 80
MAX_REFUSED_CHANGES = 10
"""The most fields that the message of a refused update lists."""


def describe_differences(
    before: dict[str, Any], after: dict[str, Any], *, leaves: bool = False, show_secrets: bool = False
) -> Iterator[str]:
    """A line such as ``status.readyReplicas: 2 -> 3`` for each field that differs.

    ``leaves``: a map or list that appears or disappears gets a line for each value in it, not one for the whole.
    The values of a Secret are masked unless ``show_secrets`` is true, so the objects must have their ``kind``.
    """
    if not show_secrets:
        from orchestrator.apimachinery.display.secret_masking import mask_secret_versions  # Not needed for a start.

        before, after = mask_secret_versions({"before": before, "after": after})
    return _compare_values(before, after, "", leaves=leaves)


def format_refused_changes(before: Any, after: Any, path: object) -> str:
    """The end of an error message: a line for each field below ``path`` that an update would have changed."""
    changes = islice(_compare_by_position(before, after, str(path)), MAX_REFUSED_CHANGES + 1)
    lines = [line if number < MAX_REFUSED_CHANGES else "..." for number, line in enumerate(changes)]
    return "".join(f"\n  {line}" for line in lines)


def _compare_by_position(before: Any, after: Any, path: str) -> Iterator[str]:
    """Compares the items of lists by their positions, because their order counts and their names may repeat."""
    if before == after:
        return
    if (before or after) and isinstance(before, dict | None) and isinstance(after, dict | None):
        before, after = before or {}, after or {}
        for name in before | after:
            yield from _compare_by_position(before.get(name), after.get(name), f"{path}.{name}" if path else name)
    elif isinstance(before, list | None) and isinstance(after, list | None):
        for position, (old_item, new_item) in enumerate(zip_longest(before or (), after or ())):
            yield from _compare_by_position(old_item, new_item, f"{path}[{position}]")
    else:
        yield f"{path}: {_abbreviate_value(before)} -> {_abbreviate_value(after)}"


def _compare_values(before: Any, after: Any, path: str, *, leaves: bool) -> Iterator[str]:
    if before == after or path in QUIET_FIELDS:
        return
    if leaves and before is None and isinstance(after, dict | list):
        before = type(after)()
    elif leaves and after is None and before and isinstance(before, dict | list):
        after = type(before)()
    if isinstance(before, dict) and isinstance(after, dict):
        for name in dict.fromkeys([*before, *after]):
            child_path = f"{path}.{name}" if path else name
            yield from _compare_values(before.get(name), after.get(name), child_path, leaves=leaves)
    elif isinstance(before, list) and isinstance(after, list):
        yield from _compare_values(_index_by_identity(before), _index_by_identity(after), path, leaves=leaves)
    else:
        yield f"{path}: {_abbreviate_value(before)} -> {_abbreviate_value(after)}"


def _index_by_identity(items: list[Any]) -> dict[str, Any]:
    """A list as a dict, keyed by the type, name or uid of its items. A repeated key gets the position too."""
    named = {}
    for number, item in enumerate(items):
        identifiers = [item[key] for key in ("type", "name", "uid") if key in item] if isinstance(item, dict) else []
        key = str(identifiers[0] if identifiers else number)
        named[f"{key}[{number}]" if key in named else key] = item
    return named


def _abbreviate_value(value: Any) -> str:
    text = "none" if value is None else str(value)
    return text if len(text) <= MAX_VALUE else f"{text[: MAX_VALUE - 3]}..."

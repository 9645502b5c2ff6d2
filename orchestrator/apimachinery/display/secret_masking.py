"""Replaces the values of Secrets with asterisks, for output that may end up in a log. Pure."""

from collections.abc import Iterator, Mapping
from copy import deepcopy
from typing import Any

Object = dict[str, Any]
MASK = "***"
"""Not valid base64, so the API server refuses a masked Secret instead of overwriting the values."""


def mask_secret(obj: Object) -> Object:
    """A copy of a Secret without its values. An object of another kind is returned as it is."""
    return mask_secret_versions({"": obj})[0]


def mask_secret_versions(versions_by_label: Mapping[str, Object]) -> list[Object]:
    """Mask the versions of an object so that they still differ in the same keys.

    If a key has several values, each mask has the label of the first version with that value: ``*** (before)``.
    """
    if not any(version.get("kind") == "Secret" for version in versions_by_label.values()):
        return list(versions_by_label.values())
    copies = {label: deepcopy(version) for label, version in versions_by_label.items()}
    labels_by_entry: dict[tuple[str, str], dict[str, str]] = {}
    for label, secret in copies.items():
        for field, values, key in _iter_secret_entries(secret):
            labels_by_entry.setdefault((field, key), {}).setdefault(str(values[key]), label)
    for secret in copies.values():
        for field, values, key in _iter_secret_entries(secret):
            labels = labels_by_entry[field, key]
            values[key] = f"{MASK} ({labels[str(values[key])]})" if len(labels) > 1 else MASK
    return list(copies.values())


def mask_secret_history(versions_by_label: Mapping[str, Object]) -> None:
    """Mask consecutive versions of a Secret in place. Each mask has the label of the version that set the value.

    Only neighbours are compared, so nobody can test a guess at an older value by writing it into the Secret.
    """
    previous: dict[tuple[str, str], tuple[Any, str]] = {}
    for label, secret in versions_by_label.items():
        current = {}
        for field, values, key in _iter_secret_entries(secret):
            value, mask = previous.get((field, key), (None, ""))
            current[field, key] = values[key], mask if mask and value == values[key] else f"{MASK} ({label})"
            values[key] = current[field, key][1]
        previous = current


def _iter_secret_entries(secret: Object) -> Iterator[tuple[str, Object, str]]:
    """The name of the map, the map and the key of each value to hide."""
    for field in ("data", "stringData"):
        if isinstance(secret.get(field), dict):  # A custom kind can be named Secret too.
            yield from ((field, secret[field], key) for key in secret[field])
    annotations = secret.get("metadata", {}).get("annotations") or {}
    for key, text in annotations.items():
        # Tools other than kubectl keep their copy of the manifest under other keys, as JSON or compressed.
        if "applied" in key or text.lstrip().startswith("{"):
            yield "annotations", annotations, key

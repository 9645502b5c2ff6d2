"""Replaces the values of Secrets with asterisks, for output that may end up in a log. Pure."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from copy import deepcopy
from typing import Any

Object = dict[str, Any]
MASK = "***"
"""Not valid base64, so the API server refuses a masked Secret instead of overwriting the values."""
LAST_APPLIED = "kubectl.kubernetes.io/last-applied-configuration"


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


def _iter_secret_entries(secret: Object) -> Iterator[tuple[str, Object, str]]:
    """The name of the map, the map and the key of each value to hide."""
    for field in ("data", "stringData"):
        if isinstance(secret.get(field), dict):  # A custom kind can be named Secret too.
            yield from ((field, secret[field], key) for key in secret[field])
    annotations = secret.get("metadata", {}).get("annotations") or {}
    for key, text in annotations.items():
        # Tools other than kubectl keep their JSON copy of the manifest under other keys.
        if key == LAST_APPLIED or text.lstrip().startswith("{"):
            yield "annotations", annotations, key

"""Tells whether a server-side apply would change nothing, without the kind's schema. Pure.

The manager's entry in ``managedFields`` says which fields it has applied, and which lists have keys. An apply changes
nothing if it names exactly these fields, with the values that they have. In doubt, it counts as a change.
"""

import json
from base64 import b64encode
from typing import Any

from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.managed_fields.field_sets import FieldSet
from orchestrator.apimachinery.quantity import Quantity

UNMANAGED_METADATA = ("name", "namespace", "uid", "resourceVersion", "generation", "creationTimestamp")
QUANTITY_MAPS = ("limits", "requests", "hard")
"""The maps of built-in kinds whose values the server rewrites, such as 0.5 as 500m."""


def find_applied_entry(live: Object, manager: str) -> Object | None:
    entries = live["metadata"].get("managedFields") or ()
    return next((entry for entry in entries if is_applied_entry(entry) and entry.get("manager") == manager), None)


def is_applied_entry(entry: Object) -> bool:
    return entry.get("operation") == "Apply" and not entry.get("subresource")


def is_unchanged(manifest: Object, live: Object, manager: str, *, is_custom: bool) -> bool:
    """``manifest`` must consist of JSON's types."""
    entry = find_applied_entry(live, manager)
    if entry is not None and entry.get("apiVersion") != manifest["apiVersion"]:
        return False
    wanted = {name: value for name, value in manifest.items() if name not in ("apiVersion", "kind", "metadata")}
    if metadata := {name: value for name, value in manifest["metadata"].items() if name not in UNMANAGED_METADATA}:
        wanted["metadata"] = metadata
    if not is_custom and manifest["kind"] == "Secret":
        live = {**live, "stringData": _list_stored_strings(manifest.get("stringData"), live.get("data") or {})}
    return _Comparison(is_custom).has_same_fields(wanted, live, (entry or {}).get("fieldsV1") or {}, "")


def _list_stored_strings(strings: Any, data: Object) -> Object:
    """The server moves ``stringData`` into ``data``. A string that is not there becomes an object that equals none."""
    pairs = strings.items() if isinstance(strings, dict) else ()
    return {key: text if data.get(key) == b64encode(str(text).encode()).decode() else object() for key, text in pairs}


class _Comparison:
    def __init__(self, is_custom: bool) -> None:
        self._is_custom = is_custom

    def has_same_fields(self, wanted: Object, live: Object, owned: FieldSet, name: str) -> bool:
        if {f"f:{field}" for field in wanted} != owned.keys() - {"."}:
            return False
        if name in QUANTITY_MAPS and not self._is_custom:
            return all(_is_same_quantity(value, live.get(field)) for field, value in wanted.items())
        return all(self._is_same(value, live.get(field), owned[f"f:{field}"], field) for field, value in wanted.items())

    def _is_same(self, wanted: Any, live: Any, owned: FieldSet, name: str) -> bool:
        if not owned:  # A scalar, or a value that is replaced as a whole. Built-in kinds omit most empty values.
            return _is_equal(wanted, live) or (live is None and not wanted and not self._is_custom)
        if isinstance(wanted, dict) and isinstance(live, dict):
            return self.has_same_fields(wanted, live, owned, name)
        return isinstance(wanted, list) and isinstance(live, list) and self._has_same_items(wanted, live, owned)

    def _has_same_items(self, wanted: list[Any], live: list[Any], owned: FieldSet) -> bool:
        """Compares the manager's items of a list that other managers may add to, in their order."""
        keys = [(key[0], json.loads(key[2:]), node) for key, node in owned.items() if key[:2] in ("k:", "v:")]
        own_items = [(item, node) for item in live for form, key, node in keys if _has_key(item, form, key)]
        return len(wanted) == len(keys) == len(own_items) and all(
            self._is_same(value, item, node, "") for value, (item, node) in zip(wanted, own_items, strict=True)
        )


def _has_key(item: Any, form: str, key: Any) -> bool:
    if form == "v":
        return _is_equal(item, key)
    return isinstance(item, dict) and all(item.get(field) == value for field, value in key.items())


def _is_equal(left: Any, right: Any) -> bool:
    """In Python, ``True`` equals ``1``."""
    return bool(left == right) and json.dumps(left, sort_keys=True) == json.dumps(right, sort_keys=True)


def _is_same_quantity(wanted: Any, live: Any) -> bool:
    try:
        return Quantity.parse(str(wanted)) == Quantity.parse(str(live))
    except ValueError:
        return False

"""The patch that a client-side ``kubectl apply`` sends."""

import json
from typing import Any

from orchestrator.api.schema import Type
from orchestrator.apimachinery.managed_fields.apply import LAST_APPLIED
from tests.oracle.generated.changes import Object


def record_configuration(manifest: Object) -> Object:
    """The manifest with itself in the last-applied annotation."""
    text = json.dumps(manifest, sort_keys=True, separators=(",", ":")) + "\n"
    annotations = {**(manifest["metadata"].get("annotations") or {}), LAST_APPLIED: text}
    return {**manifest, "metadata": {**manifest["metadata"], "annotations": annotations}}


def build_three_way_patch(last: Any, wanted: Object, stored: Any, kind: Type | None) -> Object:
    """Set what differs from ``stored`` and remove what only ``last`` has. Without ``kind`` it is a merge patch."""
    last, stored = (value if isinstance(value, dict) else {} for value in (last, stored))
    patch: Object = {name: None for name in last if name not in wanted}
    for name, value in wanted.items():
        field = kind.fields[name].type if kind is not None and name in kind.fields else None
        if isinstance(value, dict) and isinstance(stored.get(name), dict):
            if inner := build_three_way_patch(last.get(name), value, stored[name], field):
                retains = field is not None and "retainKeys" in field.strategies
                patch[name] = {"$retainKeys": sorted(value), **inner} if retains else inner
        elif field is not None and _has_keys(value, field.merge_key) and _has_keys(stored.get(name), field.merge_key):
            if elements := _patch_elements(last.get(name), value, stored[name], field):
                patch[f"$setElementOrder/{name}"] = [{field.merge_key: item[field.merge_key]} for item in value]
                patch[name] = elements
        elif value != stored.get(name):
            patch[name] = value
    return patch


def _has_keys(items: Any, key: str) -> bool:
    return isinstance(items, list) and all(
        isinstance(item, dict) and isinstance(item.get(key), str | int) for item in items
    )


def _patch_elements(last: Any, wanted: list[Object], stored: list[Object], kind: Type) -> list[Object]:
    key = kind.merge_key
    last_by_key = {item[key]: item for item in last} if _has_keys(last, key) else {}
    stored_by_key = {item[key]: item for item in stored}
    elements = []
    for item in wanted:
        before = last_by_key.pop(item[key], None)
        if inner := build_three_way_patch(before, item, stored_by_key.get(item[key]), kind.items):
            elements.append({key: item[key], **inner})
    return elements + [{"$patch": "delete", key: name} for name in last_by_key]

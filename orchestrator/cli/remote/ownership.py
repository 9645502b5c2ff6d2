"""Lets ``podium apply`` continue where kubectl or another verb of ``podium`` has left an object.

Server-side apply treats each command as a separate owner of fields. To the user, these commands are one tool.
"""

import json
import re
from typing import Any

from orchestrator.cli.remote.connection import ApiError
from orchestrator.cli.remote.session import FIELD_MANAGER

Object = dict[str, Any]
LAST_APPLIED = "kubectl.kubernetes.io/last-applied-configuration"
_COMMAND_LINE_MANAGER = re.compile(r"kubectl.*|podium(-embedder|-manifests)?|before-first-apply")
_MANAGER_IN_CONFLICT = re.compile(r'conflict with "([^"]*)"')
_KUBECTL_APPLIERS = (("kubectl-client-side-apply", "Update"), ("kubectl", "Apply"))
"""The manager and operation that ``kubectl apply`` records, without and with ``--server-side``."""


def conflicts_only_with_commands(error: ApiError) -> bool:
    """Whether an apply has failed only because of fields that kubectl or ``podium`` has set."""
    causes = (error.status.get("details") or {}).get("causes") or ()
    managers = [match[1] for cause in causes if (match := _MANAGER_IN_CONFLICT.match(cause.get("message", "")))]
    return error.code == 409 and bool(managers) and all(map(_COMMAND_LINE_MANAGER.fullmatch, managers))


def build_adoption_patch(current: Object) -> list[Object]:
    """A JSON patch that transfers the fields of ``kubectl apply`` to ``podium apply``; empty if there are none.

    Without the transfer, a field that is deleted from the manifest would stay in the object.
    """
    metadata = current["metadata"]
    entries: list[Object] = metadata.get("managedFields") or []
    adopted = [entry for entry in entries if _get_owner(entry) in _KUBECTL_APPLIERS]
    if not adopted:
        return []
    merged = [entry for entry in entries if _get_owner(entry) == (FIELD_MANAGER, "Apply")] + adopted
    fields: Object = {}
    for entry in merged:
        if entry.get("apiVersion") == merged[0].get("apiVersion"):
            fields = _unite_field_sets(fields, entry.get("fieldsV1") or {})
    own_entry = {**merged[0], "manager": FIELD_MANAGER, "operation": "Apply", "fieldsV1": fields}
    new_entries = [own_entry, *(entry for entry in entries if entry not in merged)]
    return [
        {"op": "replace", "path": "/metadata/managedFields", "value": new_entries},
        {"op": "replace", "path": "/metadata/resourceVersion", "value": metadata["resourceVersion"]},
    ]


def build_strategy_patch(obj: Object, error: ApiError) -> Object:
    """A merge patch that changes the type of a workload's strategy, if only the old type's options prevent an apply.

    The server has filled in ``rollingUpdate`` as a default, and server-side apply cannot remove a default.
    """
    fields = [cause.get("field") for cause in (error.status.get("details") or {}).get("causes") or ()]
    for name in ("strategy", "updateStrategy"):
        if error.reason == "Invalid" and fields == [f"spec.{name}.rollingUpdate"]:
            strategy = (obj.get("spec") or {}).get(name) or {}
            if strategy.get("type") and not strategy.get("rollingUpdate"):
                return {"spec": {name: {"type": strategy["type"], "rollingUpdate": None}}}
    return {}


def update_last_applied(obj: Object, current: Object) -> Object:
    """``obj`` with kubectl's record of the applied manifest if ``current`` has one, so that a later ``kubectl apply``
    removes the right fields."""
    if LAST_APPLIED not in (current["metadata"].get("annotations") or {}):
        return obj
    annotations = obj["metadata"].get("annotations") or {}
    if not isinstance(annotations, dict):
        return obj
    annotations = {key: value for key, value in annotations.items() if key != LAST_APPLIED}
    namespace = {"namespace": current["metadata"]["namespace"]} if current["metadata"].get("namespace") else {}
    recorded = {**obj, "metadata": {**obj["metadata"], **namespace, "annotations": annotations}}
    record = json.dumps(recorded, sort_keys=True, separators=(",", ":"), ensure_ascii=False) + "\n"
    return {**obj, "metadata": {**obj["metadata"], "annotations": {**annotations, LAST_APPLIED: record}}}


def _get_owner(entry: Object) -> tuple[str, str] | None:
    return None if entry.get("subresource") else (entry.get("manager", ""), entry.get("operation", ""))


def _unite_field_sets(first: Object, second: Object) -> Object:
    """The union of two sets in the format FieldsV1, where ``{}`` and the key "." both mean the field itself."""
    union = first | second
    for key in first.keys() & second.keys():
        if first[key] or second[key]:
            union[key] = _unite_field_sets(first[key] or {".": {}}, second[key] or {".": {}})
    return union

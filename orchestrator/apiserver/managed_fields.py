"""Field ownership: updates ``metadata.managedFields`` at every write."""

from __future__ import annotations

import json

from orchestrator.api.custom.catalog import ResourceCatalog
from orchestrator.api.custom.definition import CustomResource
from orchestrator.api.strategy import STATUS_KEEPS_USER_METADATA
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.managed_fields import apply as server_side
from orchestrator.apimachinery.managed_fields.apply import LAST_APPLIED, RESET_MAIN, RESET_STATUS
from orchestrator.apimachinery.managed_fields.field_sets import MEMBER, FieldSet
from orchestrator.apimachinery.meta import MAX_ANNOTATION_BYTES
from orchestrator.apiserver.call import Call
from orchestrator.apiserver.objects import get_schema_type

_ALL_BUT_STATUS: FieldSet = {**RESET_STATUS, "f:metadata": MEMBER}
RESET_FIELDS: dict[tuple[str, str], FieldSet] = {
    **{(kind, "status"): _ALL_BUT_STATUS for kind in STATUS_KEEPS_USER_METADATA},
    ("CertificateSigningRequest", ""): {**RESET_MAIN, **RESET_STATUS},
    ("CertificateSigningRequest", "approval"): {**RESET_STATUS, "f:status": {"f:certificate": MEMBER}},
    ("CertificateSigningRequest", "status"): {**RESET_STATUS, "f:status": {"f:conditions": MEMBER}},
    ("Deployment", "status"): {**RESET_STATUS, "f:metadata": {"f:labels": MEMBER}},
    ("Pod", "ephemeralcontainers"): {},
    ("Pod", "resize"): {},
    ("Pod", "status"): {**RESET_STATUS, "f:metadata": {"f:ownerReferences": MEMBER}},
}
"""The fields that stay with their managers, by built-in kind and subresource, where the general rule does not hold."""
GO_ESCAPES = {ord(character): f"\\u{ord(character):04x}" for character in "<>&\u2028\u2029"}
"""The characters that Go's JSON encoder escapes, and Python's does not."""


def track_update_ownership(kinds: ResourceCatalog, call: Call, live: Object | None, new: Object) -> None:
    """Make the caller's field manager the owner of the fields that it changed. Sets ``new``'s managed fields."""
    entries = server_side.update_managed_fields(
        live,
        new,
        get_schema_type(kinds, call.resource),
        call.manager,
        version=call.resource.api_version,
        now=call.now,
        subresource=call.subresource,
        reset=_get_reset_fields(call),
    )
    if entries:
        new["metadata"]["managedFields"] = entries
    else:
        new["metadata"].pop("managedFields", None)


def server_side_apply(kinds: ResourceCatalog, call: Call, live: Object | None, applied: Object) -> Object:
    """Server-side apply: ``live`` with the manager's configuration, its managed fields set."""
    resource = call.resource
    merged = server_side.apply(
        live,
        applied,
        get_schema_type(kinds, resource),
        call.manager,
        force=call.options.force,
        version=resource.api_version,
        now=call.now,
        subresource=call.subresource,
        reset=_get_reset_fields(call),
        resets_all_versions=bool(call.subresource) or not isinstance(resource, CustomResource),
    )
    if call.manager == "kubectl" and (merged["metadata"].get("annotations") or {}).get(LAST_APPLIED):
        return _update_last_applied(merged, call.decode_body())
    return merged


def _update_last_applied(merged: Object, applied: Object) -> Object:
    """Record ``applied`` for a later client-side apply. A record that would exceed the annotations' size is dropped."""
    metadata = applied.get("metadata") or {}
    if isinstance(sent := metadata.pop("annotations", None), dict):
        metadata["annotations"] = {key: value for key, value in sent.items() if key != LAST_APPLIED}
    record = json.dumps(applied, sort_keys=True, separators=(",", ":"), ensure_ascii=False)
    annotations = merged["metadata"]["annotations"] | {LAST_APPLIED: record.translate(GO_ESCAPES) + "\n"}
    if sum(len(f"{key}{value}".encode()) for key, value in annotations.items()) > MAX_ANNOTATION_BYTES:
        del annotations[LAST_APPLIED]
    return merged | {"metadata": merged["metadata"] | {"annotations": annotations}}


def _get_reset_fields(call: Call) -> FieldSet:
    """The fields that this write cannot own. In general that is the status, or for a write to the status the spec."""
    is_custom = isinstance(call.resource, CustomResource)
    if not is_custom and (fields := RESET_FIELDS.get((call.resource.kind, call.subresource))) is not None:
        return fields
    if call.subresource == "status":
        return _ALL_BUT_STATUS if is_custom else RESET_STATUS
    return RESET_MAIN if "status" in call.resource.subresources else {}

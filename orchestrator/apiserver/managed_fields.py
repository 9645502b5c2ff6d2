"""Field ownership: updates ``metadata.managedFields`` at every write."""

import json

from orchestrator.api.custom.catalog import ResourceCatalog
from orchestrator.api.custom.definition import CustomResource
from orchestrator.api.strategy import STATUS_KEEPS_USER_METADATA
from orchestrator.apimachinery import errors
from orchestrator.apimachinery.copying import deep_copy
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.managed_fields import apply as server_side
from orchestrator.apimachinery.managed_fields.apply import LAST_APPLIED, RESET_MAIN, RESET_STATUS
from orchestrator.apimachinery.managed_fields.field_sets import MEMBER, FieldSet, intersection
from orchestrator.apimachinery.managed_fields.type_mismatches import describe_type_mismatches
from orchestrator.apimachinery.meta import MAX_ANNOTATION_BYTES
from orchestrator.apiserver.call import Call
from orchestrator.apiserver.objects import get_schema_type
from orchestrator.apiserver.versions import get_conversion

_TRAFFIC_POLICY: FieldSet = {"f:spec": {"f:internalTrafficPolicy": MEMBER}}
_ALL_BUT_STATUS: FieldSet = {**RESET_STATUS, "f:metadata": MEMBER}
RESET_FIELDS: dict[tuple[str, str], FieldSet] = {
    **{(kind, "status"): _ALL_BUT_STATUS for kind in STATUS_KEEPS_USER_METADATA},
    ("CertificateSigningRequest", ""): {**RESET_MAIN, **RESET_STATUS},
    ("CertificateSigningRequest", "approval"): {**RESET_STATUS, "f:status": {"f:certificate": MEMBER}},
    ("CertificateSigningRequest", "status"): {**RESET_STATUS, "f:status": {"f:conditions": MEMBER}},
    ("Deployment", "status"): {**RESET_STATUS, "f:metadata": {"f:labels": MEMBER}},
    ("Pod", "ephemeralcontainers"): {},
    ("Pod", "resize"): {},
    ("Pod", "status"): {**RESET_STATUS, "f:metadata": {"f:ownerReferences": MEMBER, "f:deletionTimestamp": MEMBER}},
}
"""The fields that stay with their managers, by built-in kind and subresource, where the general rule does not hold."""
GO_ESCAPES = {ord(character): f"\\u{ord(character):04x}" for character in "<>&\u2028\u2029"}
"""The characters that Go's JSON encoder escapes, and Python's does not."""


def track_update_ownership(kinds: ResourceCatalog, call: Call, live: Object | None, new: Object) -> None:
    """Make the caller's field manager the owner of the fields that it changed. Sets ``new``'s managed fields."""
    tracked = new
    if live is not None and not call.resource.group:
        if call.resource.kind == "ServiceAccount" and _has_nameless_secret(live):
            _set_managed_fields(new, live["metadata"].get("managedFields"))
            return
        if call.resource.kind == "Service":
            live, tracked = _reveal_traffic_policy(call, live, new)
    elif call.resource.group == "autoscaling" and (conversion := get_conversion(call.resource)) is not None:
        # Kubernetes compares after a round trip, which writes the fields that v1 lacks into annotations.
        tracked = new | {"metadata": conversion.from_stored(conversion.to_stored(deep_copy(new)))["metadata"]}
    entries = server_side.update_managed_fields(
        live,
        tracked,
        get_schema_type(kinds, call.resource),
        call.manager,
        version=call.resource.api_version,
        now=call.now,
        subresource=call.subresource,
        reset=_get_reset_fields(call),
    )
    _set_managed_fields(new, entries)


def _set_managed_fields(new: Object, entries: list[Object] | None) -> None:
    if entries:
        new["metadata"]["managedFields"] = entries
    else:
        new["metadata"].pop("managedFields", None)


def _has_nameless_secret(account: Object) -> bool:
    """Validation accepts a secret without a name. Kubernetes can then neither track nor apply any field of the
    ServiceAccount, because the name is the key of that list."""
    return any("name" not in secret for secret in account.get("secrets") or ())


def _reveal_traffic_policy(call: Call, live: Object, new: Object) -> tuple[Object, Object]:
    """Both Services as Kubernetes compares them. It hides the ``internalTrafficPolicy`` of an ExternalName Service from
    readers, but keeps the field and its owners until a PUT. Podium stores only the owners, and assumes the default."""
    if live.get("spec", {}).get("type") != "ExternalName":
        return live, new
    entries = live["metadata"].get("managedFields") or ()
    if not any(intersection(entry.get("fieldsV1") or {}, _TRAFFIC_POLICY) for entry in entries):
        return live, new
    hidden = {"internalTrafficPolicy": "Cluster"}
    if call.request.patch_type is not None:
        new = new | {"spec": hidden | new["spec"]}
    return live | {"spec": hidden | live["spec"]}, new


def server_side_apply(kinds: ResourceCatalog, call: Call, live: Object | None, applied: Object) -> Object:
    """Server-side apply: ``live`` with the manager's configuration, its managed fields set."""
    resource = call.resource
    if resource.kind == "ServiceAccount" and not resource.group and live is not None and _has_nameless_secret(live):
        mismatch = describe_type_mismatches(live, get_schema_type(kinds, resource))
        account = f"{call.namespace}/{call.name}; /v1, Kind=ServiceAccount"
        raise errors.bad_request(f"failed to create typed live object ({account}): {mismatch}")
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

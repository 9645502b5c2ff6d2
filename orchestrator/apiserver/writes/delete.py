"""DELETE: the object is marked, or removed when neither a finalizer nor a grace period holds it."""

import msgspec

from orchestrator.api.custom.catalog import ResourceCatalog, is_established
from orchestrator.api.custom.definition import CustomResource
from orchestrator.api.groups.scheduling import SYSTEM_CLASSES
from orchestrator.api.releases import reports_revision_in_status
from orchestrator.apimachinery import errors
from orchestrator.apimachinery.encoded import EncodedObject, Object, encode, encode_part
from orchestrator.apimachinery.meta import parse_time, rfc3339
from orchestrator.apiserver.call import Call, body_response
from orchestrator.apiserver.storage import to_encoded_object
from orchestrator.apiserver.writes.delete_options import FINALIZER_BY_POLICY, FOREGROUND, ORPHAN
from orchestrator.apiserver.writes.validation import EVENTS_GROUP
from orchestrator.apiserver.writes.write import Write, diff_parts
from orchestrator.client.protocol import Options, Response, ResponseDetail
from orchestrator.store.protocol import Change, Value

DEFAULT_POD_GRACE_SECONDS = 30

CRD_CLEANUP_FINALIZER = "customresourcecleanup.apiextensions.k8s.io"
"""The finalizer that keeps a CustomResourceDefinition until its objects are deleted."""


def plan_deletion(write: Write, kinds: ResourceCatalog) -> None:
    """Plan the deletion. It uses only the fields that ``stored_objects.decode_partially`` decodes. Raises NotFound,
    Conflict."""
    options = write.call.options
    warn_of_orphans(write.call, options)
    if _get_built_in_kind(write.call) == "PriorityClass" and write.name in SYSTEM_CLASSES:
        raise write.forbidden("this is a system priority class and cannot be deleted")
    if write.old is None:
        if write.marked_for_deletion is None:
            raise write.call.not_found()
        write.result = write.marked_for_deletion  # a kubelet removed the marked pod first
        return
    if write.marked_for_deletion is not None:
        options = msgspec.structs.replace(options, precondition_resource_version="")
    check_preconditions(write.call, options, write.old)
    _mark_or_remove(write, write.old)


def warn_of_orphans(call: Call, options: Options) -> None:
    if call.resource.plural == "jobs" and call.resource.group == "batch" and not options.propagation_policy:
        call.warnings.append(ORPHANED_PODS_WARNING)


def check_preconditions(call: Call, options: Options, obj: Object) -> None:
    metadata = obj["metadata"]
    uid, revision = options.precondition_uid, options.precondition_resource_version
    if uid and uid != metadata.get("uid"):
        likely_cause = "deleted and then recreated"
        raise _build_precondition_error(call, metadata["name"], "UID", (uid, metadata.get("uid", "")), likely_cause)
    if revision and revision != metadata.get("resourceVersion"):
        versions = revision, metadata.get("resourceVersion", "")
        raise _build_precondition_error(call, metadata["name"], "ResourceVersion", versions, "modified")


def _build_precondition_error(
    call: Call, name: str, field: str, values: tuple[str, str], likely_cause: str
) -> errors.StatusError:
    """The conflict of a precondition. ``values`` are the wanted and the stored value of ``field``."""
    resource, (expected, actual) = call.resource, values
    if resource.kind == "Namespace" and not resource.group:
        message = f"Precondition failed: {field} in precondition: {expected}, {field} in object meta: {actual}"
        return errors.conflict("", resource.plural, name, message)
    message = (
        f"the {field} in the precondition ({expected}) does not match the {field} in record ({actual}). "
        f"The object might have been {likely_cause}"
    )
    return errors.conflict("" if resource.group == EVENTS_GROUP else resource.group, resource.kind, name, message)


def _get_built_in_kind(call: Call) -> str:
    """Return the kind of the request, or "" for a custom kind, which may have the name of a built-in kind such as
    Service."""
    return "" if isinstance(call.resource, CustomResource) else call.resource.kind


def _mark_or_remove(write: Write, obj: Object) -> None:
    call, current, options = write.call, write.current, write.call.options
    assert current is not None
    metadata = dict(obj["metadata"])
    marked = obj | {"metadata": metadata}
    kind = _get_built_in_kind(call)
    policy = "" if kind == "Event" else options.propagation_policy  # An Event has no dependents.
    if not policy and kind in ORPHANING_KINDS and FOREGROUND not in (metadata.get("finalizers") or ()):
        policy = "Orphan"
    finalizers = adjust_finalizers(metadata.get("finalizers") or [], policy)
    if kind == "CustomResourceDefinition" and is_established(obj) and CRD_CLEANUP_FINALIZER not in finalizers:
        finalizers = [*finalizers, CRD_CLEANUP_FINALIZER]
    if finalizers:
        metadata["finalizers"] = finalizers
    else:
        metadata.pop("finalizers", None)
    grace = compute_grace_seconds(obj, options) if kind == "Pod" else 0
    has_content = kind == "Namespace" and bool((obj.get("spec") or {}).get("finalizers"))
    if not finalizers and not has_content and grace == 0:
        _plan_removal(write, obj, current)
        return
    write.result = to_encoded_object(current)
    if (has_content and "deletionTimestamp" in metadata) or not mark_for_deletion(marked, metadata, grace, call.now):
        return
    encoded = _replace_metadata(current, metadata)
    if kind == "Namespace":
        metadata.pop("deletionGracePeriodSeconds", None)
        if "generation" in metadata:
            metadata["generation"] = obj["metadata"]["generation"]
        marked["status"] = (obj.get("status") or {}) | {"phase": "Terminating"}
        encoded = encode(marked)
    parts = diff_parts(encoded, current)
    if any(part is not None for part in parts):
        write.result, write.change = encoded, Change(current.key, parts, current.mod_revision)


def adjust_finalizers(finalizers: list[str], policy: str) -> list[str]:
    """The finalizers, adjusted to the propagation ``policy``. Without a policy they stay unchanged."""
    if not policy:
        return finalizers
    other_finalizers = [name for name in finalizers if name not in (ORPHAN, FOREGROUND)]
    policy_finalizer = FINALIZER_BY_POLICY[policy]
    return [*other_finalizers, policy_finalizer] if policy_finalizer else other_finalizers


def compute_grace_seconds(obj: Object, options: Options) -> int:
    """The grace period of a pod; 0 for one that is on no node or has finished."""
    spec = obj.get("spec") or {}
    if not spec.get("nodeName") or (obj.get("status") or {}).get("phase") in ("Succeeded", "Failed"):
        return 0
    requested = options.grace_period_seconds
    if requested is None:  # A terminating pod keeps the grace period of the earlier delete.
        requested = obj["metadata"].get("deletionGracePeriodSeconds")
    grace = spec.get("terminationGracePeriodSeconds", DEFAULT_POD_GRACE_SECONDS) if requested is None else requested
    return 1 if grace < 0 else int(grace)


def mark_for_deletion(marked: Object, metadata: Object, grace: int, now: float) -> bool:
    """Set the deletion timestamp and grace period in ``metadata``. A second delete can only shorten the grace period.

    Returns False if there is nothing to write: the object is marked already, keeps its grace period, and has no
    finalizers.
    """
    existing_timestamp = metadata.get("deletionTimestamp")
    if existing_timestamp:
        previous_grace = metadata.get("deletionGracePeriodSeconds") or 0
        if grace >= previous_grace:
            return bool(marked["metadata"].get("finalizers"))
        started = parse_time(existing_timestamp) - previous_grace
        metadata["deletionTimestamp"] = rfc3339(max(started + grace, now))
    else:
        metadata["deletionTimestamp"] = rfc3339(now + grace)
        if "generation" in metadata:
            metadata["generation"] += 1
    metadata["deletionGracePeriodSeconds"] = grace
    return True


def _plan_removal(write: Write, obj: Object, current: Value) -> None:
    write.change = Change(current.key, None, current.mod_revision)
    write.result = to_encoded_object(current)
    if _get_built_in_kind(write.call) == "Pod" and write.call.request.want is not ResponseDetail.REVISION:
        final_object = obj | {"metadata": dict(obj["metadata"])}
        mark_for_deletion(final_object, final_object["metadata"], 0, write.call.now)
        write.result = _replace_metadata(current, final_object["metadata"])
        if not obj["metadata"].get("deletionTimestamp"):
            write.marked_for_deletion = write.result
            write.change = Change(current.key, diff_parts(write.result, current), current.mod_revision)


def _replace_metadata(current: Value, metadata: Object) -> EncodedObject:
    stored_metadata = {key: value for key, value in metadata.items() if key != "resourceVersion"}
    _, status, rest = current.parts
    return EncodedObject(encode_part(stored_metadata), status, rest)


def build_delete_response(write: Write, encoded: EncodedObject) -> Response | None:
    """Build the response for a removed object: the object itself or a Status, as upstream does for its kind."""
    obj, change, call = write.old, write.change, write.call
    removed = change is not None and change.parts is None
    if not removed or obj is None or _get_built_in_kind(call) in RETURN_DELETED_OBJECT_KINDS:
        return None
    resource, metadata = call.resource, obj["metadata"]
    status = errors.success(resource.group, resource.plural, metadata["name"], metadata.get("uid", ""))
    if reports_revision_in_status(resource.minor):
        status["metadata"] = {"resourceVersion": str(encoded.revision)}
    return body_response(status, 200, call.warnings)


ORPHANING_KINDS = frozenset(("Job", "ReplicationController"))
"""Kinds whose dependents are kept by default."""
ORPHANED_PODS_WARNING = (
    "child pods are preserved by default when jobs are deleted; set propagationPolicy=Background to remove them or "
    "set propagationPolicy=Orphan to suppress this warning"
)
RETURN_DELETED_OBJECT_KINDS = frozenset(
    (
        "CSIDriver",
        "CSINode",
        "DeviceClass",
        "Namespace",
        "PersistentVolume",
        "PersistentVolumeClaim",
        "Pod",
        "PodTemplate",
        "ResourceClaim",
        "ResourceClaimTemplate",
        "ResourceQuota",
        "ResourceSlice",
        "Service",
        "ServiceAccount",
        "StorageClass",
        "VolumeAttachment",
        "VolumeAttributesClass",
    )
)
"""Kinds whose removal is answered with the object (upstream's ``ReturnDeletedObject``), not with a Status."""

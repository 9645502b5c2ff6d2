"""DELETE: the object is marked, or removed when neither a finalizer nor a grace period holds it."""

from __future__ import annotations

import msgspec

from orchestrator.api.custom.catalog import Catalog, is_established
from orchestrator.api.custom.definition import CustomResource
from orchestrator.apimachinery import errors
from orchestrator.apimachinery.encoded import Encoded, Object, encode, encode_part
from orchestrator.apimachinery.meta import parse_time, rfc3339
from orchestrator.apiserver.call import Call, answer
from orchestrator.apiserver.storage import encoded_of
from orchestrator.apiserver.writes.delete_options import FOREGROUND, ORPHAN, PROPAGATION
from orchestrator.apiserver.writes.validation import EVENTS
from orchestrator.apiserver.writes.write import Write, changed_parts
from orchestrator.client.protocol import Options, Response, Want
from orchestrator.store.protocol import Change, Value

DEFAULT_POD_GRACE_SECONDS = 30

CLEANUP = "customresourcecleanup.apiextensions.k8s.io"
"""The finalizer that keeps a CustomResourceDefinition until its objects are deleted."""


def delete(write: Write, kinds: Catalog) -> None:
    """Plan the deletion. It uses only the fields that ``Known.glance`` decodes. Raises NotFound, Conflict."""
    options = write.call.options
    warn_of_orphans(write.call, options)
    if write.old is None:
        if write.marked is None:
            raise write.call.not_found()
        write.result = write.marked  # a kubelet removed the marked pod first
        return
    if write.marked is not None:
        options = msgspec.structs.replace(options, precondition_resource_version="")
    check_preconditions(write.call, options, write.old)
    _mark_or_remove(write, write.old)


def warn_of_orphans(call: Call, options: Options) -> None:
    if call.resource.plural == "jobs" and call.resource.group == "batch" and not options.propagation_policy:
        call.warnings.append(PRESERVED)


def check_preconditions(call: Call, options: Options, obj: Object) -> None:
    metadata = obj["metadata"]
    uid, revision = options.precondition_uid, options.precondition_resource_version
    if uid and uid != metadata.get("uid"):
        guess = "deleted and then recreated"
        raise _unmet(call, metadata["name"], "UID", (uid, metadata.get("uid", "")), guess)
    if revision and revision != metadata.get("resourceVersion"):
        versions = revision, metadata.get("resourceVersion", "")
        raise _unmet(call, metadata["name"], "ResourceVersion", versions, "modified")


def _unmet(call: Call, name: str, field: str, values: tuple[str, str], guess: str) -> errors.StatusError:
    """The conflict of a precondition. ``values`` are the wanted and the stored value of ``field``."""
    resource, (wanted, found) = call.resource, values
    if resource.kind == "Namespace" and not resource.group:
        why = f"Precondition failed: {field} in precondition: {wanted}, {field} in object meta: {found}"
        return errors.conflict("", resource.plural, name, why)
    why = (
        f"the {field} in the precondition ({wanted}) does not match the {field} in record ({found}). "
        f"The object might have been {guess}"
    )
    return errors.conflict("" if resource.group == EVENTS else resource.group, resource.kind, name, why)


def _built_in_kind(call: Call) -> str:
    """Empty for a custom kind, which may have the name of a built-in one, such as Service."""
    return "" if isinstance(call.resource, CustomResource) else call.resource.kind


def _mark_or_remove(write: Write, obj: Object) -> None:
    call, current, options = write.call, write.current, write.call.options
    assert current is not None
    metadata = dict(obj["metadata"])
    marked = obj | {"metadata": metadata}
    kind = _built_in_kind(call)
    policy = "" if kind == "Event" else options.propagation_policy  # An Event has no dependents.
    if not policy and kind in ORPHANING and not metadata.get("finalizers"):
        policy = "Orphan"
    finalizers = finalizers_after(metadata.get("finalizers") or [], policy)
    if kind == "CustomResourceDefinition" and is_established(obj) and CLEANUP not in finalizers:
        finalizers = [*finalizers, CLEANUP]
    if finalizers:
        metadata["finalizers"] = finalizers
    else:
        metadata.pop("finalizers", None)
    grace = grace_seconds(obj, options) if kind == "Pod" else 0
    held = bool(finalizers) or (kind == "Namespace" and bool((obj.get("spec") or {}).get("finalizers")))
    if not held and grace == 0:
        _remove(write, obj, current)
        return
    write.result = encoded_of(current)
    if not mark(marked, metadata, grace, call.now):
        return
    encoded = _with_metadata(current, metadata)
    if kind == "Namespace":
        metadata.pop("deletionGracePeriodSeconds", None)
        if "generation" in metadata:
            metadata["generation"] = obj["metadata"]["generation"]
        marked["status"] = (obj.get("status") or {}) | {"phase": "Terminating"}
        encoded = encode(marked)
    parts = changed_parts(encoded, current)
    if any(part is not None for part in parts):
        write.result, write.change = encoded, Change(current.key, parts, current.mod_revision)


def finalizers_after(finalizers: list[str], policy: str) -> list[str]:
    """The finalizers, adjusted to the propagation ``policy``. Without a policy they stay unchanged."""
    if not policy:
        return finalizers
    kept = [name for name in finalizers if name not in (ORPHAN, FOREGROUND)]
    added = PROPAGATION[policy]
    return [*kept, added] if added else kept


def grace_seconds(obj: Object, options: Options) -> int:
    """The grace period of a pod; 0 for one that is on no node or has finished."""
    spec = obj.get("spec") or {}
    if not spec.get("nodeName") or (obj.get("status") or {}).get("phase") in ("Succeeded", "Failed"):
        return 0
    asked = options.grace_period_seconds
    grace = spec.get("terminationGracePeriodSeconds", DEFAULT_POD_GRACE_SECONDS) if asked is None else asked
    return 1 if grace < 0 else int(grace)


def mark(marked: Object, metadata: Object, grace: int, now: float) -> bool:
    """Set the deletion timestamp and grace period in ``metadata``. A second delete can only shorten the grace period.

    Returns False if there is nothing to write: the object is marked already, keeps its grace period, and has no
    finalizers.
    """
    standing = metadata.get("deletionTimestamp")
    if standing:
        before = metadata.get("deletionGracePeriodSeconds") or 0
        if grace >= before:
            return bool(marked["metadata"].get("finalizers"))
        started = parse_time(standing) - before
        metadata["deletionTimestamp"] = rfc3339(max(started + grace, now))
    else:
        metadata["deletionTimestamp"] = rfc3339(now + grace)
        if "generation" in metadata:
            metadata["generation"] += 1
    metadata["deletionGracePeriodSeconds"] = grace
    return True


def _remove(write: Write, obj: Object, current: Value) -> None:
    write.change = Change(current.key, None, current.mod_revision)
    write.result = encoded_of(current)
    if _built_in_kind(write.call) == "Pod" and write.call.request.want is not Want.REVISION:
        last = obj | {"metadata": dict(obj["metadata"])}
        mark(last, last["metadata"], 0, write.call.now)
        write.result = _with_metadata(current, last["metadata"])
        if not obj["metadata"].get("deletionTimestamp"):
            write.marked = write.result
            write.change = Change(current.key, changed_parts(write.result, current), current.mod_revision)


def _with_metadata(current: Value, metadata: Object) -> Encoded:
    plain = {key: value for key, value in metadata.items() if key != "resourceVersion"}
    _, status, rest = current.parts
    return Encoded(encode_part(plain), status, rest)


def respond(write: Write, encoded: Encoded) -> Response | None:
    """A removed object is answered with itself or with a Status, as upstream does for its kind."""
    obj, change, call = write.old, write.change, write.call
    removed = change is not None and change.parts is None
    if not removed or obj is None or _built_in_kind(call) in RETURNED:
        return None
    resource, metadata = call.resource, obj["metadata"]
    status = errors.success(resource.group, resource.plural, metadata["name"], metadata.get("uid", ""))
    return answer(status, 200, call.warnings)


ORPHANING = frozenset(("Job", "ReplicationController"))
"""Kinds whose dependents are kept by default."""
PRESERVED = (
    "child pods are preserved by default when jobs are deleted; set propagationPolicy=Background to remove them or "
    "set propagationPolicy=Orphan to suppress this warning"
)
RETURNED = frozenset(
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

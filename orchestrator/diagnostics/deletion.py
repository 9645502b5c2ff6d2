"""Why an object that was deleted is still there."""

from __future__ import annotations

from collections.abc import Iterable

from orchestrator.apimachinery.encoded import Object
from orchestrator.client.kinds import (
    CONFIGMAPS,
    CUSTOMRESOURCEDEFINITIONS,
    JOBS,
    NAMESPACES,
    PERSISTENTVOLUMECLAIMS,
    PODS,
    REPLICASETS,
    SERVICES,
    Kind,
)
from orchestrator.diagnostics.search import RootCause, Search, list_objects
from orchestrator.diagnostics.storage import list_claim_users
from orchestrator.diagnostics.text import format_names, format_namespace_flag, object_title, to_clause

FOREGROUND, ORPHAN = "foregroundDeletion", "orphan"
CLAIM_IN_USE = "kubernetes.io/pvc-protection"
DEFINITION_IN_USE = "customresourcecleanup.apiextensions.k8s.io"
PROTECTION_FINALIZERS = {
    DEFINITION_IN_USE: "objects of its kind are left",
    CLAIM_IN_USE: "a pod still uses it",
    "kubernetes.io/pv-protection": "a claim is still bound to it",
    "kubernetes.io/vac-protection": "a claim or volume still names it",
    "batch.kubernetes.io/job-tracking": "its Job has not counted it yet",
    "service.kubernetes.io/load-balancer-cleanup": "its load balancer is not removed yet",
}
"""Finalizers of Kubernetes, with what they wait for."""


def explain_pending_deletion(kind: Kind, obj: Object) -> Search[RootCause | None]:
    """Explains why a deleted object still exists; None if it is not being deleted, or if nothing blocks its removal."""
    meta = obj["metadata"]
    if not meta.get("deletionTimestamp"):
        return None
    name = object_title(kind, obj)
    if kind == NAMESPACES:
        return (yield from _explain_namespace_deletion(name, obj))
    finalizers = meta.get("finalizers") or []
    if not finalizers:
        return None
    finalizer = finalizers[0]
    if finalizer == FOREGROUND:
        return (yield from _explain_foreground_deletion(name, obj))
    if finalizer == CLAIM_IN_USE:
        users = format_names((object_title(PODS, pod) for pod in (yield from list_claim_users(obj))), none="")
        if users:
            return RootCause(
                f"{name} was deleted, but {users} still uses it (metadata.finalizers: {finalizer})",
                f"It goes as soon as {users} is deleted.",
            )
    if finalizer == DEFINITION_IN_USE and (reason := (yield from _explain_crd_deletion(name, obj))) is not None:
        return reason
    if finalizer in PROTECTION_FINALIZERS:
        return RootCause(
            f"{name} was deleted, but {PROTECTION_FINALIZERS[finalizer]} (metadata.finalizers: {finalizer})",
            "Delete what still uses it; the finalizer is then removed by itself.",
        )
    return RootCause(
        f"{name} was deleted, but metadata.finalizers still has {format_names(finalizers)}, "
        "which its controller removes",
        f"Check that the controller behind {finalizer} runs. If it is gone for good, remove the finalizer: "
        f'kubectl patch{format_namespace_flag(obj)} {name} --type=merge -p \'{{"metadata":{{"finalizers":null}}}}\'',
    )


def _explain_crd_deletion(name: str, definition: Object) -> Search[RootCause | None]:
    """Explains a deleted CustomResourceDefinition, which stays until all of its objects are gone."""
    blocked = yield from _explain_first_blocked([_kind_from_definition(definition)], "")
    return (
        None
        if blocked is None
        else RootCause(f"{name} was deleted, and waits for its objects: {blocked.sentence}", blocked.next)
    )


def _kind_from_definition(definition: Object) -> Kind:
    spec = definition["spec"]
    version = next(
        (candidate["name"] for candidate in spec["versions"] if candidate.get("served")), spec["versions"][0]["name"]
    )
    return Kind(spec["group"], version, spec["names"]["plural"], spec["names"]["kind"], spec["scope"] == "Namespaced")


def _explain_first_blocked(kinds: Iterable[Kind], namespace: str) -> Search[RootCause | None]:
    """Explains the first object of these kinds whose deletion is blocked."""
    for kind in kinds:
        for obj in (yield from list_objects(kind, namespace)):
            reason = yield from explain_pending_deletion(kind, obj)
            if reason is not None:
                return reason
    return None


def _explain_foreground_deletion(name: str, obj: Object) -> Search[RootCause]:
    """Explains a foreground deletion: follows the chain of dependents to the object that blocks it."""
    owner, path = obj["metadata"], [name]
    for kind in (REPLICASETS, JOBS, PODS):
        for dependent in (yield from list_objects(kind, owner.get("namespace") or "")):
            meta = dependent["metadata"]
            if any(ref["uid"] == owner["uid"] for ref in meta.get("ownerReferences") or ()):
                owner = meta
                path.append(object_title(kind, dependent))
                if set(meta.get("finalizers") or ()) - {FOREGROUND}:
                    reason = yield from explain_pending_deletion(kind, dependent)
                    if reason is not None:
                        return RootCause(
                            f"{name} waits for an object that it owns: {reason.sentence}", reason.next, (*path,)
                        )
                break
    if len(path) > 1:
        return RootCause(
            f"{name} is deleted in the foreground: it stays until {path[-1]}, which it owns, is gone",
            f"podium why{format_namespace_flag(obj)} {path[-1]}",
            (*path,),
        )
    return RootCause(
        f"{name} is deleted in the foreground: it stays until the objects that it owns are gone",
        f"Look for objects whose ownerReferences name {obj['metadata']['name']}, and for finalizers on them.",
    )


def _explain_namespace_deletion(name: str, obj: Object) -> Search[RootCause]:
    blocking = {
        "NamespaceDeletionDiscoveryFailure",
        "NamespaceDeletionGroupVersionParsingFailure",
        "NamespaceDeletionContentFailure",
        "NamespaceContentRemaining",
        "NamespaceFinalizersRemaining",
    }
    messages = [
        to_clause(namespace_condition.get("message", namespace_condition["type"]))
        for namespace_condition in (obj.get("status") or {}).get("conditions") or ()
        if namespace_condition["type"] in blocking and namespace_condition["status"] == "True"
    ]
    if not messages:
        return RootCause(f"{name} is being deleted with everything in it", "Wait until its pods have ended.")
    prefix, namespace = f"{name} was deleted, but something in it is left", obj["metadata"]["name"]
    definitions = yield from list_objects(CUSTOMRESOURCEDEFINITIONS)
    custom = [
        _kind_from_definition(definition)
        for definition in definitions
        if any(f"{definition['metadata']['name']} has" in text for text in messages)
    ]
    blocked = yield from _explain_first_blocked(
        (PODS, PERSISTENTVOLUMECLAIMS, CONFIGMAPS, SERVICES, *custom), namespace
    )
    if blocked is not None:
        return RootCause(f"{prefix}: {blocked.sentence}", blocked.next)
    for pod in (yield from list_objects(PODS, namespace))[:1]:
        grace = pod["metadata"].get("deletionGracePeriodSeconds", 30)
        return RootCause(
            f"{prefix}: {object_title(PODS, pod)} has {grace} s to end (terminationGracePeriodSeconds)",
            f"Wait, or ask: podium why{format_namespace_flag(pod)} {object_title(PODS, pod)}",
        )
    return RootCause(
        f"{prefix}: {'; '.join(messages)}",
        "Delete or repair what is named there; an APIService without a server blocks the deletion too.",
    )

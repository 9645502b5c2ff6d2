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
from orchestrator.why.search import Reason, Search, items
from orchestrator.why.storage import users_of
from orchestrator.why.text import listing, place, sentence, title

FOREGROUND, ORPHAN = "foregroundDeletion", "orphan"
CLAIM_IN_USE = "kubernetes.io/pvc-protection"
DEFINITION_IN_USE = "customresourcecleanup.apiextensions.k8s.io"
PROTECTION = {
    DEFINITION_IN_USE: "objects of its kind are left",
    CLAIM_IN_USE: "a pod still uses it",
    "kubernetes.io/pv-protection": "a claim is still bound to it",
    "kubernetes.io/vac-protection": "a claim or volume still names it",
    "batch.kubernetes.io/job-tracking": "its Job has not counted it yet",
    "service.kubernetes.io/load-balancer-cleanup": "its load balancer is not removed yet",
}
"""Finalizers of Kubernetes, with what they wait for."""


def why_deleting(kind: Kind, obj: Object) -> Search[Reason | None]:
    """Explains why a deleted object still exists; None if it is not being deleted, or if nothing blocks its removal."""
    meta = obj["metadata"]
    if not meta.get("deletionTimestamp"):
        return None
    name = title(kind, obj)
    if kind == NAMESPACES:
        return (yield from _namespace(name, obj))
    finalizers = meta.get("finalizers") or []
    if not finalizers:
        return None
    held = finalizers[0]
    if held == FOREGROUND:
        return (yield from _dependent(name, obj))
    if held == CLAIM_IN_USE:
        users = listing((title(PODS, pod) for pod in (yield from users_of(obj))), none="")
        if users:
            return Reason(
                f"{name} was deleted, but {users} still uses it (metadata.finalizers: {held})",
                f"It goes as soon as {users} is deleted.",
            )
    if held == DEFINITION_IN_USE and (waits := (yield from _instances(name, obj))) is not None:
        return waits
    if held in PROTECTION:
        return Reason(
            f"{name} was deleted, but {PROTECTION[held]} (metadata.finalizers: {held})",
            "Delete what still uses it; the finalizer is then removed by itself.",
        )
    return Reason(
        f"{name} was deleted, but metadata.finalizers still has {listing(finalizers)}, which its controller removes",
        f"Check that the controller behind {held} runs. If it is gone for good, remove the finalizer: "
        f'kubectl patch{place(obj)} {name} --type=merge -p \'{{"metadata":{{"finalizers":null}}}}\'',
    )


def _instances(name: str, definition: Object) -> Search[Reason | None]:
    """Explains a deleted CustomResourceDefinition, which stays until all of its objects are gone."""
    held = yield from _first_held([_kind_of(definition)], "")
    return (
        None if held is None else Reason(f"{name} was deleted, and waits for its objects: {held.sentence}", held.next)
    )


def _kind_of(definition: Object) -> Kind:
    spec = definition["spec"]
    version = next((one["name"] for one in spec["versions"] if one.get("served")), spec["versions"][0]["name"])
    return Kind(spec["group"], version, spec["names"]["plural"], spec["names"]["kind"], spec["scope"] == "Namespaced")


def _first_held(kinds: Iterable[Kind], namespace: str) -> Search[Reason | None]:
    """Explains the first object of these kinds whose deletion is blocked."""
    for kind in kinds:
        for one in (yield from items(kind, namespace)):
            held = yield from why_deleting(kind, one)
            if held is not None:
                return held
    return None


def _dependent(name: str, obj: Object) -> Search[Reason]:
    """Explains a foreground deletion: follows the chain of dependents to the object that blocks it."""
    owner, path = obj["metadata"], [name]
    for kind in (REPLICASETS, JOBS, PODS):
        for one in (yield from items(kind, owner.get("namespace") or "")):
            meta = one["metadata"]
            if any(ref["uid"] == owner["uid"] for ref in meta.get("ownerReferences") or ()):
                owner = meta
                path.append(title(kind, one))
                if set(meta.get("finalizers") or ()) - {FOREGROUND}:
                    found = yield from why_deleting(kind, one)
                    if found is not None:
                        return Reason(
                            f"{name} waits for an object that it owns: {found.sentence}", found.next, (*path,)
                        )
                break
    if len(path) > 1:
        return Reason(
            f"{name} is deleted in the foreground: it stays until {path[-1]}, which it owns, is gone",
            f"podium why{place(obj)} {path[-1]}",
            (*path,),
        )
    return Reason(
        f"{name} is deleted in the foreground: it stays until the objects that it owns are gone",
        f"Look for objects whose ownerReferences name {obj['metadata']['name']}, and for finalizers on them.",
    )


def _namespace(name: str, obj: Object) -> Search[Reason]:
    blocking = {
        "NamespaceDeletionDiscoveryFailure",
        "NamespaceDeletionGroupVersionParsingFailure",
        "NamespaceDeletionContentFailure",
        "NamespaceContentRemaining",
        "NamespaceFinalizersRemaining",
    }
    found = [
        sentence(one.get("message", one["type"]))
        for one in (obj.get("status") or {}).get("conditions") or ()
        if one["type"] in blocking and one["status"] == "True"
    ]
    if not found:
        return Reason(f"{name} is being deleted with everything in it", "Wait until its pods have ended.")
    left, namespace = f"{name} was deleted, but something in it is left", obj["metadata"]["name"]
    definitions = yield from items(CUSTOMRESOURCEDEFINITIONS)
    custom = [_kind_of(one) for one in definitions if any(f"{one['metadata']['name']} has" in text for text in found)]
    held = yield from _first_held((PODS, PERSISTENTVOLUMECLAIMS, CONFIGMAPS, SERVICES, *custom), namespace)
    if held is not None:
        return Reason(f"{left}: {held.sentence}", held.next)
    for pod in (yield from items(PODS, namespace))[:1]:
        grace = pod["metadata"].get("deletionGracePeriodSeconds", 30)
        return Reason(
            f"{left}: {title(PODS, pod)} has {grace} s to end (terminationGracePeriodSeconds)",
            f"Wait, or ask: podium why{place(pod)} {title(PODS, pod)}",
        )
    return Reason(
        f"{left}: {'; '.join(found)}",
        "Delete or repair what is named there; an APIService without a server blocks the deletion too.",
    )

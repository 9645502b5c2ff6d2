"""Which finalizer keeps a deleted object."""

import shlex

from orchestrator.api.reason import format_names
from orchestrator.apimachinery.encoded import Object
from orchestrator.client.kinds import (
    PODS,
    Kind,
)
from orchestrator.diagnostics.search import RootCause, Search
from orchestrator.diagnostics.storage import list_claim_users
from orchestrator.diagnostics.text import format_namespace_flag, object_title

CLAIM_IN_USE = "kubernetes.io/pvc-protection"
DEFINITION_IN_USE = "customresourcecleanup.apiextensions.k8s.io"
PROTECTION_FINALIZERS = {
    "foregroundDeletion": "the garbage collector has not confirmed that its dependents are gone",
    "orphan": "the garbage collector has not released its dependents yet",
    DEFINITION_IN_USE: "objects of its kind are left",
    CLAIM_IN_USE: "its controller has not confirmed that no pod uses it",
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
    finalizers = meta.get("finalizers") or []
    if not finalizers:
        return None
    finalizer = next((entry for entry in finalizers if entry not in PROTECTION_FINALIZERS), finalizers[0])
    if finalizer == CLAIM_IN_USE:
        users = format_names((object_title(PODS, pod) for pod in (yield from list_claim_users(obj))), none="")
        if users:
            return RootCause(
                f"{name} was deleted, but {users} still uses it (metadata.finalizers: {finalizer})",
                f"It goes as soon as {users} is deleted.",
            )
    if finalizer in PROTECTION_FINALIZERS:
        return RootCause(
            f"{name} was deleted, but {PROTECTION_FINALIZERS[finalizer]} (metadata.finalizers: {finalizer})",
            "Delete what still uses it; the finalizer is then removed by itself.",
        )
    return RootCause(
        f"{name} was deleted, but metadata.finalizers still has {format_names(finalizers)}, "
        "which its controller removes",
        f"Check that the controller behind {finalizer} runs. If it is gone for good, remove the finalizer: "
        f"kubectl patch{format_namespace_flag(obj)} {shlex.quote(name)} "
        '--type=merge -p \'{"metadata":{"finalizers":null}}\'',
    )

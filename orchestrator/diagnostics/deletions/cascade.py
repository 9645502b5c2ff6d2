"""Why an object stays until other objects are gone: foreground deletions, namespaces and definitions of kinds."""

from collections.abc import Iterable

from orchestrator.api.reason import format_names
from orchestrator.apimachinery.encoded import Object
from orchestrator.client import kinds
from orchestrator.client.definitions import read_defined_kind
from orchestrator.client.kinds import (
    CUSTOMRESOURCEDEFINITIONS,
    NAMESPACES,
    PODS,
    Kind,
)
from orchestrator.diagnostics.deletions.finalizers import explain_pending_deletion
from orchestrator.diagnostics.other import explain_conditions, explain_unknown
from orchestrator.diagnostics.pod import explain_pod
from orchestrator.diagnostics.references import BINDING_KINDS, ROLE_KINDS, WEBHOOK_KINDS
from orchestrator.diagnostics.search import (
    RootCause,
    Search,
    list_objects,
)
from orchestrator.diagnostics.text import (
    is_condition_true,
    object_title,
)

FOREGROUND = "foregroundDeletion"
DEFINITION_IN_USE = "customresourcecleanup.apiextensions.k8s.io"
UNSEARCHED_KINDS = (kinds.EVENTS, kinds.SUBJECTACCESSREVIEWS)
MAX_DEPTH = 8
"""The most owner references that a diagnosis follows. The limit also ends a cycle of owners."""


def explain_deletion(kind: Kind, obj: Object, depth: int = 0) -> Search[RootCause | None]:
    """Explain why a deleted object still exists, down to the object that blocks it; None if it is not deleted."""
    metadata, name = obj["metadata"], object_title(kind, obj)
    if not metadata.get("deletionTimestamp"):
        return None
    finalizers, cause, prefix = metadata.get("finalizers") or (), None, ""
    if kind == NAMESPACES:
        prefix = f"{name} was deleted, but something in it is left"
        cause = yield from _explain_namespace_content(obj)
    elif FOREGROUND in finalizers and depth < MAX_DEPTH:
        prefix = f"{name} waits for an object that it owns (blockOwnerDeletion)"
        cause = yield from _explain_first_remaining((yield from _list_kinds()), obj, depth, owned=True)
    elif DEFINITION_IN_USE in finalizers:
        prefix = f"{name} was deleted, and waits for its objects"
        cause = yield from _explain_first_remaining([read_defined_kind(obj)], obj, depth)
    if cause is not None:
        return cause.explain(name, f"{prefix}: ")
    own_cause = yield from (explain_pod(obj) if kind == PODS else explain_pending_deletion(kind, obj))
    return own_cause or explain_unknown(kind, obj, "is being deleted")


def _explain_namespace_content(namespace: Object) -> Search[RootCause | None]:
    namespaced_kinds = [kind for kind in (yield from _list_kinds()) if kind.namespaced]
    scope = {"metadata": {"namespace": namespace["metadata"]["name"]}}
    if cause := (yield from _explain_first_remaining(namespaced_kinds, scope, 0)):
        return cause
    if is_condition_true(namespace, "NamespaceDeletionDiscoveryFailure"):
        for service in (yield from list_objects(kinds.APISERVICES, optional=True)):
            if cause := explain_conditions(kinds.APISERVICES, service):
                remedy = f"Repair its server, or: kubectl delete {object_title(kinds.APISERVICES, service)}"
                return RootCause(f"the objects of an API cannot be listed, because {cause.sentence}", remedy)
    if finalizers := set(namespace["spec"].get("finalizers") or ()) - {"kubernetes"}:
        sentence = f"spec.finalizers still has {format_names(finalizers)}"
        return RootCause(sentence, "Check that the controller behind that finalizer runs.")
    return None


def _explain_first_remaining(
    searched_kinds: Iterable[Kind], holder: Object, depth: int, *, owned: bool = False
) -> Search[RootCause | None]:
    """Explain the first object in the namespace of ``holder`` whose deletion is pending.

    With ``owned``, only the dependents that block the deletion of ``holder`` count.
    """
    namespace = holder["metadata"].get("namespace", "")
    for kind in searched_kinds:
        for obj in (
            (yield from list_objects(kind, namespace, optional=True)) if kind.namespaced or not namespace else ()
        ):
            references = obj["metadata"].get("ownerReferences") or ()
            blocked_uids = [reference["uid"] for reference in references if reference.get("blockOwnerDeletion")]
            if owned and holder["metadata"]["uid"] not in blocked_uids:
                continue
            if cause := (yield from explain_deletion(kind, obj, depth + 1)):
                return RootCause(cause.sentence, cause.next, cause.path or (object_title(kind, obj),))
    return None


def _list_kinds() -> Search[list[Kind]]:
    """The built-in kinds that components know, and all custom kinds."""
    built_in = (*kinds.WELL_KNOWN, *ROLE_KINDS.values(), *BINDING_KINDS, *WEBHOOK_KINDS)
    custom = map(read_defined_kind, (yield from list_objects(CUSTOMRESOURCEDEFINITIONS, optional=True)))
    return [kind for kind in dict.fromkeys((*built_in, *custom)) if kind not in UNSEARCHED_KINDS]

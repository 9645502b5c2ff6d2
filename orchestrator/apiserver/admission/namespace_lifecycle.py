"""NamespaceLifecycle: refuses objects in a missing or terminating namespace, and the deletion of system namespaces."""

from orchestrator.apimachinery import errors
from orchestrator.apiserver.keys import object_key
from orchestrator.apiserver.mirror import ObjectMirror
from orchestrator.apiserver.writes.write import Operation, Write

IMMORTAL = frozenset(("default", "kube-system", "kube-public"))


def check_namespace(mirror: ObjectMirror, write: Write) -> None:
    """Checks that the namespace of a write exists and is not terminating, and that no system namespace is deleted.

    Raises NotFound, or Forbidden with the cause NamespaceTerminating, which controllers check.
    """
    call = write.call
    if write.action.operation is Operation.DELETE:
        if call.name in IMMORTAL:
            raise call.forbidden("this namespace may not be deleted")
        return
    namespace = mirror.get(object_key("", "namespaces", "", call.namespace))
    if namespace is None:
        raise errors.not_found("", "namespaces", call.namespace)
    if not namespace["metadata"].get("deletionTimestamp"):
        return
    text = f"namespace {call.namespace} is being terminated"
    error = write.forbidden(
        f"unable to create new content in namespace {call.namespace} because it is being terminated"
    )
    cause = {"reason": "NamespaceTerminating", "message": text, "field": "metadata.namespace"}
    error.status["details"]["causes"] = [cause]
    raise error

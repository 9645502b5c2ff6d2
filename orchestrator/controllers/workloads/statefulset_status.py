"""The status of a StatefulSet. Pure."""

from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.timestamps import rfc3339
from orchestrator.client.view import View
from orchestrator.controllers.workloads.controller_revisions import HASH_LABEL
from orchestrator.controllers.workloads.rollout import has_lost_availability
from orchestrator.controllers.workloads.statefulset_members import (
    AVAILABLE,
    READY,
)
from orchestrator.controllers.workloads.statefulset_plan import StatefulSetPlan, StatefulSetSnapshot

PROGRESSING = "Progressing"


def compute_status(owner: View, snapshot: StatefulSetSnapshot, plan: StatefulSetPlan, collisions: int) -> Object:
    """The StatefulSet's status as it will be after the plan ``plan`` is executed."""
    wanted, counts = snapshot.set_info, _count_replicas(snapshot)
    created = [snapshot.revision_for(number) for number in plan.create]
    deleted = [view.labels.get(HASH_LABEL, "") for view in plan.delete]
    counts["replicas"] += len(created)
    for name, revision in (
        ("currentReplicas", snapshot.current_revision),
        ("updatedReplicas", snapshot.update_revision),
    ):
        counts[name] = max(0, counts[name] + created.count(revision) - deleted.count(revision))
    current = snapshot.current_revision
    at_full_size = counts["replicas"] == wanted.replicas and len(snapshot.pods.by_ordinal) == wanted.replicas
    complete = at_full_size and counts["updatedReplicas"] == wanted.replicas == counts["readyReplicas"]
    if complete:
        current, counts["currentReplicas"] = snapshot.update_revision, counts["updatedReplicas"]
    status: Object = {
        "replicas": counts["replicas"],
        "availableReplicas": counts["availableReplicas"],
        "observedGeneration": owner.generation,
        "currentRevision": current,
        "updateRevision": snapshot.update_revision,
        "collisionCount": collisions,
    }
    for name in ("readyReplicas", "currentReplicas", "updatedReplicas"):
        if counts[name]:
            status[name] = counts[name]
    conditions = owner.status.get("conditions") or []
    if wanted.recreates and not owner.deleting:
        conditions = _report_recreation(conditions, snapshot, is_complete=complete)
    if conditions:
        status["conditions"] = conditions
    return status


def _report_recreation(conditions: list[Object], snapshot: StatefulSetSnapshot, *, is_complete: bool) -> list[Object]:
    """The conditions with the progress of the strategy Recreate. A set that was never updated reports no progress."""
    old = next((condition for condition in conditions if condition["type"] == PROGRESSING), None)
    is_updating = snapshot.current_revision != snapshot.update_revision
    if snapshot.has_pods_to_recreate:
        status, reason, message = "True", "RecreateInProgress", "Deleting old revision pods"
    elif is_complete and (is_updating or old is not None):
        status, reason, message = "False", "RecreateCompleted", "All pods recreated successfully"
    elif is_updating:
        status, reason, message = "True", "RecreateInProgress", "Waiting for new-revision pods to be created"
    else:
        return conditions
    since = old.get("lastTransitionTime") if old is not None and old["status"] == status else rfc3339(snapshot.now)
    new = {"type": PROGRESSING, "status": status, "lastTransitionTime": since, "reason": reason, "message": message}
    return [*conditions, new] if old is None else [new if condition is old else condition for condition in conditions]


def is_status_urgent(owner: View, status: Object) -> bool:
    """Whether the status is more than a step on the way to the requested number of available replicas."""
    stored = owner.status
    return (
        status["availableReplicas"] == owner.spec.get("replicas", 1)
        or has_lost_availability(owner, status)
        or status["collisionCount"] != stored.get("collisionCount", 0)
        or any(status[name] != stored[name] for name in ("currentRevision", "updateRevision") if name in stored)
        or status.get("conditions") != stored.get("conditions")
    )


def is_status_final(snapshot: StatefulSetSnapshot, status: Object) -> bool:
    """Whether all replicas are available, and no revision has just become unused, which could end its retention."""
    is_available = status["availableReplicas"] == status["replicas"] == snapshot.set_info.replicas
    return bool(is_available and snapshot.current_revision == snapshot.update_revision)


def _count_replicas(snapshot: StatefulSetSnapshot) -> dict[str, int]:
    pods = snapshot.pods
    return {
        "replicas": len(pods.by_ordinal),
        "readyReplicas": len(pods.groups[READY]),
        "availableReplicas": len(pods.groups[AVAILABLE]),
        "currentReplicas": len(pods.alive_by_revision[snapshot.current_revision]),
        "updatedReplicas": len(pods.alive_by_revision[snapshot.update_revision]),
    }

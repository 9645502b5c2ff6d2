"""The status of a Deployment: counts, and the conditions Available, Progressing and ReplicaFailure. Pure."""

from collections.abc import Sequence

from orchestrator.apimachinery import conditions
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.timestamps import parse_time, rfc3339
from orchestrator.client.view import View
from orchestrator.controllers.workloads.rollout import RolloutBounds, read_status_count, total_replicas

NEW_AVAILABLE = "NewReplicaSetAvailable"
TIMED_OUT = "ProgressDeadlineExceeded"
PAUSED = "DeploymentPaused"
RESUMED = "DeploymentResumed"
NO_DEADLINE = 2147483647
"""The value of ``progressDeadlineSeconds`` that means no deadline."""


def compute_status(
    deployment: View, bounds: RolloutBounds, new: View | None, old: Sequence[View], *, collisions: int, now: float
) -> Object:
    replicasets = [*old, new] if new is not None else list(old)
    counts = _count_replicas(new, replicasets)
    new_status: Object = {"observedGeneration": deployment.generation}
    new_status.update({name: value for name, value in counts.items() if value})
    new_status["terminatingReplicas"] = sum(read_status_count(view, "terminatingReplicas") for view in replicasets)
    if collisions:
        new_status["collisionCount"] = collisions
    condition_list = deployment.status.get("conditions") or []
    enough = counts["availableReplicas"] >= bounds.min_available
    condition_list = set_condition(condition_list, _build_available_condition(enough, now))
    condition_list = _update_progressing(deployment, new, condition_list, counts, now)
    if not (deployment.spec.get("paused") or deployment.deleting):
        condition_list = _update_replica_failure(condition_list, new, old, now)
    new_status["conditions"] = condition_list
    return new_status


def _count_replicas(new: View | None, replicasets: Sequence[View]) -> dict[str, int]:
    counts = {"replicas": 0, "updatedReplicas": 0, "readyReplicas": 0, "availableReplicas": 0}
    for view in replicasets:
        status = view.status
        for name in ("replicas", "readyReplicas", "availableReplicas"):
            counts[name] += status.get(name, 0)
    if new is not None:
        counts["updatedReplicas"] = read_status_count(new, "replicas")
    counts["unavailableReplicas"] = max(0, total_replicas(replicasets) - counts["availableReplicas"])
    return counts


def make_condition(type: str, status: str, reason: str, message: str, now: float) -> Object:
    timestamp = rfc3339(now)
    return {
        "type": type,
        "status": status,
        "lastUpdateTime": timestamp,
        "lastTransitionTime": timestamp,
        "reason": reason,
        "message": message,
    }


def set_condition(existing: Sequence[Object], new: Object) -> list[Object]:
    """Set a condition. If status and reason are the same, the old one stays as it is."""
    current = conditions.find(existing, new["type"])
    if current is not None and (current["status"], current.get("reason")) == (new["status"], new["reason"]):
        return list(existing)
    return renew_condition(existing, new)


def renew_condition(existing: Sequence[Object], new: Object) -> list[Object]:
    """Set a condition in any case; ``lastTransitionTime`` is kept while the status is the same."""
    current = conditions.find(existing, new["type"])
    if current is not None and current["status"] == new["status"]:
        new = {**new, "lastTransitionTime": current["lastTransitionTime"]}
    return [*conditions.drop(existing, new["type"]), new]


def is_complete(deployment: View, counts: Object) -> bool:
    """Whether all replicas have the current template and are available, and no old ones remain."""
    wanted = deployment.spec.get("replicas", 1)
    return bool(
        counts.get("updatedReplicas", 0) == wanted
        and counts.get("replicas", 0) == wanted
        and counts.get("availableReplicas", 0) == wanted
    )


def reports_success(status: Object) -> bool:
    """Whether the condition Progressing says that the rollout has ended."""
    return (conditions.find(status["conditions"], "Progressing") or {}).get("reason") == NEW_AVAILABLE


def has_deadline(deployment: View) -> bool:
    seconds = deployment.spec.get("progressDeadlineSeconds")
    return seconds is not None and seconds != NO_DEADLINE


def seconds_until_deadline(deployment: View, status: Object, now: float) -> float | None:
    """Seconds until the progress deadline; None if the rollout has none, is paused or has ended."""
    current = conditions.find(status.get("conditions") or [], "Progressing")
    if current is None or not has_deadline(deployment) or deployment.spec.get("paused"):
        return None
    if is_complete(deployment, status) or current.get("reason") in (TIMED_OUT, NEW_AVAILABLE):
        return None
    due: float = parse_time(current["lastUpdateTime"]) + deployment.spec["progressDeadlineSeconds"]
    return max(0.0, due - now) + 1.0


def build_pause_condition(deployment: View, now: float) -> Object | None:
    """The Progressing condition after pausing or resuming; None if neither has happened."""
    if not has_deadline(deployment):
        return None
    current = conditions.find(deployment.status.get("conditions") or [], "Progressing")
    reason = current.get("reason") if current is not None else ""
    if reason == TIMED_OUT:
        return None
    if deployment.spec.get("paused") and reason != PAUSED:
        return make_condition("Progressing", "Unknown", PAUSED, "Deployment is paused", now)
    if not deployment.spec.get("paused") and reason == PAUSED:
        return make_condition("Progressing", "Unknown", RESUMED, "Deployment is resumed", now)
    return None


def _build_available_condition(enough: bool, now: float) -> Object:
    if enough:
        text = "Deployment has minimum availability."
        return make_condition("Available", "True", "MinimumReplicasAvailable", text, now)
    text = "Deployment does not have minimum availability."
    return make_condition("Available", "False", "MinimumReplicasUnavailable", text, now)


def _update_progressing(
    deployment: View, new: View | None, existing: list[Object], counts: dict[str, int], now: float
) -> list[Object]:
    if deployment.deleting:
        return existing
    if not has_deadline(deployment):
        return conditions.drop(existing, "Progressing")
    change = build_pause_condition(deployment, now)
    if change is not None:
        return renew_condition(existing, change)
    current = conditions.find(existing, "Progressing")
    if deployment.spec.get("paused"):
        return existing
    if (
        current is not None
        and current.get("reason") == NEW_AVAILABLE
        and counts["replicas"] == counts["updatedReplicas"]
    ):
        return existing
    subject = f'ReplicaSet "{new.name}"' if new is not None else f'Deployment "{deployment.name}"'
    if is_complete(deployment, counts):
        return set_condition(
            existing,
            make_condition("Progressing", "True", NEW_AVAILABLE, f"{subject} has successfully progressed.", now),
        )
    has_progressed = _has_progressed(deployment.status, counts)
    if current is None and new is not None and not has_progressed:
        text = f'Found new replica set "{new.name}"'
        return set_condition(existing, make_condition("Progressing", "True", "FoundNewReplicaSet", text, now))
    if current is None or has_progressed:
        return renew_condition(
            existing, make_condition("Progressing", "True", "ReplicaSetUpdated", f"{subject} is progressing.", now)
        )
    if _is_past_deadline(deployment, current, now):
        return set_condition(
            existing, make_condition("Progressing", "False", TIMED_OUT, f"{subject} has timed out progressing.", now)
        )
    return existing


def _has_progressed(before: Object, counts: dict[str, int]) -> bool:
    def previous_count(name: str) -> int:
        value: int = before.get(name, 0)
        return value

    return (
        counts["updatedReplicas"] > previous_count("updatedReplicas")
        or counts["replicas"] - counts["updatedReplicas"]
        < previous_count("replicas") - previous_count("updatedReplicas")
        or counts["readyReplicas"] > previous_count("readyReplicas")
        or counts["availableReplicas"] > previous_count("availableReplicas")
    )


def _is_past_deadline(deployment: View, current: Object, now: float) -> bool:
    if current.get("reason") == NEW_AVAILABLE:
        return False
    due = parse_time(current["lastUpdateTime"]) + deployment.spec["progressDeadlineSeconds"]
    return bool(current.get("reason") == TIMED_OUT or due < now)


def _update_replica_failure(existing: list[Object], new: View | None, old: Sequence[View], now: float) -> list[Object]:
    for view in [new, *old] if new is not None else old:
        failure = conditions.find(view.status.get("conditions") or [], "ReplicaFailure")
        if failure is not None and failure.get("status") == "True":
            return set_condition(
                existing, make_condition("ReplicaFailure", "True", failure["reason"], failure["message"], now)
            )
    return conditions.drop(existing, "ReplicaFailure")

"""Validation of the statuses of Deployments, ReplicaSets, DaemonSets and StatefulSets."""

from orchestrator.api.groups.workload_validation import NEGATIVE
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.field import FieldError, Path, invalid

_STATUS = Path("status")


def _validate_status_counts(new: Object, old: Object, *keys: str) -> tuple[Object, list[FieldError]]:
    """The new status, and the errors in its numbers: negative ones, and a count of collisions that went down."""
    status = new.get("status") or {}
    numbers = (*keys, "observedGeneration", "terminatingReplicas", "collisionCount")
    errors = [invalid(_STATUS.child(key), status[key], NEGATIVE) for key in numbers if (status.get(key) or 0) < 0]
    before = (old.get("status") or {}).get("collisionCount") or 0
    after = status.get("collisionCount") or 0
    if before > after:
        errors.append(invalid(_STATUS.child("collisionCount"), after, "cannot be decremented"))
    return status, errors


def _validate_not_above(status: Object, limit: str, text: str, *keys: str) -> list[FieldError]:
    maximum = status.get(limit) or 0
    return [invalid(_STATUS.child(key), status.get(key, 0), text) for key in keys if (status.get(key) or 0) > maximum]


_ABOVE_REPLICAS = "cannot be greater than status.replicas"


def validate_deployment_status(new: Object, old: Object) -> list[FieldError]:
    keys = ("replicas", "updatedReplicas", "readyReplicas", "availableReplicas", "unavailableReplicas")
    status, errors = _validate_status_counts(new, old, *keys)
    errors += _validate_not_above(status, "replicas", _ABOVE_REPLICAS, *keys[1:4])
    return errors + _validate_not_above(
        status, "readyReplicas", "cannot be greater than readyReplicas", "availableReplicas"
    )


def validate_replica_set_status(new: Object, old: Object) -> list[FieldError]:
    keys = ("replicas", "fullyLabeledReplicas", "readyReplicas", "availableReplicas")
    status, errors = _validate_status_counts(new, old, *keys)
    errors += _validate_not_above(status, "replicas", _ABOVE_REPLICAS, *keys[1:])
    return errors + _validate_not_above(
        status, "readyReplicas", "cannot be greater than readyReplicas", "availableReplicas"
    )


def validate_stateful_set_status(new: Object, old: Object) -> list[FieldError]:
    keys = ("replicas", "readyReplicas", "currentReplicas", "updatedReplicas", "availableReplicas")
    status, errors = _validate_status_counts(new, old, *keys)
    errors += _validate_not_above(status, "replicas", _ABOVE_REPLICAS, *keys[1:])
    return errors + _validate_not_above(
        status, "readyReplicas", "cannot be greater than status.readyReplicas", "availableReplicas"
    )


def validate_daemon_set_status(new: Object, old: Object) -> list[FieldError]:
    scheduled = ("currentNumberScheduled", "numberMisscheduled", "desiredNumberScheduled", "numberReady")
    counted = ("updatedNumberScheduled", "numberAvailable", "numberUnavailable")
    return _validate_status_counts(new, old, *scheduled, *counted)[1]

"""Taints of nodes and tolerations of pods. Pure."""

from collections.abc import Iterable, Sequence

from orchestrator.apimachinery.encoded import Object
from orchestrator.client.view import View

NO_EXECUTE, NO_SCHEDULE = "NoExecute", "NoSchedule"
NOT_READY = "node.kubernetes.io/not-ready"
UNREACHABLE = "node.kubernetes.io/unreachable"
UNSCHEDULABLE = "node.kubernetes.io/unschedulable"
OUT_OF_SERVICE = "node.kubernetes.io/out-of-service"
TAINT_BY_CONDITION = {
    "MemoryPressure": "node.kubernetes.io/memory-pressure",
    "DiskPressure": "node.kubernetes.io/disk-pressure",
    "PIDPressure": "node.kubernetes.io/pid-pressure",
    "NetworkUnavailable": "node.kubernetes.io/network-unavailable",
}


def get_taints(node: View) -> list[Object]:
    node_taints: list[Object] = node.spec.get("taints") or []
    return node_taints


def list_no_execute_taints(node: View) -> tuple[tuple[str, str, str], ...]:
    """Key, value and time of each NoExecute taint."""
    return tuple(
        (taint["key"], taint.get("value", ""), taint.get("timeAdded", ""))
        for taint in get_taints(node)
        if taint.get("effect") == NO_EXECUTE
    )


def tolerates(toleration: Object, key: str, value: str, effect: str) -> bool:
    if toleration.get("effect", effect) not in ("", effect):
        return False
    tolerated_key = toleration.get("key", "")
    if tolerated_key and tolerated_key != key:
        return False
    operator = toleration.get("operator") or "Equal"
    if operator == "Exists":
        return True
    return operator == "Equal" and bool(tolerated_key) and toleration.get("value", "") == value


def compute_toleration_seconds(
    tolerations: Sequence[Object], node_taints: Iterable[tuple[str, str, str]]
) -> float | None:
    """How long a pod may stay: 0 if it does not tolerate some taint, None if it tolerates all without a limit.

    Only the first toleration that matches a taint counts.
    """
    shortest: float | None = None
    for key, value, _ in node_taints:
        matching = next((entry for entry in tolerations if tolerates(entry, key, value, NO_EXECUTE)), None)
        if matching is None:
            return 0.0
        seconds = matching.get("tolerationSeconds")
        if seconds is not None:
            shortest = max(0.0, float(seconds) if shortest is None else min(shortest, float(seconds)))
    return shortest

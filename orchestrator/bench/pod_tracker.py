"""Follows each pod through its watch events, and reports impossible orders.

Under any load a pod must be seen unbound, then bound to one node, then Ready, at three increasing revisions.
"""

from collections.abc import Sequence
from typing import Any

import msgspec

MAX_VIOLATIONS = 100
"""The maximum number of violations that get a message; further ones are only counted."""


class _Condition(msgspec.Struct):
    type: str
    status: str


class _Metadata(msgspec.Struct):
    name: str = ""
    uid: str = ""
    resourceVersion: str = "0"
    deletionTimestamp: str | None = None
    labels: dict[str, str] = {}


class _Spec(msgspec.Struct):
    nodeName: str = ""


class _Status(msgspec.Struct):
    conditions: list[_Condition] = []


class _Pod(msgspec.Struct):
    metadata: _Metadata = msgspec.field(default_factory=_Metadata)
    spec: _Spec = msgspec.field(default_factory=_Spec)
    status: _Status = msgspec.field(default_factory=_Status)


class PodWatchEvent(msgspec.Struct):
    type: str
    object: _Pod


decode_watch_event = msgspec.json.Decoder(PodWatchEvent).decode


class TrackedPod(msgspec.Struct):
    """The revisions of one pod's steps, and when the watcher saw them (0: not yet)."""

    name: str
    app: str
    template: str
    created: int = 0
    created_at: float = 0.0
    node: str = ""
    bound: int = 0
    ready: int = 0
    ready_at: float = 0.0
    is_ready: bool = False
    deleting: bool = False


class PodTracker:
    """All existing pods by uid, and the violations so far."""

    def __init__(self) -> None:
        self.pods: dict[str, TrackedPod] = {}
        self.violation_count = 0
        self.violations: list[str] = []
        self.startup_latencies: list[float] = []
        """Seconds from creation to Ready, as seen by the watcher."""
        self.ready = 0
        self.events = 0

    def record_event(self, event: PodWatchEvent, now: float) -> None:
        """Process one event, received at ``now``."""
        pod = event.object
        if event.type == "BOOKMARK":
            return
        self.events += 1
        meta = pod.metadata
        tracked = self.pods.get(meta.uid)
        if event.type == "DELETED":
            if tracked is not None:
                self._set_ready(tracked, False)
                del self.pods[meta.uid]
            return
        revision = int(meta.resourceVersion)
        if tracked is None:
            labels = meta.labels
            tracked = TrackedPod(meta.name, labels.get("app", ""), labels.get("pod-template-hash", ""), revision, now)
            self.pods[meta.uid] = tracked
            if pod.spec.nodeName:
                self._record_violation(f"{meta.name} was never seen unbound")
        self._track_transitions(tracked, pod, revision, now)

    def _track_transitions(self, tracked: TrackedPod, pod: _Pod, revision: int, now: float) -> None:
        node = pod.spec.nodeName
        if node and not tracked.node:
            tracked.node, tracked.bound = node, revision
            if revision <= tracked.created:
                self._record_violation(f"{tracked.name} was bound at revision {revision}, created at {tracked.created}")
        elif node != tracked.node:
            self._record_violation(f"{tracked.name} moved from {tracked.node} to {node or 'nowhere'}")
        tracked.deleting = pod.metadata.deletionTimestamp is not None
        ready = any(condition.type == "Ready" and condition.status == "True" for condition in pod.status.conditions)
        if ready and not tracked.ready:
            tracked.ready, tracked.ready_at = revision, now
            self.startup_latencies.append(now - tracked.created_at)
            if not tracked.node or revision <= tracked.bound:
                self._record_violation(
                    f"{tracked.name} was Ready at revision {revision}, bound at {tracked.bound or 'none'}"
                )
        self._set_ready(tracked, ready and not tracked.deleting)

    def _set_ready(self, tracked: TrackedPod, ready: bool) -> None:
        if ready != tracked.is_ready:
            tracked.is_ready = ready
            self.ready += 1 if ready else -1

    def _record_violation(self, message: str) -> None:
        self.violation_count += 1
        if len(self.violations) < MAX_VIOLATIONS:
            self.violations.append(message)


def compute_percentiles(values: Sequence[float]) -> dict[str, Any]:
    """p50, p90, p99 and maximum, in the unit of ``values``."""
    if not values:
        return {}
    ordered = sorted(values)
    by_name = {name: ordered[min(len(ordered) - 1, int(len(ordered) * share))] for name, share in PERCENTILES}
    return {name: round(value, 6) for name, value in by_name.items()} | {
        "max": round(ordered[-1], 6),
        "count": len(ordered),
    }


PERCENTILES = (("p50", 0.5), ("p90", 0.9), ("p99", 0.99))

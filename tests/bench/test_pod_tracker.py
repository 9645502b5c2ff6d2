from typing import Any

import msgspec

from orchestrator.bench.pod_tracker import PodTracker, compute_percentiles, decode_watch_event


def pod_event(type: str, revision: int, *, node: str = "", ready: bool = False, deleting: bool = False) -> Any:
    metadata = {"name": "web-1", "uid": "u1", "resourceVersion": str(revision)}
    if deleting:
        metadata["deletionTimestamp"] = "2026-01-01T00:00:00Z"
    conditions = [{"type": "Ready", "status": str(ready)}]
    pod = {"metadata": metadata, "spec": {"nodeName": node} if node else {}, "status": {"conditions": conditions}}
    return decode_watch_event(msgspec.json.encode({"type": type, "object": pod}))


def track_events(*events: Any) -> PodTracker:
    tracker = PodTracker()
    for index, event in enumerate(events):
        tracker.record_event(event, float(index))
    return tracker


def test_unbound_then_bound_then_ready_is_correct() -> None:
    tracker = track_events(
        pod_event("ADDED", 1), pod_event("MODIFIED", 2, node="n"), pod_event("MODIFIED", 3, node="n", ready=True)
    )
    assert tracker.violations == []
    assert tracker.ready == 1
    assert tracker.startup_latencies == [2.0]


def test_a_pod_that_is_bound_when_first_seen_is_a_violation() -> None:
    assert track_events(pod_event("ADDED", 1, node="n")).violation_count >= 1


def test_a_pod_that_changes_its_node_is_a_violation() -> None:
    tracker = track_events(
        pod_event("ADDED", 1), pod_event("MODIFIED", 2, node="n"), pod_event("MODIFIED", 3, node="m")
    )
    assert tracker.violations == ["web-1 moved from n to m"]


def test_a_pod_that_is_ready_before_it_is_bound_is_a_violation() -> None:
    assert (
        "Ready at revision 2" in track_events(pod_event("ADDED", 1), pod_event("MODIFIED", 2, ready=True)).violations[0]
    )


def test_a_terminating_pod_does_not_count_as_ready() -> None:
    steps = [pod_event("ADDED", 1), pod_event("MODIFIED", 2, node="n"), pod_event("MODIFIED", 3, node="n", ready=True)]
    tracker = track_events(*steps, pod_event("MODIFIED", 4, node="n", ready=True, deleting=True))
    assert tracker.ready == 0
    tracker.record_event(pod_event("DELETED", 5, node="n"), 9.0)
    assert tracker.pods == {}


def test_percentiles_are_taken_from_sorted_values() -> None:
    percentiles = compute_percentiles([float(number) for number in range(100, 0, -1)])
    assert (percentiles["p50"], percentiles["p99"], percentiles["max"], percentiles["count"]) == (
        51.0,
        100.0,
        100.0,
        100,
    )

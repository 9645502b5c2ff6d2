from __future__ import annotations

from typing import Any

import msgspec

from orchestrator.bench.pod_tracker import PodTracker, compute_percentiles, decode_watch_event


def line(type: str, revision: int, *, node: str = "", ready: bool = False, deleting: bool = False) -> Any:
    metadata = {"name": "web-1", "uid": "u1", "resourceVersion": str(revision)}
    if deleting:
        metadata["deletionTimestamp"] = "2026-01-01T00:00:00Z"
    conditions = [{"type": "Ready", "status": str(ready)}]
    pod = {"metadata": metadata, "spec": {"nodeName": node} if node else {}, "status": {"conditions": conditions}}
    return decode_watch_event(msgspec.json.encode({"type": type, "object": pod}))


def seen(*lines: Any) -> PodTracker:
    tracker = PodTracker()
    for at, each in enumerate(lines):
        tracker.record_event(each, float(at))
    return tracker


def test_unbound_then_bound_then_ready_is_correct() -> None:
    tracker = seen(line("ADDED", 1), line("MODIFIED", 2, node="n"), line("MODIFIED", 3, node="n", ready=True))
    assert tracker.violations == []
    assert tracker.ready == 1
    assert tracker.startup_latencies == [2.0]


def test_a_pod_that_is_bound_when_first_seen_is_a_violation() -> None:
    assert seen(line("ADDED", 1, node="n")).violation_count >= 1


def test_a_pod_that_changes_its_node_is_a_violation() -> None:
    tracker = seen(line("ADDED", 1), line("MODIFIED", 2, node="n"), line("MODIFIED", 3, node="m"))
    assert tracker.violations == ["web-1 moved from n to m"]


def test_a_pod_that_is_ready_before_it_is_bound_is_a_violation() -> None:
    assert "Ready at revision 2" in seen(line("ADDED", 1), line("MODIFIED", 2, ready=True)).violations[0]


def test_a_terminating_pod_does_not_count_as_ready() -> None:
    steps = [line("ADDED", 1), line("MODIFIED", 2, node="n"), line("MODIFIED", 3, node="n", ready=True)]
    tracker = seen(*steps, line("MODIFIED", 4, node="n", ready=True, deleting=True))
    assert tracker.ready == 0
    tracker.record_event(line("DELETED", 5, node="n"), 9.0)
    assert tracker.pods == {}


def test_percentiles_are_taken_from_sorted_values() -> None:
    found = compute_percentiles([float(number) for number in range(100, 0, -1)])
    assert (found["p50"], found["p99"], found["max"], found["count"]) == (51.0, 100.0, 100.0, 100)

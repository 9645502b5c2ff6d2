"""Computes the waiting times, the packing and the cost of a playback. Pure."""

import math
from collections import defaultdict
from collections.abc import Iterable, Mapping, Sequence
from itertools import accumulate

import msgspec

from orchestrator.bench.traces.records import Playback

Interval = tuple[float, float]
Steps = list[tuple[float, int]]
"""A count over time: each time at which the count changes, with the new count."""
PERCENTILES = (50, 95, 99)


class Summary(msgspec.Struct, frozen=True, rename="camel"):
    """The figures of one playback. They cover the pods that ran; a node is in use while it has a pod."""

    nodes: int
    pods_run: int
    pods_rejected: int
    wait_seconds: dict[str, float]
    makespan_seconds: float
    peak_nodes_in_use: int
    node_hours_in_use: float
    packing: dict[str, float]
    """For each resource, the requested share of the capacity of the nodes in use."""
    cost_of_all_nodes: float | None
    cost_of_nodes_in_use: float | None


def summarize_playback(playback: Playback) -> Summary:
    waits = sorted(run.wait for run in playback.runs)
    makespan = max((run.end for run in playback.runs), default=0.0)
    busy_intervals = list_busy_intervals(playback)
    busy_seconds = {node: sum(end - start for start, end in spans) for node, spans in busy_intervals.items()}
    return Summary(
        nodes=len(playback.nodes),
        pods_run=len(waits),
        pods_rejected=len(playback.rejected),
        wait_seconds=_summarize_waits(waits) if waits else {},
        makespan_seconds=makespan,
        peak_nodes_in_use=max(count for _, count in count_nodes_in_use(playback)),
        node_hours_in_use=round(sum(busy_seconds.values()) / 3600, 4),
        packing=_compute_packing(playback, busy_seconds),
        cost_of_all_nodes=_compute_cost(playback, dict.fromkeys(playback.nodes, makespan)),
        cost_of_nodes_in_use=_compute_cost(playback, busy_seconds),
    )


def select_percentile(sorted_values: Sequence[float], percentile: float) -> float:
    """The smallest value that at least ``percentile`` percent of the values do not exceed."""
    return sorted_values[max(math.ceil(round(len(sorted_values) * percentile / 100, 9)), 1) - 1]


def list_busy_intervals(playback: Playback) -> dict[str, list[Interval]]:
    """For each node that was used, the disjoint intervals in which the node had a pod."""
    intervals: dict[str, list[Interval]] = defaultdict(list)
    for run in sorted(playback.runs, key=lambda run: run.start):
        spans = intervals[run.node]
        if spans and run.start <= spans[-1][1]:
            spans[-1] = (spans[-1][0], max(spans[-1][1], run.end))
        else:
            spans.append((run.start, run.end))
    return intervals


def count_nodes_in_use(playback: Playback) -> Steps:
    return sum_overlaps((start, end, 1) for spans in list_busy_intervals(playback).values() for start, end in spans)


def count_waiting_pods(playback: Playback) -> Steps:
    return sum_overlaps((run.pod.arrival, run.start, 1) for run in playback.runs if run.wait)


def sum_overlaps(intervals: Iterable[tuple[float, float, int]]) -> Steps:
    """The sum over time of amounts that each count from a start to an end."""
    changes: dict[float, int] = defaultdict(int, {0.0: 0})
    for start, end, amount in intervals:
        changes[start] += amount
        changes[end] -= amount
    times = sorted(changes)
    return list(zip(times, accumulate(changes[time] for time in times), strict=True))


def _summarize_waits(sorted_waits: Sequence[float]) -> dict[str, float]:
    percentiles = {f"p{percentile}": select_percentile(sorted_waits, percentile) for percentile in PERCENTILES}
    return {"mean": round(sum(sorted_waits) / len(sorted_waits), 3), **percentiles, "max": sorted_waits[-1]}


def _compute_packing(playback: Playback, busy_seconds: Mapping[str, float]) -> dict[str, float]:
    packing = {}
    for name in ("cpu", "memory", "gpu"):
        requested = sum(getattr(run.pod.requests, name) * (run.end - run.start) for run in playback.runs)
        offered = sum(getattr(playback.nodes[node].capacity, name) * seconds for node, seconds in busy_seconds.items())
        if offered:
            packing[name] = round(requested / offered, 4)
    return packing


def _compute_cost(playback: Playback, seconds_by_node: Mapping[str, float]) -> float | None:
    if any(pool.price is None for pool in playback.nodes.values()):
        return None
    costs = ((playback.nodes[node].price or 0) * seconds / 3600 for node, seconds in seconds_by_node.items())
    return round(sum(costs), 4)

"""Searches for the smallest number of nodes with which the pods of a trace start soon enough."""

from __future__ import annotations

import math
from collections.abc import Callable, Sequence
from dataclasses import dataclass, replace

from orchestrator.bench.traces.playback import Playback
from orchestrator.bench.traces.pools import MAX_NODES, NodePool
from orchestrator.bench.traces.summary import select_percentile, sum_overlaps
from orchestrator.bench.traces.trace import TracePod


@dataclass(frozen=True, slots=True)
class WaitGoal:
    """At least ``percentile`` percent of the pods wait for at most ``seconds``."""

    seconds: float
    percentile: float = 100.0

    def measure_wait(self, playback: Playback) -> float:
        return select_percentile(sorted(run.wait for run in playback.runs) or [math.inf], self.percentile)


@dataclass(frozen=True, slots=True)
class Sizing:
    """``count`` is the size of the searched pool, or None if no size meets the goal."""

    count: int | None
    playbacks: dict[int, Playback]
    """The playback for each size that was tried, in ascending order."""

    @property
    def final_playback(self) -> Playback:
        return self.playbacks[max(self.playbacks) if self.count is None else self.count]


def size_pool(
    pods: Sequence[TracePod], pools: Sequence[NodePool], goal: WaitGoal, play: Callable[[list[NodePool]], Playback]
) -> Sizing:
    """Size the one pool without a count. Pods that are too large for every pool do not count against the goal."""
    searched_pool = next(pool for pool in pools if pool.count is None)
    fitting_pods = [pod for pod in pods if any(pool.can_hold(pod.requests) for pool in pools)]
    playbacks: dict[int, Playback] = {}

    def meets_goal(count: int) -> bool:
        playback = playbacks[count] = play([replace(p, count=count) if p is searched_pool else p for p in pools])
        return len(playback.runs) == len(fitting_pods) and goal.measure_wait(playback) <= goal.seconds

    minimum = 0 if len(pools) > 1 else 1
    # With a node for each pod that fits the pool, further nodes cannot help.
    maximum = max(min(sum(searched_pool.can_hold(pod.requests) for pod in pods), MAX_NODES), minimum)
    guess = min(max(_estimate_count(fitting_pods, pools, goal), minimum), maximum)
    count = find_threshold(meets_goal, guess, range(minimum, maximum + 1))
    return Sizing(count, dict(sorted(playbacks.items())))


def find_threshold(passes: Callable[[int], bool], guess: int, candidates: range) -> int | None:
    """A candidate that passes and whose predecessor fails, or None if even the last candidate fails.

    The search moves away from ``guess`` in doubling steps and then bisects, so a good guess needs few calls.
    """
    failing, passing = candidates.start - 1, candidates.stop
    probe, step = guess, 1
    while passing - failing > 1:
        if passes(probe):
            passing = probe
        else:
            failing = probe
        if passing == candidates.stop:
            probe = min(failing + step, passing - 1)
        elif failing < candidates.start:
            probe = max(passing - step, failing + 1)
        else:
            probe = (failing + passing) // 2
        step *= 2
    return passing if passing in candidates else None


def _estimate_count(pods: Sequence[TracePod], pools: Sequence[NodePool], goal: WaitGoal) -> int:
    """The nodes that a perfect packing needs for the pods that run even if each pod starts as late as it may."""
    capacity = next(pool.capacity for pool in pools if pool.count is None)
    long_pods = [pod for pod in pods if pod.duration > goal.seconds]
    counts = []
    for index, amount in enumerate(capacity):
        steps = sum_overlaps(
            (pod.arrival + goal.seconds, pod.arrival + pod.duration, pod.requests[index]) for pod in long_pods
        )
        shortage = max(total for _, total in steps) - sum((pool.count or 0) * pool.capacity[index] for pool in pools)
        counts.append(math.ceil(shortage / amount) if amount else 0)
    return max(counts)

"""Searches for the smallest number of nodes with which the pods of a trace start soon enough."""

import math
from collections import deque
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass, replace
from functools import cache

from orchestrator.bench.traces.pools import MAX_NODES, NodePool
from orchestrator.bench.traces.records import Playback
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


class PoolSearch:
    """Sizes the one pool without a count. Pods that are too large for every pool do not count against the goal.

    The caller plays the counts of ``iter_next_counts`` and records the playbacks, until no count is left. The result
    does not depend on how many counts are played at once, or on which playback ends first.
    """

    def __init__(self, pods: Sequence[TracePod], pools: Sequence[NodePool], goal: WaitGoal) -> None:
        self._pools, self._goal = pools, goal
        searched_pool = next(pool for pool in pools if pool.count is None)
        fits = cache(lambda requests: any(pool.can_hold(requests) for pool in pools))
        fitting_pods = [pod for pod in pods if fits(pod.requests)]
        self._fitting_count = len(fitting_pods)
        minimum = 0 if len(pools) > 1 else 1
        # With a node for each pod that fits the pool, further nodes cannot help.
        maximum = max(min(sum(searched_pool.can_hold(pod.requests) for pod in pods), MAX_NODES), minimum)
        self._guess = min(max(_estimate_count(fitting_pods, pools, goal), minimum), maximum)
        self._counts = range(minimum, maximum + 1)
        self._playbacks: dict[int, Playback] = {}
        self._verdicts: dict[int, bool] = {}

    def list_pools(self, count: int) -> list[NodePool]:
        return [replace(pool, count=count) if pool.count is None else pool for pool in self._pools]

    def record_playback(self, count: int, playback: Playback) -> None:
        self._playbacks[count] = playback
        have_all_run = len(playback.runs) == self._fitting_count
        self._verdicts[count] = have_all_run and self._goal.measure_wait(playback) <= self._goal.seconds

    def iter_next_counts(self) -> Iterator[int]:
        """The count that the search needs now, and then the counts that it may need afterwards, nearest first."""
        assumptions = deque([self._verdicts])
        while assumptions:
            verdicts = assumptions.popleft()
            try:
                find_threshold(verdicts.__getitem__, self._guess, self._counts)
            except KeyError as unknown:
                count = unknown.args[0]
                yield count
                assumptions += [verdicts | {count: False}, verdicts | {count: True}]

    def build_result(self) -> Sizing:
        needed: dict[int, Playback] = {}

        def meets_goal(count: int) -> bool:
            needed[count] = self._playbacks[count]
            return self._verdicts[count]

        count = find_threshold(meets_goal, self._guess, self._counts)
        return Sizing(count, dict(sorted(needed.items())))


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

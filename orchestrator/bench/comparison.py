"""Decides whether two configurations differ, from pairs of runs.

The two runs of a pair follow each other in an order that a coin decides. If the configurations are equal, the logarithm
of each pair's ratio is therefore as likely to be positive as negative, whatever the noise or drift of the machine.
Wilcoxon's exact signed-rank test needs no further assumption, and a few disturbed runs hardly affect it.

Counts may be zero, so they are compared by their differences instead of their ratios.

The test is applied after every ``PAIRS_PER_LOOK`` pairs, so that a clear case ends early. Each look gets an equal share
of ``FALSE_ALARM_RATE`` (Bonferroni's correction).
"""

import math
import random
import statistics
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from functools import cache
from itertools import accumulate, combinations_with_replacement

FALSE_ALARM_RATE = 0.01
"""The highest probability that a comparison of equal configurations claims a difference."""
PAIRS_PER_LOOK = 10
MIN_PAIRS = 8
"""With fewer pairs, even a unanimous result is more likely than ``FALSE_ALARM_RATE``."""
NEGLIGIBLE_RATIO = 1.1
"""A comparison ends without a difference once its confidence interval excludes this ratio and its inverse."""


@dataclass(frozen=True, slots=True)
class Verdict:
    """The ratio of B to A (the Hodges-Lehmann estimate), with its confidence interval."""

    pairs: int
    ratio: float
    low: float
    high: float

    @property
    def is_different(self) -> bool:
        return self.low > 1 or self.high < 1

    @property
    def is_higher(self) -> bool:
        return self.low > 1

    @property
    def is_conclusive(self) -> bool:
        return self.is_different or (self.low > 1 / NEGLIGIBLE_RATIO and self.high < NEGLIGIBLE_RATIO)


@dataclass(frozen=True, slots=True)
class CountVerdict:
    """B minus A (the Hodges-Lehmann estimate), with its confidence interval. ``baseline`` is the median of A."""

    pairs: int
    difference: float
    low: float
    high: float
    baseline: float

    @property
    def is_different(self) -> bool:
        return self.low > 0 or self.high < 0

    @property
    def is_higher(self) -> bool:
        return self.low > 0

    @property
    def is_conclusive(self) -> bool:
        return self.is_different or max(-self.low, self.high) <= (NEGLIGIBLE_RATIO - 1) * self.baseline


def run_pairs(
    measure: Callable[[int], float], max_pairs: int, generator: random.Random
) -> tuple[list[tuple[float, float]], Verdict]:
    """Measure A (0) and B (1) until there is a verdict. ``max_pairs`` must be at least ``MIN_PAIRS``."""
    return _run_until_judged(judge_pairs, measure, max_pairs, generator)


def run_count_pairs(
    measure: Callable[[int], float], max_pairs: int, generator: random.Random
) -> tuple[list[tuple[float, float]], CountVerdict]:
    """Like ``run_pairs``, for values that may be zero."""
    return _run_until_judged(_judge_counts, measure, max_pairs, generator)


def _run_until_judged[V](
    judge: Callable[[Sequence[tuple[float, float]], int], V | None],
    measure: Callable[[int], float],
    max_pairs: int,
    generator: random.Random,
) -> tuple[list[tuple[float, float]], V]:
    pairs: list[tuple[float, float]] = []
    while True:
        values = {side: measure(side) for side in generator.sample((0, 1), 2)}
        pairs.append((values[0], values[1]))
        if verdict := judge(pairs, max_pairs):
            return pairs, verdict


def judge_pairs(pairs: Sequence[tuple[float, float]], max_pairs: int) -> Verdict | None:
    """The verdict if the comparison can end after these pairs of positive values (A, B), or else None."""
    estimate = _estimate_shift([math.log(second / first) for first, second in pairs], max_pairs)
    if estimate is None:
        return None
    verdict = Verdict(len(pairs), *map(math.exp, estimate))
    return verdict if verdict.is_conclusive or len(pairs) >= max_pairs else None


def _judge_counts(pairs: Sequence[tuple[float, float]], max_pairs: int) -> CountVerdict | None:
    estimate = _estimate_shift([second - first for first, second in pairs], max_pairs)
    if estimate is None:
        return None
    verdict = CountVerdict(len(pairs), *estimate, statistics.median(first for first, _ in pairs))
    return verdict if verdict.is_conclusive or len(pairs) >= max_pairs else None


def _estimate_shift(differences: Sequence[float], max_pairs: int) -> tuple[float, float, float] | None:
    """The typical difference and its confidence interval, or None if no test is due."""
    count = len(differences)
    if count < max_pairs and count % PAIRS_PER_LOOK:
        return None
    rank = count_excluded_ranks(count, FALSE_ALARM_RATE / math.ceil(max_pairs / PAIRS_PER_LOOK))
    if not rank:
        return None
    averages = sorted((first + second) / 2 for first, second in combinations_with_replacement(differences, 2))
    return statistics.median(averages), averages[rank - 1], averages[-rank]


@cache
def count_excluded_ranks(count: int, significance: float) -> int:
    """How many of the smallest rank sums of ``count`` pairs are significant in a two-sided test."""
    ways_by_sum = [1]
    for rank in range(1, count + 1):
        padding = [0] * rank
        ways_by_sum = [sum(ways) for ways in zip(ways_by_sum + padding, padding + ways_by_sum, strict=True)]
    return sum(2 * ways / 2**count <= significance for ways in accumulate(ways_by_sum))

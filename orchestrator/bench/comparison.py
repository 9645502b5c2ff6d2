"""Decides whether two configurations differ, from pairs of runs.

The two runs of a pair follow each other in an order that a coin decides. If the configurations are equal, the logarithm
of each pair's ratio is therefore as likely to be positive as negative, whatever the noise or drift of the machine.
Wilcoxon's exact signed-rank test needs no further assumption, and a few disturbed runs hardly affect it.

The test is applied after every ``PAIRS_PER_LOOK`` pairs, so that a clear case ends early. Each look gets an equal share
of ``FALSE_ALARM_RATE`` (Bonferroni's correction).
"""

from __future__ import annotations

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
    def is_conclusive(self) -> bool:
        return self.is_different or (self.low > 1 / NEGLIGIBLE_RATIO and self.high < NEGLIGIBLE_RATIO)


def run_pairs(
    measure: Callable[[int], float], max_pairs: int, generator: random.Random
) -> tuple[list[tuple[float, float]], Verdict]:
    """Measure A (0) and B (1) until there is a verdict. ``max_pairs`` must be at least ``MIN_PAIRS``."""
    pairs: list[tuple[float, float]] = []
    while True:
        values = {side: measure(side) for side in generator.sample((0, 1), 2)}
        pairs.append((values[0], values[1]))
        if verdict := judge_pairs(pairs, max_pairs):
            return pairs, verdict


def judge_pairs(pairs: Sequence[tuple[float, float]], max_pairs: int) -> Verdict | None:
    """The verdict if the comparison can end after these pairs of positive values (A, B), or else None."""
    count = len(pairs)
    if count < max_pairs and count % PAIRS_PER_LOOK:
        return None
    rank = count_excluded_ranks(count, FALSE_ALARM_RATE / math.ceil(max_pairs / PAIRS_PER_LOOK))
    if not rank:
        return None
    logarithms = [math.log(second / first) for first, second in pairs]
    averages = sorted((first + second) / 2 for first, second in combinations_with_replacement(logarithms, 2))
    verdict = Verdict(count, *map(math.exp, (statistics.median(averages), averages[rank - 1], averages[-rank])))
    return verdict if verdict.is_conclusive or count >= max_pairs else None


@cache
def count_excluded_ranks(count: int, significance: float) -> int:
    """How many of the smallest rank sums of ``count`` pairs are significant in a two-sided test."""
    ways_by_sum = [1]
    for rank in range(1, count + 1):
        padding = [0] * rank
        ways_by_sum = [sum(ways) for ways in zip(ways_by_sum + padding, padding + ways_by_sum, strict=True)]
    return sum(2 * ways / 2**count <= significance for ways in accumulate(ways_by_sum))

"""The error rates of ``podium bench compare``, on seeded samples from simulated machines."""

import itertools
import math
import random

import pytest

from orchestrator.bench.comparison import MIN_PAIRS, count_excluded_ranks, judge_pairs, run_pairs

MACHINES = {
    "quiet": lambda generator, run: generator.lognormvariate(0, 0.03),
    "noisy": lambda generator, run: generator.lognormvariate(0, 0.15),
    "drifting": lambda generator, run: 1.03**run * generator.lognormvariate(0, 0.03),
    "stalling": lambda generator, run: generator.lognormvariate(0, 0.05) * (3 if generator.random() < 0.05 else 1),
    "second run is slower": lambda generator, run: (1.1 if run % 2 else 1) * generator.lognormvariate(0, 0.03),
    "periodic load": lambda generator, run: (1.5 + math.sin(run / 8) / 2) * generator.lognormvariate(0, 0.05),
}
"""The factor by which a machine stretches its n-th run."""
COMPARISONS = 200


def compare_on_machine(machine, work, seed):
    generator, runs = random.Random(seed), itertools.count()
    return run_pairs(lambda side: (work if side else 1) * MACHINES[machine](generator, next(runs)), 40, generator)[1]


@pytest.mark.parametrize("machine", MACHINES)
def test_equal_configurations_differ_at_most_once_in_twenty_comparisons(machine):
    false_alarms = sum(compare_on_machine(machine, 1, seed).is_different for seed in range(COMPARISONS))
    assert false_alarms <= COMPARISONS / 20


@pytest.mark.parametrize("machine", MACHINES)
def test_a_fifth_more_work_is_found_nine_times_in_ten(machine):
    verdicts = [compare_on_machine(machine, 1.2, seed) for seed in range(COMPARISONS)]
    assert sum(verdict.low > 1 for verdict in verdicts) >= COMPARISONS * 0.9
    assert sum(verdict.low <= 1.2 <= verdict.high for verdict in verdicts) >= COMPARISONS * 0.95


@pytest.mark.parametrize(("pairs", "significance", "largest_sum"), [(8, 0.01, 0), (10, 0.05, 8), (20, 0.01, 37)])
def test_the_critical_rank_sums_are_those_of_wilcoxons_table(pairs, significance, largest_sum):
    assert count_excluded_ranks(pairs, significance) == largest_sum + 1


def test_a_clear_difference_ends_at_the_first_look():
    pairs = [(2.0, 1.0 + number / 1000) for number in range(10)]
    assert judge_pairs(pairs[:9], 40) is None
    assert judge_pairs(pairs, 40).high < 0.51


@pytest.mark.parametrize("max_pairs", [MIN_PAIRS, 11, 200])
def test_every_limit_ends_with_a_verdict_even_if_all_values_are_equal(max_pairs):
    pairs, verdict = run_pairs(lambda side: 0.5, max_pairs, random.Random(1))
    assert len(pairs) <= max_pairs
    assert not verdict.is_different

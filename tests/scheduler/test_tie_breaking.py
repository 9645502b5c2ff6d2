from random import Random

import numpy as np

from orchestrator.scheduler.tie_breaking import compute_fractions

COUNT = 100_000


def test_fractions_are_spread_evenly_below_one_and_do_not_repeat() -> None:
    fractions = compute_fractions(Random(1).getrandbits(64), np.arange(COUNT))
    assert fractions.min() >= 0.0
    assert fractions.max() < 1.0
    tenths = np.bincount((fractions * 10).astype(np.int64), minlength=10)
    assert (abs(tenths - COUNT / 10) < 5 * (COUNT * 0.09) ** 0.5).all(), "five standard deviations"
    assert len(set(fractions.tolist())) == COUNT
    assert abs(np.corrcoef(fractions[1:], fractions[:-1])[0, 1]) < 5 * COUNT**-0.5


def test_a_fraction_depends_only_on_seed_and_column() -> None:
    for seed in (0, 7, 2**63, 2**64 - 1):
        fractions = compute_fractions(seed, np.arange(100))
        assert compute_fractions(seed, np.array([3, 99])).tolist() == fractions[[3, 99]].tolist()
        assert compute_fractions(seed ^ 1, np.arange(100)).tolist() != fractions.tolist()


def test_no_columns_get_no_fractions() -> None:
    assert compute_fractions(1, np.arange(0)).tolist() == []

"""Sets of ranges, compared with Python's sets."""

from random import Random

from orchestrator.controllers.framework.sorted_sets import RangeSet


def test_a_range_set_behaves_like_a_set_and_merges_adjacent_runs():
    random, actual, expected = Random(1), RangeSet(), set()
    for _ in range(300):
        method, number = random.choice(["add", "discard"]), random.randrange(12)
        getattr(actual, method)(number)
        getattr(expected, method)(number)
        ranges = [range(random.randrange(12), random.randrange(14)) for _ in range(2)]
        other, numbers = RangeSet(ranges), {*ranges[0], *ranges[1]}
        assert (len(actual), number in actual) == (len(expected), number in expected)
        assert list(actual | other) == sorted(expected | numbers)
        assert list(actual - other) == sorted(expected - numbers)
        assert list(actual & other) == sorted(expected & numbers)
        assert list(actual.iter_missing(ranges[0])) == sorted(set(ranges[0]) - expected)
        assert all(run and run.stop not in expected for run in actual.iter_ranges())

"""Compares how often objects are created and deleted. Some serious bugs leave a correct final state.

A count differs only if it does so both in the step and in total, because a fault may move an event to another step.
"""

from collections import Counter
from collections.abc import Iterator, Sequence

from orchestrator.testing.explore.oracles.reference import CountRange, Event, Reference
from orchestrator.testing.explore.records import Difference, Lifecycle, Rank, StepRecord


def list_excess_events(reference: Reference, records: Sequence[StepRecord], *, is_stale: bool) -> Iterator[Difference]:
    """``is_stale``: the operator has had a stale cache.

    Then even a correct operator works towards an earlier state for a moment, and the only violation is to delete an
    object that should stay.
    """
    expectation = reference.steps[len(records) - 1]
    ranges = dict(expectation.counts)
    counts, totals = reference.count_events(records[-1:]), reference.count_events(records)
    expiring = set(map(reference.generalize, records[-1].expiring))

    def is_excess(event: Event) -> bool:
        expected = ranges.get(event, CountRange())
        return counts[event] > expected.most and totals[event] > expected.most_in_total

    for title, change in filter(is_excess, counts):
        comparison = _compare_count(counts[title, change], ranges.get((title, change), CountRange()).most)
        is_destroyed = is_excess((title, Lifecycle.DELETED_BY_OPERATOR)) and title in expectation.objects
        if change is Lifecycle.DELETED and is_destroyed:
            yield Difference(Rank.DESTROYED, title, change, f"{title} is deleted by the operator {comparison}")
        elif change is not Lifecycle.DELETED_BY_OPERATOR and not is_stale:
            # No operator can tell whether a Job has run, once its TTL has removed the Job.
            yield Difference(Rank.COUNT, title, change, f"{title} is {change} {comparison}", is_note=title in expiring)


def list_lacking_events(reference: Reference, records: Sequence[StepRecord]) -> Iterator[Difference]:
    """The objects that were not replaced, and the temporary objects that the operator did not create.

    Other counts may be lower, because a fault can merge two rollouts into one.
    """
    previous, expectation = reference.steps[len(records) - 2 : len(records)]
    counts, totals = reference.count_events(records[-1:]), reference.count_events(records)
    before, after = (Counter(state.title for state in step.objects.values()) for step in (previous, expectation))
    for event, expected in expectation.counts:
        title, change = event
        if change is Lifecycle.DELETED and after[title]:
            needed = min(expected.least, before[title])
        elif (
            change is Lifecycle.CREATED and not (before[title] or after[title]) and title in reference.made_by_operator
        ):
            needed = min(expected.least, 1)
        else:
            continue
        if counts[event] < needed and totals[event] < expected.least_in_total:
            text = f"{title} is {change} {_compare_count(counts[event], expected.least)}"
            yield Difference(Rank.COUNT, title, change, text)


def _compare_count(count: int, expected: int) -> str:
    return f"{'once' if count == 1 else f'{count} times'}, expected {expected}"

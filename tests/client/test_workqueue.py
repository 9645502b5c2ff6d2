"""The work queue: deduplication, causes, delays and back-off."""

import pytest

from actors.testing import SimulatedClock
from orchestrator.client.workqueue import MAX_CAUSES, WorkQueue


def make_queue(clock: SimulatedClock | None = None, capacity: int = 100) -> tuple[WorkQueue, list[None]]:
    wakeups: list[None] = []
    return WorkQueue(clock or SimulatedClock(), lambda: wakeups.append(None), capacity=capacity), wakeups


def test_a_key_that_is_added_twice_is_popped_once_with_all_causes() -> None:
    queue, wakeups = make_queue()
    queue.add("a", [1])
    queue.add("a", [2, 3])
    item = queue.pop()
    assert item is not None
    assert (item.key, item.causes) == ("a", (1, 2, 3))
    assert queue.pop() is None
    assert len(wakeups) == 1


def test_at_most_eight_causes_are_kept_the_first_ones() -> None:
    queue, _ = make_queue()
    for number in range(20):
        queue.add("a", [number])
    item = queue.pop()
    assert item is not None
    assert item.causes == tuple(range(MAX_CAUSES))


def test_a_key_is_not_popped_again_until_its_work_is_done() -> None:
    queue, _ = make_queue()
    queue.add("a")
    queue.pop()
    queue.add("a")
    assert queue.pop() is None
    queue.done("a")
    item = queue.pop()
    assert item is not None
    assert item.key == "a"


async def test_the_shorter_of_two_delays_applies() -> None:
    clock = SimulatedClock()
    queue, _ = make_queue(clock)
    queue.add_after("a", 10.0)
    queue.add_after("a", 1.0)
    queue.add_after("a", 5.0)
    await clock.advance(1.0)
    assert queue.pop() is not None
    queue.done("a")
    await clock.advance(20.0)
    assert queue.pop() is None


async def test_failures_double_the_delay_and_a_success_resets_it() -> None:
    clock, delays = SimulatedClock(), []
    queue, _ = make_queue(clock)
    for _ in range(60):
        delays.append(queue.retry("a"))
        await clock.advance(delays[-1])
    assert delays[:4] == pytest.approx([0.005, 0.01, 0.02, 0.04])
    assert delays[-1] == 1000.0
    queue.forget("a")
    assert queue.retry("a") == 0.005


async def test_many_failures_within_five_seconds_cause_a_delay_of_five_seconds() -> None:
    clock = SimulatedClock()
    queue, _ = make_queue(clock)
    for _ in range(50):
        queue.retry("a")
        await clock.advance(0.1)
    assert queue.retry("a") == pytest.approx(5.005)


def test_a_full_queue_refuses_and_counts_keys() -> None:
    queue, _ = make_queue(capacity=1)
    assert queue.add("a")
    assert not queue.add("b")
    assert queue.add("a")
    assert queue.statistics().refused == 1

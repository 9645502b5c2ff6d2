"""Passes of the garbage collector are skipped during a burst that leaves no garbage."""

import gc
import weakref

import pytest

from orchestrator.daemon.memory.collector import (
    FULL_PASS_SECONDS,
    SKIPPED_PASSES,
    WORTHWHILE_OBJECTS,
    FullPassScheduler,
    GcPassSkipper,
)


class FakeCollector:
    """A garbage collector whose passes are started by a test."""

    def __init__(self) -> None:
        self.frozen = 0
        self.unfrozen = 0
        self.skipper = GcPassSkipper(self.freeze, self.unfreeze)

    def freeze(self) -> None:
        self.frozen += 1

    def unfreeze(self) -> None:
        self.unfrozen += 1

    def run_pass(self, garbage_count: int = 0, generation: int = 0) -> bool:
        """Start a pass; whether it examined new objects."""
        before = self.frozen
        self.skipper.on_gc_pass("start", {"generation": generation, "collected": 0})
        examined = self.frozen == before
        self.skipper.on_gc_pass("stop", {"generation": generation, "collected": garbage_count if examined else 0})
        return examined


def test_passes_are_skipped_after_one_that_found_no_garbage() -> None:
    collector = FakeCollector()
    skipped = [False] * SKIPPED_PASSES
    assert [collector.run_pass() for _ in range(2 * SKIPPED_PASSES + 3)] == [True, *skipped, True, *skipped, True]


def test_passes_over_the_middle_generation_are_skipped_and_over_the_oldest_not() -> None:
    collector = FakeCollector()
    assert collector.run_pass()
    assert not collector.run_pass(generation=1)
    assert collector.run_pass(generation=2)
    assert not collector.run_pass(generation=1)


def test_no_pass_is_skipped_while_there_is_garbage() -> None:
    collector = FakeCollector()
    assert [collector.run_pass(WORTHWHILE_OBJECTS) for _ in range(SKIPPED_PASSES)] == [True] * SKIPPED_PASSES
    assert collector.run_pass()
    assert not collector.run_pass(WORTHWHILE_OBJECTS)


def test_garbage_is_found_by_the_first_pass_that_is_not_skipped() -> None:
    collector = FakeCollector()
    collector.run_pass()
    while not collector.run_pass(WORTHWHILE_OBJECTS):
        assert collector.frozen <= SKIPPED_PASSES
    assert collector.run_pass()


def test_after_the_burst_objects_are_unfrozen_and_the_next_pass_runs() -> None:
    collector = FakeCollector()
    collector.run_pass()
    assert not collector.run_pass()
    collector.skipper.stop_skipping()
    assert collector.unfrozen == 1
    assert collector.run_pass()


@pytest.mark.real_loop
def test_cyclic_garbage_of_a_burst_is_freed_by_a_full_collection_after_it() -> None:
    class Cycle:
        pass

    skipper = GcPassSkipper()
    before = gc.get_threshold()
    gc.set_threshold(1000, 20, 100)
    skipper.install()
    skipper.install()
    try:
        assert gc.callbacks.count(skipper.on_gc_pass) == 1
        survivors = [[number] for number in range(3000)]
        watched = weakref.WeakSet[Cycle]()
        cycle = Cycle()
        cycle.itself = cycle  # type: ignore[attr-defined]
        watched.add(cycle)
        del cycle
        survivors += [[number] for number in range(3000)]
        assert len(watched) == 1
        assert gc.get_freeze_count() > 0
        skipper.stop_skipping()
        gc.collect()
        assert len(watched) == 0
    finally:
        gc.callbacks.remove(skipper.on_gc_pass)
        gc.set_threshold(*before)


def test_garbage_stays_bounded_during_a_burst_that_never_ends() -> None:
    live_blocks, garbage_blocks, events = 1_000_000, 0, []

    def collect() -> None:
        nonlocal garbage_blocks
        garbage_blocks = 0
        events.append("collect")

    scheduler = FullPassScheduler(lambda: live_blocks + garbage_blocks, collect)
    skipper = GcPassSkipper(lambda: None, lambda: events.append("unfreeze"))
    for second in range(3000):
        scheduler.collect_if_grown(skipper, second)
        garbage_blocks += 1000
        assert garbage_blocks <= live_blocks / 4 + 1000 * (FULL_PASS_SECONDS + 2)
    assert events == ["unfreeze", "collect"] * 9

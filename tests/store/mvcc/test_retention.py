from random import Random

import pytest

from orchestrator.store.commands import CompactCommand, WriteCommand
from orchestrator.store.mvcc.changes_since import read_changes_since
from orchestrator.store.mvcc.machine import StateMachine
from orchestrator.store.mvcc.retention import (
    CATCH_UP_STEPS,
    COMPACT_MAX_SECONDS,
    COMPACT_REVISIONS,
    STEP_RECORDS,
    CompactionPlanner,
    Retention,
)
from orchestrator.store.mvcc.snapshot import dump_snapshot
from orchestrator.store.protocol import Change, ChangeOutcome, GetChangesSince

MAX_RECORDS = 5_000
HOUR = 3_600_000


def apply_puts(records: int, *, machine: StateMachine | None = None, at: int = 0) -> StateMachine:
    """A machine after ``records`` puts to ten keys."""
    machine = machine or StateMachine()
    machine.apply(WriteCommand(at, [Change(f"k/{number % 10}", (b"%d" % number,)) for number in range(records)], ""))
    return machine


def run_compactions(machine: StateMachine, planner: CompactionPlanner) -> list[int]:
    """Perform all compactions that are due. Returns the number of records removed by each."""
    steps = []
    while revision := planner.next_compaction_revision(machine.history):
        before = len(machine.history)
        machine.apply(CompactCommand(0, revision))
        steps.append(before - len(machine.history))
    return steps


def test_nothing_goes_while_there_is_room() -> None:
    planner, machine = CompactionPlanner(Retention(records=MAX_RECORDS)), apply_puts(MAX_RECORDS)
    planner.update_target(machine.history, 0)
    assert planner.next_compaction_revision(machine.history) == 0


def test_what_is_too_much_goes_without_waiting_for_a_look() -> None:
    machine = apply_puts(MAX_RECORDS + 2 * STEP_RECORDS)
    assert run_compactions(machine, CompactionPlanner(Retention(records=MAX_RECORDS))) == [STEP_RECORDS, STEP_RECORDS]
    assert len(machine.history) == MAX_RECORDS


def test_a_few_more_than_are_kept_wait_for_a_look() -> None:
    planner, machine = CompactionPlanner(Retention(records=MAX_RECORDS)), apply_puts(MAX_RECORDS + STEP_RECORDS - 1)
    assert planner.next_compaction_revision(machine.history) == 0
    planner.update_target(machine.history, round(COMPACT_MAX_SECONDS * 1000))
    assert run_compactions(machine, planner) == [STEP_RECORDS - 1]


def test_what_is_too_old_goes_step_by_step() -> None:
    machine = apply_puts(2 * COMPACT_REVISIONS)
    apply_puts(10, machine=machine, at=HOUR)
    planner = CompactionPlanner(Retention(seconds=60.0))
    assert planner.next_compaction_revision(machine.history) == 0
    planner.update_target(machine.history, HOUR)
    steps = run_compactions(machine, planner)
    assert set(steps) == {STEP_RECORDS}
    assert len(machine.history) == 10


def test_little_that_is_too_old_waits_for_its_minute() -> None:
    machine = apply_puts(10)
    planner = CompactionPlanner(Retention(seconds=1.0))
    planner.update_target(machine.history, HOUR)
    assert run_compactions(machine, planner) == [10]
    apply_puts(10, machine=machine, at=HOUR)
    planner.update_target(machine.history, HOUR + 30_000)
    assert planner.next_compaction_revision(machine.history) == 0
    planner.update_target(machine.history, HOUR + 60_000)
    assert run_compactions(machine, planner) == [10]


def test_far_too_much_goes_in_larger_steps() -> None:
    machine = apply_puts(MAX_RECORDS + 40 * STEP_RECORDS)
    steps = run_compactions(machine, CompactionPlanner(Retention(records=MAX_RECORDS)))
    assert steps[0] == 40 * STEP_RECORDS // CATCH_UP_STEPS
    assert steps[-1] <= STEP_RECORDS
    assert len(machine.history) < MAX_RECORDS + STEP_RECORDS


def test_the_default_keeps_five_minutes_and_forgets_before_ten() -> None:
    machine, planner = StateMachine(), CompactionPlanner(Retention())
    apply_puts(10, machine=machine, at=HOUR)
    apply_puts(10, machine=machine, at=HOUR + 1000)
    planner.update_target(machine.history, HOUR + 300_000)
    assert run_compactions(machine, planner) == []
    planner.update_target(machine.history, HOUR + 540_000)
    assert run_compactions(machine, planner) == [20]


def test_many_old_records_do_not_wait_for_their_minute() -> None:
    machine, planner = apply_puts(COMPACT_REVISIONS), CompactionPlanner(Retention(seconds=1.0))
    planner.update_target(machine.history, 5000)
    assert sum(run_compactions(machine, planner)) == COMPACT_REVISIONS


def rewrite(machine, planner, data, times):
    for _ in range(times):
        reply = machine.apply(WriteCommand(0, [Change("k", (data(),))], "")).reply
        assert reply.results[0].outcome is ChangeOutcome.DONE
        while revision := planner.next_compaction_revision(machine.history, machine.quota_bytes):
            machine.apply(CompactCommand(0, revision))


@pytest.mark.parametrize("limit", [100_000, 2_500_000], ids=["uncompressed", "compressed"])
def test_the_history_of_a_large_value_is_limited_by_its_memory(limit):
    machine, random = StateMachine(), Random(1)
    rewrite(machine, CompactionPlanner(Retention(memory_bytes=limit)), lambda: random.randbytes(1000), 4000)
    assert 0.8 * limit < machine.history.memory_bytes <= limit
    assert limit / 2000 < len(machine.history) < limit / 1000


def test_a_history_that_compresses_well_is_limited_by_its_size_on_disk():
    machine, planner = StateMachine(), CompactionPlanner(Retention(memory_bytes=2_000_000, old_bytes=4_000_000))
    rewrite(machine, planner, lambda: bytes(1000), 6000)
    assert 2_500_000 < sum(map(len, dump_snapshot(machine))) < 4_000_000


def test_the_history_gives_way_to_a_quota():
    machine = StateMachine()
    machine.quota_bytes = 20_000
    rewrite(machine, CompactionPlanner(Retention()), lambda: bytes(1000), 100)
    assert len(machine.history) > 5


def test_a_compacted_history_has_no_old_bytes():
    machine = apply_puts(3000)
    machine.apply(WriteCommand(0, [Change("k/1", None), Change("k/2", (None, b"more"))], ""))
    machine.apply(CompactCommand(0, 100))
    machine.apply(CompactCommand(0, machine.history.revision_within(0, 0)))
    assert (machine.history.old_bytes, machine.history.memory_bytes) == (0, 0)


@pytest.mark.parametrize(("size", "through"), [(1000, 1), (600_000, 3)])
def test_the_recorder_gets_a_few_large_changes_before_they_are_compacted(size, through):
    machine = StateMachine()
    rewrite(machine, CompactionPlanner(Retention()), lambda: bytes(size), 4)
    assert read_changes_since(machine, GetChangesSince(1, least=256)).through == through

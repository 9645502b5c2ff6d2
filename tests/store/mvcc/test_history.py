"""Compares the history with a plain list of all records, most of which the history has compressed."""

import random
from collections.abc import Callable
from itertools import islice

import pytest

from orchestrator.store.commands import CompactCommand, TxnCommand, WriteCommand
from orchestrator.store.mvcc.history import PACK_STEP_RECORDS, UNCOMPRESSED_RECORDS, ChangeRecord
from orchestrator.store.mvcc.machine import StateMachine
from orchestrator.store.protocol import Change, Value

CHANGES = 4 * (UNCOMPRESSED_RECORDS + PACK_STEP_RECORDS)
KEYS = [f"a/{number:02}" for number in range(40)]


class ReferenceHistory:
    """A simple reference: all records in a list, which is searched from the beginning."""

    def __init__(self, machine: StateMachine) -> None:
        self.machine = machine
        self.records: list[ChangeRecord] = []

    def after(self, revision: int) -> list[ChangeRecord]:
        return [record for record in self.records if record.revision > revision]

    def at(self, key: str, revision: int) -> Value | None:
        earlier = [record for record in self.records if record.value.key == key and record.revision <= revision]
        return earlier[-1].value if earlier and not earlier[-1].deleted else None

    def values(self, key: str) -> list[Value]:
        retained = self.after(self.machine.history.compacted)
        return [record.previous for record in retained if record.value.key == key and record.previous is not None]


def build_random_history(seed: int) -> ReferenceHistory:
    """A machine after many writes, deletes and transactions, compacted now and then."""
    rng = random.Random(seed)
    reference = ReferenceHistory(StateMachine())
    timestamp = 0
    while len(reference.records) < CHANGES:
        timestamp += rng.randint(0, 3)
        keys = rng.sample(KEYS, rng.randint(1, 20))
        changes = [_random_change(rng, key, reference.machine.live.get(key)) for key in keys]
        command = WriteCommand(timestamp, changes) if rng.random() < 0.7 else TxnCommand(timestamp, [], changes, [])
        reference.records += reference.machine.apply(command).records
        if rng.random() < 0.02:
            back = rng.randint(UNCOMPRESSED_RECORDS // 2, UNCOMPRESSED_RECORDS)  # revisions: several records each
            revision = max(reference.machine.revision - back, reference.machine.history.compacted)
            reference.machine.apply(CompactCommand(timestamp, revision))
    return reference


def _random_change(rng: random.Random, key: str, current: Value | None) -> Change:
    if current is not None and rng.random() < 0.3:
        return Change(key, None, cause=b"gone")
    part = rng.randbytes(8)
    fields = rng.choice([None, {"node": str(rng.randint(1, 3))}, {}])
    return Change(key, (part, part if current is None or rng.random() < 0.5 else None), None, fields, cause=part)


@pytest.fixture(scope="module")
def plain() -> ReferenceHistory:
    reference = build_random_history(1)
    assert len(reference.machine.history) > UNCOMPRESSED_RECORDS + PACK_STEP_RECORDS, "nothing is packed"
    return reference


def sample_revisions(reference: ReferenceHistory) -> range:
    return range(reference.machine.history.compacted, reference.machine.revision + 1, 17)


def test_what_came_after_a_revision_is_the_same_packed_or_not(plain: ReferenceHistory) -> None:
    for revision in sample_revisions(plain):
        assert plain.machine.history.records_after(revision) == plain.after(revision)


def test_changes_are_read_one_by_one_as_they_are_together(plain: ReferenceHistory) -> None:
    for revision in sample_revisions(plain)[::10]:
        assert list(islice(plain.machine.history.iter_after(revision), 300)) == plain.after(revision)[:300]


def test_the_parts_that_two_values_shared_are_one_object_after_packing(plain: ReferenceHistory) -> None:
    for record, original in zip(
        plain.machine.history.records_after(plain.machine.history.compacted), _retained_records(plain), strict=True
    ):
        assert _shared_parts(record) == _shared_parts(original)


def test_a_record_is_found_by_its_revision(plain: ReferenceHistory) -> None:
    for revision in sample_revisions(plain)[1:]:
        assert plain.machine.history.get_record(revision) in plain.records


def test_each_key_reads_as_it_stood(plain: ReferenceHistory) -> None:
    history, live = plain.machine.history, plain.machine.live
    for revision in sample_revisions(plain)[::30]:
        assert [history.value_at(key, revision, live.get(key)) for key in KEYS] == [
            plain.at(key, revision) for key in KEYS
        ]


def test_a_key_tells_what_it_was(plain: ReferenceHistory) -> None:
    for key in KEYS:
        assert plain.machine.history.former_values(key) == plain.values(key)


def test_what_was_there_is_what_there_is_less_what_came(plain: ReferenceHistory) -> None:
    current_count = len(plain.machine.live)
    for revision in sample_revisions(plain)[::30]:
        earlier_count = sum(plain.at(key, revision) is not None for key in KEYS)
        assert plain.machine.history.count_growth_since(revision, "a/") == current_count - earlier_count


@pytest.mark.parametrize("back", [0, 10, UNCOMPRESSED_RECORDS, UNCOMPRESSED_RECORDS + 100, CHANGES * 2])
def test_so_many_records_stay(plain: ReferenceHistory, back: int) -> None:
    retained = _retained_records(plain)
    wanted = retained[-back - 1].revision if back < len(retained) else plain.machine.history.compacted
    assert plain.machine.history.revision_keeping_last(back) == wanted


def test_a_time_leads_to_the_last_record_before_it(plain: ReferenceHistory) -> None:
    for timestamp in range(_retained_records(plain)[0].at - 5, plain.records[-1].at + 5, 13):
        older = [record.revision for record in _retained_records(plain) if record.at < timestamp]
        assert plain.machine.history.revision_before(timestamp) == (
            older[-1] if older else plain.machine.history.compacted
        )


def test_compaction_in_steps_leaves_what_one_compaction_leaves() -> None:
    stepwise, at_once = build_random_history(2).machine, build_random_history(2).machine
    steps = [*range(stepwise.history.compacted, stepwise.revision, 29), stepwise.revision]
    for revision in steps:
        stepwise.apply(CompactCommand(0, revision))
    at_once.apply(CompactCommand(0, at_once.revision))
    probes: list[Callable[[StateMachine], object]] = [
        lambda machine: machine.history.bytes,
        lambda machine: len(machine.history),
        lambda machine: machine.history.records_after(0),
        lambda machine: list(machine.history.iter_deleted_keys("")),
    ]
    assert [probe(stepwise) for probe in probes] == [probe(at_once) for probe in probes]
    assert len(stepwise.history) == 0


def _retained_records(reference: ReferenceHistory) -> list[ChangeRecord]:
    return reference.after(reference.machine.history.compacted)


def _shared_parts(record: ChangeRecord) -> list[bool]:
    previous = record.previous.parts if record.previous is not None else ()
    return [part is previous_part for part, previous_part in zip(record.value.parts, previous, strict=False)]


@pytest.mark.parametrize("shared", [b"", b"the same"])
def test_a_key_that_changed_thousands_of_times_reads_as_it_stood(shared: bytes) -> None:
    machine = StateMachine()
    for number in range(CHANGES):
        machine.apply(WriteCommand(number, [Change("a/busy", (b"%d" % number, shared)), Change("a/other", (b"x",))]))
    history = machine.history
    for revision in range(history.compacted + 1, machine.revision, 997):
        value = history.value_at("a/busy", revision, machine.live["a/busy"])
        assert value is not None
        assert value.parts == (b"%d" % ((revision - 1) // 2), shared)

import random
import tracemalloc

import pytest

from orchestrator.store.commands import (
    Command,
    CompactCommand,
    GrantLeaseCommand,
    RevokeLeaseCommand,
    TxnCommand,
    WriteCommand,
)
from orchestrator.store.mvcc.machine import StateMachine
from orchestrator.store.mvcc.reading import read_range
from orchestrator.store.mvcc.snapshot import UnreadableSnapshot, dump_snapshot
from orchestrator.store.protocol import Change, Range
from tests.store.mvcc.snapshots import load_snapshot


def random_change(rng: random.Random, leases: list[int]) -> Change:
    key = f"p/{rng.randrange(3)}/{rng.randrange(8)}"
    if rng.random() < 0.25:
        return Change(key, None, cause=b"why")
    parts = tuple(None if rng.random() < 0.3 else rng.randbytes(8) for _ in range(3))
    fields = rng.choice([None, {}, {"node": rng.choice("ab")}])
    return Change(key, parts, None, fields, rng.choice([0, 0, *leases]))


def build_random_machine(seed: int) -> StateMachine:
    """A state machine after random writes, transactions, expired leases and compactions."""
    rng = random.Random(seed)
    machine = StateMachine()
    leases: list[int] = []
    for timestamp in range(60):
        command: Command = WriteCommand(timestamp, [random_change(rng, leases) for _ in range(4)], f"r{timestamp}")
        chance = rng.random()
        if chance < 0.1:
            leases.append(machine.leases.last_generated_id + 1)
            command = GrantLeaseCommand(timestamp, 1000)
        elif chance < 0.2 and leases:
            command = RevokeLeaseCommand(timestamp, leases.pop())
        elif chance < 0.3:
            command = CompactCommand(timestamp, rng.randint(machine.history.compacted, machine.revision))
        elif chance < 0.4:
            changes = {change.key: change for change in (random_change(rng, leases) for _ in range(3))}
            command = TxnCommand(timestamp, [], list(changes.values()), [])
        machine.apply(command)
    return machine


@pytest.mark.parametrize("seed", range(20))
def test_a_restored_machine_answers_as_the_one_that_was_saved(seed: int) -> None:
    machine = build_random_machine(seed)
    restored = load_snapshot(list(dump_snapshot(machine)))
    assert restored.revision == machine.revision
    for revision in range(machine.history.compacted, machine.revision + 1):
        for fields in ({}, {"node": "a"}):
            query = Range("p/", revision=revision, fields=fields)
            assert read_range(restored, query) == read_range(machine, query)
    compacted = machine.history.compacted
    assert restored.history.records_after(compacted) == machine.history.records_after(compacted)
    assert restored.history.bytes == machine.history.bytes
    assert restored.requests.items() == machine.requests.items()


@pytest.mark.parametrize("seed", range(10))
def test_a_restored_machine_goes_on_like_the_one_that_was_saved(seed: int) -> None:
    machine = build_random_machine(seed)
    restored = load_snapshot(list(dump_snapshot(machine)))
    rng = random.Random(seed)
    leases = [lease.lease for lease in machine.leases.all()]
    commands: list[Command] = [WriteCommand(100, [random_change(rng, leases) for _ in range(9)])]
    commands += [RevokeLeaseCommand(101, lease) for lease in leases]
    commands.append(CompactCommand(102, machine.revision))
    for command in commands:
        assert restored.apply(command) == machine.apply(command)
    assert list(dump_snapshot(restored))[1:] == list(dump_snapshot(load_snapshot(list(dump_snapshot(restored)))))[1:]


def test_a_compressed_history_of_several_chunks_is_restored() -> None:
    rng = random.Random(0)
    machine = StateMachine()
    for timestamp in range(1500):
        machine.apply(WriteCommand(timestamp, [random_change(rng, []) for _ in range(4)]))
    machine.apply(CompactCommand(1500, 500))
    restored = load_snapshot(dump_snapshot(machine))
    assert restored.live == machine.live
    assert restored.history.records_after(500) == list(machine.history.iter_after(500))
    assert read_range(restored, Range("p/", revision=500)) == read_range(machine, Range("p/", revision=500))


def test_a_snapshot_does_not_hold_the_decompressed_history_in_memory() -> None:
    machine = StateMachine()
    for number in range(5000):
        machine.apply(WriteCommand(number, [Change(f"a/{number}", (b"%4000d" % number,))]))
        machine.apply(WriteCommand(number, [Change(f"a/{number}", None)]))
    tracemalloc.start()
    try:
        snapshot_bytes = sum(map(len, dump_snapshot(machine)))
        _, peak_bytes = tracemalloc.get_traced_memory()
    finally:
        tracemalloc.stop()
    assert peak_bytes < snapshot_bytes / 4


def test_a_snapshot_is_of_the_moment_it_was_asked_for() -> None:
    machine = StateMachine()
    machine.apply(WriteCommand(0, [Change("a/1", (b"then",))]))
    chunks = dump_snapshot(machine)
    machine.apply(WriteCommand(0, [Change("a/1", (b"later",)), Change("a/2", (b"later",))]))
    restored = load_snapshot(chunks)
    assert [(value.key, value.parts) for value in restored.live.values()] == [("a/1", (b"then",))]


def test_what_is_no_snapshot_is_refused() -> None:
    with pytest.raises(UnreadableSnapshot, match="expected a chunk of a snapshot"):
        load_snapshot([b"\xc1"])
    with pytest.raises(UnreadableSnapshot, match="found no chunk"):
        load_snapshot([])

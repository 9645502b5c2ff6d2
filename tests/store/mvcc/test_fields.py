"""Compares ranges and watches that filter by fields with a scan of all values."""

import random

import pytest
from msgspec.msgpack import decode, encode

from orchestrator.store.commands import WriteCommand
from orchestrator.store.mvcc import fields
from orchestrator.store.mvcc.machine import StateMachine
from orchestrator.store.mvcc.reading import read_range
from orchestrator.store.mvcc.watcher_groups import WatcherGroupIndex, WatchFilter
from orchestrator.store.protocol import Change, Range, Value, name_derived_field

APP, TIER = (name_derived_field(0, "labels", key) for key in ("example.com/app", "tier"))
PHASE = name_derived_field(1, "phase")


def draw_entries(source, *names):
    return {name: source.choice("xy") for name in names if source.random() < 0.6}


def write_random_change(machine, source):
    key = f"core/{source.choice(['pods/a', 'pods/b', 'nodes'])}/{source.randrange(6)}"
    parts = encode({"labels": draw_entries(source, "example.com/app", "tier")}), encode(draw_entries(source, "phase"))
    change = Change(key, None) if source.random() < 0.2 else Change(key, parts, fields=draw_entries(source, "node"))
    return machine.apply(WriteCommand(0, [change])).records


def has_fields(value, required):
    labels, status = decode(value.parts[0])["labels"], decode(value.parts[1])
    derived = {APP: labels.get("example.com/app"), TIER: labels.get("tier"), PHASE: status.get("phase")}
    return required.items() <= (value.fields | derived).items()


@pytest.mark.parametrize("seed", range(5))
def test_a_range_equals_a_scan_although_writes_interrupt_the_building_of_indexes(seed, monkeypatch):
    monkeypatch.setattr(fields, "INDEX_STEP_KEYS", 2)
    machine, source = StateMachine(), random.Random(seed)
    for _ in range(40):
        write_random_change(machine, source)
    repeats = 0
    for _ in range(150):
        write_random_change(machine, source)
        required = draw_entries(source, APP, TIER, PHASE, "node")
        prefix = source.choice(["core/", "core/pods/", "core/pods/a/", "core/nodes/"])
        after, revision = source.choice(["", "core/pods/a/2"]), source.choice([0, machine.revision - 5])
        page = read_range(machine, Range(prefix, after, 2, revision, required))
        if page.more and not page.values:
            repeats += 1
            continue
        values = read_range(machine, Range(prefix, after, 0, revision)).values
        expected = [value for value in values if has_fields(value, required)]
        assert (page.values, page.more, page.count) == (expected[:2], len(expected) > 2, len(expected))
    assert 0 < repeats < 20


def test_a_change_finds_each_watcher_of_its_old_or_new_fields_once():
    machine, source, index, groups = StateMachine(), random.Random(1), WatcherGroupIndex(), {}
    for _ in range(200):
        if (number := source.randrange(12)) in groups:
            index.leave(groups[number], number)
        required = draw_entries(source, APP, TIER, PHASE, "node")
        groups[number] = index.join(WatchFilter("core/", "", tuple(required.items()), True), number, number)
        for record in write_random_change(machine, source):
            found = list(index.find(record))
            assert set(found) <= set(groups.values())
            for group in groups.values():
                if any(value and has_fields(value, group.required_fields) for value in (record.value, record.previous)):
                    assert found.count(group) == 1


@pytest.mark.parametrize("parts", [(), (b"",), (b"\xc1",), (encode([1]),), (encode({"labels": {"tier": 1}}),)])
def test_a_value_of_another_shape_has_no_derived_field(parts):
    assert not fields.fields_match({TIER: "1"}, Value("core/pods/a", parts, 1, 1, 1))

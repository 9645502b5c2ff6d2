import msgspec
import pytest

from orchestrator.store.commands import (
    CompactCommand,
    GrantLeaseCommand,
    RevokeLeaseCommand,
    SetQuotaCommand,
    SkipRevisionsCommand,
    TxnCommand,
    WriteCommand,
)
from orchestrator.store.mvcc.causes import trace_causes
from orchestrator.store.mvcc.changes_since import read_changes_since
from orchestrator.store.mvcc.compare import evaluate_compare
from orchestrator.store.mvcc.machine import CommandDenied, StateMachine
from orchestrator.store.mvcc.reading import RevisionUnavailable, read_range
from orchestrator.store.mvcc.recent_changes import read_recent_changes
from orchestrator.store.mvcc.snapshot import UnreadableSnapshot, dump_snapshot
from orchestrator.store.protocol import (
    BatchReply,
    Change,
    ChangeOutcome,
    Compare,
    CompareRelation,
    CompareTarget,
    GetChangesSince,
    GetKeyChanges,
    LeaseReply,
    Range,
    TxnReply,
    Value,
)
from tests.store.mvcc.snapshots import load_snapshot


def put(key: str, *parts: bytes | None, **options: object) -> Change:
    return Change(key, parts or (b"m", b"s", b"r"), **options)  # type: ignore[arg-type]


def write(machine: StateMachine, *changes: Change, at: int = 0, request_id: str = "") -> BatchReply:
    reply = machine.apply(WriteCommand(at, list(changes), request_id)).reply
    assert isinstance(reply, BatchReply)
    return reply


def transact(machine: StateMachine, command: TxnCommand) -> TxnReply:
    reply = machine.apply(command).reply
    assert isinstance(reply, TxnReply)
    return reply


def list_keys(machine: StateMachine, prefix: str = "", **query: object) -> list[str]:
    return [value.key for value in read_range(machine, Range(prefix, **query)).values]  # type: ignore[arg-type]


def test_each_change_of_a_batch_takes_a_revision_of_its_own() -> None:
    machine = StateMachine()
    reply = write(machine, put("a/1"), put("a/2"))
    assert [result.revision for result in reply.results] == [1, 2]
    assert reply.revision == 2


def test_a_transaction_takes_one_revision_for_all_its_changes() -> None:
    machine = StateMachine()
    reply = transact(machine, TxnCommand(0, [], [put("a/1"), put("a/2")], []))
    assert reply.succeeded
    assert {machine.live["a/1"].mod_revision, machine.live["a/2"].mod_revision} == {1}


def test_a_refused_change_fails_alone_and_takes_no_revision() -> None:
    machine = StateMachine()
    write(machine, put("a/1"))
    reply = write(machine, put("a/1", expect=0), put("a/2", expect=0))
    assert [result.outcome for result in reply.results] == [ChangeOutcome.CONFLICT, ChangeOutcome.DONE]
    assert reply.results[0].revision == 1
    assert reply.results[1].revision == 2


def test_a_part_that_is_none_is_shared_with_the_revision_before() -> None:
    machine = StateMachine()
    write(machine, put("a/1", b"meta", b"status", b"rest"))
    before = machine.live["a/1"]
    write(machine, put("a/1", None, b"new", None))
    after = machine.live["a/1"]
    assert after.parts == (b"meta", b"new", b"rest")
    assert after.parts[2] is before.parts[2]
    assert (after.version, after.create_revision) == (2, 1)


def test_sharing_parts_with_nothing_is_missing() -> None:
    assert write(StateMachine(), put("a/1", None, b"new", None)).results[0].outcome is ChangeOutcome.MISSING


def test_deleting_what_is_not_there_is_missing() -> None:
    assert write(StateMachine(), Change("a/1", None)).results[0].outcome is ChangeOutcome.MISSING


def test_a_delete_returns_the_last_value() -> None:
    machine = StateMachine()
    write(machine, put("a/1", b"last"))
    result = write(machine, Change("a/1", None)).results[0]
    assert result.previous is not None
    assert (result.previous.parts, result.previous.mod_revision, result.revision) == ((b"last",), 1, 2)
    assert not machine.live


def test_a_transaction_whose_change_is_refused_does_nothing() -> None:
    machine = StateMachine()
    write(machine, put("a/1"))
    reply = transact(machine, TxnCommand(0, [], [put("a/2"), put("a/1", expect=7)], []))
    assert not reply.succeeded
    assert reply.results[1].outcome is ChangeOutcome.CONFLICT
    assert "a/2" not in machine.live
    assert machine.revision == 1


def test_a_transaction_takes_the_other_branch_when_a_compare_fails() -> None:
    machine = StateMachine()
    compare = Compare("a/1", CompareTarget.VERSION, CompareRelation.GREATER, 0)
    reply = transact(machine, TxnCommand(0, [compare], [put("yes/1")], [put("no/1")]))
    assert not reply.succeeded
    assert list_keys(machine) == ["no/1"]


def test_the_same_request_id_is_applied_once() -> None:
    machine = StateMachine()
    first = write(machine, put("a/1"), request_id="r1")
    assert write(machine, put("a/1"), request_id="r1") == first
    assert machine.revision == 1


def test_a_range_is_ordered_across_directories() -> None:
    machine = StateMachine()
    write(machine, put("p/b/2"), put("p/a-1/9"), put("p/a/1"), put("p/b"), put("p/b/1"), put("q/1"))
    assert list_keys(machine, "p/") == ["p/a-1/9", "p/a/1", "p/b", "p/b/1", "p/b/2"]


def test_a_range_goes_on_after_a_key_and_counts_what_is_left() -> None:
    machine = StateMachine()
    write(machine, *[put(f"p/{i}") for i in range(5)])
    page = read_range(machine, Range("p/", after="p/1", limit=2))
    assert [value.key for value in page.values] == ["p/2", "p/3"]
    assert page.more
    assert page.count == 3


def test_a_range_at_an_old_revision_sees_what_stood_then() -> None:
    machine = StateMachine()
    write(machine, put("a/1", b"one"), put("a/2", b"two"))
    write(machine, put("a/1", b"new"), Change("a/2", None), put("a/3"))
    page = read_range(machine, Range("a/", revision=2))
    assert [(value.key, value.parts) for value in page.values] == [("a/1", (b"one",)), ("a/2", (b"two",))]
    assert list_keys(machine, "a/") == ["a/1", "a/3"]


def test_a_key_that_came_back_is_absent_at_the_revision_between() -> None:
    machine = StateMachine()
    write(machine, put("a/1"), Change("a/1", None), put("a/1"))
    assert [list_keys(machine, "a/", revision=revision) for revision in (1, 2, 3)] == [["a/1"], [], ["a/1"]]


def test_fields_filter_a_range_now_and_then() -> None:
    machine = StateMachine()
    write(machine, put("p/1", fields={"node": "a"}), put("p/2", fields={"node": "b"}))
    write(machine, put("p/1", fields={"node": "b"}))
    assert list_keys(machine, "p/", fields={"node": "b"}) == ["p/1", "p/2"]
    assert list_keys(machine, "p/", fields={"node": "a"}, revision=2) == ["p/1"]


def test_fields_that_are_not_given_stay() -> None:
    machine = StateMachine()
    write(machine, put("p/1", fields={"node": "a"}))
    write(machine, put("p/1"))
    assert machine.live["p/1"].fields == {"node": "a"}


def test_compaction_keeps_what_stands_at_its_revision() -> None:
    machine = StateMachine()
    write(machine, put("a/1", b"one"), put("a/1", b"two"), put("a/1", b"three"))
    machine.apply(CompactCommand(0, 2))
    assert [value.parts for value in read_range(machine, Range("a/", revision=2)).values] == [(b"two",)]


def test_compaction_of_the_future_is_denied() -> None:
    reply = StateMachine().apply(CompactCommand(0, 1)).reply
    assert isinstance(reply, CommandDenied)
    assert reply.code == "future"


def test_compaction_gives_back_all_bytes_of_what_was_deleted() -> None:
    machine = StateMachine()
    write(machine, put("a/1", b"x" * 100), put("a/1", b"y" * 50), Change("a/1", None))
    machine.apply(CompactCommand(0, 3))
    assert machine.history.bytes == 0
    assert list(machine.history.iter_deleted_keys("")) == []


def test_a_lease_takes_its_keys_along_at_one_revision() -> None:
    machine = StateMachine()
    granted = machine.apply(GrantLeaseCommand(0, 1000)).reply
    assert isinstance(granted, LeaseReply)
    lease = granted.lease
    write(machine, put("a/1", lease=lease), put("a/2", lease=lease), put("a/3", lease=lease))
    write(machine, put("a/3"))
    applied = machine.apply(RevokeLeaseCommand(0, lease))
    assert [(record.value.key, record.revision) for record in applied.records] == [("a/1", 5), ("a/2", 5)]
    assert list(machine.live) == ["a/3"]


def test_a_put_on_a_lease_that_is_gone_is_refused() -> None:
    assert write(StateMachine(), put("a/1", lease=9)).results[0].outcome is ChangeOutcome.NO_LEASE


def test_a_full_store_takes_deletes_only() -> None:
    machine = StateMachine()
    machine.apply(SetQuotaCommand(0, 100))
    write(machine, put("a/1", b"x" * 200))
    reply = write(machine, put("a/2"), Change("a/1", None))
    assert [result.outcome for result in reply.results] == [ChangeOutcome.NO_SPACE, ChangeOutcome.DONE]
    machine.apply(CompactCommand(0, machine.revision))
    assert write(machine, put("a/2")).results[0].outcome is ChangeOutcome.DONE


def test_the_cause_is_kept_beside_the_revision() -> None:
    machine = StateMachine()
    write(machine, put("a/1", cause=b"why"), at=7)
    record = machine.history.get_record(1)
    assert record is not None
    assert (record.revision, record.at, record.cause) == (1, 7, b"why")


@pytest.mark.parametrize(
    ("target", "actual"),
    [("MOD_REVISION", 30), ("CREATE_REVISION", 20), ("VERSION", 10), ("LEASE", 40), ("REVISION", 50)],
)
def test_a_compare_relates_its_target_to_its_operand(target, actual) -> None:
    value = Value("a", (), 30, 20, 10, lease=40)
    for offset, expected in ((-1, ["GREATER", "NOT_EQUAL"]), (0, ["EQUAL"]), (1, ["LESS", "NOT_EQUAL"])):
        compares = [Compare("a", CompareTarget[target], relation, actual + offset) for relation in CompareRelation]
        assert [compare.relation.name for compare in compares if evaluate_compare(compare, value, 50)] == expected


@pytest.mark.parametrize(("expect", "quota", "revision"), [(1, 0, 101), (1, 1, 101), (0, 0, 1)])
def test_only_a_conflict_prevents_a_skip_of_revisions(expect, quota, revision) -> None:
    machine = StateMachine()
    write(machine, put("a"))
    machine.apply(SetQuotaCommand(0, quota))
    machine.apply(SkipRevisionsCommand(0, 100, put("a", expect=expect)))
    assert machine.revision == revision


def test_a_chain_of_causes_ends_at_its_limit_or_with_the_history() -> None:
    machine = StateMachine()
    write(machine, *[put("a", cause=msgspec.msgpack.encode(["actor", "a", parent])) for parent in range(40)])
    assert len(trace_causes(machine, 40)) == 32
    machine.apply(CompactCommand(0, 38))
    assert [step.revision for step in trace_causes(machine, 40)] == [40, 39]
    assert [change.revision for change in read_recent_changes(machine, GetKeyChanges("a", before=40))] == [39, 38]


@pytest.mark.parametrize(("least", "through"), [(257, 256), (258, 0)])
def test_a_page_of_changes_waits_for_enough_revisions_and_splits_no_transaction(least, through) -> None:
    machine = StateMachine()
    write(machine, *[put("a")] * 255)
    transact(machine, TxnCommand(0, [], [put("a"), put("second key")], []))
    write(machine, put("a"))
    reply = read_changes_since(machine, GetChangesSince(0, least))
    assert (reply.through, b"second key" in reply.encoded) == (through, bool(through))


@pytest.mark.parametrize(("fields", "count"), [({}, 2), ({"node": "n"}, 1)])
def test_a_range_can_be_counted_without_its_values(fields, count) -> None:
    machine = StateMachine()
    write(machine, put("a", fields={"node": "n"}), put("b"))
    reply = read_range(machine, Range("", fields=fields, count_only=True, counted=False))
    assert (reply.count, reply.values) == (count, [])


def test_a_snapshot_keeps_replies_to_transactions_and_values_whose_number_of_parts_changes() -> None:
    machine, command = StateMachine(), TxnCommand(0, [], [put("a", b"1")], [], "id")
    reply = transact(machine, command)
    write(machine, put("a", b"1", b"2"), put("a", b"3"))
    loaded = load_snapshot(dump_snapshot(machine))
    assert transact(loaded, command) == reply
    assert [value.parts for value in loaded.history.former_values("a")] == [(b"1",), (b"1", b"2")]
    loaded.apply(CompactCommand(0, 3))
    with pytest.raises(UnreadableSnapshot, match="the head of a snapshot first"):
        load_snapshot(reversed(list(dump_snapshot(loaded))))


def test_a_deleted_key_frees_all_its_quota_when_it_is_compacted() -> None:
    machine = StateMachine()
    write(machine, put("a"), Change("a", None))
    machine.apply(CompactCommand(0, 2))
    assert machine.history.bytes == 0


def test_a_read_of_a_future_revision_names_the_current_revision() -> None:
    with pytest.raises(RevisionUnavailable, match="in the future: the current one is 0"):
        list_keys(StateMachine(), revision=1)


def test_a_page_ends_when_it_has_reached_its_size() -> None:
    machine = StateMachine()
    write(machine, *[put(key, bytes(1000)) for key in "abc"])
    assert list_keys(machine, max_bytes=2000) == ["a", "b"]


def test_a_compacted_record_in_a_compressed_block_is_gone() -> None:
    machine = StateMachine()
    write(machine, *[put("a")] * 1300)
    machine.apply(CompactCommand(0, 2))
    assert [len(trace_causes(machine, revision)) for revision in (2, 3)] == [0, 1]

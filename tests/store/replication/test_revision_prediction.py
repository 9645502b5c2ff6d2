from orchestrator.store.commands import CompactCommand, TxnCommand, WriteCommand
from orchestrator.store.mvcc.machine import StateMachine
from orchestrator.store.protocol import AFTER, BatchReply, Change, ChangeOutcome
from orchestrator.store.replication.revision_prediction import has_dependent_change, predict_revisions


def put(key: str, text: bytes, expect: int | None = None) -> Change:
    return Change(key, (text,), expect)


def apply_write(machine: StateMachine, write: WriteCommand) -> list[ChangeOutcome]:
    """Propose the write with nothing pending, and apply it."""
    (command,) = predict_revisions([write], machine.revision, [])
    reply = machine.apply(command).reply
    assert isinstance(reply, BatchReply)
    return [result.outcome for result in reply.results]


def test_changes_of_one_key_follow_each_other() -> None:
    machine = StateMachine()
    write = WriteCommand(0, [put("a", b"1", 0), put("b", b"1"), put("a", b"2", AFTER), put("a", b"3", AFTER)])
    assert apply_write(machine, write) == [ChangeOutcome.DONE] * 4
    assert (machine.live["a"].parts, machine.live["a"].version) == ((b"3",), 3)


def test_what_follows_a_refused_change_is_refused() -> None:
    machine = StateMachine()
    apply_write(machine, WriteCommand(0, [put("a", b"old")]))
    write = WriteCommand(0, [put("a", b"1", 7), put("a", b"2", AFTER), put("a", b"3", AFTER)])
    assert apply_write(machine, write) == [ChangeOutcome.CONFLICT] * 3
    assert machine.live["a"].parts == (b"old",)


def test_a_change_that_follows_none_is_refused() -> None:
    machine = StateMachine()
    apply_write(machine, WriteCommand(0, [put("a", b"old")]))
    assert apply_write(machine, WriteCommand(0, [put("b", b"1"), put("a", b"2", AFTER)])) == [
        ChangeOutcome.DONE,
        ChangeOutcome.CONFLICT,
    ]


def test_a_wrong_forecast_refuses_what_follows() -> None:
    """The first change is refused and takes no revision, so that the others get lower ones than predicted."""
    machine = StateMachine()
    write = WriteCommand(0, [put("b", b"1", 7), put("a", b"1", 0), put("a", b"2", AFTER)])
    assert apply_write(machine, write) == [ChangeOutcome.CONFLICT, ChangeOutcome.DONE, ChangeOutcome.CONFLICT]
    assert machine.live["a"].parts == (b"1",)


def test_pending_commands_and_those_proposed_with_it_are_counted() -> None:
    pending = [WriteCommand(0, [put("x", b""), put("y", b"")]), TxnCommand(0, [], [put("x", b""), put("y", b"")], [])]
    before = [CompactCommand(0, 1), WriteCommand(0, [put("z", b"")])]
    write = WriteCommand(0, [put("a", b"1"), put("a", b"2", AFTER)])
    *others, last = predict_revisions([*before, write], 10, pending)
    assert others == before
    assert isinstance(last, WriteCommand)
    assert last.changes[1].expect == 10 + 2 + 1 + 1 + 1


def test_commands_without_such_changes_stay_as_they_are() -> None:
    assert not has_dependent_change(WriteCommand(0, [put("a", b"1", AFTER)]))
    assert not has_dependent_change(WriteCommand(0, [put("a", b"1", 1), put("b", b"1", 0)]))
    assert not has_dependent_change(CompactCommand(0, 1))

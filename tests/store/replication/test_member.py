"""One member with simulated messages of the others: replies to its previous run, and writes after a snapshot."""

from __future__ import annotations

from orchestrator.store.commands import WriteCommand, decode_command, encode_command
from orchestrator.store.log.memory_log import MemoryLog
from orchestrator.store.mvcc.machine import ApplyResult, StateMachine
from orchestrator.store.mvcc.snapshot import dump_snapshot
from orchestrator.store.mvcc.watch import WatchRegistry
from orchestrator.store.protocol import Change
from orchestrator.store.raft.config import Membership
from orchestrator.store.raft.entry import HardState, LogEntry, LogPosition
from orchestrator.store.raft.messages import AppendEntries, Heartbeat, InstallSnapshot
from orchestrator.store.raft.settings import RaftSettings
from orchestrator.store.replication.member import NOT_APPENDED, TOO_LATE, ProposalFailure, StoreMember
from orchestrator.store.replication.replica import Replica
from orchestrator.store.replication.snapshot_transfer import SnapshotSender
from orchestrator.store.replication.wire import (
    ForwardProposal,
    ForwardReply,
    MemberMessage,
    ReadIndexReply,
    ReadIndexRequest,
)
from orchestrator.store.requests import MAX_CACHED_REPLIES

GROUP = RaftSettings(1, (1, 2, 3), lambda ticks: 0)
LEADER = 2


class Written(MemoryLog):
    """Records each hard state that is written."""

    def __init__(self) -> None:
        super().__init__()
        self.states: list[HardState] = []

    async def append(self, state: HardState, entries: list[LogEntry]) -> None:
        self.states.append(state)
        await super().append(state, entries)


async def member(name: str, said: list[MemberMessage], log: MemoryLog) -> StoreMember:
    """A started member that knows the leader."""
    replica = Replica(log, GROUP, said.append)
    watches = WatchRegistry(lambda subscriber, message: True, lambda seconds: None)
    made = StoreMember(replica, send=said.append, now=lambda: 0.0, name=name, watches=watches)
    await made.open()
    made.receive(Heartbeat(LEADER, 1, 1, 0, 1))
    await made.process_ready()
    return made


async def ask(one: StoreMember, said: list[MemberMessage], answers: list[bool]) -> ReadIndexRequest:
    """Read, which asks the leader."""
    one.read(answers.append)
    await one.process_ready()
    return next(message for message in reversed(said) if isinstance(message, ReadIndexRequest))


async def test_an_answer_to_an_earlier_life_is_none_to_this_one() -> None:
    said, answers, log = list[MemberMessage](), list[bool](), MemoryLog()
    before = await ask(await member("1.1", said, log), said, answers)
    one = await member("1.2", said, log)
    now = await ask(one, said, answers)
    one.receive(ReadIndexReply(LEADER, 1, before.token, 0))
    assert answers == []
    one.receive(ReadIndexReply(LEADER, 1, now.token, 0))
    assert answers == [True]


async def placed(
    one: StoreMember, said: list[MemberMessage], answers: list[ApplyResult | ProposalFailure], index: int
) -> WriteCommand:
    """Propose a put of "a", forward it, and receive the leader's answer that it is in the log at ``index``."""
    one.propose(WriteCommand(0, [Change("a", (b"1",))]), answers.append)
    await one.process_ready()
    forward = next(message for message in reversed(said) if isinstance(message, ForwardProposal))
    one.receive(ForwardReply(LEADER, 1, forward.token, index, 1))
    command = decode_command(forward.payload)
    assert isinstance(command, WriteCommand)
    return command


async def install(one: StoreMember, machine: StateMachine, index: int) -> None:
    snapshot = InstallSnapshot(LEADER, 1, 1, LogPosition(index, 1), Membership((1, 2, 3)))
    for chunk in SnapshotSender(snapshot, dump_snapshot(machine)).next_chunks():
        one.receive(chunk)
    while await one.process_ready():
        pass


async def test_the_answer_to_what_a_snapshot_took_the_place_of_is_found_in_the_state() -> None:
    """If the member proposed everything again, it could fall behind and need the next snapshot."""
    said, answers, machine = list[MemberMessage](), list[ApplyResult | ProposalFailure](), StateMachine()
    one = await member("1.1", said, MemoryLog())
    done = machine.apply(await placed(one, said, answers, 14))
    await install(one, machine, 14)
    assert (answers, one.waiting) == ([ApplyResult(done.reply, [])], 0)


async def test_what_is_not_in_the_state_of_a_snapshot_is_proposed_again() -> None:
    said, answers = list[MemberMessage](), list[ApplyResult | ProposalFailure]()
    one = await member("1.1", said, MemoryLog())
    await placed(one, said, answers, 14)
    await install(one, StateMachine(), 14)
    assert (answers, one.waiting) == ([], 1)


async def test_what_may_have_been_forgotten_is_not_proposed_again() -> None:
    """After so many entries the reply may have been stored and dropped already, so a retry could be applied twice."""
    said, answers = list[MemberMessage](), list[ApplyResult | ProposalFailure]()
    one = await member("1.1", said, MemoryLog())
    await placed(one, said, answers, 14)
    await install(one, StateMachine(), MAX_CACHED_REPLIES + 1)
    assert (answers, one.waiting) == ([ProposalFailure.UNKNOWN], 0)


async def test_a_proposal_says_up_to_where_it_stands_in_no_log_and_says_the_same_again() -> None:
    """``since`` includes committed entries that this member does not have yet."""
    said = list[MemberMessage]()
    one = await member("1.1", said, MemoryLog())
    one.receive(Heartbeat(LEADER, 1, 1, 0, 2, committed=50))
    one.propose(WriteCommand(0, [Change("a", (b"1",))]), lambda answer: None)
    await one.process_ready()
    one.receive(Heartbeat(LEADER, 1, 1, 0, 3, committed=60))
    first = next(message for message in said if isinstance(message, ForwardProposal))
    one.receive(ForwardReply(LEADER, 1, first.token, NOT_APPENDED, 0))
    one._process_tick()  # a member asks the same leader again only after a tick
    await one.process_ready()
    again = [message for message in said if isinstance(message, ForwardProposal)]
    assert [forward.since for forward in again] == [50, 50]


async def test_what_no_leader_will_take_any_more_is_unknown() -> None:
    said, answers = list[MemberMessage](), list[ApplyResult | ProposalFailure]()
    one = await member("1.1", said, MemoryLog())
    await placed(one, said, answers, TOO_LATE)
    assert (answers, one.waiting) == ([ProposalFailure.UNKNOWN], 0)


async def test_what_is_committed_beyond_a_snapshot_is_written_with_its_entries() -> None:
    """Otherwise a power cut between two writes could leave a log that ends before its commit index, which would be
    refused as damaged."""
    said, log = list[MemberMessage](), Written()
    one = await member("1.1", said, log)
    machine = StateMachine()
    command = WriteCommand(0, [Change("a", (b"1",))])
    machine.apply(command)
    install = InstallSnapshot(LEADER, 1, 1, LogPosition(14, 1), Membership((1, 2, 3)))
    for chunk in SnapshotSender(install, dump_snapshot(machine)).next_chunks():
        one.receive(chunk)
    one.receive(AppendEntries(LEADER, 1, 1, LogPosition(14, 1), [LogEntry(15, 1, encode_command(command))], 15))
    log.states.clear()
    while await one.process_ready():
        pass
    assert [state.commit for state in log.states] == [14, 15]
    assert one.replica.applied == 15

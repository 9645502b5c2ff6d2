"""One member with simulated messages of the others: replies to its previous run, and writes after a snapshot."""

import pytest

from orchestrator.store.commands import WriteCommand, decode_command, encode_command
from orchestrator.store.errors import LogRolledBack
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
from orchestrator.store.reply_cache import MAX_CACHED_REPLIES

GROUP = RaftSettings(1, (1, 2, 3), lambda ticks: 0)
LEADER = 2


class StateRecordingLog(MemoryLog):
    """Records each hard state that is written."""

    def __init__(self) -> None:
        super().__init__()
        self.states: list[HardState] = []

    async def append(self, state: HardState, entries: list[LogEntry]) -> None:
        self.states.append(state)
        await super().append(state, entries)


async def start_member(name: str, sent: list[MemberMessage], log: MemoryLog) -> StoreMember:
    """A started member that knows the leader."""
    replica = Replica(log, GROUP, sent.append)
    watches = WatchRegistry(lambda subscriber, message: True, lambda seconds: None)
    member = StoreMember(replica, send=sent.append, now=lambda: 0.0, name=name, watches=watches)
    await member.open()
    member.receive(Heartbeat(LEADER, 1, 1, 0, 1))
    await member.process_ready()
    return member


async def request_read_index(member: StoreMember, sent: list[MemberMessage], results: list[bool]) -> ReadIndexRequest:
    """Read, which asks the leader."""
    member.read(results.append)
    await member.process_ready()
    return next(message for message in reversed(sent) if isinstance(message, ReadIndexRequest))


async def test_a_reply_to_an_earlier_run_of_the_member_is_ignored() -> None:
    sent, results, log = list[MemberMessage](), list[bool](), MemoryLog()
    old_request = await request_read_index(await start_member("1.1", sent, log), sent, results)
    member = await start_member("1.2", sent, log)
    new_request = await request_read_index(member, sent, results)
    member.receive(ReadIndexReply(LEADER, 1, old_request.token, 0))
    assert results == []
    member.receive(ReadIndexReply(LEADER, 1, new_request.token, 0))
    assert results == [True]


async def propose_and_confirm(
    member: StoreMember, sent: list[MemberMessage], results: list[ApplyResult | ProposalFailure], index: int
) -> WriteCommand:
    """Propose a put of "a", forward it, and receive the leader's answer that it is in the log at ``index``."""
    member.propose(WriteCommand(0, [Change("a", (b"1",))]), results.append)
    await member.process_ready()
    forward = next(message for message in reversed(sent) if isinstance(message, ForwardProposal))
    member.receive(ForwardReply(LEADER, 1, forward.token, index, 1))
    command = decode_command(forward.payload)
    assert isinstance(command, WriteCommand)
    return command


async def install_snapshot(member: StoreMember, machine: StateMachine, index: int) -> None:
    snapshot = InstallSnapshot(LEADER, 1, 1, LogPosition(index, 1), Membership((1, 2, 3)))
    for chunk in SnapshotSender(snapshot, dump_snapshot(machine)).next_chunks():
        member.receive(chunk)
    while await member.process_ready():
        pass


async def test_the_answer_to_what_a_snapshot_took_the_place_of_is_found_in_the_state() -> None:
    """If the member proposed everything again, it could fall behind and need the next snapshot."""
    sent, results, machine = list[MemberMessage](), list[ApplyResult | ProposalFailure](), StateMachine()
    member = await start_member("1.1", sent, MemoryLog())
    applied = machine.apply(await propose_and_confirm(member, sent, results, 14))
    await install_snapshot(member, machine, 14)
    assert (results, member.queued_proposal_count) == ([ApplyResult(applied.reply, [])], 0)


async def test_what_is_not_in_the_state_of_a_snapshot_is_proposed_again() -> None:
    sent, results = list[MemberMessage](), list[ApplyResult | ProposalFailure]()
    member = await start_member("1.1", sent, MemoryLog())
    await propose_and_confirm(member, sent, results, 14)
    await install_snapshot(member, StateMachine(), 14)
    assert (results, member.queued_proposal_count) == ([], 1)


async def test_what_may_have_been_forgotten_is_not_proposed_again() -> None:
    """After so many entries the reply may have been stored and dropped already, so a retry could be applied twice."""
    sent, results = list[MemberMessage](), list[ApplyResult | ProposalFailure]()
    member = await start_member("1.1", sent, MemoryLog())
    await propose_and_confirm(member, sent, results, 14)
    await install_snapshot(member, StateMachine(), MAX_CACHED_REPLIES + 1)
    assert (results, member.queued_proposal_count) == ([ProposalFailure.UNKNOWN], 0)


async def test_a_proposal_says_up_to_where_it_stands_in_no_log_and_says_the_same_again() -> None:
    """The field ``since`` includes committed entries that this member does not have yet."""
    sent = list[MemberMessage]()
    member = await start_member("1.1", sent, MemoryLog())
    member.receive(Heartbeat(LEADER, 1, 1, 0, 2, committed=50))
    member.propose(WriteCommand(0, [Change("a", (b"1",))]), lambda result: None)
    await member.process_ready()
    member.receive(Heartbeat(LEADER, 1, 1, 0, 3, committed=60))
    first = next(message for message in sent if isinstance(message, ForwardProposal))
    member.receive(ForwardReply(LEADER, 1, first.token, NOT_APPENDED, 0))
    member._process_tick()  # a member asks the same leader again only after a tick
    await member.process_ready()
    forwards = [message for message in sent if isinstance(message, ForwardProposal)]
    assert [forward.since for forward in forwards] == [50, 50]


async def test_what_no_leader_will_take_any_more_is_unknown() -> None:
    sent, results = list[MemberMessage](), list[ApplyResult | ProposalFailure]()
    member = await start_member("1.1", sent, MemoryLog())
    await propose_and_confirm(member, sent, results, TOO_LATE)
    assert (results, member.queued_proposal_count) == ([ProposalFailure.UNKNOWN], 0)


async def test_what_is_committed_beyond_a_snapshot_is_written_with_its_entries() -> None:
    """Otherwise a power cut between two writes could leave a log that ends before its commit index, which would be
    refused as damaged."""
    sent, log = list[MemberMessage](), StateRecordingLog()
    member = await start_member("1.1", sent, log)
    machine = StateMachine()
    command = WriteCommand(0, [Change("a", (b"1",))])
    machine.apply(command)
    install = InstallSnapshot(LEADER, 1, 1, LogPosition(14, 1), Membership((1, 2, 3)))
    for chunk in SnapshotSender(install, dump_snapshot(machine)).next_chunks():
        member.receive(chunk)
    member.receive(AppendEntries(LEADER, 1, 1, LogPosition(14, 1), [LogEntry(15, 1, encode_command(command))], 15))
    log.states.clear()
    while await member.process_ready():
        pass
    assert [state.commit for state in log.states] == [14, 15]
    assert member.replica.applied == 15


async def test_a_member_whose_log_is_an_older_copy_names_the_remedy() -> None:
    member = await start_member("a", [], MemoryLog())
    with pytest.raises(LogRolledBack, match="has acknowledged entry 77, so the log is an older copy"):
        member.receive(Heartbeat(LEADER, 1, 1, 77, 2))

"""Snapshots whose chunks and replies are lost, repeated or late."""

import pytest
from msgspec.structs import replace

from orchestrator.store.commands import CompactCommand, WriteCommand
from orchestrator.store.log.memory_log import MemoryLog
from orchestrator.store.mvcc.machine import StateMachine
from orchestrator.store.mvcc.snapshot import dump_snapshot
from orchestrator.store.protocol import Change, Changes, Watch, WatchEnded
from orchestrator.store.raft.config import Membership
from orchestrator.store.raft.entry import HardState, LogEntry, LogPosition
from orchestrator.store.raft.messages import (
    AppendEntries,
    Heartbeat,
    HeartbeatReply,
    InstallSnapshot,
    SnapshotChunk,
    SnapshotChunkReply,
)
from orchestrator.store.replication.snapshot_transfer import SnapshotSender
from orchestrator.store.replication.wire import ForwardProposal, ForwardReply
from tests.store.replication.scripted import ScriptedMember

INSTALL = InstallSnapshot(2, 1, 1, LogPosition(2, 1), Membership((1, 2, 3)))


def build_chunks(compacted=0):
    machine = StateMachine()
    machine.apply(WriteCommand(0, [Change("a", (b"",))]))
    machine.apply(CompactCommand(0, compacted))
    return SnapshotSender(INSTALL, dump_snapshot(machine)).next_chunks()


FIRST, LAST = build_chunks()


@pytest.mark.parametrize(
    ("messages", "replies", "is_restoring"),
    [
        pytest.param([FIRST, FIRST, LAST, LAST], [1, 1, 2, 2], True, id="duplicates"),
        pytest.param([LAST], [], False, id="no first chunk"),
        pytest.param([FIRST, replace(LAST, data=b"")], [1], False, id="damaged"),
        pytest.param([Heartbeat(3, 1, 2, 0), Heartbeat(2, 1, 1, 9), FIRST, LAST], [], False, id="deposed leader"),
        pytest.param(
            [AppendEntries(2, 1, 1, LogPosition(), [LogEntry(1, 1), LogEntry(2, 1)], 0), FIRST, LAST],
            [1, 2],
            False,
            id="entries are there",
        ),
    ],
)
async def test_only_a_complete_snapshot_that_is_needed_is_installed(follower, messages, replies, is_restoring):
    for message in messages:
        follower.receive(message)
    assert [reply.expected for reply in follower.take(SnapshotChunkReply)] == replies
    assert follower.replica.is_restoring == is_restoring


@pytest.mark.parametrize(("compacted", "frame_type"), [(0, Changes), (1, WatchEnded)])
async def test_a_watch_continues_after_a_snapshot_unless_it_would_miss_changes(follower, compacted, frame_type):
    follower.watches.open(Watch(None), 0, [])
    await follower.deliver(*build_chunks(compacted))
    assert [type(frame) for frame in follower.take(Changes | WatchEnded)] == [frame_type]


async def test_a_proposal_after_the_snapshot_keeps_waiting(follower):
    follower.propose(CompactCommand(0, 0), follower.results.append)
    await follower.deliver()
    await follower.deliver(ForwardReply(2, 1, follower.take(ForwardProposal)[0].token, 3, 1), FIRST, LAST)
    assert follower.results == []


@pytest.mark.parametrize(("terms", "last_index"), [((1, 1, 1), 2), ((1, 2, 2), 3)])
async def test_a_start_drops_the_entries_if_they_contradict_the_snapshot(terms, last_index):
    log = MemoryLog()
    await log.append(HardState(2), [LogEntry(index, term) for index, term in enumerate(terms, 1)])
    await log.save_snapshot(LogPosition(2, 2), dump_snapshot(StateMachine()))
    member = ScriptedMember(log)
    await member.open()
    assert member.replica.raft.log.last_index == last_index


async def test_a_transfer_begins_again_only_after_its_timeout_or_in_a_new_term(leader):
    async def count_offers():
        leader.sent.clear()
        await leader.deliver(HeartbeatReply(3, 1, leader.replica.raft.term))
        return len(leader.take(SnapshotChunk))

    assert await count_offers() == 1
    leader.replica.raft.on_snapshot_failed(3)
    assert await count_offers() == 0
    await leader.deliver(ticks=101)
    assert await count_offers() == 1
    await leader.deliver(Heartbeat(2, 1, 2, 0))
    await leader.lead()
    assert await count_offers() == 1
    await leader.deliver(*[SnapshotChunkReply(3, 1, LogPosition(2, 3), 1)] * 2)
    assert await count_offers() == 0
    assert [append.previous.index for append in leader.take(AppendEntries)] == [2]


@pytest.mark.parametrize(
    ("mark", "expected", "numbers"), [(INSTALL.mark, 1, [4]), (INSTALL.mark, 0, []), (LogPosition(), 1, [])]
)
def test_only_an_acknowledged_chunk_makes_room_and_postpones_the_timeout(mark, expected, numbers):
    sender = SnapshotSender(INSTALL, iter([b""] * 9))
    sender.next_chunks()
    for _ in range(100):
        sender.tick()
    sender.on_reply(SnapshotChunkReply(1, 2, mark, expected))
    assert ([chunk.number for chunk in sender.next_chunks()], sender.failed) == (numbers, not numbers)


def test_a_transfer_is_done_when_its_last_chunk_is_acknowledged():
    sender = SnapshotSender(INSTALL, iter([b""] * 6))
    for expected, is_done in ((4, False), (5, False), (6, True), (6, True)):
        sender.next_chunks()
        sender.on_reply(SnapshotChunkReply(1, 2, INSTALL.mark, expected))
        assert sender.done == is_done

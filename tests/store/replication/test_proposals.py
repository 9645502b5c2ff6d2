"""Proposals, reads and leases of one member while messages are lost and leaders change."""

import pytest

from orchestrator.store.commands import CompactCommand, GrantLeaseCommand, TxnCommand, WriteCommand, encode_command
from orchestrator.store.protocol import AFTER, Change
from orchestrator.store.raft.entry import LogEntry, LogPosition
from orchestrator.store.raft.messages import AppendEntries, Heartbeat, HeartbeatReply
from orchestrator.store.replication import member as member_module
from orchestrator.store.replication.member import NOT_APPENDED, TOO_LATE, ProposalFailure
from orchestrator.store.replication.wire import ForwardProposal, ForwardReply, ReadIndexReply, ReadIndexRequest

PUT, COMPACT = WriteCommand(0, [Change("a", (b"",))]), CompactCommand(0, 0)
FORWARD = ForwardProposal(3, 1, 7, encode_command(PUT))
NEW_LEADER = Heartbeat(3, 1, 2, 0)


def commit_entries(*terms):
    """An append from member 2 with a whole log of empty entries."""
    entries = [LogEntry(index, term) for index, term in enumerate(terms, 1)]
    return AppendEntries(2, 1, terms[-1], LogPosition(), entries, len(terms))


async def forward(follower, command):
    follower.propose(command, follower.results.append)
    await follower.deliver()
    return follower.take(ForwardProposal)[0].token


@pytest.mark.parametrize(
    ("command", "messages", "ticks", "receivers", "results"),
    [
        (PUT, [], 9, [], []),
        (PUT, [], 10, [2], []),
        (PUT, [NEW_LEADER], 0, [3], []),
        (COMPACT, [NEW_LEADER], 0, [], []),
        (COMPACT, [], 10, [], [ProposalFailure.UNKNOWN]),
    ],
)
async def test_an_unanswered_proposal_is_repeated_only_with_a_request_id(
    follower, command, messages, ticks, receivers, results
):
    await forward(follower, command)
    await follower.deliver(*messages, ticks=ticks)
    assert ([message.to for message in follower.take(ForwardProposal)], follower.results) == (receivers, results)


async def test_a_refused_proposal_is_repeated_once_after_a_tick(follower):
    await follower.deliver(*[ForwardReply(2, 1, await forward(follower, COMPACT), NOT_APPENDED, 0)] * 2)
    assert follower.take(ForwardProposal) == []
    await follower.deliver(ticks=1)
    assert len(follower.take(ForwardProposal)) == 1


async def test_a_proposal_that_is_never_committed_fails_once_and_is_not_repeated(follower):
    await follower.deliver(ForwardReply(2, 1, await forward(follower, PUT), 1, 1))
    await follower.deliver(commit_entries(2), ticks=760)
    assert (follower.results, follower.take(ForwardProposal)) == ([ProposalFailure.UNKNOWN], [])


@pytest.mark.parametrize("lost_index", [1, 2])
async def test_a_new_term_repeats_only_the_proposals_of_earlier_terms(follower, lost_index):
    lost, alive = await forward(follower, COMPACT), await forward(follower, PUT)
    replies = ForwardReply(2, 1, lost, lost_index, 1), ForwardReply(2, 1, alive, 2, 2)
    await follower.deliver(*replies, commit_entries(2), ticks=1)
    assert [(message.token, message.since) for message in follower.take(ForwardProposal)] == [(lost, -1)]
    await follower.deliver(AppendEntries(2, 1, 2, LogPosition(1, 2), [LogEntry(2, 2, encode_command(PUT))], 2))
    assert follower.queued_proposal_count == 1
    assert [result.reply.revision for result in follower.results] == [1]


async def test_an_entry_of_another_leader_replaces_the_own_proposal(leader):
    leader.propose(PUT, leader.results.append)
    await leader.deliver()
    await leader.deliver(AppendEntries(2, 1, 2, LogPosition(1, 1), [LogEntry(2, 2, encode_command(COMPACT))], 2))
    assert (leader.replica.machine.live, leader.results) == ({}, [])
    assert [message.since for message in leader.take(ForwardProposal)] == [2]


@pytest.mark.parametrize(("command", "is_refused"), [(PUT, True), (COMPACT, False)])
async def test_a_leader_refuses_retries_whose_replies_may_be_forgotten(follower, monkeypatch, command, is_refused):
    monkeypatch.setattr("orchestrator.store.reply_cache.MAX_CACHED_REPLIES", 1)
    await follower.deliver(ForwardReply(2, 1, await forward(follower, command), NOT_APPENDED, 0))
    follower.propose(PUT, follower.results.append)
    await follower.lead()
    assert [result is ProposalFailure.UNKNOWN for result in follower.results] == [is_refused, False]
    await follower.deliver(ForwardProposal(3, 1, 8, FORWARD.payload, since=0), FORWARD)
    assert [reply.index == TOO_LATE for reply in follower.take(ForwardReply)] == [True, False]


async def test_a_leader_without_a_majority_limits_its_log_and_its_queue(leader, monkeypatch):
    monkeypatch.setattr(member_module, "MAX_UNCOMMITTED", 2)
    monkeypatch.setattr(member_module, "MAX_FORWARDS", 1)
    for _ in range(3):
        leader.propose(PUT, None)
    await leader.deliver(FORWARD, FORWARD)
    assert leader.replica.raft.log.last_index == 3
    assert [reply.index for reply in leader.take(ForwardReply)] == [NOT_APPENDED]
    await leader.deliver(NEW_LEADER)
    assert [reply.index for reply in leader.take(ForwardReply)] == [NOT_APPENDED]


async def test_the_expiry_of_a_lease_does_not_outlive_the_term(leader):
    leader.propose(GrantLeaseCommand(0, 1000, 5), None)
    await leader.commit()
    await leader.deliver(ticks=2)
    leader.replica.raft.transfer_leadership(3)  # Nothing is appended during a transfer.
    leader.expire_leases(0)
    leader.propose(PUT, leader.results.append)
    await leader.deliver()
    await leader.deliver(NEW_LEADER)
    assert len(leader.take(ForwardProposal)) == 1
    await leader.lead()
    assert (5 in leader.replica.machine.leases, len(leader.results)) == (True, 1)


@pytest.mark.parametrize(("ticks", "ttl"), [(1, 2000), (2, 0)])
async def test_a_lease_can_be_renewed_only_before_its_deadline(leader, ticks, ttl):
    leader.propose(GrantLeaseCommand(0, 2000, 5), None)
    await leader.commit()
    await leader.deliver(ReadIndexRequest(3, 1, 7, lease=5), ticks=ticks)
    await leader.deliver(HeartbeatReply(2, 1, 1, read=1))
    assert leader.take(ReadIndexReply) == [ReadIndexReply(1, 3, 7, 2, ttl)]


async def test_a_deposed_leader_refuses_the_reads_of_others_and_forwards_its_own(leader):
    leader.read(leader.results.append)
    await leader.deliver(ReadIndexRequest(2, 1, 7))
    await leader.deliver(NEW_LEADER, ReadIndexRequest(2, 1, 8))
    assert {reply.token: reply.index for reply in leader.take(ReadIndexReply)} == {7: -1, 8: -1}
    assert [request.to for request in leader.take(ReadIndexRequest)] == [3]


@pytest.mark.parametrize("late_message", [NEW_LEADER, HeartbeatReply(2, 1, 1, read=1)])
async def test_a_read_that_nobody_confirms_in_time_fails_once(leader, late_message):
    leader.read(leader.results.append)
    await leader.deliver()
    await leader.deliver(late_message, ticks=751)
    assert leader.results == [False]


async def test_a_read_is_repeated_until_it_has_an_index_and_then_waits_for_that_entry(follower):
    follower.read(follower.results.append)
    await follower.deliver()
    await follower.deliver(ticks=10)
    request, _ = follower.take(ReadIndexRequest)
    await follower.deliver(ReadIndexReply(2, 1, request.token, -1))
    await follower.deliver(*[ReadIndexReply(2, 1, request.token, index) for index in (1, 0)], ticks=1)
    await follower.deliver(NEW_LEADER, ticks=20)
    assert (follower.take(ReadIndexRequest), follower.results) == ([request], [])
    await follower.deliver(commit_entries(3))
    assert follower.results == [True]


async def test_a_forwarded_proposal_keeps_its_age_if_its_entry_is_lost(follower):
    """A duplicate of the message may have put the proposal into the log a second time."""
    await follower.deliver(ForwardReply(2, 1, await forward(follower, PUT), 1, 1), commit_entries(2), ticks=1)
    assert [message.since for message in follower.take(ForwardProposal)] == [0]


async def test_a_new_leader_restarts_the_leases(follower):
    grant = LogEntry(1, 1, encode_command(GrantLeaseCommand(0, 2000, 5)))
    await follower.deliver(AppendEntries(2, 1, 1, LogPosition(), [grant], 1))
    await follower.deliver(ticks=9)
    assert follower.deadlines.get_expiry(5) == 0
    await follower.lead()
    assert follower.deadlines.get_expiry(5) == 11


async def test_a_dependent_change_follows_the_pending_proposals(leader):
    changes = [Change("a", (b"",), expect) for expect in (None, AFTER, 0)]
    for command in (PUT, TxnCommand(0, [], [], []), WriteCommand(0, changes)):
        leader.propose(command, leader.results.append)
    await leader.commit()
    assert [result.outcome.name for result in leader.results[-1].reply.results] == ["DONE", "DONE", "CONFLICT"]

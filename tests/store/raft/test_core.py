"""Inputs that the transcripts cannot express: invalid settings, and stray or late messages."""

import pytest

from orchestrator.store.raft.config import Membership
from orchestrator.store.raft.core import NotLeader, Raft
from orchestrator.store.raft.entry import HardState, LogEntry, LogPosition
from orchestrator.store.raft.messages import (
    AppendEntries,
    AppendReply,
    Heartbeat,
    HeartbeatReply,
    TimeoutNow,
    VoteReply,
    VoteRequest,
)
from orchestrator.store.raft.settings import RaftSettings
from tests.store.raft.group import start_led_group


@pytest.mark.parametrize(
    ("options", "reason"),
    [({"member": 2}, "among the voters"), ({"lease_ticks": 9}, "of 0 to 8"), ({"heartbeat_ticks": 10}, "over 10")],
)
def test_unsafe_settings_are_refused(options, reason):
    with pytest.raises(ValueError, match=reason):
        RaftSettings(**{"member": 1, "voters": (1,), "jitter": int, **options})


@pytest.mark.parametrize(
    ("member", "method", "arguments"),
    [
        pytest.param(1, "step", [Heartbeat(2, 3, 5, 0)], id="message to another member"),
        *[(member, "step", [TimeoutNow(2, member, 1)]) for member in (1, 4)],
        *[(member, "step", [reply(9, member, 1, 1)]) for member in (1, 2) for reply in (AppendReply, HeartbeatReply)],
        *[(member, "on_snapshot_failed", [9]) for member in (1, 2)],
        *[(member, "on_snapshot_sent", [9, 1]) for member in (1, 2)],
        *[(1, "transfer_leadership", [target]) for target in (1, 4)],
        *[(member, "campaign", []) for member in (1, 2, 4)],
        (2, "on_connection_lost", [3]),
    ],
)
def test_a_stray_input_has_no_effect(member, method, arguments):
    """Member 1 leads, 2 and 3 follow, 4 is a learner, and 9 is no member."""
    group = start_led_group(3)
    group.join(4)
    group.members[1].reconfigure(Membership((1, 2, 3), (4,)))
    group.stabilize()
    raft = group.members[member]
    getattr(raft, method)(*arguments)
    assert (raft.ready(), raft.leader) == (None, 1)


def test_a_leader_leads_until_its_own_removal_is_committed():
    raft = start_led_group(2).members[1]
    raft.propose([b"earlier"])
    raft.reconfigure(Membership((2,)))
    for index, leader in ((2, 1), (3, 0)):
        raft.step(AppendReply(2, 1, 1, index))
        assert (raft.log.commit, raft.leader) == (index, leader)


def test_the_last_voter_need_not_wait_for_the_removed_leader():
    group = start_led_group(2)
    group.members[1].reconfigure(Membership((2,)))
    group.stabilize()
    group.members[2].campaign()
    assert group.members[2].leader == 2


def restart_member(**settings):
    """Member 1 of three in term 2, with a snapshot at index 2 and the uncommitted entries 3 and 4."""
    settings = RaftSettings(1, (1, 2, 3), lambda ticks: 0, **settings)
    return Raft(settings, HardState(2), LogPosition(2, 2), [LogEntry(3, 2), LogEntry(4, 2)])


@pytest.mark.parametrize(("knows_leader", "term", "granted"), [(False, 1, False), (False, 2, True), (True, 2, False)])
def test_a_vote_is_refused_for_an_old_term_or_a_term_that_has_a_leader(knows_leader, term, granted):
    raft = restart_member()
    if knows_leader:
        raft.step(Heartbeat(2, 1, 2, 0))
    raft.step(VoteRequest(3, 1, term, LogPosition(4, 2)))
    assert raft.ready().messages[-1] == VoteReply(1, 3, 2, granted)


@pytest.mark.parametrize(("voters", "term"), [((2, 3), 2), ((2,), 5)], ids=["majority", "higher term"])
def test_refused_pre_votes_end_a_campaign(voters, term):
    raft = restart_member()
    raft.campaign()
    for voter in voters:
        raft.step(VoteReply(voter, 1, term, granted=False, pre=True))
    assert (raft.role.value, raft.term) == ("follower", term)


@pytest.mark.parametrize("index", [2, 3], ids=["compacted", "uncommitted"])
def test_a_late_append_is_acknowledged_and_truncates_nothing(index):
    raft = restart_member()
    raft.step(AppendEntries(2, 1, 2, LogPosition(index - 1, 2), [LogEntry(index, 2)], 0))
    assert (raft.ready().messages, raft.log.last_index) == ([AppendReply(1, 2, 2, index)], 4)


def test_the_first_voter_campaigns_one_tick_after_the_leader_is_lost():
    raft = start_led_group(3).members[2]
    raft.on_connection_lost(1)
    raft.tick()
    assert raft.role.value == "precandidate"


def test_only_a_leader_transfers_the_leadership_and_only_to_a_member_with_all_entries():
    group = start_led_group(3)
    with pytest.raises(NotLeader):
        group.members[2].transfer_leadership(3)
    raft = group.members[1]
    raft.propose([b"entry"])
    raft.transfer_leadership(2)
    assert raft.ready().messages == []
    raft.step(AppendReply(2, 1, 1, 2))
    assert raft.ready().messages == [TimeoutNow(1, 2, 1)]


def test_a_large_entry_is_sent_alone():
    raft = start_led_group(2).members[1]
    raft.propose([bytes(2 << 20), b"a", b"b"])
    assert [len(append.entries) for append in raft.ready().early_messages] == [1, 2]


def test_a_compaction_keeps_the_committed_membership():
    raft = start_led_group(2).members[1]
    raft.reconfigure(Membership((1, 2), (3,)))
    for through in (1, 0):
        raft.log.compact(through)
        assert raft.log.config_at(1) == Membership((1, 2))


def test_only_the_leader_knows_the_protocols_of_the_other_members():
    group = start_led_group(2)
    group.members[1].step(HeartbeatReply(2, 1, 1))
    assert [[raft.member_protocol(member) for member in (1, 2)] for raft in group.members.values()] == [[2, 1], [0, 2]]

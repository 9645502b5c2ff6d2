"""Inputs that the transcripts cannot express: invalid settings, and stray or late messages."""

import pytest

from orchestrator.store.raft.config import Membership
from orchestrator.store.raft.messages import AppendReply, Heartbeat, HeartbeatReply, TimeoutNow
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

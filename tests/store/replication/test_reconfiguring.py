"""Changes of the members and of the leader, in a group whose messages the test delivers."""

import asyncio

import pytest

from actors import Refused, System
from orchestrator.store.protocol import MemberAdd, MemberPromote, MemberRemove, MoveLeader
from orchestrator.store.raft.config import Membership
from orchestrator.store.replication.reconfiguring import MembershipChanger
from tests.store.raft.group import start_led_group


class Links:
    def __init__(self, down=()):
        self.down, self.forwarded = down, []

    def is_connected(self, member):
        return member not in self.down

    async def forward_request(self, member, request):
        self.forwarded.append((member, request))


@pytest.fixture
def group():
    """Member 1 leads the voters 1 to 3 and the learner 4. Member 9 was removed."""
    group = start_led_group(3)
    group.join(4)
    group.members[1].reconfigure(Membership((1, 2, 3), (4,), {9: ""}))
    group.stabilize()
    return group


async def submit(group, member, change, links=None, wake=None):
    async with System() as system, asyncio.timeout(60):
        changer = MembershipChanger(group.members[member], system.clock, wake or group.stabilize, links)
        is_move = isinstance(change, MoveLeader)
        await (changer.move_leader(change.member) if is_move else changer.change_membership(change))


@pytest.mark.parametrize(
    ("change", "down", "reason"),
    [
        *[(MemberAdd(number, ""), (), "no member has or had") for number in (0, 4, 9)],
        (MemberPromote(2), (), "expected a learner"),
        (MemberPromote(4), (4,), "learner 4 is not connected"),
        (MemberRemove(5), (), "there is no member 5"),
        (MemberRemove(2), (3,), "would have no majority"),
        (MoveLeader(4), (), "expected a voter"),
    ],
)
async def test_an_unsafe_change_is_refused(group, change, down, reason):
    with pytest.raises(Refused, match=reason):
        await submit(group, 1, change, Links(down))


@pytest.mark.parametrize(("change", "voters"), [(MemberRemove(3), (1, 2)), (MemberPromote(4), (1, 2, 3, 4))])
async def test_a_change_that_keeps_a_majority_is_made_while_a_voter_is_down(group, change, voters):
    await submit(group, 1, change, Links(down=(3,)))
    assert group.members[2].config.voters == voters


async def test_the_last_voter_cannot_be_removed():
    with pytest.raises(Refused, match="a group needs a voter"):
        await submit(start_led_group(1), 1, MemberRemove(1))


@pytest.mark.parametrize("change", [MemberRemove(3), MoveLeader(3)])
async def test_a_follower_forwards_a_change_if_it_knows_the_leader(group, change):
    links = Links()
    await submit(group, 2, change, links)
    group.members[2].on_connection_lost(1)
    with pytest.raises(Refused, match="knows no leader"):
        await submit(group, 2, change, links)
    assert links.forwarded == [(1, change)]


async def test_a_change_without_a_majority_times_out(group):
    group.cut.add(1)
    with pytest.raises(Refused, match="not done after"):
        await submit(group, 1, MemberRemove(4))


@pytest.mark.parametrize("first_heartbeat", [1, 2], ids=["learns the term", "learns the log"])
async def test_a_change_that_the_next_leader_overwrites_is_not_acknowledged(group, first_heartbeat):
    def elect_another_leader():
        group.cut.add(1)
        for member in (2, 3):
            group.members[member].on_connection_lost(1)
        group.members[2].campaign()
        group.stabilize()
        group.cut.clear()
        group.members[first_heartbeat].tick()
        group.stabilize()

    with pytest.raises(Refused, match="may or may not"):
        await submit(group, 1, MemberRemove(4), wake=elect_another_leader)
    assert group.members[2].config.learners == (4,)


async def test_a_committed_change_is_acknowledged_also_after_an_election(group):
    def commit_and_hand_over():
        group.members[1].transfer_leadership(2)
        group.stabilize()

    await submit(group, 1, MemberRemove(4), wake=commit_and_hand_over)
    assert (group.members[1].leader, group.members[2].config.learners) == (2, ())

"""The members of a group, and the changes that a client can ask the leader for. Each changes one member."""

from collections.abc import Callable

from orchestrator.store.protocol import MemberAdd, MemberPromote, MemberRemove, MemberReply
from orchestrator.store.raft.config import Membership, UnsafeMembershipChange
from orchestrator.store.raft.core import Raft

MAX_PROMOTE_LAG = 1_000
"""The most log entries that a learner may lack when promoted. With more, commits could stall if another voter fails."""

MembershipChange = MemberAdd | MemberPromote | MemberRemove


def list_members(raft: Raft) -> list[MemberReply]:
    config = raft.config
    return [
        MemberReply(
            member,
            config.addresses.get(member, ""),
            member in config.voters,
            member == raft.leader,
            raft.member_protocol(member),
        )
        for member in sorted(config.members)
    ]


def apply_membership_change(raft: Raft, change: MembershipChange) -> Membership:
    """The membership after ``change``. Raises ``UnsafeMembershipChange`` if it is invalid or not possible yet."""
    config, member = raft.config, change.member
    match change:
        case MemberAdd(address=address):
            if member < 1 or member in config.members or config.was_removed(member):
                raise UnsafeMembershipChange(f"expected a number that no member has or had, found {member}")
            addresses = {**config.addresses, member: address}
            return Membership(config.voters, (*config.learners, member), addresses)
        case MemberPromote():
            if member not in config.learners:
                raise UnsafeMembershipChange(
                    f"expected a learner, found {member}; learners are {list(config.learners)}"
                )
            lag = raft.replication_lag(member)
            if lag is None or lag > MAX_PROMOTE_LAG:
                raise UnsafeMembershipChange(
                    f"learner {member} lacks {lag} entries, {MAX_PROMOTE_LAG} may be missing: wait for it"
                )
            return Membership((*config.voters, member), _without_member(config.learners, member), config.addresses)
        case MemberRemove():
            if member not in config.members:
                raise UnsafeMembershipChange(f"there is no member {member}, but {list(config.members)}")
            addresses = {**config.addresses, member: ""}
            return Membership(
                _without_member(config.voters, member), _without_member(config.learners, member), addresses
            )


def check_majority(config: Membership, change: MembershipChange, is_reachable: Callable[[int], bool]) -> None:
    """Raises ``UnsafeMembershipChange`` if the change to ``config`` would add a dead voter or cost the majority."""
    if isinstance(change, MemberPromote) and not is_reachable(change.member):
        raise UnsafeMembershipChange(f"learner {change.member} is not connected: start it first")
    unreachable = [voter for voter in config.voters if not is_reachable(voter)]
    if unreachable and 2 * len(unreachable) >= len(config.voters):
        raise UnsafeMembershipChange(
            f"the voters {list(config.voters)} would have no majority: first start or remove {unreachable}"
        )


def _without_member(members: tuple[int, ...], member: int) -> tuple[int, ...]:
    return tuple(other for other in members if other != member)

"""Changes of the members and of the leader. Waits until they are committed, or known to be lost."""

from collections.abc import Callable

from actors import Refused
from actors.clock import Clock
from orchestrator.store.protocol import MembershipRequest, MoveLeader
from orchestrator.store.raft.config import UnsafeMembershipChange
from orchestrator.store.raft.core import NotLeader, Raft
from orchestrator.store.replication.group import MemberLinks
from orchestrator.store.replication.member import ProposalFailure
from orchestrator.store.replication.membership import MembershipChange, apply_membership_change, check_majority
from orchestrator.store.replies import FAILURES

CHANGE_TIMEOUT_SECONDS = 10.0
"""How long a change of the members may take to be committed."""
POLL_SECONDS = 0.02


class MembershipChanger:
    """Changes the members or the leader of the group, and waits for the result.

    ``wake`` makes the store process the Raft core's output. Every method may raise ``Refused``.
    """

    def __init__(self, raft: Raft, clock: Clock, wake: Callable[[], None], links: MemberLinks | None = None) -> None:
        self._links = links
        self._raft = raft
        self._clock = clock
        self._wake = wake

    async def change_membership(self, change: MembershipChange) -> None:
        raft = self._raft
        if await self._forward_to_leader(change):
            return
        try:
            config = apply_membership_change(raft, change)
            check_majority(config, change, self._is_reachable)
            index = raft.reconfigure(config)
        except NotLeader as error:
            raise Refused("not leader", str(error)) from error
        except UnsafeMembershipChange as error:
            raise Refused("unsafe", str(error)) from error
        term = raft.term
        self._wake()
        await self._wait_until(lambda: raft.log.commit >= index or raft.term != term)
        # A later leader may have committed another entry at this index.
        if raft.log.commit < index or (raft.term != term and raft.log.term_at(index) != term):
            raise Refused(*FAILURES[ProposalFailure.UNKNOWN])

    async def move_leader(self, member: int) -> None:
        raft = self._raft
        if await self._forward_to_leader(MoveLeader(member)):
            return
        if member not in raft.config.voters:
            raise Refused("unsafe", f"expected a voter of {list(raft.config.voters)}, found {member}")
        try:
            raft.transfer_leadership(member)
        except NotLeader as error:
            raise Refused("not leader", str(error)) from error
        self._wake()
        await self._wait_until(lambda: raft.leader == member)

    async def _forward_to_leader(self, request: MembershipRequest) -> bool:
        """Lets the leader handle the request. Returns False if this member has to handle the request itself."""
        raft = self._raft
        if self._links is None or raft.leader == raft.member:
            return False
        if not raft.leader:
            raise Refused("not leader", str(NotLeader(raft.member, raft.leader)))
        await self._links.forward_request(raft.leader, request)
        return True

    def _is_reachable(self, member: int) -> bool:
        return self._links is None or member == self._raft.member or self._links.is_connected(member)

    async def _wait_until(self, condition: Callable[[], bool]) -> None:
        deadline = self._clock.monotonic() + CHANGE_TIMEOUT_SECONDS
        while not condition():
            if self._clock.monotonic() > deadline:
                raise Refused(
                    "unavailable", f"not done after {CHANGE_TIMEOUT_SECONDS} s: is a majority of the members there?"
                )
            await self._clock.sleep(POLL_SECONDS)

"""What a store needs to be a member of a group: the settings, and the transport to the other members."""

from typing import Protocol

import msgspec

from actors import Tell
from orchestrator.store.protocol import MembershipRequest
from orchestrator.store.raft.settings import RaftSettings

TICK_SECONDS = 0.02
"""The length of a Raft tick. It is short, so that two members seldom stand for election in the same tick."""
ELECTION_TICKS = 25
"""A leader that is not heard for 0.5 s is replaced. Even a busy member answers well within that time."""
HEARTBEAT_TICKS = 5


class FromMember(Tell, wire_name="orchestrator.store.group.FromMember"):
    """A message from another member, encoded by ``wire``."""

    frame: bytes


class MemberLost(Tell, wire_name="orchestrator.store.group.MemberLost"):
    """The connection to another member broke. If that member led, a successor is elected at once."""

    member: int


class MemberTransport(Protocol):
    """Sends messages to the other members. They may be lost, duplicated, delayed or reordered."""

    def send(self, to: int, frame: bytes) -> None:
        """Never waits and never raises. The receiving end tells its store ``FromMember(frame)``."""


class MemberLinks(Protocol):
    """The connections to the other members, as changes of the membership need them."""

    def is_connected(self, member: int) -> bool: ...

    async def forward_request(self, member: int, request: MembershipRequest) -> None:
        """Lets the store of ``member`` handle the request. Raises ``Refused``."""


class RaftGroup(msgspec.Struct, frozen=True):
    settings: RaftSettings
    transport: MemberTransport
    tick_seconds: float = TICK_SECONDS
    links: MemberLinks | None = None
    """Without links, only the leader accepts a change of the members, and assumes that all members are reachable."""

    def member_name(self, member: int) -> str:
        return f"member-{member}"

"""The settings of a member."""

from collections.abc import Callable

import msgspec


class RaftSettings(msgspec.Struct, frozen=True):
    """The settings of one Raft member. Times are in ticks; the owner decides how long a tick is."""

    member: int
    """This member's number, from 1."""
    voters: tuple[int, ...]
    """The founding members; empty for a member that joins an existing group. Memberships in the log take precedence."""
    jitter: Callable[[int], int]
    """Given n, returns a number from 0 to n - 1: the random part of this member's election timeout."""
    election_ticks: int = 10
    heartbeat_ticks: int = 1
    append_bytes: int = 1 << 20
    """Maximum total payload of one append message; a larger entry is sent alone."""
    lease_ticks: int = 0
    """How long a leader may serve reads after the start of a heartbeat round that a majority answered.

    That majority elects nobody else within ``election_ticks``, so ``election_ticks - lease_ticks`` is the margin for
    clocks that run at different speeds. With 0 there is no lease, and reads wait for a new round.
    """

    def __post_init__(self) -> None:
        if self.member < 1 or (self.voters and self.member not in self.voters):
            raise ValueError(f"expected member {self.member} to be 1 or more and among the voters {self.voters}")
        if not 0 <= self.lease_ticks <= self.election_ticks - 2:
            raise ValueError(f"expected lease_ticks of 0 to {self.election_ticks - 2}, found {self.lease_ticks}")
        if self.election_ticks <= self.heartbeat_ticks:
            raise ValueError(f"expected election_ticks over {self.heartbeat_ticks}, found {self.election_ticks}")

"""The messages between the members of a group. ``sender`` and ``to`` are member numbers, ``term`` is the sender's.

A message changes only by new fields at its end. The default of a new field must be correct for an older member, which
does not send the field. Older members ignore fields that they do not know.
"""

import msgspec

from orchestrator.store.raft.config import Membership
from orchestrator.store.raft.entry import LogEntry, LogPosition

PROTOCOL = 2
"""The protocol of this version. Protocol 1 did not report its number: a ``HeartbeatReply`` without one means 1."""


class VoteRequest(msgspec.Struct, frozen=True, array_like=True, tag=1):
    """Requests a vote (§5.2). ``pre``: only asks whether it would be granted in this term (pre-vote, thesis §9.6)."""

    sender: int
    to: int
    term: int
    last: LogPosition
    pre: bool = False
    transfer: bool = False
    """The leader requested this election, so members that still hear the leader vote too."""


class VoteReply(msgspec.Struct, frozen=True, array_like=True, tag=2):
    sender: int
    to: int
    term: int
    granted: bool
    pre: bool = False


class AppendEntries(msgspec.Struct, frozen=True, array_like=True, tag=3):
    """Entries that follow the one at ``previous`` (§5.3)."""

    sender: int
    to: int
    term: int
    previous: LogPosition
    entries: list[LogEntry]
    commit: int


class AppendReply(msgspec.Struct, frozen=True, array_like=True, tag=4):
    """The reply to an append. The logs agree up to ``index``; if the append was refused, they differ there, and
    ``hint`` is where they may agree."""

    sender: int
    to: int
    term: int
    index: int
    refused: bool = False
    hint: LogPosition = LogPosition()


class Heartbeat(msgspec.Struct, frozen=True, array_like=True, tag=5):
    """A leader's heartbeat. ``read`` numbers the round; the reply confirms that the peer still followed this leader.

    ``commit`` is the commit index, limited to entries that the peer has. ``committed`` is the leader's own commit
    index; -1 if the leader does not report it.
    """

    sender: int
    to: int
    term: int
    commit: int
    read: int = 0
    committed: int = -1


class HeartbeatReply(msgspec.Struct, frozen=True, array_like=True, tag=6):
    sender: int
    to: int
    term: int
    read: int = 0
    protocol: int = 1
    """The sender's ``PROTOCOL``."""


class InstallSnapshot(msgspec.Struct, frozen=True, array_like=True, tag=7):
    """To the core: the whole snapshot at ``mark`` has arrived; ``config`` is the membership at that point.

    From the core: the owner must send that snapshot or a later one, in ``SnapshotChunk`` messages.
    """

    sender: int
    to: int
    term: int
    mark: LogPosition
    config: Membership


class TimeoutNow(msgspec.Struct, frozen=True, array_like=True, tag=8):
    """The leadership is being transferred: the receiver must stand for election at once."""

    sender: int
    to: int
    term: int


class SnapshotChunk(msgspec.Struct, frozen=True, array_like=True, tag=9):
    """Chunk ``number`` (from 0) of the snapshot that ``install`` describes. The store handles it, not the core."""

    sender: int
    to: int
    install: InstallSnapshot
    number: int
    data: bytes
    last: bool


class SnapshotChunkReply(msgspec.Struct, frozen=True, array_like=True, tag=10):
    """All chunks before number ``expected`` have arrived."""

    sender: int
    to: int
    mark: LogPosition
    expected: int


RaftMessage = (
    VoteRequest | VoteReply | AppendEntries | AppendReply | Heartbeat | HeartbeatReply | InstallSnapshot | TimeoutNow
)
SnapshotMessage = SnapshotChunk | SnapshotChunkReply
PeerMessage = RaftMessage | SnapshotMessage
"""All messages between members."""

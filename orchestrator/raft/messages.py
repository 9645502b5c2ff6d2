"""The messages between the members of a group. ``sender`` and ``to`` are member numbers, ``term`` is the sender's.

A message changes only by new fields at its end. The default of a new field must be correct for an older member, which
does not send the field. Older members ignore fields that they do not know.
"""

from __future__ import annotations

import msgspec

from orchestrator.raft.config import Config
from orchestrator.raft.entry import Entry, Mark

PROTOCOL = 2
"""The protocol of this version. Protocol 1 did not report its number: a ``HeartbeatReply`` without one means 1."""


class Vote(msgspec.Struct, frozen=True, array_like=True, tag=1):
    """Requests a vote (§5.2). ``pre``: only asks whether it would be granted in this term (pre-vote, thesis §9.6)."""

    sender: int
    to: int
    term: int
    last: Mark
    pre: bool = False
    transfer: bool = False
    """The leader requested this election, so members that still hear the leader vote too."""


class VoteReply(msgspec.Struct, frozen=True, array_like=True, tag=2):
    sender: int
    to: int
    term: int
    granted: bool
    pre: bool = False


class Append(msgspec.Struct, frozen=True, array_like=True, tag=3):
    """Entries that follow the one at ``previous`` (§5.3)."""

    sender: int
    to: int
    term: int
    previous: Mark
    entries: list[Entry]
    commit: int


class AppendReply(msgspec.Struct, frozen=True, array_like=True, tag=4):
    """``index``: the logs agree up to it. If refused, they differ there, and ``hint`` is where they may agree."""

    sender: int
    to: int
    term: int
    index: int
    refused: bool = False
    hint: Mark = Mark()


class Heartbeat(msgspec.Struct, frozen=True, array_like=True, tag=5):
    """``read`` is the number of the round. Its reply confirms that the peer still followed this leader.

    ``commit`` is the commit index, limited to entries that the peer has. ``committed`` is the leader's own commit
    index; -1 if it does not report it.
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


class Install(msgspec.Struct, frozen=True, array_like=True, tag=7):
    """To the core: the whole snapshot at ``mark`` has arrived; ``config`` is the membership at that point.

    From the core: the owner must send that snapshot or a later one, in ``Chunk`` messages.
    """

    sender: int
    to: int
    term: int
    mark: Mark
    config: Config


class TimeoutNow(msgspec.Struct, frozen=True, array_like=True, tag=8):
    """The leadership is being transferred: the receiver must stand for election at once."""

    sender: int
    to: int
    term: int


class Chunk(msgspec.Struct, frozen=True, array_like=True, tag=9):
    """Piece ``number`` (from 0) of the snapshot that ``install`` describes. The store handles it, not the core."""

    sender: int
    to: int
    install: Install
    number: int
    data: bytes
    last: bool


class ChunkReply(msgspec.Struct, frozen=True, array_like=True, tag=10):
    """All pieces before number ``expected`` have arrived."""

    sender: int
    to: int
    mark: Mark
    expected: int


Message = Vote | VoteReply | Append | AppendReply | Heartbeat | HeartbeatReply | Install | TimeoutNow
Shipment = Chunk | ChunkReply
Wire = Message | Shipment
"""All messages between members."""

"""The messages between members in addition to those of the Raft core, and the encoding of both.

A member that does not lead forwards proposals to the leader, and asks it at which log index a read may be served. It
learns the result of a proposal from its own copy of the log. Messages may be lost, duplicated or late. New fields are
only added at the end of a struct, so that members of different versions understand each other.
"""

import msgspec

from orchestrator.store.raft.messages import PeerMessage as RaftWire


class ForwardProposal(msgspec.Struct, frozen=True, array_like=True, tag=32):
    """Asks the leader to propose this encoded command.

    ``since``: no log entry up to this index contains it; -1: unknown, or it has no request id.
    """

    sender: int
    to: int
    token: int
    payload: bytes
    since: int = -1


class ForwardReply(msgspec.Struct, frozen=True, array_like=True, tag=33):
    """The command is in the leader's log at ``index``.

    ``index`` 0: it was not accepted, for instance because the sender does not lead. -1: it never will be, because an
    earlier attempt may be so old that its reply is forgotten.
    """

    sender: int
    to: int
    token: int
    index: int
    term: int


class ReadIndexRequest(msgspec.Struct, frozen=True, array_like=True, tag=34):
    """Asks the leader for the read index of the reads requested so far. If ``lease`` is set, also renews that lease."""

    sender: int
    to: int
    token: int
    lease: int = 0


class ReadIndexReply(msgspec.Struct, frozen=True, array_like=True, tag=35):
    """The reply to a ``ReadIndexRequest``.

    ``index`` is -1 if the sender does not lead. ``ttl_milliseconds`` is that of the renewed lease; 0: no such lease.
    """

    sender: int
    to: int
    token: int
    index: int
    ttl_milliseconds: int = 0


MemberMessage = RaftWire | ForwardProposal | ForwardReply | ReadIndexRequest | ReadIndexReply

encode_wire = msgspec.msgpack.Encoder().encode
decode_wire = msgspec.msgpack.Decoder(MemberMessage).decode
"""Decodes a message from another member. Raises ``msgspec.MsgspecError`` for bytes that no version of Podium sent."""

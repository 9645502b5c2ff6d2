"""The membership of a Raft group, and its encoding in a log entry.

A configuration change is a log entry that holds the whole new membership. It takes effect as soon as it is in a
member's log (thesis §4.1). Only one voter changes at a time, so any majority of the old voters shares a member with any
majority of the new ones.
"""

from __future__ import annotations

import msgspec

MARKER = b"\xc1"
"""The first byte of a membership entry. MessagePack never uses this byte, so no command begins with it."""


class Config(msgspec.Struct, frozen=True, array_like=True):
    """``learners`` receive the log, but do not vote or count towards a majority. The owner interprets ``addresses``."""

    voters: tuple[int, ...] = ()
    learners: tuple[int, ...] = ()
    addresses: dict[int, str] = {}

    @property
    def members(self) -> tuple[int, ...]:
        return (*self.voters, *self.learners)


class Unsafe(Exception):
    """The leader refuses this configuration change now."""


_encode = msgspec.msgpack.Encoder().encode
_decode = msgspec.msgpack.Decoder(Config).decode


def encode_config(config: Config) -> bytes:
    addresses = dict(sorted(config.addresses.items()))  # so that every member writes the same bytes
    return MARKER + _encode(Config(config.voters, config.learners, addresses))


def decode_config(payload: bytes) -> Config | None:
    """Decode a membership entry; None if the payload is a command.

    Raises ``msgspec.MsgspecError`` for a payload that no version of Podium writes.
    """
    return _decode(payload[1:]) if payload[:1] == MARKER else None


def check_step(old: Config, new: Config) -> None:
    """Raises ``Unsafe`` unless at most one voter is added or removed, one remains, and no member is listed twice."""
    if not new.voters:
        raise Unsafe("a group needs a voter: none would be left")
    if len(set(new.members)) < len(new.members):
        raise Unsafe(f"a member is named twice among voters {new.voters} and learners {new.learners}")
    moved = set(old.voters) ^ set(new.voters)
    if len(moved) > 1:
        raise Unsafe(f"voters change one at a time, found {len(moved)}: {sorted(moved)}")

"""The membership of a Raft group, and its encoding in a log entry.

A configuration change is a log entry that holds the whole new membership. It takes effect as soon as it is in a
member's log (thesis §4.1). Only one voter changes at a time, so any majority of the old voters shares a member with any
majority of the new ones.
"""

import msgspec

CONFIG_MARKER = b"\xc1"
"""The first byte of a membership entry. MessagePack never uses this byte, so no command begins with it."""


class Membership(msgspec.Struct, frozen=True, array_like=True):
    """The voters and learners of a Raft group.

    ``learners`` receive the log, but do not vote or count towards a majority. The owner interprets ``addresses``.
    A removed member keeps an entry there, so that its number is never used again.
    """

    voters: tuple[int, ...] = ()
    learners: tuple[int, ...] = ()
    addresses: dict[int, str] = {}

    @property
    def members(self) -> tuple[int, ...]:
        return (*self.voters, *self.learners)

    def was_removed(self, member: int) -> bool:
        return member in self.addresses and member not in self.voters and member not in self.learners

    def reduce_to(self, survivor: int) -> Membership:
        """The membership in which ``survivor`` is the only member, and all other members were removed."""
        return Membership((survivor,), (), dict.fromkeys((*self.addresses, *self.members), ""))


class UnsafeMembershipChange(Exception):
    """The leader refuses this configuration change now."""


_encode = msgspec.msgpack.Encoder().encode
_decode = msgspec.msgpack.Decoder(Membership).decode


def encode_config(config: Membership) -> bytes:
    addresses = dict(sorted(config.addresses.items()))  # so that every member writes the same bytes
    return CONFIG_MARKER + _encode(Membership(config.voters, config.learners, addresses))


def decode_config(payload: bytes) -> Membership | None:
    """Decode a membership entry; None if the payload is a command.

    Raises ``msgspec.MsgspecError`` for a payload that no version of Podium writes.
    """
    return _decode(payload[1:]) if payload[:1] == CONFIG_MARKER else None


def validate_membership_change(old: Membership, new: Membership) -> None:
    """Check that at most one voter is added or removed, that a voter remains, and that no member is listed twice.

    Raises ``UnsafeMembershipChange`` otherwise.
    """
    if not new.voters:
        raise UnsafeMembershipChange("a group needs a voter: none would be left")
    if len(set(new.members)) < len(new.members):
        raise UnsafeMembershipChange(f"a member is named twice among voters {new.voters} and learners {new.learners}")
    changed_voters = set(old.voters) ^ set(new.voters)
    if len(changed_voters) > 1:
        raise UnsafeMembershipChange(
            f"voters change one at a time, found {len(changed_voters)}: {sorted(changed_voters)}"
        )

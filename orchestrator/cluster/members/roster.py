"""The roster: the address, the nodes and the address ranges of every member.

The roster only describes members. Raft's configuration, or the group in etcd, decides who is a member.
"""

from collections.abc import Callable, Mapping
from typing import Any

import msgspec

from actors import Ref
from orchestrator.cluster.members.documents import SharedDocument
from orchestrator.store.protocol import StoreRequest

ROSTER_KEY = "members/roster"


class MemberRecord(msgspec.Struct, frozen=True, kw_only=True, rename="camel"):
    address: str = ""
    url: str = ""
    """The URL of the member's API server. Empty in the records of the first release."""
    node_names: tuple[str, ...] = ()
    pod_ranges: tuple[str, ...] = ()
    """The address ranges of the member's pods: IPv4, and in a dual-stack cluster also IPv6."""
    node_ranges: tuple[str, ...] = ()
    """The address ranges of the member's nodes. Empty if its only node has the address of the machine."""


Roster = dict[int, MemberRecord]
_ROSTER = SharedDocument(ROSTER_KEY, Roster)


async def read_roster(store: Ref[StoreRequest]) -> Roster:
    """The current roster. Raises ``ActorError`` if the store has no majority."""
    return await _ROSTER.read(store)


async def update_roster(store: Ref[StoreRequest], change: Callable[[Roster], Roster]) -> Roster:
    """Replace the roster by ``change(roster)`` and return the result. Raises ``ActorError``.

    ``change`` is called again if another member has changed the roster meanwhile.
    """
    return await _ROSTER.update(store, change)


def resolve_addresses(members: Mapping[int, str], roster: Roster) -> dict[int, str]:
    """The latest address of each of the store's ``members``. The store has none for founders and moved members."""
    return {member: roster.get(member, MemberRecord()).address or address for member, address in members.items()}


def replace_record_fields(roster: Roster, member: int, **fields: Any) -> Roster:
    """A copy of the roster in which the member's record has these fields."""
    return roster | {member: msgspec.structs.replace(roster.get(member, MemberRecord()), **fields)}

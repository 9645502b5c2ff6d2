"""The roster: the address, the nodes and the address ranges of every member.

The whole roster is one key of the store, so that a single compare-and-swap makes a change and excludes all concurrent
changes. The key is not an API object, and no role gives access to it.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

import msgspec

from actors import Ref, Refused
from orchestrator.store.protocol import Batch, Change, ChangeOutcome, Get, StoreRequest

ROSTER_KEY = "members/roster"
ASK_SECONDS = 20.0
"""Longer than the store waits for a leader, so that the store's own explanation arrives."""


class MemberRecord(msgspec.Struct, frozen=True, kw_only=True, rename="camel"):
    address: str = ""
    url: str = ""
    """The URL of the member's API server. Members of earlier releases publish none."""
    node_names: tuple[str, ...] = ()
    pod_ranges: tuple[str, ...] = ()
    """The address ranges of the member's pods: IPv4, and in a dual-stack cluster also IPv6."""
    node_ranges: tuple[str, ...] = ()
    """The address ranges of the member's nodes. Empty if its only node has the address of the machine."""


Roster = dict[int, MemberRecord]


async def read_roster(store: Ref[StoreRequest]) -> Roster:
    """The current roster. Raises ``ActorError`` if the store has no majority."""
    return (await _read_roster_and_revision(store))[0]


async def update_roster(store: Ref[StoreRequest], change: Callable[[Roster], Roster]) -> Roster:
    """Replace the roster by ``change(roster)`` and return the result. Raises ``ActorError``.

    ``change`` is called again if another member has changed the roster meanwhile.
    """
    while True:
        roster, revision = await _read_roster_and_revision(store)
        updated = change(roster)
        if updated == roster:
            return roster
        write = Change(ROSTER_KEY, (msgspec.json.encode(updated),), expect=revision)
        outcome = (await store.ask(Batch([write]), ASK_SECONDS)).results[0].outcome
        if outcome is ChangeOutcome.DONE:
            return updated
        if outcome is ChangeOutcome.NO_SPACE:
            raise Refused("full", "the quota of the store is used up")


def replace_record_fields(roster: Roster, member: int, **fields: Any) -> Roster:
    """A copy of the roster in which the member's record has these fields."""
    return roster | {member: msgspec.structs.replace(roster.get(member, MemberRecord()), **fields)}


async def _read_roster_and_revision(store: Ref[StoreRequest]) -> tuple[Roster, int]:
    [value] = (await store.ask(Get([ROSTER_KEY]), ASK_SECONDS)).values
    return ({}, 0) if value is None else (msgspec.json.decode(value.parts[0], type=Roster), value.mod_revision)

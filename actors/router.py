"""Routers: one address for a group whose members share the messages."""

from collections.abc import Callable, Sequence
from typing import Any, Protocol

from actors._core.ring import HashRing, Key
from actors.actor import Actor
from actors.errors import Refused
from actors.message import Message
from actors.ref import Ref

NO_MEMBERS = "no members"
"""The code of the ``Refused`` error when the group is empty."""


class Choice(Protocol):
    """Decides which member gets a message."""

    def choose(self, members: Sequence[Ref[Any]], message: Message) -> Ref[Any]:
        """Return one of ``members``, which is never empty, for ``message``."""
        ...


class RoundRobin:
    """Selects the members in turn, in the order of joining."""

    def __init__(self) -> None:
        self._next = 0

    def choose(self, members: Sequence[Ref[Any]], message: Message) -> Ref[Any]:
        """The member after the previous choice."""
        chosen = members[self._next % len(members)]
        self._next = (self._next + 1) % len(members)
        return chosen


class ConsistentHash:
    """Selects the same member for the same key while the membership lasts; a change moves few keys."""

    def __init__(self, key: Callable[[Any], Key]) -> None:
        self._key = key
        self._members: tuple[Ref[Any], ...] = ()
        self._positions: dict[str, int] = {}
        self._ring = HashRing(())

    def choose(self, members: Sequence[Ref[Any]], message: Message) -> Ref[Any]:
        """The member responsible for the message's key on the hash ring."""
        if tuple(members) != self._members:
            self._members = tuple(members)
            self._positions = {f"{ref.node}/{ref.path}": position for position, ref in enumerate(members)}
            self._ring = HashRing(self._positions)
        return members[self._positions[self._ring.find(self._key(message))]]


class Router(Actor):
    """Passes each message on to one member of ``group``, selected by its own ``choice()`` object.

    The member answers an ask directly. If the member's mailbox makes a tell wait for room, the router waits too, and
    eventually its senders. Messages for an empty group are refused.
    """

    def __init__(self, group: str, choice: Callable[[], Choice] = RoundRobin) -> None:
        self._group = group
        self._choice = choice()

    async def receive(self, message: Any) -> Any:
        members = self.context.system.groups.members(self._group)
        if not members:
            raise Refused(NO_MEMBERS, f"the group {self._group!r} is empty")
        return self.context.forward(self._choice.choose(members, message))

"""The keyed actor of the rolling restarts. It stores the number of every message, so a lost or repeated one shows.

This module must also run with the last release.
"""

from actors import Actor, Ask, Durable, Tell

KEYS = [f"k{number}" for number in range(8)]


class Book(Ask[int], wire_name="restarts.Book"):
    number: int
    seconds: float = 0.0
    later: bool = False
    """Whether a task produces the reply."""
    also: str = ""
    """Another key, which the handler asks to book the negated number."""


class Note(Tell, wire_name="restarts.Note"):
    number: int


class ListEntries(Ask[list[int]], wire_name="restarts.ListEntries"):
    pass


class Locate(Ask[str], wire_name="restarts.Locate"):
    pass


class Account(Actor):
    entries: Durable[list[int]] = []  # noqa: RUF012

    def __init__(self, key):
        self.key = key

    async def receive(self, message):
        match message:
            case Book(later=True):
                return self.context.later(self.book(message), "book")
            case Book():
                return await self.book(message)
            case Note(number):
                self.entries = [*self.entries, number]
            case ListEntries():
                return self.entries
            case Locate():
                return self.context.system.name
        return None

    async def book(self, message):
        await self.context.clock.sleep(message.seconds)
        if message.also:
            await self.context.system.ref("accounts").of(message.also).ask(Book(-message.number))
        self.entries = [*self.entries, message.number]
        return message.number


def check_entries(sent, stored):
    """Each key must have stored exactly the numbers that were sent to it."""
    for key in KEYS:
        expected, found = set(sent.get(key, ())), stored[key]
        assert len(found) == len(set(found)), f"{key} handled a message twice: {sorted(found)}"
        assert set(found) == expected, f"{key} lost {expected - set(found)} and invented {set(found) - expected}"

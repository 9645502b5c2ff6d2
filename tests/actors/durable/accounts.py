"""Actors with durable fields, for the tests of this folder."""

from __future__ import annotations

from typing import Any

import msgspec

from actors import Actor, Ask, Durable, Keyed, Ref, Refused, Tell, child
from tests.actors.scene import FAST


class Deposit(Ask[int]):
    amount: int


class Note(Tell):
    text: str


class Notes(Ask[list[str]]):
    pass


class Withdraw(Ask[int]):
    """Refused, after it was noted, if there is not enough."""

    amount: int


class Crash(Ask[None]):
    """Crash after a change."""


class Close(Ask[str]):
    """Erase everything."""


class Account(Actor):
    total: Durable[int] = 0
    notes: Durable[list[str]]
    visits = 0

    def __init__(self, owner: str = "") -> None:
        self.owner = owner

    async def receive(self, message: Deposit | Note | Notes | Withdraw | Crash | Close) -> Any:
        self.visits += 1
        match message:
            case Deposit(amount):
                self.total += amount
                return self.total
            case Note(text):
                self.notes.append(text)
            case Notes():
                return self.notes
            case Withdraw(amount):
                if amount > self.total:
                    self.notes.append("refused")
                    raise Refused("overdrawn")
                self.total -= amount
                return self.total
            case Crash():
                self.total += 1_000_000
                raise RuntimeError("told to crash")
            case Close():
                self.context.erase()
                return "closed"
        return None


class Line(msgspec.Struct, frozen=True):
    text: str


class Wrote(msgspec.Struct, frozen=True):
    line: Line


class Cleared(msgspec.Struct, frozen=True):
    pass


class Document(Actor):
    """Stores events."""

    lines: Durable[list[Line]]
    readers: Durable[list[Ref[Any]]]

    def apply(self, event: Wrote | Cleared) -> None:
        match event:
            case Wrote(line):
                self.lines.append(line)
            case Cleared():
                self.lines.clear()

    async def receive(self, message: Note | Notes | Crash) -> list[str] | None:
        match message:
            case Note(text):
                self.context.record(Wrote(Line(text)) if text else Cleared())
            case Notes():
                return [line.text for line in self.lines]
            case Crash():
                self.context.record(Wrote(Line("never written")))
                raise RuntimeError("told to crash")
        return None


def keyed_accounts(idle_seconds: float | None = 10.0, factory: Any = Account) -> Keyed:
    return Keyed(child(factory, backoff=FAST), idle_seconds)

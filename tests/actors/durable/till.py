"""Durable actors for asks with IDs. This module must also run with the last release."""

import msgspec

from actors import Actor, Ask, Durable, Refused


class Pay(Ask[int], wire_name="till.Pay"):
    amount: int
    steps: tuple[str, ...] = ()
    """What the handler does after it has added the amount."""
    later: bool = False


class Total(Ask[int], wire_name="till.Total"):
    pass


class Declined(Refused):
    pass


class Paid(msgspec.Struct):
    amount: int


class Till(Actor):
    total: Durable[int] = 0

    def __init__(self, key="", runs=None):
        self.runs = [] if runs is None else runs

    def add(self, amount):
        self.total += amount

    async def receive(self, message: Pay | Total):
        if isinstance(message, Total):
            return self.total
        self.runs.append(message.amount)
        return self.context.later(self.pay(message)) if message.later else await self.pay(message)

    async def pay(self, message):
        self.add(message.amount)
        for step in message.steps:
            match step:
                case "sleep":
                    await self.context.clock.sleep(1.0)
                case "commit":
                    await self.context.commit()
                case "erase":
                    self.context.erase()
                case "refuse":
                    raise Declined("declined", detail=self.total)
                case "crash once" if self.runs.count(message.amount) == 1:
                    raise RuntimeError("told to crash")
        return self.total


class EventTill(Till):
    def apply(self, event: Paid):
        self.total += event.amount

    def add(self, amount):
        self.context.record(Paid(amount))


class CarelessTill(EventTill):
    """Changes its field without an event, so that each change is a snapshot."""

    add = Till.add


TILLS = [Till, EventTill, CarelessTill]

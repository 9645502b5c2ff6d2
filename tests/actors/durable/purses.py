"""Versions of a class that counts coins, and then cents. Earlier releases can import this module."""

import msgspec

import actors
from actors import Actor, Ask, Durable, System


class Add(Ask[dict]):
    """Adds to the last field that the class declares, and returns all fields as plain data."""

    amount: int = 0


class Added(msgspec.Struct):
    coins: int = 0


def define_class(fields, *bases, **members):
    """``fields`` has the type of each field, and ``members`` the defaults and methods."""
    annotations = {name: Durable[type_] for name, type_ in fields.items()}
    return type("Purse", (*bases, Showing), {"__annotations__": annotations, **members})


class Showing(Actor):
    async def receive(self, message: Add) -> dict:
        *_, last = fields = self._durable.types
        if message.amount and self._durable.events:
            (event,) = self._durable.events.values()
            self.context.record(event(message.amount))
        elif message.amount:
            setattr(self, last, getattr(self, last) + message.amount)
        codec = self.context.system.codec
        return codec.decode_value(codec.encode_value({name: getattr(self, name) for name in fields}))


def convert_to_cents(self, saved):
    if "coins" in saved:
        saved["cents"] = 100 * saved.pop("coins")
    return saved


def add_coins(self, event: Added):
    self.coins += event.coins


def add_cents(self, event: Added):
    self.cents += 100 * event.coins


Coins = define_class({"coins": int})
CoinEvents = define_class({}, Coins, apply=add_coins)
Cents = define_class({"cents": int})
Unnumbered = define_class({}, Cents, migrate=convert_to_cents)
"""Only releases up to 0.7.0 start this class."""


def define_first(convert, *, defaults=False):
    """Migration 1, for classes with and without events."""
    keep_event = actors.migration(1, events=True, defaults=defaults)(lambda _, *event: [event])
    return {
        "step": actors.migration(1, defaults=defaults)(lambda self, saved: convert(self, saved)),
        "keep": keep_event,
    }


async def show(store, cls, amount=0):
    async with System(store=store) as system:
        return await (await system.spawn(cls, name="ann")).ask(Add(amount), 60.0)


class Visit(Ask[None]):
    pass


async def load(store, annotation, initial=None, *, name="value", **members):
    """The field of a class with that annotation. A new actor stores ``initial``."""
    values = []

    async def receive(self, message: Visit) -> None:
        if initial is not None:
            setattr(self, name, initial)
        values.append(getattr(self, name))

    annotations = {name: Durable[annotation | None]}
    cls = type("Holder", (Actor,), {"__annotations__": annotations, "receive": receive, **members})
    async with System(store=store) as system:
        await (await system.spawn(cls, name="ann")).ask(Visit(), 60.0)
    return values[0]

"""Actors with a ``LargeDict`` that do whatever a test tells them."""

import asyncio
import copy
from datetime import datetime
from zoneinfo import ZoneInfo

import msgspec

from actors import Actor, Ask, Durable, LargeDict, System, Tell
from actors.testing import MemoryStore

PARIS = datetime(2030, 7, 1, tzinfo=ZoneInfo("Europe/Paris"))


class Act(Ask[None]):
    number: int


class Ring(Tell):
    pass


class Entry(msgspec.Struct, gc=False):
    amount: int = 0
    notes: list[int] = []


class CountingStore(MemoryStore):
    written = 0

    async def commit(self, changes):
        self.written += sum(len(change.state or b"") + sum(map(len, change.events)) for change in changes)
        await super().commit(changes)


def define_class(annotation=LargeDict[int, Entry], **members):
    """Its actors call the function that ``Act`` names by its position."""

    async def receive(self, message: Act | Ring):
        if isinstance(message, Act) and asyncio.iscoroutine(result := self.actions[message.number](self)):
            await result

    annotations = {"entries": Durable[annotation], "count": Durable[int]}
    return type("Ledger", (Actor,), {"__annotations__": annotations, "actions": [], "receive": receive, **members})


async def act(ref, cls, action, **options):
    cls.actions.append(action)
    await ref.ask(Act(len(cls.actions) - 1), 60.0, **options)


async def run(store, *actions, cls=None):
    """Start an instance, perform ``actions``, and return a copy of the entries."""
    cls, shown = cls or define_class(), []
    async with System(store=store) as system:
        ledger = await system.spawn(cls, name="ledger")
        for action in (*actions, lambda actor: shown.append(copy.deepcopy(dict(actor.entries)))):
            await act(ledger, cls, action)
    return shown[0]


def fill(count):
    return lambda actor: actor.entries.update({key: Entry(key) for key in range(count)})

"""Desks that post notes to each other, and do what a test tells them."""

import asyncio
from contextlib import asynccontextmanager

from actors import (
    Actor,
    Ask,
    Durable,
    Keyed,
    Refused,
    Returned,
    System,
    Tell,
)

HOUR = 3600.0
ACTIONS = {}
"""By the text of a ``Note``: what its handler does instead of keeping the text."""
STARTS = []


class Note(Tell):
    text: str


class Run(Ask[None]):
    name: str


class Read(Ask[list[str]]):
    pass


class Desk(Actor):
    notes: Durable[list[str]]

    def __init__(self, name: str) -> None:
        self.name = name

    async def start(self) -> None:
        STARTS.append(self.name)

    async def receive(self, message: Note | Run | Read | Returned):
        match message:
            case Note(text) | Run(text) if text in ACTIONS:
                result = ACTIONS[text](self)
                return await result if asyncio.iscoroutine(result) else result
            case Note(text):
                self.notes.append(text)
            case Returned(Note(text), refusal, receiver):
                self.notes.append(f"{text} {type(refusal).__name__} {refusal.code} {receiver.path}")
            case Read():
                return self.notes
        return None

    def post(self, to, *texts, **options):
        for text in texts:
            self.context.post(self.context.system.ref("desks").of(to), Note(text), **options)


class Office:
    def __init__(self, system, desks):
        self.system, self.desks = system, desks
        self.dead_letters = []
        system.dead_letters.subscribe(lambda letter: self.dead_letters.append(letter.reason))

    async def run(self, name, function):
        ACTIONS["run"] = function
        await self.desks.of(name).ask(Run("run"))

    async def post(self, name, to, *texts, **options):
        await self.run(name, lambda desk: desk.post(to, *texts, **options))

    async def read(self, name):
        return await self.desks.of(name).ask(Read())


@asynccontextmanager
async def open_office(store, desk=Desk, idle_seconds=5.0, **options):
    async with System(store=store, **options) as system:
        yield Office(system, await system.spawn(Keyed(desk, idle_seconds=idle_seconds), name="desks"))


def crash(desk):
    desk.notes.append("half")
    raise ZeroDivisionError("by design")


def refuse(desk):
    raise Refused("closed")

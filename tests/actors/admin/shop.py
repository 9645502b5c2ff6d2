"""An application with each kind of stored data, whose days are seeded."""

import asyncio
import random
import time
from contextlib import asynccontextmanager
from datetime import UTC, datetime
from decimal import Decimal
from typing import Any
from zoneinfo import ZoneInfo

import msgspec

from actors import (
    Actor,
    Ask,
    Durable,
    Job,
    JobRules,
    Jobs,
    Keyed,
    LargeDict,
    Refused,
    Subscribe,
    Supervisor,
    System,
    Tell,
    Topic,
    child,
    list_jobs,
    migration,
    submit,
)
from actors.clock import LoopClock

DAY = 86_400.0
PATIENCE = 240.0
KEYS = ("ann", "ann-b", "a/b", "zoë", "100%", " ")
RULES = JobRules(keep_seconds=30 * DAY)


class Put(Ask[int]):
    text: str


class Drop(Ask[int]):
    text: str


class Plan(Ask[int]):
    text: str


class Send(Ask[int]):
    text: str


class Read(Ask[str]):
    pass


class Ring(Tell):
    text: str


class Entry(msgspec.Struct):
    at: datetime
    price: Decimal
    data: bytes


class Base(Actor):
    keep_replies_seconds = 30 * DAY
    effects: asyncio.Queue
    """Gets what happens without a message of the test."""

    def __init__(self, key: str = "") -> None:
        self.key = key

    async def receive(self, message: Put | Drop | Plan | Send | Read | Ring) -> Any:
        match message:
            case Read():
                return repr((self.read(), sorted(self.context.reminders())))
            case Plan(text):
                self.context.remind(text, DAY / 2, Ring(text))
            case Send(text):
                self.context.post(self.context.system.ref("plain").of("zoë"), Ring(text), delay_seconds=DAY / 2)
            case Ring(text):
                self.put("rung")
                self.effects.put_nowait(text)
            case Put(text):
                self.put(text)
            case Drop(text):
                self.drop(text)
        return len(self.read())


class Plain(Base):
    texts: Durable[list[str]]
    odd: Durable[dict[int, Any]]

    def put(self, text):
        self.texts.append(text)
        self.odd[len(self.odd)] = [1.0, 2**63, float("inf"), {"$int": text}, True, None][len(self.odd) % 6]

    def drop(self, text):
        del self.texts[:1]

    def read(self):
        return [*self.texts, self.odd]


class Large(Base):
    entries: Durable[LargeDict[str, Entry]]

    def put(self, text):
        zone = ZoneInfo("Europe/Oslo") if len(text) % 2 else UTC
        self.entries[text] = Entry(datetime(2025, 5, 1, tzinfo=zone), Decimal("1.50"), text.encode())

    def drop(self, text):
        self.entries.pop(next(iter(self.entries), ""), None)

    def read(self):
        return list(self.entries.items())


class Wrote(msgspec.Struct):
    line: str


class Diary(Base):
    lines: Durable[list[str]]

    def apply(self, event: Wrote) -> None:
        self.lines.append(event.line)

    def put(self, text):
        self.context.record(Wrote(text))

    drop = put

    def read(self):
        return self.lines


class Numbered(Plain):
    @migration(1, defaults=True)
    def shout(self, saved: dict) -> dict:
        return {**saved, "texts": [f"{text}!" for text in saved["texts"]]}


class Printer(Actor):
    async def receive(self, message: Put) -> int:
        Base.effects.put_nowait(message.text)
        if message.text.endswith("3"):
            raise Refused("jammed")
        return len(message.text)


class Listener(Actor):
    def __init__(self, key: str) -> None:
        pass

    async def receive(self, message: Ring) -> None:
        Base.effects.put_nowait(message.text)


class Shop:
    def __init__(self, system):
        self.system = system
        self.actors = [system.ref(name).of(key) for name in ("plain", "large", "diaries", "numbered") for key in KEYS]
        self.actors += [system.ref(path) for path in ("till", "office/diary", "office/large")]
        self.queues = [system.ref("printer"), system.ref("printers").of("ann")]

    async def expect(self, texts):
        async with asyncio.timeout(PATIENCE):
            assert sorted([await Base.effects.get() for _ in texts]) == sorted(texts)

    async def subscribe(self):
        await self.system.ref("topics").of("news").ask(Subscribe(self.system.ref("listeners").of("bob")), PATIENCE)

    async def publish(self):
        await self.system.ref("topics").of("news").tell(Ring("news"))
        await self.expect(["news"])


@asynccontextmanager
async def open_shop(store, day=0, name="web-1"):
    clock, Base.effects = LoopClock(), asyncio.Queue()
    clock.time = lambda: time.time() + day * DAY
    async with System(name, store=store, clock=clock) as system:
        kinds = {"plain": Plain, "large": Large, "diaries": Diary, "numbered": Numbered if day else Plain}
        kinds |= {"printers": lambda key: Jobs(Printer, rules=RULES), "listeners": Listener, "topics": Topic}
        for path, kind in kinds.items():
            await system.spawn(Keyed(kind), name=path)
        await system.spawn(Plain, name="till")
        await system.spawn(Supervisor(children=[child(Diary, name="diary"), child(Large, name="large")]), name="office")
        await system.spawn(Jobs, Printer, rules=RULES, name="printer")
        yield Shop(system)


RELEASED_KINDS = (Put, Put, Drop, Plan, Job)


class Customer:
    """Does the same for each ``seed``. ``transcript`` has all replies."""

    def __init__(self, seed, kinds=(Put, Put, Put, Drop, Plan, Send, Job)):
        self._kinds = kinds
        self._chance = random.Random(seed)
        self._due, self._asked, self._jobs = [], [], []
        self.transcript = []

    async def spend_day(self, shop, steps=60):
        await shop.expect(self._due)  # No message has started the keys yet.
        self._due = []
        for queue, text in self._jobs:
            try:
                self.transcript.append(await Job(shop.queues[queue], text, Put).result(PATIENCE))
            except Refused as refusal:
                self.transcript.append(refusal.code)
        for index, message in self._asked:
            self.transcript.append(await shop.actors[index].ask(message, PATIENCE, id=message.text))
        for _ in range(steps):
            await self._take_step(shop, f"{'x' * self._chance.randrange(3)}{len(self.transcript)}")
        self.transcript += [await actor.ask(Read(), PATIENCE) for actor in shop.actors]
        self.transcript += [[job.id for job in await list_jobs(queue)] for queue in shop.queues]

    async def _take_step(self, shop, text):
        chance = self._chance
        index = chance.choice([chance.randrange(len(shop.actors)), -chance.randint(1, 3), 6, 18])
        kind = chance.choice(self._kinds)
        self._due += [text] * (kind in (Plan, Send, Job))
        if kind is Job:
            self._jobs.append((index % 2, text))
            await submit(shop.queues[index % 2], Put(text), id=text, delay_seconds=DAY / 2)
            self.transcript.append(text)
            return
        has_id = chance.random() < 0.4
        self._asked += [(index, kind(text))] * has_id
        self.transcript.append(await shop.actors[index].ask(kind(text), PATIENCE, id=text if has_id else None))

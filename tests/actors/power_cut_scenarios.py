"""Durable state and jobs in the simulation: several lives of one program, each but the last ended by a power cut."""

import asyncio
import random
from collections.abc import Sequence
from typing import Any

import msgspec

from actors import Actor, ActorError, Ask, Durable, Job, JobRules, Jobs, Keyed, PoolSize, Ref, System, child, submit
from actors.durable.store import Change
from actors.testing import MemoryStore
from tests.actors.ledger import Ledger
from tests.actors.scene import FAST, Scene

LIVES = 3
CLIENTS = 2
CHANGES = 10
KEYS = ("a", "b")
Answered = dict[tuple[str, str], list[tuple[int, int]]]
"""By path and key: each number with the length of the list after it."""


class Count(Ask[int]):
    """Add ``number`` to the list and reply with its length."""

    number: int
    fatal: bool = False


class Read(Ask[list[int]]):
    pass


class Tally(Actor):
    """Stores its list as a whole."""

    numbers: Durable[list[int]]

    def __init__(self, key: str) -> None:
        self.key = key

    async def receive(self, message: Count | Read) -> int | list[int]:
        if isinstance(message, Read):
            return self.numbers
        self.add(message.number)
        await self.context.clock.sleep(self.context.random.choice((0.0, 0.0, 0.001)))
        if message.fatal:
            raise RuntimeError("a change that crashes, as the seed wants it")
        return len(self.numbers)

    def add(self, number: int) -> None:
        self.numbers.append(number)


class Added(msgspec.Struct, frozen=True):
    number: int


class Story(Tally):
    """Stores each number as an event."""

    def apply(self, event: Added) -> None:
        self.numbers.append(event.number)

    def add(self, number: int) -> None:
        self.context.record(Added(number))


class Make(Ask[int]):
    number: int


class Maker(Actor):
    """Does the jobs, and crashes over some."""

    def __init__(self, completed_numbers: list[int]) -> None:
        self.made = completed_numbers

    async def receive(self, message: Make) -> int:
        await self.context.clock.sleep(self.context.random.choice((0.0, 0.002, 0.01)))
        if self.context.random.random() < 0.1:
            raise RuntimeError("a job that crashes, as the seed wants it")
        self.made.append(message.number)
        return message.number


class UnreliableStore(MemoryStore):
    """Its commits take some time. One that a power cut interrupts may be stored or not."""

    def __init__(self, chance: random.Random) -> None:
        super().__init__()
        self.chance = chance

    async def commit(self, changes: Sequence[Change]) -> None:
        await asyncio.sleep(self.chance.choice((0.0, 0.002, 0.01)))
        if self.broken and self.chance.random() < 0.5:
            self.apply(changes)
        await super().commit(changes)


async def check_state_survives_power_cuts(scene: Scene) -> None:
    """No change that was answered is lost or made twice, whenever the power is cut.

    Runs for every third seed, as it takes longer than most scenarios together.
    """
    if scene.seed % 3 != 1:
        return
    rng = scene.chance("lives")
    disk = UnreliableStore(rng)
    answered: Answered = {}
    for life in range(LIVES):
        disk.broken = ""
        async with System(seed=scene.seed + life, store=disk) as system:
            tallies = [await _spawn_keyed(system, kind) for kind in (Tally, Story)]
            clients = [
                _send_counts(tallies, (life * CLIENTS + client) * CHANGES, rng, answered) for client in range(CLIENTS)
            ]
            counting = asyncio.gather(*clients)
            await asyncio.sleep(rng.uniform(0.0, 0.1))
            disk.broken = "a power cut"
            await counting
    disk.broken = ""
    async with System(store=disk) as system:
        for kind in (Tally, Story):
            tally = await _spawn_keyed(system, kind)
            for key in KEYS:
                check_answers(scene.ledger, key, await tally.of(key).ask(Read()), answered.get((tally.path, key), []))


async def check_jobs_survive_power_cuts(scene: Scene) -> None:
    """Each job whose submission was answered is done, whenever the power is cut. Runs for every third seed."""
    if scene.seed % 3 != 2:
        return
    rng = scene.chance("jobs")
    disk, completed, submitted = UnreliableStore(rng), [], []
    rules = JobRules(attempts=100, backoff=FAST)
    for life in range(LIVES + 1):
        disk.broken = ""
        async with System(seed=scene.seed + life, store=disk, given_up=lambda ref, exit: None) as system:
            makers = await system.spawn(
                Jobs, child(Maker, completed), PoolSize(0, 2), rules, name="makers", backoff=FAST
            )
            if life == LIVES:
                results = await asyncio.gather(*(Job(makers, str(number), Make).result() for number in submitted))
                scene.ledger.objects(results == submitted, f"the jobs {submitted} have the results {results}")
                scene.ledger.objects(
                    set(submitted) <= set(completed), f"of the jobs {submitted} only {completed} were done"
                )
                return
            submitting = asyncio.create_task(_submit_jobs(makers, life * CHANGES, rng, submitted))
            await asyncio.sleep(rng.uniform(0.0, 0.1))
            disk.broken = "a power cut"
            await submitting


async def _submit_jobs(makers: Ref[Any], first: int, rng: random.Random, submitted: list[int]) -> None:
    for number in range(first, first + CHANGES):
        try:
            await submit(makers, Make(number), id=str(number), priority=rng.randrange(3))
        except ActorError:
            continue
        submitted.append(number)
        await asyncio.sleep(rng.choice((0.0, 0.005, 0.01)))


async def _spawn_keyed(system: System, kind: type[Tally]) -> Ref[Any]:
    return await system.spawn(Keyed(child(kind, backoff=FAST), idle_seconds=0.005), name=kind.__name__)


async def _send_counts(tallies: list[Ref[Any]], first: int, rng: random.Random, answered: Answered) -> None:
    for number in range(first, first + CHANGES):
        tally, key = rng.choice(tallies), rng.choice(KEYS)
        try:
            count = await tally.of(key).ask(Count(number, rng.random() < 0.1))
        except ActorError:
            continue
        answered.setdefault((tally.path, key), []).append((number, count))
        await asyncio.sleep(rng.choice((0.0, 0.005, 0.01)))


def check_answers(ledger: Ledger, key: str, stored: list[int], answered: list[tuple[int, int]]) -> None:
    """Each answered number must be in its place, and none be there twice."""
    for number, count in answered:
        place = stored[count - 1 : count]
        ledger.objects(place == [number], f"{key} answered that {number} was its {count}th number, and has {stored}")
    ledger.objects(len(set(stored)) == len(stored), f"{key} made a change twice: {stored}")

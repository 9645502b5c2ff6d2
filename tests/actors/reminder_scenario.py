"""A scenario of the simulation: reminders of keys on two systems, one of which stops or loses its store.

The invariant is that every acknowledged reminder takes effect exactly once and not early, or is reported as a dead
letter, without any further message to its key. A reminder whose cancellation was acknowledged has no effect.
"""

import asyncio
from contextlib import suppress

from actors import Actor, ActorError, Ask, Durable, Keyed, Ref, Refused, Secret, System, Tell, child
from actors.testing import MemoryNetwork, SharedMemoryStore
from tests.actors.scene import FAST, Scene

KEYS = 3
REMINDERS = 8
DELAYS = (0.0, 0.3, 2.0, 25.0)
"""The longest delay lets the key stop as idle."""
REST_SECONDS = 60.0


class Plan(Ask[None]):
    number: int
    seconds: float
    behaviour: str


class Unplan(Ask[bool]):
    number: int


class Remember(Tell):
    number: int
    due: float
    behaviour: str


class Recall(Ask[tuple[list[int], list[int], float]]):
    """Reply with the handled reminders, the refused reminders, and the time of the latest delivery."""


class Planner(Actor):
    handled: Durable[list[int]]
    refused: Durable[list[int]]
    last_delivery: Durable[float]

    def __init__(self, key: str, scene: Scene, crashed: set[int]) -> None:
        self.scene, self.crashed = scene, crashed

    async def receive(self, message: Plan | Unplan | Remember | Recall) -> object:
        now = self.context.clock.monotonic()
        match message:
            case Plan(number, seconds, behaviour):
                self.context.remind(str(number), seconds, Remember(number, now + seconds, behaviour))
            case Unplan(number):
                return self.context.cancel_reminder(str(number))
            case Remember(number, due, behaviour):
                self.scene.ledger.objects(now > due - 0.001, f"the reminder {number} is early")
                self.last_delivery = now
                await self._handle_reminder(number, behaviour)
            case Recall():
                return self.handled, self.refused, self.last_delivery
        return None

    async def _handle_reminder(self, number: int, behaviour: str) -> None:
        if behaviour == "refuse":
            self.refused.append(number)
            raise Refused("no")
        self.handled.append(number)
        await asyncio.sleep(0.2)
        if behaviour == "crash" and number not in self.crashed:
            self.crashed.add(number)
            raise RuntimeError("told to crash")


async def check_reminders_take_effect_once(scene: Scene) -> None:
    rng, crashed, dead_letters = scene.chance("reminders"), set(), []
    store, network = SharedMemoryStore(lease_seconds=12.0, seconds=rng.choice((0.001, 0.05))), MemoryNetwork(scene.seed)
    spec = Keyed(child(Planner, scene, crashed, backoff=FAST), idle_seconds=0.5)

    async def start_planners(system: System) -> Ref:
        system.dead_letters.subscribe(lambda letter: dead_letters.append(letter.reason))
        await system.listen(f"tcp://{system.name}:7000", Secret(b"x" * 16))
        return await system.spawn(spec, name="planners")

    async with System("heir", seed=scene.seed, store=store, network=network.host("heir")) as heir:
        planners = await start_planners(heir)
        drain_seconds = rng.choice((0.0, 5.0))
        async with System(
            "first", seed=scene.seed, store=store, network=network.host("first"), drain_seconds=drain_seconds
        ) as first:
            expected, cancelled = await _plan_reminders(await start_planners(first), scene)
            if rng.random() < 0.3:
                store.cut.add("first")
            await asyncio.sleep(rng.choice((0.0, 0.1, 2.1)))
        await asyncio.sleep(REST_SECONDS)
        rest_end = heir.clock.monotonic()
        replies = [await planners.of(key).ask(Recall()) for key in range(KEYS)]
    objects = scene.ledger.objects
    effects = [number for handled, refused, _ in replies for number in handled + refused]
    objects(len(effects) == len(set(effects)), f"a reminder took effect twice: {effects}")
    objects(expected <= set(effects), f"of the reminders {expected}, only {effects} took effect")
    objects(not cancelled & set(effects), f"of the cancelled reminders {cancelled}, some are in {effects}")
    objects(all(last_delivery < rest_end for *_, last_delivery in replies), "a reminder waited for a message")
    refused_count = sum(len(refused) for _, refused, _ in replies)
    objects(dead_letters.count("refused") >= refused_count, "a refused reminder is no dead letter")


async def _plan_reminders(planners: Ref, scene: Scene) -> tuple[set[int], set[int]]:
    """Returns the reminders that must take effect, and those that must not. A failed ask leaves the outcome open."""
    rng, expected, cancelled = scene.chance("plans"), set(), set()
    for number in range(REMINDERS):
        planner = planners.of(rng.randrange(KEYS))
        with suppress(ActorError):
            await planner.ask(Plan(number, rng.choice(DELAYS), rng.choice(("", "", "crash", "refuse"))))
            await asyncio.sleep(rng.choice((0.0, 0.0, 0.3, 1.0)))
            is_cancelled = rng.random() < 0.2 and await planner.ask(Unplan(number))
            (cancelled if is_cancelled else expected).add(number)
    return expected, cancelled

"""Keys in the simulation that several systems share: the systems lose the store, each other, and their actors."""

import asyncio
import random
from contextlib import AsyncExitStack
from typing import Any

from actors import ActorError, Exit, Keyed, Ref, Secret, System, child
from actors.testing import MemoryNetwork, SharedMemoryStore
from tests.actors.power_cut_scenarios import CHANGES, KEYS, Answered, Count, Read, Story, Tally, check_answers
from tests.actors.scene import FAST, Scene

SYSTEMS = ("x", "y", "z")
SECRET = Secret(b"the systems of a simulation")
LEASE_SECONDS = 2.0
FAULT_COUNT = 4
REST_SECONDS = 10.0
"""After the last fault: enough for new leases and connections."""


class Held(Tally):
    """Counts how many systems hold a key."""

    def __init__(self, key: str, scene: Scene, holders: dict[str, list[str]]) -> None:
        super().__init__(key)
        self.scene = scene
        self.holders = holders

    async def start(self) -> None:
        holders = self.holders.setdefault(self.context.path, [])
        holders.append(self.context.system.name)
        self.scene.ledger.objects(len(holders) == 1, f"{self.context.path} is held by {holders}")

    async def stop(self, exit: Exit) -> None:
        self.holders[self.context.path].remove(self.context.system.name)


class HeldStory(Story, Held):
    """The same with events."""


class ReorderingStore(SharedMemoryStore):
    """A shared store whose calls may overtake each other."""

    def __init__(self, chance: random.Random) -> None:
        super().__init__(LEASE_SECONDS)
        self.chance = chance

    def delay(self) -> float:
        return self.chance.choice((0.0, 0.001, 0.02))


class SharedStoreCluster:
    """The systems, their shared store and network, and the injection of faults."""

    def __init__(self, scene: Scene) -> None:
        self.scene = scene
        self.chance = scene.chance("moves")
        self.store = ReorderingStore(self.chance)
        self.network = MemoryNetwork(scene.seed, loss=self.chance.choice((0.0, 0.05)))
        self.idle_seconds = self.chance.choice((0.01, 10.0))
        self.holders: dict[str, list[str]] = {}
        self.tallies: dict[str, list[Ref[Any]]] = {}
        self.systems: dict[str, System] = {}

    async def start(self, stack: AsyncExitStack, name: str) -> None:
        system = System(name, seed=self.scene.seed, store=self.store, network=self.network.host(name))
        self.systems[name] = await stack.enter_async_context(system)
        await system.listen(f"tcp://{name}:1", SECRET)
        self.tallies[name] = [
            await system.spawn(
                Keyed(child(kind, self.scene, self.holders, backoff=FAST), self.idle_seconds), name=kind.__name__
            )
            for kind in (Held, HeldStory)
        ]

    async def harm(self) -> None:
        for _ in range(FAULT_COUNT):
            await asyncio.sleep(self.chance.uniform(0.0, 0.1))
            victim = self.chance.choice(SYSTEMS)
            match self.chance.randrange(4):
                case 0:
                    self.store.cut.add(victim)
                    await asyncio.sleep(self.chance.uniform(0.0, 2 * LEASE_SECONDS))
                    self.store.cut.clear()
                case 1:
                    self.network.partition([victim], [name for name in SYSTEMS if name != victim])
                    await asyncio.sleep(self.chance.uniform(0.0, LEASE_SECONDS))
                    self.network.heal()
                case 2:
                    self.network.reset(victim)
                case 3:
                    system = self.systems[victim]
                    for path in [path for path in system.cells if path.endswith(KEYS)]:
                        system.kill(path)

    async def count(self, first: int, rng: random.Random, answered: Answered) -> None:
        for number in range(first, first + CHANGES):
            tally, key = rng.choice(self.tallies[rng.choice(SYSTEMS)]), rng.choice(KEYS)
            try:
                count = await tally.of(key).ask(Count(number, rng.random() < 0.1))
            except ActorError:
                continue
            answered.setdefault((tally.path, key), []).append((number, count))
            await asyncio.sleep(rng.choice((0.0, 0.05, 1.0)))


async def check_key_ownership(scene: Scene) -> None:
    """One system holds a key at a time, and no answered change is lost. Runs for every sixth seed."""
    if scene.seed % 6 != 0:
        return
    machines, answered = SharedStoreCluster(scene), {}
    async with AsyncExitStack() as stack:
        for name in SYSTEMS:
            await machines.start(stack, name)
        clients = [machines.count(client * CHANGES, machines.chance, answered) for client in range(3)]
        await asyncio.gather(machines.harm(), *clients)
        await asyncio.sleep(REST_SECONDS)
        for tally in machines.tallies[machines.chance.choice(SYSTEMS)]:
            for key in KEYS:
                stored = await tally.of(key).ask(Read())
                check_answers(scene.ledger, key, stored, answered.get((tally.path, key), []))

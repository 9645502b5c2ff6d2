"""A scenario of the simulation: streamed replies, whose readers leave and whose producers and connections are lost.

The invariant is that a reader gets a prefix of the items, and all of them unless it gets an error. The producer stays
within its window, and in the end no iterator and no ask is open.
"""

import asyncio
from collections.abc import AsyncIterator
from contextlib import AsyncExitStack

from actors import Actor, ActorError, Keyed, Pool, PoolSize, Refused, Streamed, child, unlimited
from tests.actors.power_cut_scenarios import KEYS
from tests.actors.scene import FAST, Scene
from tests.actors.shared_key_scenario import REST_SECONDS, SYSTEMS, SharedStoreCluster

READERS = 6
WINDOW_ITEMS = 64


class Emit(Streamed[int]):
    reader: int
    items: int
    fails: bool


class Emitter(Actor):
    def __init__(self, key: str, produced: dict[int, int], running: set[int]) -> None:
        self.produced, self.running = produced, running

    async def receive(self, message: Emit) -> AsyncIterator[int]:
        return self._emit(message)

    async def _emit(self, message: Emit) -> AsyncIterator[int]:
        self.running.add(message.reader)
        try:
            for item in range(message.items):
                if item % 40 == 1:
                    await asyncio.sleep(0.03)
                self.produced[message.reader] = item + 1
                yield item
            if message.fails:
                raise Refused("no")
        finally:
            self.running.remove(message.reader)


async def check_streams_end_or_fail(scene: Scene) -> None:
    """Runs for every third seed."""
    if scene.seed % 3 != 2:
        return
    cluster, rng, objects = SharedStoreCluster(scene), scene.chance("streams"), scene.ledger.objects
    produced, running = {}, set()

    async def read(reader: int) -> None:
        message, received = Emit(reader, rng.choice((0, 3, 150)), rng.random() < 0.2), []
        path, node = rng.choice((f"emitters/{rng.choice(KEYS)}", "pool")), rng.choice(SYSTEMS)
        await asyncio.sleep(rng.uniform(0.0, 0.2))
        ref = cluster.systems[rng.choice(SYSTEMS)].ref(path, node)
        try:
            async with asyncio.timeout(rng.choice((0.001, 0.1, None, None))), ref.stream(message) as items:
                async for item in items:
                    received.append(item)
                    objects(produced[reader] <= len(received) + WINDOW_ITEMS, f"{message} is ahead of its window")
                    if rng.random() < 0.02:
                        await asyncio.sleep(0.2)
        except (ActorError, TimeoutError) as error:
            is_complete = getattr(error, "code", "") == "no"
        else:
            is_complete = True
            objects(not message.fails, f"{message} has ended without its error")
        expected = list(range(message.items if is_complete else len(received)))
        objects(received == expected, f"{message} has given {received}")

    async with AsyncExitStack() as stack:
        for name in SYSTEMS:
            await cluster.start(stack, name)
            keyed = Keyed(child(Emitter, produced, running, backoff=FAST), cluster.idle_seconds, unlimited)
            await cluster.systems[name].spawn(keyed, name="emitters")
            await cluster.systems[name].spawn(Pool, child(Emitter, "", produced, running), PoolSize(0, 2), name="pool")
        await asyncio.gather(cluster.harm(), *map(read, range(READERS)))
        await asyncio.sleep(2 * REST_SECONDS)
        objects(not running, f"the iterators of the readers {running} are still open")
        waiting = [name for name, system in cluster.systems.items() if system.asks.waiting]
        objects(not waiting, f"streams have left asks on {waiting}")

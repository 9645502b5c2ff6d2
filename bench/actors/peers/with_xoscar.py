"""xoscar: actors in the main process or a subprocess of its pool; messages by reference within a process."""

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from importlib.metadata import version
from typing import Any

import measure
import xoscar


class Counter(xoscar.Actor):
    def __init__(self) -> None:
        self.count = 0

    def put(self, message: Any) -> Any:
        self.count += 1
        return message

    def note(self, message: Any) -> None:
        self.count += 1

    def total(self) -> int:
        return self.count


@asynccontextmanager
async def start_pool(processes: int = 0) -> AsyncIterator[Any]:
    pool = await xoscar.create_actor_pool("127.0.0.1", n_process=processes)
    async with pool:
        yield pool


async def _measure_tells(watch: measure.Watch, count: int, processes: int) -> None:
    async with start_pool(processes) as pool:
        strategy = xoscar.allocate_strategy.ProcessIndex(processes)
        ref = await xoscar.create_actor(Counter, address=pool.external_address, allocate_strategy=strategy)
        with watch(count):
            for _ in range(count):
                await ref.note.tell(measure.MESSAGE)
            while await ref.total() < count:
                pass


async def _measure_asks(watch: measure.Watch, count: int, processes: int) -> None:
    async with start_pool(processes) as pool:
        strategy = xoscar.allocate_strategy.ProcessIndex(processes)
        ref = await xoscar.create_actor(Counter, address=pool.external_address, allocate_strategy=strategy)
        with watch(count):
            for _ in range(count):
                await ref.put(measure.MESSAGE)


async def tell(watch: measure.Watch) -> None:
    await _measure_tells(watch, 5_000, 0)


async def ask(watch: measure.Watch) -> None:
    await _measure_asks(watch, 5_000, 0)


async def remote_tell(watch: measure.Watch) -> None:
    await _measure_tells(watch, 3_000, 1)


async def remote_ask(watch: measure.Watch) -> None:
    await _measure_asks(watch, 1_500, 1)


async def spawn(watch: measure.Watch) -> None:
    async with start_pool() as pool:
        with watch(3_000):
            for _ in range(3_000):
                await xoscar.create_actor(Counter, address=pool.external_address)


async def idle(watch: measure.Watch) -> None:
    async with start_pool() as pool:
        with watch.weigh(5_000):
            for _ in range(5_000):
                ref = await xoscar.create_actor(Counter, address=pool.external_address)
                await ref.put(measure.SMALL)


if __name__ == "__main__":
    measure.main(
        {
            "tell": tell,
            "ask": ask,
            "spawn": spawn,
            "idle": idle,
            "remote_tell": remote_tell,
            "remote_ask": remote_ask,
        },
        version("xoscar"),
    )

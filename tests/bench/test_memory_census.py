from typing import Any

import msgspec

from actors import Actor, System
from orchestrator.bench.memory_census import get_allocated_size, measure_actor_memory, measure_reachable


class Leaf(msgspec.Struct, frozen=True, gc=False):
    """A struct without a collector header, whose references the garbage collector does not report."""

    part: bytes


class Store(Actor):
    def __init__(self, part: bytes) -> None:
        self.held = {"key": Leaf(part)}

    async def receive(self, message: Any) -> None: ...


class Reader(Actor):
    def __init__(self, part: bytes) -> None:
        self.seen = [part]
        self.friends = System

    async def receive(self, message: Any) -> None: ...


def test_an_object_that_is_reached_twice_counts_once() -> None:
    part = bytes(1000)
    size, count = measure_reachable([[part, part], Leaf(part)], set())
    assert count == 3
    assert size == get_allocated_size([part, part]) + get_allocated_size(part) + get_allocated_size(Leaf(part))


async def test_an_object_that_the_store_shares_counts_for_the_store() -> None:
    part = bytes(100_000)
    async with System("census") as system:
        await system.spawn(Reader, part, name="reader")
        await system.spawn(Store, part, name="store")
        usage = measure_actor_memory(system)
    assert usage["Store"][0] > 100_000
    assert usage["Reader"][0] < 10_000

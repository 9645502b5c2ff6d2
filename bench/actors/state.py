"""The CPU time of a message to a durable actor with a small and a large state: ``python -m bench.actors.state``."""

from __future__ import annotations

import argparse
import asyncio
import random
import statistics
import tempfile
import time
from typing import Any

import msgspec

import actors
from actors import Actor, Ask, Durable, Ref, System

ROUNDS = 3


class Entry(msgspec.Struct):
    account: str
    amount: int


class Fill(Ask[None]):
    size: int


class Read(Ask[int]):
    key: int


class Write(Ask[int]):
    key: int


class Ledger(Actor):
    entries: Durable[dict[int, Entry]]

    async def receive(self, message: Fill | Read | Write) -> int | None:
        if isinstance(message, Fill):
            self.entries.update({key: Entry(f"account-{key}", key) for key in range(message.size)})
            return None
        entry = self.entries[message.key]
        entry.amount += isinstance(message, Write)
        return entry.amount


async def measure(ledger: Ref[Any], kind: type[Read | Write], size: int, seconds: float, count: int = 1) -> float:
    """The mean microseconds of at least ``count`` asks, which take at least ``seconds`` of CPU time."""
    begin, done = time.process_time(), 0
    while done < count or time.process_time() - begin < seconds:
        await ledger.ask(kind(random.randrange(size)), 60.0)
        done += 1
    return (time.process_time() - begin) / done * 1e6


async def main(sizes: tuple[int, int], seconds: float) -> None:
    classes: dict[str, type[Actor]] = {"dict": Ledger}
    if hasattr(actors, "LargeDict"):  # Earlier releases can run this benchmark.
        annotations = {"entries": Durable[actors.LargeDict[int, Entry]]}
        classes["LargeDict"] = type("LargeLedger", (Ledger,), {"__annotations__": annotations})
    with tempfile.TemporaryDirectory() as folder:
        async with System(store=f"{folder}/state.db") as system:
            for name, cls in classes.items():
                ledgers: dict[int, Ref[Any]] = {}
                for size in sizes:
                    ledgers[size] = await system.spawn(cls, name=f"{name}{size}")
                    await ledgers[size].ask(Fill(size), 60.0)
                for kind in (Read, Write):
                    rounds = [
                        [await measure(ledgers[size], kind, size, seconds) for size in sizes] for _ in range(ROUNDS)
                    ]
                    small, large = map(statistics.median, zip(*rounds, strict=True))
                    print(
                        f"{name:9} {kind.__name__:5} {small:8.0f} µs with {sizes[0]}, {large:8.0f} µs with {sizes[1]}"
                    )
            if "LargeDict" in classes:  # So many writes that they include a snapshot.
                mean = await measure(ledgers[sizes[1]], Write, sizes[1], 0.0, sizes[1])
                print(f"LargeDict Write {mean:8.0f} µs on average over {sizes[1]} writes")


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--entries", type=int, default=100_000, help="the size of the large state")
    parser.add_argument("--seconds", type=float, default=1.0, help="the CPU time of each round")
    options = parser.parse_args()
    asyncio.run(main((10, options.entries), options.seconds))

"""The CPU time of a message to a durable actor with a small and a large state: ``python -m bench.actors.state``."""

from __future__ import annotations

import asyncio
import random
import statistics
import tempfile
import time
from typing import Any

import msgspec

import actors
from actors import Actor, Ask, Durable, Ref, System

SIZES = (10, 100_000)
ROUNDS = 3
ROUND_SECONDS = 1.0
"""Of CPU time."""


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


async def measure(ledger: Ref[Any], kind: type[Read | Write], size: int, count: int | None) -> float:
    """The mean microseconds of ``count`` asks, or of as many as fit into a round."""
    begin, done = time.process_time(), 0
    while done < count if count else time.process_time() - begin < ROUND_SECONDS:
        await ledger.ask(kind(random.randrange(size)), 60.0)
        done += 1
    return (time.process_time() - begin) / done * 1e6


async def main() -> None:
    classes: dict[str, type[Actor]] = {"dict": Ledger}
    if hasattr(actors, "LargeDict"):  # Earlier releases can run this benchmark.
        annotations = {"entries": Durable[actors.LargeDict[int, Entry]]}
        classes["LargeDict"] = type("LargeLedger", (Ledger,), {"__annotations__": annotations})
    with tempfile.TemporaryDirectory() as folder:
        async with System(store=f"{folder}/state.db") as system:
            for name, cls in classes.items():
                ledgers: dict[int, Ref[Any]] = {}
                for size in SIZES:
                    ledgers[size] = await system.spawn(cls, name=f"{name}{size}")
                    await ledgers[size].ask(Fill(size), 60.0)
                for kind in (Read, Write):
                    rounds = [[await measure(ledgers[size], kind, size, None) for size in SIZES] for _ in range(ROUNDS)]
                    small, large = map(statistics.median, zip(*rounds, strict=True))
                    print(
                        f"{name:9} {kind.__name__:5} {small:8.0f} µs with {SIZES[0]}, {large:8.0f} µs with {SIZES[1]}"
                    )
            if "LargeDict" in classes:  # So many writes that they include a snapshot.
                mean = await measure(ledgers[SIZES[1]], Write, SIZES[1], SIZES[1])
                print(f"LargeDict Write {mean:8.0f} µs on average over {SIZES[1]} writes")


if __name__ == "__main__":
    asyncio.run(main())

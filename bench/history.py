"""Times an actor with a long history in a ``LargeDict``: ``make bench-history``. PostgreSQL needs its programs.

Each step reports the CPU time of the process, and the most CPU time that passed between two turns of the event loop.
The store has the default lease, and a step fails if another key loses its instance.
"""

import argparse
import asyncio
import gc
import logging
import tempfile
import time
import uuid
from collections.abc import AsyncIterator, Callable, Iterable, Iterator
from contextlib import asynccontextmanager, contextmanager, suppress
from dataclasses import dataclass
from datetime import UTC, datetime
from itertools import batched, islice
from pathlib import Path
from typing import Any

import msgspec
import pydantic

from actors import Actor, Ask, Down, Durable, Keyed, LargeDict, Ref, System, migration
from actors.durable.postgres import PostgresStore
from tests.actors.durable.postgres import run_postgres

BATCH = 32
"""How many messages are under way at a time while the history grows."""
EVENT_SHARE = 0.14
"""After a change of this part of all entries, one in each message, a snapshot is almost due."""


class Line(msgspec.Struct):
    id: uuid.UUID
    at: datetime
    text: str


class Text(pydantic.BaseModel):
    text: str


class ToolCall(pydantic.BaseModel):
    name: str


@dataclass
class Turn:
    id: uuid.UUID
    at: datetime
    parts: list[Text | ToolCall]


def write_text(size: int) -> str:
    """A text that the database cannot compress."""
    return "".join(uuid.uuid4().hex for _ in range(size // 32 + 1))[:size]


ENTRIES: dict[str, tuple[type, Callable[[], Any]]] = {
    "struct": (Line, lambda: Line(uuid.uuid7(), datetime.now(UTC), write_text(635))),
    "pydantic": (Turn, lambda: Turn(uuid.uuid7(), datetime.now(UTC), [Text(text=write_text(545))])),
}
"""Each entry takes about 700 bytes in the store."""


class Do(Ask[int]):
    action: str
    key: int = 0


async def visit_in_turns(keys: Iterable[int], visit: Callable[[int], object]) -> None:
    for batch in batched(keys, 200, strict=False):
        for key in batch:
            visit(key)
        await asyncio.sleep(0)


def define_chat(entry: str) -> type[Actor]:
    cls, create = ENTRIES[entry]

    class Chat(Actor):
        history: Durable[LargeDict[int, cls]]  # type: ignore[valid-type]

        def __init__(self, key: str) -> None:
            self.instance = uuid.uuid4().int >> 80

        async def receive(self, message: Do) -> int:
            match message.action:
                case "write":
                    self.history[message.key] = create()
                case "fill":
                    await visit_in_turns(range(message.key), lambda key: self.history.update({key: create()}))
                case "newest":
                    return len(list(islice(reversed(self.history.values()), 20)))
                case "scan":
                    return sum(1 for _ in self.history.values())
                case "scan in turns":
                    await visit_in_turns(list(self.history), self.history.get)
                case "crash":
                    raise RuntimeError("told to crash")
            return self.instance

    return Chat


class Run:
    """The steps for one store and one class of entries."""

    def __init__(self, title: str, store: Any, entry: str, size: int) -> None:
        self._title, self._store, self._size = title, store, size
        self._chat = define_chat(entry)

    @asynccontextmanager
    async def open_chat(self, cls: type[Actor]) -> AsyncIterator[Ref[Any]]:
        async with System("bench", store=self._store) as system:
            chats = await system.spawn(Keyed(cls), name="chats")
            instance = await chats.of("other").ask(Do("identify"))
            gc.collect()  # What the earlier systems have left is no part of a step.
            yield chats.of("long")
            assert await chats.of("other").ask(Do("identify")) == instance, "the lease was kept"

    @asynccontextmanager
    async def measure(self, step: str) -> AsyncIterator[None]:
        longest, started = 0.0, time.process_time()

        async def watch() -> None:
            nonlocal longest
            while True:
                before = time.process_time()
                await asyncio.sleep(0.002)
                longest = max(longest, time.process_time() - before)

        watcher = asyncio.create_task(watch())
        await asyncio.sleep(0)
        yield
        seconds = time.process_time() - started
        await asyncio.sleep(0.01)
        watcher.cancel()
        print(f"| {self._title} | {step} | {seconds:.2f} | {longest:.3f} |", flush=True)

    async def write(self, chat: Ref[Any], keys: range) -> None:
        for start in range(0, len(keys), BATCH):
            await asyncio.gather(*(chat.ask(Do("write", key), None) for key in keys[start : start + BATCH]))

    async def start(self, step: str, cls: type[Actor]) -> None:
        async with self.open_chat(cls) as chat, self.measure(step):
            await chat.ask(Do("newest"), None)

    async def run_steps(self) -> None:
        due = int(self._size * EVENT_SHARE)
        async with self.open_chat(self._chat) as chat:
            await chat.ask(Do("fill", self._size), None)
        await self.start("start, and read the newest 20", self._chat)
        async with self.open_chat(self._chat) as chat:
            await self.write(chat, range(due))
        await self.start("the same, just before a snapshot", self._chat)
        async with self.open_chat(self._chat) as chat:
            await chat.ask(Do("newest"), None)
            async with self.measure(f"{due // 8:,} writes and a snapshot"):
                await self.write(chat, range(due, due + due // 8))
            async with self.measure("crash, and start again"):
                with suppress(Down):
                    await chat.ask(Do("crash"), None)
                await chat.ask(Do("newest"), None)
        for action in ("scan", "scan in turns"):
            async with self.open_chat(self._chat) as chat:
                await chat.ask(Do("newest"), None)
                async with self.measure(action):
                    await chat.ask(Do(action), None)
        migrated = type("Chat", (self._chat,), {"keep": migration(1, defaults=True)(lambda _, fields: fields)})
        await self.start("start with a migration", migrated)


@contextmanager
def open_store(name: str) -> Iterator[Any]:
    with tempfile.TemporaryDirectory() as folder:
        if name == "SQLite":
            yield Path(folder, "state.db")
        else:
            with run_postgres(Path(folder)) as url:
                yield PostgresStore(url)


def main() -> None:
    parser = argparse.ArgumentParser(prog="bench.history", description=__doc__)
    parser.add_argument("--size", type=int, default=100_000, help="the number of entries")
    parser.add_argument("--stores", nargs="+", choices=("SQLite", "PostgreSQL"), default=["SQLite", "PostgreSQL"])
    parser.add_argument("--entries", nargs="+", choices=ENTRIES, default=list(ENTRIES))
    options = parser.parse_args()
    logging.getLogger("actors").setLevel(logging.CRITICAL)  # One step is a crash.
    print(f"| Store | Entries | Step with {options.size:,} entries | CPU s | Longest hold s |\n{'|---' * 5}|")
    for name in options.stores:
        for entry in options.entries:
            with open_store(name) as store:
                asyncio.run(Run(f"{name} | {entry}", store, entry, options.size).run_steps())


if __name__ == "__main__":
    main()

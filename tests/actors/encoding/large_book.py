"""A program that runs on this tree and on the last release: ``large_book.py PATH CLASS``."""

import asyncio
import sys
from dataclasses import dataclass

from actors import Actor, Ask, Durable, System, migration
from actors.durable.sqlite import SqliteStore


class Show(Ask[str]):
    pass


@dataclass
class Line:
    text: str


@dataclass
class SizedLine(Line):
    size: int = 0


class Book(Actor):
    lines: Durable[list[Line]] = [Line(f"{number:1000}") for number in range(600)]  # noqa: RUF012

    async def receive(self, message: Show):
        self.lines.pop()
        return ""


class SizedBook(Actor):
    lines: Durable[list[SizedLine]]

    async def receive(self, message: Show):
        return f"{len(self.lines)} {self.lines[0].size}"


class FilledBook(SizedBook):
    @migration(1, defaults=False)
    def fill_sizes(self, saved):
        return {"lines": [{"size": 1000, **line} for line in saved["lines"]]}


async def show(path, name):
    """The store has no room for two copies of the state."""
    store = SqliteStore(path)
    store.max_change_bytes = 1_000_000
    async with System(store=store) as system:
        print(await (await system.spawn(globals()[name], name="book")).ask(Show(), 60.0))


if __name__ == "__main__":
    asyncio.run(show(*sys.argv[1:]))

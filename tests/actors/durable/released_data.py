"""Actors whose state, events and jobs the last release has stored in ``released_data.sql``.

To write the file again, run this module as a script with a checkout of that release on ``PYTHONPATH``.
"""

import asyncio
import sqlite3
import tempfile
from contextlib import closing
from dataclasses import dataclass
from datetime import UTC, datetime
from decimal import Decimal
from pathlib import Path
from typing import Any

import msgspec

from actors import Actor, Ask, Durable, Jobs, Keyed, Ref, Refused, System, submit
from actors.testing import run

DUMP = Path(__file__).with_suffix(".sql")
SINCE = datetime(2025, 5, 1, tzinfo=UTC)
DELAY_SECONDS = 600.0


@dataclass
class Item:
    name: str
    price: Decimal


class Add(Ask[Any]):
    __module__ = "released_data"  # The stored type name must not depend on how this module is imported.
    text: str


class Wrote(msgspec.Struct):
    line: str


class Basket(Actor):
    items: Durable[list[Item]]
    since: Durable[datetime] = SINCE
    own_ref: Durable[Ref[Any] | None]

    def __init__(self, key: str) -> None:
        self.key = key

    async def receive(self, message: Add) -> Any:
        self.items.append(Item(message.text, Decimal("1.50")))
        self.own_ref = self.own_ref or self.context.ref
        return [item.name for item in self.items], str(sum(item.price for item in self.items)), self.since, self.own_ref


class Diary(Actor):
    lines: Durable[list[str]]

    def apply(self, event: Wrote) -> None:
        self.lines.append(event.line)

    async def receive(self, message: Add) -> list[str]:
        self.context.record(Wrote(message.text))
        return self.lines


class Printer(Actor):
    async def receive(self, message: Add) -> str:
        if not message.text:
            raise Refused("empty")
        return message.text.upper()


async def spawn_all(system: System) -> tuple[Ref[Any], Ref[Any], Ref[Any]]:
    baskets = await system.spawn(Keyed(Basket), name="baskets")
    diary = await system.spawn(Diary, name="diary")
    queues = await system.spawn(Keyed(lambda key: Jobs(Printer)), name="queues")
    return baskets.of("ann"), diary, queues.of("print")


async def store_data(path: Path) -> None:
    async with System("shop", store=path) as system:
        basket, diary, queue = await spawn_all(system)
        for text in ("fig", "pear"):
            await basket.ask(Add(text))
            await diary.ask(Add(text))
        await submit(queue, Add("done"), id="done")
        await submit(queue, Add(""), id="failed")
        await submit(queue, Add("delayed"), id="delayed", delay_seconds=DELAY_SECONDS)
        await asyncio.sleep(1.0)


def write_dump() -> None:
    with tempfile.TemporaryDirectory() as folder:
        run(store_data(Path(folder, "shop.db")))
        with closing(sqlite3.connect(Path(folder, "shop.db"))) as database:
            names = ("application_id", "user_version")
            pragmas = [f"PRAGMA {name} = {database.execute(f'PRAGMA {name}').fetchone()[0]};" for name in names]
            DUMP.write_text("\n".join([*pragmas, *database.iterdump(), ""]))


if __name__ == "__main__":
    write_dump()

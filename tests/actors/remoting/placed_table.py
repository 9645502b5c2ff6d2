"""An actor to place on another node, and two nodes on which to place it."""

import asyncio
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from typing import Any

from actors import Actor, Ask, Limits, System, Tell
from actors.processes.placement import Spawner
from tests.actors.remoting.nodes import two_nodes


class Row(Tell):
    number: int
    text: str = ""
    seconds: float = 0.05


class Rows(Ask[list[int]]):
    pass


class Size(Ask[int]):
    data: bytes


SEEN: dict[str, list[int]] = {}
"""The numbers of the rows by path, beyond the life of an instance."""


class Table(Actor):
    async def receive(self, message: Row | Rows | Size) -> Any:
        seen = SEEN.setdefault(self.context.path, [])
        match message:
            case Row(number, text, seconds):
                await self.context.clock.sleep(seconds)
                seen.append(number)
                if text:
                    raise RuntimeError(text)
            case Rows():
                return seen
            case Size(data):
                return len(data)
        return None


@asynccontextmanager
async def two_nodes_with_spawner(limits: Limits | None = None) -> AsyncIterator[tuple[System, System]]:
    """Start two connected nodes: ``a``, and ``b``, which runs actors for ``a``."""
    SEEN.clear()
    async with two_nodes(limits=limits) as (a, b):
        ready: asyncio.Future[tuple[Any, ...]] = b.loop.create_future()
        ready.set_result(())
        await b.spawn(Spawner, ready, name="spawner")
        yield a, b

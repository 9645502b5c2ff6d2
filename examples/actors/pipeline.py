"""A pipeline over several processes: ``python -m examples.actors.pipeline`` counts the pages in the log of a web site.

Parsers in worker processes read the pieces of the log, and one actor adds up what they found. Each piece is a job: when
a process is killed, its pieces are read again by another one. The sums are stored, and know which pieces they contain.
"""

import asyncio
import os
import signal
import tempfile
from collections import Counter
from collections.abc import Sequence
from pathlib import Path
from typing import Any

from actors import (
    Actor,
    Ask,
    Backoff,
    Durable,
    JobRules,
    Jobs,
    PoolSize,
    Ref,
    Router,
    System,
    child,
    submit,
    temporary,
)

PARSERS = 3
PIECES = 30
LINES = 2_000
RULES = JobRules(attempts=10, backoff=Backoff(0.05, 1.0))


class Piece(Ask[None]):
    """Add one piece of the log to the sums."""

    number: int
    text: str


class Parse(Ask[dict[str, int]]):
    text: str


class Pid(Ask[int]):
    pass


class Add(Ask[None]):
    piece: int
    pages: dict[str, int]


class Read(Ask[dict[str, int]]):
    pass


class Parser(Actor):
    """Runs in a worker process."""

    async def receive(self, message: Parse | Pid) -> dict[str, int] | int:
        if isinstance(message, Pid):
            return os.getpid()
        return Counter(line.split()[1] for line in message.text.splitlines())


class Sums(Actor):
    """Adds each piece once, however often its job is repeated."""

    pages: Durable[dict[str, int]]
    pieces: Durable[set[int]]

    async def receive(self, message: Add | Read) -> dict[str, int] | None:
        if isinstance(message, Read):
            return self.pages
        if message.piece not in self.pieces:
            self.pieces.add(message.piece)
            for page, count in message.pages.items():
                self.pages[page] = self.pages.get(page, 0) + count
        return None


class Reader(Actor):
    """The worker of the jobs: takes a piece through the stages. If one of them fails, the job is repeated."""

    def __init__(self, parsers: Ref[Any], sums: Ref[Any]) -> None:
        self.parsers, self.sums = parsers, sums

    async def receive(self, message: Piece) -> None:
        pages = await self.parsers.ask(Parse(message.text), timeout=30.0)
        await self.sums.ask(Add(message.number, pages))


async def build(system: System, nodes: Sequence[str | None]) -> tuple[Ref[Any], Ref[Any]]:
    """Start the stages, with a parser on each node (None: here). Returns the first and the last stage."""
    for number, node in enumerate(nodes):
        parser = await system.spawn(Parser, name=f"parser-{number}", node=node, restart=temporary)
        system.groups.join("parsers", parser)
    parsers = await system.spawn(Router, "parsers", name="parsers")
    sums = await system.spawn(Sums, name="sums")
    readers = child(Reader, parsers, sums)
    return await system.spawn(Jobs, readers, PoolSize(1, 2 * len(nodes)), RULES, name="pieces"), sums


def log(piece: int) -> str:
    """Some lines of the log, of which every third is about the start page."""
    return "\n".join(f"GET /{'' if line % 3 == 0 else piece % 5} 200" for line in range(LINES))


async def main() -> None:
    with tempfile.TemporaryDirectory() as folder:
        async with System("boss", store=Path(folder, "sums.db")) as system:
            nodes = [f"worker-{number}" for number in range(PARSERS)]
            await asyncio.gather(*(system.spawn_node(node, restart=temporary) for node in nodes))
            pieces, sums = await build(system, nodes)
            victim = await system.ref("parser-0").ask(Pid(), timeout=30.0)
            jobs = [await submit(pieces, Piece(number, log(number))) for number in range(PIECES)]
            os.kill(victim, signal.SIGKILL)
            await asyncio.gather(*(job.result() for job in jobs))
            pages = await sums.ask(Read())
    print(f"{sum(pages.values())} lines, {pages['/']} for the start page; one of {PARSERS} processes was killed")


if __name__ == "__main__":
    from examples.actors import pipeline  # The worker processes import the parser by the name of its module.

    asyncio.run(pipeline.main())

"""An actor that streams its replies."""

import itertools
import os

from actors import Actor, Ask, Refused, Streamed


class Count(Streamed[int], wire_name="source.Count"):
    items: int | None = None
    seconds: float = 0.0
    """The pause before each item."""
    end: str = ""


class Chunks(Streamed[bytes]):
    items: int
    size: int


class Inspect(Ask[tuple[int, int, int]]):
    """Reply with the number of produced items, the number of open iterators, and the process ID."""


class Exhausted(Refused):
    pass


class Record:
    produced = open = 0


class Source(Actor):
    def __init__(self, key="", record=None):
        self.record = record or Record()

    async def receive(self, message: Count | Chunks | Inspect):
        match message:
            case Count(items, seconds, end):
                return self.produce(itertools.islice(itertools.count(), items), seconds, end)
            case Chunks(items, size):
                return self.produce(itertools.repeat(bytes(size), items))
        return self.record.produced, self.record.open, os.getpid()

    async def produce(self, items, seconds=0.0, end=""):
        self.record.open += 1
        try:
            for item in items:
                if seconds:
                    await self.context.clock.sleep(seconds)
                self.record.produced += 1
                yield item
            match end:
                case "refuse":
                    raise Exhausted("exhausted")
                case "crash":
                    raise RuntimeError("told to crash")
                case "text":
                    yield "text"
                case "object":
                    yield object()
        finally:
            self.record.open -= 1


async def read_all(ref, message, items=None, timeout=60.0):
    """``items`` keeps what has arrived before an error."""
    items = [] if items is None else items
    async with ref.stream(message, timeout) as stream:
        async for item in stream:
            items.append(item)
    return items

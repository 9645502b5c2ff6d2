"""Reads the log of a container from the engine."""

from __future__ import annotations

import asyncio
import contextlib
from collections.abc import AsyncGenerator, AsyncIterator
from typing import TYPE_CHECKING, Any

import msgspec

from orchestrator.kubelet.runtime.docker.engine import engine
from orchestrator.kubelet.runtime.docker.log_entries import Entries, Entry, Lines, entries_of_tail
from orchestrator.kubelet.runtime.docker.log_position import Position
from orchestrator.kubelet.runtime.runtime import LogOptions

if TYPE_CHECKING:
    import aiodocker

MORE = 8
"""The factor by which more entries are requested when the previous request did not cover enough lines."""
SILENT_SECONDS = 2.0
"""After this silence of a followed log, the engine is asked whether it has more. The time then doubles."""
MAX_SILENT_SECONDS = 30.0
STDOUT = 1


class Closing:
    """Adapts a response to ``aclosing``, so that it is closed even if it was not read to the end."""

    def __init__(self, response: Any) -> None:
        self._response = response

    async def aclose(self) -> None:
        self._response.close()


async def read_log(docker: aiodocker.Docker, container_id: str, options: LogOptions) -> AsyncIterator[bytes]:
    """Yield the log by ``options``. Raises ``RuntimeFailure``."""
    with engine("LogFailed"):
        shown = await docker.containers.container(container_id).show()
        log = _Log(docker, container_id, options, tty=bool(shown["Config"]["Tty"]))
        lines, left = Lines(), options.limit_bytes
        async with contextlib.aclosing(log.wanted()) as batches:
            async for batch in batches:
                if not (data := b"".join(map(lines.show, batch))):
                    continue
                yield data if left is None else data[:left]
                if left is not None:
                    left -= len(data)
                    if left <= 0:
                        return


class _Log:
    def __init__(self, docker: aiodocker.Docker, container_id: str, options: LogOptions, *, tty: bool) -> None:
        self._docker = docker
        self._path = f"containers/{container_id}/logs"
        self._options = options
        self._tty = tty

    async def wanted(self) -> AsyncGenerator[list[Entry], None]:
        options = self._options
        held = None if options.tail_lines is None else await self._tail(options.tail_lines)
        if options.follow:
            async with contextlib.aclosing(self._follow("all" if held is None else str(len(held)))) as batches:
                async for batch in batches:
                    yield [
                        entry if options.timestamps else Entry(entry.stream, b"", entry.text)
                        for entry in batch
                        if options.stream != ("Stderr" if entry.stream == STDOUT else "Stdout")
                    ]
        elif held is None:
            async with contextlib.aclosing(self._read("all", options)) as batches:
                async for batch in batches:
                    yield batch
        else:
            yield held

    async def _follow(self, tail: str) -> AsyncGenerator[list[Entry], None]:
        """The entries of both streams, with timestamps.

        Docker 20.10 can miss the rotation of a log file. It then sends nothing more, and leaves out the rest when the
        container ends. So the log is requested again if its newest entry has not arrived.
        """
        options = LogOptions(follow=True, timestamps=True, since=self._options.since)
        position = Position(await self._newest() if tail == "0" else None)
        while True:
            ended = False
            async with contextlib.aclosing(self._read(tail, options)) as batches:
                async for batch in batches:
                    yield [entry for entry in batch if position.advance(entry)]
                    if not batch and await self._is_ahead_of(position):
                        break
                else:
                    ended = True
            if ended and not (options.follow and await self._is_ahead_of(position)):
                return
            since = max(position.rewind(), self._options.since)
            tail, options = "all", LogOptions(follow=not ended, timestamps=True, since=since)

    async def _is_ahead_of(self, position: Position) -> bool:
        newest = await self._newest()
        return newest is not None and not position.is_at(newest)

    async def _newest(self) -> Entry | None:
        """The last entry; None if there is none, or if the container is gone."""
        found: list[Entry] = []
        with engine("LogFailed", gone_is_fine=True):
            found = await self._all("1", LogOptions(timestamps=True, since=self._options.since))
        return found[-1] if found and found[-1].time else None

    async def _tail(self, lines: int) -> list[Entry]:
        """The log entries of the last ``lines`` lines. The engine counts entries, and a long line has several."""
        asked = lines + 1
        while lines:
            held = await self._all(str(asked), msgspec.structs.replace(self._options, follow=False))
            count = entries_of_tail(held, lines)
            if count <= len(held):
                return held[len(held) - count :]
            if len(held) < asked:
                return held
            asked *= MORE
        return []

    async def _all(self, tail: str, options: LogOptions) -> list[Entry]:
        return [entry async for batch in self._read(tail, options) for entry in batch]

    async def _read(self, tail: str, options: LogOptions) -> AsyncGenerator[list[Entry], None]:
        """The entries as they arrive. While a followed log is silent, an empty list is yielded now and then."""
        params: dict[str, str | int] = {
            "stdout": int(options.stream != "Stderr"),
            "stderr": int(options.stream != "Stdout"),
            "timestamps": int(options.timestamps),
            "follow": int(options.follow),
            "tail": tail,
        }
        if options.since:
            params["since"] = f"{options.since:.9f}"
        entries = Entries(tty=self._tty, timestamps=options.timestamps)
        query = self._docker._query(self._path, params=params, timeout=None)
        async with query as response, contextlib.aclosing(Closing(response)):
            seconds = SILENT_SECONDS
            while not response.content.at_eof():
                try:
                    async with asyncio.timeout(seconds if options.follow else None):
                        data = await response.content.readany()
                except TimeoutError:
                    seconds = min(seconds * 2, MAX_SILENT_SECONDS)
                    yield []
                    continue
                if batch := entries.feed(data):
                    seconds = SILENT_SECONDS
                    yield batch
        if batch := entries.end():
            yield batch

"""Reads the log of a container from the engine."""

from __future__ import annotations

import contextlib
from collections.abc import AsyncGenerator, AsyncIterator
from typing import TYPE_CHECKING, Any

from orchestrator.kubelet.runtime.docker.engine import engine
from orchestrator.kubelet.runtime.docker.log_entries import Entries, Entry, Lines, entries_of_tail
from orchestrator.kubelet.runtime.runtime import LogOptions

if TYPE_CHECKING:
    import aiodocker

MORE = 8
"""The factor by which more entries are requested when the previous request did not cover enough lines."""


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
        async with contextlib.aclosing(log.wanted()) as entries:
            async for entry in entries:
                data = lines.show(entry)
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

    async def wanted(self) -> AsyncGenerator[Entry, None]:
        tail = self._options.tail_lines
        if tail is None:
            async for entry in self._read("all", follow=self._options.follow):
                yield entry
            return
        held = await self._tail(tail)
        if not self._options.follow:
            for entry in held:
                yield entry
            return
        async for entry in self._read(str(len(held)), follow=True):
            yield entry

    async def _tail(self, lines: int) -> list[Entry]:
        """The log entries of the last ``lines`` lines. The engine counts entries, and a long line has several."""
        asked = lines + 1
        while lines:
            held = [entry async for entry in self._read(str(asked), follow=False)]
            count = entries_of_tail(held, lines)
            if count <= len(held):
                return held[len(held) - count :]
            if len(held) < asked:
                return held
            asked *= MORE
        return []

    async def _read(self, tail: str, *, follow: bool) -> AsyncIterator[Entry]:
        options = self._options
        params: dict[str, str | int] = {
            "stdout": int(options.stream != "Stderr"),
            "stderr": int(options.stream != "Stdout"),
            "timestamps": int(options.timestamps),
            "follow": int(follow),
            "tail": tail,
        }
        if options.since:
            params["since"] = f"{options.since:.9f}"
        entries = Entries(tty=self._tty, timestamps=options.timestamps)
        query = self._docker._query(self._path, params=params, timeout=None)
        async with query as response, contextlib.aclosing(Closing(response)):
            async for data in response.content.iter_any():
                for entry in entries.feed(data):
                    yield entry
        for entry in entries.end():
            yield entry

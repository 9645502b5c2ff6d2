"""Reads the log of a container from the engine."""

import asyncio
import contextlib
from collections.abc import AsyncGenerator, AsyncIterator, Mapping
from typing import TYPE_CHECKING, Any

import msgspec

from actors.delays import compute_delay
from orchestrator.kubelet.runtime.docker.engine import REQUEST_SECONDS, open_request, translate_engine_errors
from orchestrator.kubelet.runtime.docker.logs.entries import (
    LineJoiner,
    LogEntry,
    LogEntryParser,
    count_tail_entries,
    format_cri_lines,
)
from orchestrator.kubelet.runtime.docker.logs.podman_file import PodmanLogFile, follow_log_file
from orchestrator.kubelet.runtime.docker.logs.position import FollowPosition
from orchestrator.kubelet.runtime.errors import RuntimeFailure
from orchestrator.kubelet.runtime.runtime import LogOptions

if TYPE_CHECKING:
    import aiodocker

TAIL_GROWTH_FACTOR = 8
"""The factor by which more entries are requested when the previous request did not cover enough lines."""
SILENT_SECONDS = 2.0
"""After this silence of a followed log, the engine is asked whether it has more. The time then doubles."""
MAX_SILENT_SECONDS = 30.0
STDOUT = 1
CHECK_SECONDS = 20.0
"""Timeout of the check of a silent log. If the check has met a dead connection, all other idle connections expire
within this time."""


class ResponseCloser:
    """Adapts a response to ``aclosing``, so that it is closed even if it was not read to the end."""

    def __init__(self, response: Any) -> None:
        self._response = response

    async def aclose(self) -> None:
        self._response.close()


async def read_log(
    docker: aiodocker.Docker, container_id: str, options: LogOptions, *, is_podman: bool = False
) -> AsyncIterator[bytes]:
    """Yield the log by ``options``. Raises ``RuntimeFailure``."""
    with translate_engine_errors("LogFailed"):
        inspected = await docker.containers.container(container_id).show()
        log = _LogReader(docker, container_id, options, tty=bool(inspected["Config"]["Tty"]), is_podman=is_podman)
        lines, remaining = LineJoiner(), options.limit_bytes
        async with contextlib.aclosing(log.read_batches(inspected)) as batches:
            async for batch in batches:
                if not (data := b"".join(map(lines.format_entry, batch))):
                    continue
                yield data if remaining is None else data[:remaining]
                if remaining is not None:
                    remaining -= len(data)
                    if remaining <= 0:
                        return


async def fetch_cri_lines(
    docker: aiodocker.Docker, container_id: str, count: int | None, *, tty: bool, is_podman: bool
) -> list[bytes]:
    """The last ``count`` entries, or all of them, as lines in the CRI format. Raises ``RuntimeFailure``."""
    options, lines = LogOptions(timestamps=True), []
    log = _LogReader(docker, container_id, options, tty=tty, is_podman=is_podman)
    batches = log.stream_entries(str(count or "all"), options)
    with translate_engine_errors("LogFailed"):
        async with contextlib.aclosing(batches):
            async for batch in batches:
                for entry in batch:
                    if not entry.time:
                        raise RuntimeFailure("LogFailed", entry.text.decode(errors="replace").strip())
                    lines += format_cri_lines(entry)
    return lines


def _open_podman_file(inspected: Mapping[str, Any]) -> PodmanLogFile | None:
    """None if the engine is on another machine, or belongs to another user."""
    try:
        return PodmanLogFile(inspected["LogPath"])
    except KeyError, OSError:
        return None


class _LogReader:
    def __init__(
        self, docker: aiodocker.Docker, container_id: str, options: LogOptions, *, tty: bool, is_podman: bool
    ) -> None:
        self._docker = docker
        self._container_id = container_id
        self._options = options
        self._is_podman = is_podman
        # Podman splits a line wherever a read of the terminal ends, so only frames show where an entry begins.
        # Its own endpoint sends frames even for a terminal.
        self._path = f"{'libpod/' if is_podman else ''}containers/{container_id}/logs"
        self._is_unframed = tty and not is_podman

    async def read_batches(self, inspected: Mapping[str, Any]) -> AsyncGenerator[list[LogEntry]]:
        options = self._options
        if options.follow:
            async with contextlib.aclosing(self._follow_log(inspected)) as batches:
                async for batch in batches:
                    yield [
                        entry if options.timestamps else LogEntry(entry.stream, b"", entry.text)
                        for entry in batch
                        if options.stream != ("Stderr" if entry.stream == STDOUT else "Stdout")
                    ]
        elif options.tail_lines is None:
            async with contextlib.aclosing(self.stream_entries("all", options)) as batches:
                async for batch in batches:
                    yield batch
        else:
            yield await self._fetch_tail(options.tail_lines)

    async def _follow_log(self, inspected: Mapping[str, Any]) -> AsyncGenerator[list[LogEntry]]:
        with contextlib.ExitStack() as stack:
            if self._is_podman and (file := await asyncio.to_thread(_open_podman_file, inspected)):
                stack.callback(file.close)
                batches = follow_log_file(file, self._options, self._has_ended)
            else:
                tail = self._options.tail_lines
                if tail is not None and not self._is_podman:  # Podman counts whole lines, and Docker counts entries.
                    tail = len(await self._fetch_tail(tail))
                batches = self._follow_entries("all" if tail is None else str(tail))
            async with contextlib.aclosing(batches):
                async for batch in batches:
                    yield batch

    async def _follow_entries(self, tail: str) -> AsyncGenerator[list[LogEntry]]:
        """The entries of both streams, with timestamps.

        Docker 20.10 can miss the rotation of a log file. It then sends nothing more, and leaves out the rest when the
        container ends. So the log is requested again if its newest entry has not arrived. A dead connection is silent
        too, so the end of the container is also checked.
        """
        options = LogOptions(follow=True, timestamps=True, since=self._options.since)
        position = FollowPosition(await self._fetch_newest_entry() if tail == "0" else None)
        while True:
            ended = False
            async with contextlib.aclosing(self.stream_entries(tail, options)) as batches:
                async for batch in batches:
                    yield [entry for entry in batch if position.advance(entry)]
                    if batch:
                        continue
                    with contextlib.suppress(TimeoutError):  # The next silence repeats the check.
                        async with asyncio.timeout(CHECK_SECONDS):
                            if (ended := await self._has_ended()) or await self._is_ahead_of(position):
                                break
                else:
                    ended = True
            if ended and not (options.follow and await self._is_ahead_of(position)):
                return
            since = max(position.rewind(), self._options.since)
            tail, options = "all", LogOptions(follow=not ended, timestamps=True, since=since)

    async def _has_ended(self) -> bool:
        state: dict[str, Any] = {}
        with translate_engine_errors("LogFailed", ignore_missing=True):
            state = (await self._docker.containers.container(self._container_id).show())["State"]
        return not state.get("Running")

    async def _is_ahead_of(self, position: FollowPosition) -> bool:
        newest = await self._fetch_newest_entry()
        return newest is not None and not position.is_at(newest)

    async def _fetch_newest_entry(self) -> LogEntry | None:
        """The last entry; None if there is none, or if the container is gone."""
        entries: list[LogEntry] = []
        with translate_engine_errors("LogFailed", ignore_missing=True):
            entries = await self._fetch_entries("1", LogOptions(timestamps=True, since=self._options.since))
        return entries[-1] if entries and entries[-1].time else None

    async def _fetch_tail(self, lines: int) -> list[LogEntry]:
        """The log entries of the last ``lines`` lines. The engine counts entries, and a long line has several."""
        requested = lines + 1
        while lines:
            # With a number, Podman 4.3 loses an unfinished last line, or joins it to the previous line.
            tail = "all" if self._is_podman else str(requested)
            entries = await self._fetch_entries(tail, msgspec.structs.replace(self._options, follow=False))
            count = count_tail_entries(entries, lines)
            if count <= len(entries):
                return entries[len(entries) - count :]
            if self._is_podman or len(entries) < requested:
                return entries
            requested *= TAIL_GROWTH_FACTOR
        return []

    async def _fetch_entries(self, tail: str, options: LogOptions) -> list[LogEntry]:
        return [entry async for batch in self.stream_entries(tail, options) for entry in batch]

    async def stream_entries(self, tail: str, options: LogOptions) -> AsyncGenerator[list[LogEntry]]:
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
        entries = LogEntryParser(tty=self._is_unframed, timestamps=options.timestamps)
        query = open_request(self._docker, self._path, params=params, timeout=None)
        async with query as response, contextlib.aclosing(ResponseCloser(response)):
            seconds = SILENT_SECONDS
            while not response.content.at_eof():
                try:
                    async with asyncio.timeout(seconds if options.follow else REQUEST_SECONDS):
                        data = await response.content.readany()
                except TimeoutError:
                    if not options.follow:
                        raise
                    seconds = compute_delay(seconds, MAX_SILENT_SECONDS, 1)
                    if batch := entries.flush_full_entry():
                        yield batch
                    yield []
                    continue
                if batch := entries.feed(data):
                    seconds = SILENT_SECONDS
                    yield batch
        if batch := entries.flush():
            yield batch

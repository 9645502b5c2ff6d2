"""Reads log files in the CRI format: ``<time> <stream> <F or P> <text>``, where P marks a partial line."""

from __future__ import annotations

import asyncio
import os
from collections import deque
from collections.abc import AsyncIterator, Callable
from contextlib import ExitStack, suppress
from pathlib import Path

from orchestrator.apimachinery.timestamps import parse_time
from orchestrator.kubelet.runtime.runtime import LogOptions

POLL_SECONDS = 0.1
"""Polling interval for a followed log."""
CHUNK_BYTES = 256 * 1024


class _LineFormatter:
    """Filters and formats stored lines by the options, and applies the byte limit."""

    def __init__(self, options: LogOptions) -> None:
        self._options = options
        self._bytes_remaining = options.limit_bytes
        self._partial_line = b""
        self._continues: set[bytes] = set()

    @property
    def is_limit_reached(self) -> bool:
        return self._bytes_remaining is not None and self._bytes_remaining <= 0

    def feed(self, data: bytes) -> list[bytes]:
        """Add data. Returns the lines that are now complete."""
        stored = (self._partial_line + data).split(b"\n")
        self._partial_line = stored.pop()
        return [formatted for line in stored if (formatted := self._format_line(line)) is not None]

    def _format_line(self, line: bytes) -> bytes | None:
        parts = line.split(b" ", 3)
        if len(parts) < 4:
            return None
        time, stream, tag, text = parts
        options = self._options
        if options.stream != "All" and stream != options.stream.lower().encode():
            return None
        if options.since and parse_time(time.decode()) < options.since:
            return None
        first = stream not in self._continues
        if tag == b"P":
            self._continues.add(stream)
        else:
            self._continues.discard(stream)
            text += b"\n"
        return time + b" " + text if options.timestamps and first else text

    def apply_byte_limit(self, text: bytes) -> bytes:
        if self._bytes_remaining is None:
            return text
        text = text[: max(self._bytes_remaining, 0)]
        self._bytes_remaining -= len(text)
        return text


class _TailBuffer:
    """Keeps the last lines. A long line comes in several chunks, of which only the last has a newline."""

    def __init__(self, size: int | None) -> None:
        self.lines: deque[bytes] = deque(maxlen=size)
        self._continues = False

    def extend(self, chunks: list[bytes]) -> None:
        for chunk in chunks:
            if self._continues and self.lines:
                self.lines[-1] += chunk
            else:
                self.lines.append(chunk)
            self._continues = not chunk.endswith(b"\n")


def _read_chunk(path: Path, offset: int) -> tuple[bytes, int]:
    """Read from ``offset``, or from the start if the file has been rotated. Returns the data and the new offset."""
    try:
        with path.open("rb") as file:
            size = file.seek(0, 2)
            start = offset if offset <= size else 0
            file.seek(start)
            data = file.read(CHUNK_BYTES)
            return data, start + len(data)
    except FileNotFoundError:
        return b"", 0


async def read_log(path: Path, options: LogOptions, running: Callable[[], bool]) -> AsyncIterator[bytes]:
    """Yield chunks of whole lines. With ``follow`` it ends when ``running`` is false and everything has been read."""
    lines = _LineFormatter(options)
    tail = _TailBuffer(options.tail_lines)
    with ExitStack() as stack:
        files = {}
        for stored_path in (path.with_name(path.name + ".1"), path):
            with suppress(FileNotFoundError):  # Open files stay readable if the log is rotated while the client pauses.
                files[stored_path] = stack.enter_context(stored_path.open("rb"))
        for file in files.values():
            size = os.fstat(file.fileno()).st_size
            while not lines.is_limit_reached and file.tell() < size:
                if not (data := await asyncio.to_thread(file.read, CHUNK_BYTES)):
                    break
                if options.tail_lines is not None:
                    tail.extend(lines.feed(data))
                elif text := lines.apply_byte_limit(b"".join(lines.feed(data))):
                    yield text
        offset = files[path].tell() if path in files else 0
    text = lines.apply_byte_limit(b"".join(tail.lines))
    tail.lines.clear()
    if text:
        yield text
    while options.follow and not lines.is_limit_reached:
        alive = running()
        data, offset = await asyncio.to_thread(_read_chunk, path, offset)
        if data:
            text = lines.apply_byte_limit(b"".join(lines.feed(data)))
            if text:
                yield text
        elif not alive:
            return
        else:
            await asyncio.sleep(POLL_SECONDS)

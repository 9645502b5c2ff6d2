"""Reads log files in the CRI format: ``<time> <stream> <F or P> <text>``, where P marks a partial line."""

import asyncio
import os
from collections import deque
from collections.abc import AsyncIterator, Callable, Iterator
from contextlib import ExitStack, closing, suppress
from pathlib import Path
from typing import BinaryIO

from orchestrator.apimachinery.timestamps import parse_time
from orchestrator.kubelet.runtime.process.shim_log import list_rotated_logs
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


class _LogFiles:
    """Reads the files of a log from the oldest to the newest. Open files stay readable when the log is rotated."""

    def __init__(self, path: Path) -> None:
        self._path = str(path)
        self._files: list[BinaryIO] = []

    def open_newer_files(self) -> int:
        """Open the files that follow those that are open. Returns the number of unread bytes."""
        known = {os.fstat(file.fileno()).st_ino for file in self._files}
        position, added = len(self._files), set()
        for name in self._list_names():
            with suppress(FileNotFoundError), ExitStack() as stack:
                file = stack.enter_context(open(name, "rb"))
                if (inode := os.fstat(file.fileno()).st_ino) in known:
                    break
                if inode not in added:  # A rotation can show a file again under its next name.
                    added.add(inode)
                    self._files.insert(position, file)
                    stack.pop_all()
        return sum(os.fstat(file.fileno()).st_size - file.tell() for file in self._files)

    def _list_names(self) -> Iterator[str]:
        yield self._path
        yield from list_rotated_logs(self._path)

    async def read_chunk(self) -> bytes:
        """The next bytes; empty at the end of the last open file."""
        while self._files:
            if (data := await asyncio.to_thread(self._files[0].read, CHUNK_BYTES)) or len(self._files) == 1:
                return data
            self._files.pop(0).close()
        return b""

    def close(self) -> None:
        for file in self._files:
            file.close()


async def read_log(path: Path, options: LogOptions, running: Callable[[], bool]) -> AsyncIterator[bytes]:
    """Yield chunks of whole lines. With ``follow`` it ends when ``running`` is false and everything has been read."""
    lines = _LineFormatter(options)
    tail = _TailBuffer(options.tail_lines)
    with closing(_LogFiles(path)) as files:
        unread_bytes = files.open_newer_files()
        while unread_bytes > 0 and not lines.is_limit_reached and (data := await files.read_chunk()):
            unread_bytes -= len(data)
            if options.tail_lines is not None:
                tail.extend(lines.feed(data))
            elif text := lines.apply_byte_limit(b"".join(lines.feed(data))):
                yield text
        text = lines.apply_byte_limit(b"".join(tail.lines))
        tail.lines.clear()
        if text:
            yield text
        while options.follow and not lines.is_limit_reached:
            alive = running()
            if data := await files.read_chunk():
                if text := lines.apply_byte_limit(b"".join(lines.feed(data))):
                    yield text
            elif files.open_newer_files() <= 0:
                if not alive:
                    return
                await asyncio.sleep(POLL_SECONDS)

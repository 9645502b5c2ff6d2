"""Parses the log of a container as the engine sends it. Pure.

The engine stores a line in entries of at most 16 KiB. Without a terminal each entry is a frame of its own: the stream's
number, three zeros, the length in four bytes, and the text. With a terminal the entries follow each other without
frames. A requested timestamp stands before every entry, also within a line.
"""

from __future__ import annotations

from typing import NamedTuple

HEADER_BYTES = 8
ENTRY_BYTES = 16 * 1024


class LogEntry(NamedTuple):
    """One entry of a container's log.

    ``time`` is empty if timestamps were not requested, and in the engine's own error messages. ``text`` ends with a
    newline unless the line continues.
    """

    stream: int
    time: bytes
    text: bytes


class LogEntryParser:
    """Splits received data into entries."""

    def __init__(self, *, tty: bool, timestamps: bool) -> None:
        self._tty = tty
        self._timestamps = timestamps
        self._buffer = bytearray()

    def feed(self, data: bytes) -> list[LogEntry]:
        """The entries that are complete now."""
        self._buffer += data
        entries = []
        while (entry := self._next_tty_entry() if self._tty else self._next_framed_entry()) is not None:
            entries.append(entry)
        return entries

    def flush(self) -> list[LogEntry]:
        """The last line of a terminal, if it has no newline."""
        text = self._take_bytes(len(self._buffer))
        return [self._make_entry(1, text)] if text and self._tty else []

    def _next_framed_entry(self) -> LogEntry | None:
        end = HEADER_BYTES + int.from_bytes(self._buffer[4:HEADER_BYTES], "big")
        if len(self._buffer) < max(end, HEADER_BYTES):
            return None
        frame = self._take_bytes(end)
        return self._make_entry(frame[0], frame[HEADER_BYTES:])

    def _next_tty_entry(self) -> LogEntry | None:
        start = self._buffer.find(b" ") + 1 if self._timestamps else 0
        newline = self._buffer.find(b"\n", start, start + ENTRY_BYTES)
        if (self._timestamps and not start) or (newline < 0 and len(self._buffer) < start + ENTRY_BYTES):
            return None
        end = newline + 1 if newline >= 0 else start + ENTRY_BYTES
        return self._make_entry(1, self._take_bytes(end))

    def _take_bytes(self, size: int) -> bytes:
        taken = bytes(self._buffer[:size])
        del self._buffer[:size]
        return taken

    def _make_entry(self, stream: int, text: bytes) -> LogEntry:
        if not self._timestamps or not text[:1].isdigit():
            return LogEntry(stream, b"", text)
        time, _, text = text.partition(b" ")
        return LogEntry(stream, time, text)


class LineJoiner:
    """Joins entries to lines, each with one timestamp."""

    def __init__(self) -> None:
        self._continues: set[int] = set()

    def format_entry(self, entry: LogEntry) -> bytes:
        """The text of the next entry, with its timestamp if it begins a line."""
        first = entry.stream not in self._continues
        if entry.text.endswith(b"\n"):
            self._continues.discard(entry.stream)
        else:
            self._continues.add(entry.stream)
        return entry.time + b" " + entry.text if entry.time and first else entry.text


def format_cri_line(entry: LogEntry) -> bytes:
    """The entry as a line of a log file in the CRI format."""
    stream, tag = b"stdout" if entry.stream == 1 else b"stderr", b"F" if entry.text.endswith(b"\n") else b"P"
    return b"%s %s %s %s\n" % (entry.time, stream, tag, entry.text.removesuffix(b"\n"))


def count_tail_entries(entries: list[LogEntry], lines: int) -> int:
    """The number of entries that make up the last ``lines`` lines; ``len(entries) + 1`` if earlier entries are
    needed."""
    line_count = 0
    for count, entry in enumerate(reversed(entries)):
        if entry.text.endswith(b"\n") or count == 0:
            line_count += 1
            if line_count > lines:
                return count
    return len(entries) + 1

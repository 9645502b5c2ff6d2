"""Parses the log of a container as the engine sends it. Pure.

The engine stores a line in entries of at most 16 KiB. Without a terminal each entry is a frame of its own: the stream's
number, three zeros, the length in four bytes, and the text. With a terminal the entries follow each other without
frames. A requested timestamp stands before every entry, also within a line.
"""

import re
from typing import NamedTuple

HEADER_BYTES = 8
ENTRY_BYTES = 16 * 1024
REPLACEMENT = "\ufffd".encode()
"""Replaces each byte of an entry that is not valid UTF-8, such as a part of a character that the engine has split."""
MAX_TEXT_BYTES = ENTRY_BYTES * len(REPLACEMENT)
TIMESTAMP = re.compile(rb"\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(\.\d+)?(Z|[+-]\d\d:\d\d) ")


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

    def flush_full_entry(self) -> list[LogEntry]:
        """For a log that has become silent: a part of a terminal's long line, whose end only the next entry shows."""
        return self.flush() if self._tty and len(self._buffer) > ENTRY_BYTES else []

    def _next_framed_entry(self) -> LogEntry | None:
        end = HEADER_BYTES + int.from_bytes(self._buffer[4:HEADER_BYTES], "big")
        if len(self._buffer) < max(end, HEADER_BYTES):
            return None
        frame = self._take_bytes(end)
        return self._make_entry(frame[0], frame[HEADER_BYTES:])

    def _next_tty_entry(self) -> LogEntry | None:
        end = self._buffer.find(b"\n") + 1
        if not self._timestamps:
            end = end or (ENTRY_BYTES if len(self._buffer) >= ENTRY_BYTES else 0)
        elif (limit := end or len(self._buffer)) > ENTRY_BYTES:
            end = self._find_end_of_part(limit) or end
        return self._make_entry(1, self._take_bytes(end)) if end else None

    def _find_end_of_part(self, limit: int) -> int:
        """Where the first entry of a long line ends; 0 if it does not end within ``limit`` bytes."""
        earliest = self._buffer.find(b" ") + 1 + ENTRY_BYTES
        following = TIMESTAMP.search(self._buffer, earliest, limit)
        return following.start() if following else 0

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


def format_cri_lines(entry: LogEntry) -> list[bytes]:
    """The entry in the CRI format. It has several lines only if the engine has joined the parts of a long line."""
    stream, text = b"stdout" if entry.stream == 1 else b"stderr", entry.text.removesuffix(b"\n")
    parts = [text[start : start + MAX_TEXT_BYTES] for start in range(0, len(text) or 1, MAX_TEXT_BYTES)]
    tags = [b"P"] * (len(parts) - 1) + [b"F" if entry.text.endswith(b"\n") else b"P"]
    return [b"%s %s %s %s\n" % (entry.time, stream, tag, part) for tag, part in zip(tags, parts, strict=True)]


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

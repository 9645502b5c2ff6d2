"""Parses the log of a container as the engine sends it. Pure.

The engine stores a line in entries of at most 16 KiB. Without a terminal each entry is a frame of its own: the stream's
number, three zeros, the length in four bytes, and the text. With a terminal the entries follow each other without
frames. A requested timestamp stands before every entry, also within a line.
"""

from __future__ import annotations

from typing import NamedTuple

HEADER_BYTES = 8
ENTRY_BYTES = 16 * 1024


class Entry(NamedTuple):
    """``time`` is empty if timestamps were not requested, and in the engine's own error messages. ``text`` ends with a
    newline unless the line continues."""

    stream: int
    time: bytes
    text: bytes


class Entries:
    """Splits received data into entries."""

    def __init__(self, *, tty: bool, timestamps: bool) -> None:
        self._tty = tty
        self._timestamps = timestamps
        self._rest = bytearray()

    def feed(self, data: bytes) -> list[Entry]:
        """The entries that are complete now."""
        self._rest += data
        found = []
        while (entry := self._bare() if self._tty else self._framed()) is not None:
            found.append(entry)
        return found

    def end(self) -> list[Entry]:
        """The last line of a terminal, if it has no newline."""
        text = self._take(len(self._rest))
        return [self._entry(1, text)] if text and self._tty else []

    def _framed(self) -> Entry | None:
        end = HEADER_BYTES + int.from_bytes(self._rest[4:HEADER_BYTES], "big")
        if len(self._rest) < max(end, HEADER_BYTES):
            return None
        frame = self._take(end)
        return self._entry(frame[0], frame[HEADER_BYTES:])

    def _bare(self) -> Entry | None:
        start = self._rest.find(b" ") + 1 if self._timestamps else 0
        newline = self._rest.find(b"\n", start, start + ENTRY_BYTES)
        if (self._timestamps and not start) or (newline < 0 and len(self._rest) < start + ENTRY_BYTES):
            return None
        end = newline + 1 if newline >= 0 else start + ENTRY_BYTES
        return self._entry(1, self._take(end))

    def _take(self, size: int) -> bytes:
        taken = bytes(self._rest[:size])
        del self._rest[:size]
        return taken

    def _entry(self, stream: int, text: bytes) -> Entry:
        if not self._timestamps or not text[:1].isdigit():
            return Entry(stream, b"", text)
        time, _, text = text.partition(b" ")
        return Entry(stream, time, text)


class Lines:
    """Joins entries to lines, each with one timestamp."""

    def __init__(self) -> None:
        self._continues: set[int] = set()

    def show(self, entry: Entry) -> bytes:
        """The text of the next entry, with its timestamp if it begins a line."""
        first = entry.stream not in self._continues
        if entry.text.endswith(b"\n"):
            self._continues.discard(entry.stream)
        else:
            self._continues.add(entry.stream)
        return entry.time + b" " + entry.text if entry.time and first else entry.text


def entries_of_tail(entries: list[Entry], lines: int) -> int:
    """The number of entries that make up the last ``lines`` lines; ``len(entries) + 1`` if earlier entries are
    needed."""
    found = 0
    for count, entry in enumerate(reversed(entries)):
        if entry.text.endswith(b"\n") or count == 0:
            found += 1
            if found > lines:
                return count
    return len(entries) + 1

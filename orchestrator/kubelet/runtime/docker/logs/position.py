"""How far a followed log has been read, so that it can be requested again without repeating entries. Pure."""

import sys
from datetime import datetime

from orchestrator.kubelet.runtime.docker.logs.entries import LogEntry

StreamMark = tuple[bytes, int]
"""A timestamp, and the number of entries that have it. All entries of a long line have the same one."""


class FollowPosition:
    """The position in a followed log. Entries need their timestamps. ``after`` is the last entry that is not wanted, if
    it is known.

    Timestamps ascend within a stream, but not quite between the two streams. So each has a mark of its own.
    """

    def __init__(self, after: LogEntry | None = None) -> None:
        self._last = after
        self._start: StreamMark | None = (after.time, sys.maxsize) if after else None
        self._marks: dict[int, StreamMark] = {}
        self._repeated: dict[int, StreamMark] = {}

    def is_at(self, entry: LogEntry) -> bool:
        return entry == self._last

    def rewind(self) -> float:
        """Expect the entries of a new request. Returns the time from which to request them; 0 for all."""
        if self._last is None or self._start is None:
            return 0
        self._repeated = {stream: self._marks.get(stream, self._start) for stream in (1, 2)}
        return int(datetime.fromisoformat(self._last.time.decode()).timestamp()) - 1

    def advance(self, entry: LogEntry) -> bool:
        """Take the next entry. Returns whether it is new."""
        if not entry.time:
            return True
        self._last = entry
        if entry.stream in self._repeated:
            time, count = self._repeated[entry.stream]
            if entry.time < time:
                return False
            if entry.time == time and count:
                self._repeated[entry.stream] = (time, count - 1)
                return False
            del self._repeated[entry.stream]
        self._start = self._start or (entry.time, 0)
        time, count = self._marks.get(entry.stream, (b"", 0))
        self._marks[entry.stream] = (entry.time, count + 1 if time == entry.time else 1)
        return True

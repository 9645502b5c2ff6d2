"""The log of a simulated container, and the sessions that read it."""

import asyncio
from collections import deque
from collections.abc import AsyncIterator, Iterable
from itertools import islice

from orchestrator.apimachinery.timestamps import rfc3339_micro
from orchestrator.kubelet.runtime.runtime import FALLBACK_BYTES, FALLBACK_LINES, LogOptions
from orchestrator.kubelet.runtime.simulated_responses import STDERR, STDOUT, FinishedSession

MAX_LOG_BYTES = 10 * 1024 * 1024
"""The size at which a kubelet rotates a log. Beyond this size, the oldest lines are dropped."""
PREFIX_BYTES = 40
"""The space that the time and the stream of a line take in a kubelet's log file."""
LINE_SECONDS = 2e-6
"""The least time between two lines. Dagster takes lines with one timestamp for one message."""

TimedLine = tuple[float, str]


class ErrorLine(str):
    """A line of the log that was written to standard error."""

    __slots__ = ()


class SimulatedLog:
    """The lines of one attempt of a container. Followers get each line at once, without waiting for the clock."""

    __slots__ = ("_changed", "_size", "exit_code", "is_scripted", "line_count", "lines")

    def __init__(self) -> None:
        self.lines: deque[TimedLine] = deque()
        self.line_count = 0
        """The number of lines written, including those that were dropped."""
        self.exit_code: int | None = None
        self.is_scripted = False
        """Whether the lines of a behaviour have been written or scheduled."""
        self._size = 0
        self._changed: asyncio.Event | None = None

    def write(self, time: float, text: str, *, stderr: bool = False) -> None:
        """Append text as ``print`` would, unless the container has exited."""
        if self.exit_code is not None:
            return
        for line in str(text).split("\n"):
            if self.lines:
                time = max(time, self.lines[-1][0] + LINE_SECONDS)
            self.lines.append((time, ErrorLine(line) if stderr else line))
            self.line_count += 1
            self._size += PREFIX_BYTES + len(line)
        while self._size > MAX_LOG_BYTES and len(self.lines) > 1:
            self._size -= PREFIX_BYTES + len(self.lines.popleft()[1])
        self._wake_followers()

    def close(self, exit_code: int) -> None:
        if self.exit_code is None:
            self.exit_code = exit_code
            self._wake_followers()

    def read_ending(self) -> str:
        """The end of the log, for ``FallbackToLogsOnError``."""
        lines = self.list_lines(self.line_count - FALLBACK_LINES)
        return _format_lines(lines, LogOptions())[-FALLBACK_BYTES:].decode(errors="replace")

    async def read(self, options: LogOptions) -> AsyncIterator[bytes]:
        position = 0 if options.tail_lines is None else self.line_count - options.tail_lines
        remaining = options.limit_bytes
        while True:
            lines, position = self.list_lines(position), self.line_count
            if text := _format_lines(lines, options)[:remaining]:
                yield text
            if remaining is not None:
                remaining -= len(text)
            if remaining == 0 or not options.follow or not await self.wait_for_lines(position):
                return

    async def wait_for_lines(self, position: int) -> bool:
        """Wait until there are more than ``position`` lines. Returns False if the container exits before that."""
        while position == self.line_count and self.exit_code is None:
            self._changed = self._changed or asyncio.Event()
            await self._changed.wait()
        return position < self.line_count

    def list_lines(self, position: int) -> list[TimedLine]:
        """The lines after the first ``position`` lines."""
        return list(islice(reversed(self.lines), self.line_count - position))[::-1]

    def _wake_followers(self) -> None:
        if self._changed is not None:
            self._changed.set()
            self._changed = None


class AttachedSession(FinishedSession):
    """A ``Session`` with the lines that a container writes from now on. The container ignores its input."""

    def __init__(self, log: SimulatedLog) -> None:
        self._log = log
        self._position = log.line_count

    async def output(self) -> AsyncIterator[tuple[int, bytes]]:
        while await self._log.wait_for_lines(self._position):
            lines, self._position = self._log.list_lines(self._position), self._log.line_count
            for _, line in lines:
                yield STDERR if isinstance(line, ErrorLine) else STDOUT, _encode(f"{line}\n")

    async def wait(self) -> int:
        while await self._log.wait_for_lines(self._log.line_count):
            pass
        return self._log.exit_code or 0


def _format_lines(lines: Iterable[TimedLine], options: LogOptions) -> bytes:
    """The lines that the options select. A kubelet's timestamps have nine decimal places."""
    return b"".join(
        _encode(f"{rfc3339_micro(time)[:-1]}000Z {line}\n" if options.timestamps else f"{line}\n")
        for time, line in lines
        if time >= options.since and options.stream in ("All", "Stderr" if isinstance(line, ErrorLine) else "Stdout")
    )


def _encode(text: str) -> bytes:
    """Surrogate escapes stand for bytes that are not UTF-8, which real programs also write."""
    return text.encode(errors="surrogateescape")

"""Follows the log file of a Podman container on this machine.

At the size limit, Podman replaces the file, and its API drops the lines that it has not polled yet. A reader that
holds the old file open can read it to the end first, as a kubelet does.
"""

import asyncio
import os
from collections.abc import AsyncGenerator, Awaitable, Callable
from contextlib import suppress
from datetime import datetime
from typing import BinaryIO

from actors.delays import iterate_delays
from orchestrator.kubelet.runtime.docker.logs.entries import LogEntry, count_tail_entries
from orchestrator.kubelet.runtime.runtime import LogOptions

POLL_SECONDS = 0.1
MAX_CHECK_SECONDS = 2.0
"""The longest time between two questions whether the container of a silent log has ended."""
BATCH_BYTES = 256 << 10
STREAMS = {b"stdout": 1, b"stderr": 2}


class PodmanLogFile:
    """A log in the CRI format. Blocking. The constructor raises ``OSError`` if this user cannot read ``path``."""

    def __init__(self, path: str) -> None:
        self._path = path
        self._file: BinaryIO = open(path, "rb")  # noqa: SIM115
        self._unfinished = b""

    def close(self) -> None:
        self._file.close()

    def read_entries(self, size: int = BATCH_BYTES) -> list[LogEntry] | None:
        """The entries in the next ``size`` bytes; None at the end of the log."""
        is_replaced = self._is_replaced()  # Asked first, because Podman writes to the old file until it replaces it.
        data = self._file.read(size)
        if not data and is_replaced:
            with suppress(FileNotFoundError):  # The container has been removed.
                old_file, self._file, self._unfinished = self._file, open(self._path, "rb"), b""  # noqa: SIM115
                old_file.close()
                return []
        if not data:
            return None
        *lines, self._unfinished = (self._unfinished + data).split(b"\n")
        return [entry for line in lines if (entry := _parse_line(line))]

    def _is_replaced(self) -> bool:
        try:
            return not os.path.samestat(os.stat(self._path), os.fstat(self._file.fileno()))
        except FileNotFoundError:
            return False


def _parse_line(line: bytes) -> LogEntry | None:
    fields = line.split(b" ", 3)
    if len(fields) < 4 or fields[1] not in STREAMS:
        return None
    time, stream, tag, text = fields
    return LogEntry(STREAMS[stream], time.replace(b"+00:00", b"Z"), text + b"\n" if tag == b"F" else text)


async def follow_log_file(
    file: PodmanLogFile, options: LogOptions, has_ended: Callable[[], Awaitable[bool]]
) -> AsyncGenerator[list[LogEntry]]:
    """The entries of both streams from ``since`` and ``tail_lines`` on, until the container has ended."""

    def read_batch(size: int) -> list[LogEntry] | None:
        entries = file.read_entries(size)
        if entries and options.since:
            return [entry for entry in entries if _parse_time(entry) >= options.since]
        return entries

    if options.tail_lines is not None:
        entries = await asyncio.to_thread(read_batch, -1) or []
        yield entries[max(0, len(entries) - count_tail_entries(entries, options.tail_lines)) :]
    loop, ended = asyncio.get_running_loop(), False
    delays, check_at = iterate_delays(POLL_SECONDS, MAX_CHECK_SECONDS), 0.0
    while True:
        if (batch := await asyncio.to_thread(read_batch, BATCH_BYTES)) is not None:
            yield batch
            delays = iterate_delays(2 * POLL_SECONDS, MAX_CHECK_SECONDS)
            check_at = loop.time() + next(delays)
        elif ended:
            return
        elif loop.time() >= check_at:
            ended, check_at = await has_ended(), loop.time() + next(delays)
        else:
            await asyncio.sleep(POLL_SECONDS)


def _parse_time(entry: LogEntry) -> float:
    return datetime.fromisoformat(entry.time.decode()).timestamp()

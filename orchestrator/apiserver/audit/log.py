"""The log file: a thread encodes and writes the events, so that requests wait only for a disk that is far behind."""

import gzip
import os
import queue
import shutil
import sys
import threading
import time
from collections.abc import Callable
from contextlib import suppress
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import IO

from actors.log import Log
from orchestrator.apiserver.audit.losses import LostEvents
from orchestrator.apiserver.audit.settings import LogSettings
from orchestrator.private_files import create_private_directory, open_private_file, restrict_to_owner

MAX_BUFFERED_EVENTS = 10_000
"""The most events that may wait for the writer thread. Beyond them, the server waits too."""
STALL_SECONDS = 1.0
"""If no event is written for this long, the server goes on, and drops events until one is."""
RETRY_SECONDS = 0.25
DAY_SECONDS = 86_400
MEGABYTE = 1024 * 1024
SUFFIX = "%Y-%m-%dT%H-%M-%S.%f"

EventEncoder = Callable[[], bytes]
"""A function that encodes one event. The writer thread calls it."""

log = Log(name="orchestrator.audit")


class AuditLog:
    """The audit log file, which a thread writes. The file is opened at the first event; ``close`` writes the buffered
    events. ``report`` is called, in any thread, with the reason of each failure, and with "" when events are written
    again."""

    def __init__(
        self,
        settings: LogSettings,
        clock: Callable[[], float] = time.time,
        report: Callable[[str], None] = lambda reason: None,
        lost: LostEvents | None = None,
    ) -> None:
        self._report = report
        self._has_reported_success = False
        self._file = RotatingFile(settings, clock)
        self._lines: queue.Queue[EventEncoder | None] = queue.Queue(MAX_BUFFERED_EVENTS)
        self._thread: threading.Thread | None = None
        self._lost = lost or LostEvents()
        self._is_closing = threading.Event()
        self._is_stalled = False

    def put(self, line: EventEncoder) -> None:
        """Have an event written. Blocks while the buffer is full, so that a burst of requests cannot hide one."""
        if self._thread is None:
            self._thread = threading.Thread(target=self._write_queued_events, name="audit-log", daemon=True)
            self._thread.start()
        try:
            self._lines.put(line, block=not self._is_stalled, timeout=STALL_SECONDS)
            self._is_stalled = False
        except queue.Full:
            self._is_stalled = True
            self._lost.add("the buffer of the audit log is full")
            self._report_failure("the disk is too slow")

    def close(self) -> None:
        """Blocks until all events are written."""
        thread, self._thread = self._thread, None
        if thread is not None:
            self._is_closing.set()
            self._lines.put(None)
            thread.join()
            self._is_closing.clear()
        self._file.close()
        self._lost.flush()

    def _write_queued_events(self) -> None:
        while (line := self._lines.get()) is not None:
            try:
                self._write_with_retries(line())
            except Exception as error:  # No supervisor would restart this thread.
                self._lost.add(str(error))
            else:
                if not self._has_reported_success and self._lines.empty():
                    self._has_reported_success = True
                    self._report("")

    def _write_with_retries(self, line: bytes) -> None:
        """Later events wait in the buffer. Raises ``OSError`` only once the log is being closed."""
        while True:
            is_last_attempt = self._is_closing.is_set()
            try:
                self._file.write(line)
                return
            except OSError as error:
                self._report_failure(str(error))
                if is_last_attempt:
                    raise
            self._is_closing.wait(RETRY_SECONDS)

    def _report_failure(self, reason: str) -> None:
        self._has_reported_success = False
        self._report(reason)


class RotatingFile:
    """A log file that is rotated when it is full. The old file stays beside it, with a timestamp in its name."""

    def __init__(self, settings: LogSettings, clock: Callable[[], float]) -> None:
        self._settings = settings
        self._clock = clock
        self._path = Path(settings.path)
        self._stream: IO[bytes] | None = None
        self._size = 0
        self._archiver: threading.Thread | None = None

    def write(self, line: bytes) -> None:
        """Append a line, after rotating the file if the line does not fit. Raises OSError."""
        if self._settings.path == "-":
            sys.stdout.buffer.write(line)
            sys.stdout.buffer.flush()
            return
        limit = self._settings.max_megabytes * MEGABYTE
        if self._stream is not None and self._is_replaced(self._stream):
            self.close()
        if self._stream is not None and limit and self._size + len(line) > limit:
            self.close()
            self._rotate_to_backup()
        if self._stream is None:
            create_private_directory(self._path.parent)
            for backup in self._list_backups().values():
                if backup.suffix == ".gz":  # Earlier releases left compressed files readable by all users.
                    with suppress(FileNotFoundError):
                        restrict_to_owner(backup)
            self._stream = open(self._path, "ab", buffering=0, opener=open_private_file)  # noqa: SIM115
            self._size = self._stream.tell()
            if limit and self._size and self._size + len(line) > limit:  # a previous daemon left the file full
                self.write(line)
                return
        written = 0
        try:
            while written < len(line):
                written += self._stream.write(line[written:])
        except OSError:
            if written:
                self._stream.truncate(self._stream.tell() - written)
            raise
        self._size += len(line)

    def _is_replaced(self, stream: IO[bytes]) -> bool:
        """Whether another program, such as logrotate, has moved or deleted the file."""
        with suppress(FileNotFoundError):
            return not os.path.samestat(self._path.stat(), os.fstat(stream.fileno()))
        return True

    def close(self) -> None:
        stream, self._stream = self._stream, None
        if stream is not None:
            stream.close()
        if self._archiver is not None:
            self._archiver.join()

    def _rotate_to_backup(self) -> None:
        moment = datetime.fromtimestamp(self._clock(), UTC)
        while True:
            backup = self._path.with_name(f"{self._path.stem}-{moment.strftime(SUFFIX)[:-3]}{self._path.suffix}")
            if not (backup.exists() or Path(f"{backup}.gz").exists()):
                break
            moment += timedelta(milliseconds=1)
        self._path.rename(backup)
        # A compression takes seconds, in which the buffer could fill.
        self._archiver = threading.Thread(target=self._archive_backup, args=(backup,), name="audit-archive")
        self._archiver.start()

    def _archive_backup(self, backup: Path) -> None:
        try:
            if self._settings.compress:
                _compress_file(backup)
        except OSError as error:
            log.warning("an old audit log was not compressed", error=str(error))
        try:
            self._delete_old_backups()
        except OSError as error:
            log.warning("old audit logs were not deleted", error=str(error))

    def _delete_old_backups(self) -> None:
        """Delete the old files that are too many or too old."""
        old = sorted(self._list_backups().items(), reverse=True)
        max_backups, days = self._settings.max_backups, self._settings.max_days
        oldest = self._clock() - days * DAY_SECONDS
        for number, (timestamp, path) in enumerate(old):
            if (max_backups and number >= max_backups) or (days and timestamp < oldest):
                path.unlink(missing_ok=True)

    def _list_backups(self) -> dict[float, Path]:
        """The rotated log files, by the timestamp in their names."""
        backups = {}
        for path in self._path.parent.glob(f"{self._path.stem}-*"):
            name = path.name.removesuffix(".gz").removesuffix(self._path.suffix)
            try:
                timestamp = datetime.strptime(name.removeprefix(f"{self._path.stem}-"), SUFFIX)
            except ValueError:  # another file
                continue
            backups[timestamp.replace(tzinfo=UTC).timestamp()] = path
        return backups


def _compress_file(path: Path) -> None:
    compressed = Path(f"{path}.gz")
    try:
        with (
            path.open("rb") as source,
            open(compressed, "wb", opener=open_private_file) as file,
            gzip.open(file, "wb") as target,
        ):
            shutil.copyfileobj(source, target)
    except OSError:
        compressed.unlink(missing_ok=True)
        raise
    path.unlink()

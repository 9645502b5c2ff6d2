"""The lock that prevents two processes from using one log. However the process ends, the lock is released."""

import os
from contextlib import suppress

from orchestrator.private_files import open_private_file
from orchestrator.store.errors import LogLocked

WINDOWS_LOCK_OFFSET = 1024
"""Other processes cannot read a locked byte on Windows, so the lock lies beyond the pid."""


class FileLock:
    def __init__(self, path: str) -> None:
        self._path = path
        self._file: int | None = None

    def acquire(self, log_path: str) -> None:
        """Acquires the lock. Raises ``LogLocked`` for ``log_path`` if another process has it."""
        file = open_private_file(self._path, os.O_RDWR | os.O_CREAT)
        try:
            _lock_file(file)
        except BlockingIOError:
            holder = os.read(file, 32).decode("ascii", "replace").strip()
            os.close(file)
            raise LogLocked(log_path, int(holder) if holder.isdigit() else None) from None
        except OSError:
            os.close(file)
            raise
        self._file = file
        with suppress(OSError):  # The pid only serves error messages, and a full disk may have no room for it.
            os.ftruncate(file, 0)
            os.write(file, f"{os.getpid()}\n".encode())

    def release(self) -> None:
        if self._file is not None:
            _unlock_file(self._file)
            os.close(self._file)
            self._file = None


def _lock_file(file: int) -> None:
    """Raises ``BlockingIOError`` if the file is locked already."""
    try:
        import fcntl
    except ImportError:
        import msvcrt

        os.lseek(file, WINDOWS_LOCK_OFFSET, os.SEEK_SET)
        try:
            msvcrt.locking(file, msvcrt.LK_NBLCK, 1)  # type: ignore[attr-defined]
        except PermissionError as error:
            raise BlockingIOError from error
        finally:
            os.lseek(file, 0, os.SEEK_SET)
    else:
        fcntl.flock(file, fcntl.LOCK_EX | fcntl.LOCK_NB)


def _unlock_file(file: int) -> None:
    """Closing the file would leave it locked while a forked process has the descriptor."""
    with suppress(ImportError, OSError):  # Windows has neither the module nor forks.
        import fcntl

        fcntl.flock(file, fcntl.LOCK_UN)

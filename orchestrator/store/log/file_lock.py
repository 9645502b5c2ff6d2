"""The lock that prevents two processes from using one log. However the process ends, the lock is released."""

from __future__ import annotations

import os
from contextlib import suppress

from orchestrator.private_files import open_private_file
from orchestrator.store.errors import LogLocked


class FileLock:
    def __init__(self, path: str) -> None:
        self._path = path
        self._file: int | None = None

    def acquire(self, log_path: str) -> None:
        """Acquires the lock. Raises ``LogLocked`` for ``log_path`` if another process has it."""
        try:
            import fcntl
        except ImportError:
            raise OSError("a data directory needs Linux or macOS; on Windows, use WSL 2") from None

        file = open_private_file(self._path, os.O_RDWR | os.O_CREAT | os.O_CLOEXEC)
        try:
            fcntl.flock(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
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
            os.close(self._file)
            self._file = None

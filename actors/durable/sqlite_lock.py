"""Locks on SQLite files that last when another part of the process opens and closes those files.

SQLite uses POSIX record locks. A process loses them when it closes any descriptor of the file, as a copy of the folder
does. An open file description lock of Linux belongs to one descriptor, and conflicts with the locks of SQLite in every
program. On macOS and BSD, ``flock`` has the same properties, but covers the whole file.
"""

import os
import struct
import sys
from contextlib import suppress
from pathlib import Path

SHARED_BYTES = (0x40000002, 510)
"""The start and length of the range of a database that SQLite locks to read, and locks exclusively to write."""
WAL_INDEX_BYTES = (128, 1)
"""The range of the ``-shm`` file that each connection locks, so that no other connection resets that file."""

_held: set[SqliteLock] = set()


class SqliteLock:
    """The locks of one connection."""

    def __init__(self) -> None:
        self._descriptors: list[int] = []

    def acquire_exclusive(self, path: str) -> None:
        """Exclude all other connections. Raises ``BlockingIOError`` if the file is in use, and ``OSError``."""
        try:
            descriptor = self._open_file(path)
            if sys.platform == "linux":
                _lock_range(descriptor, "F_WRLCK", *SHARED_BYTES)
            else:
                import fcntl

                fcntl.flock(descriptor, fcntl.LOCK_EX | fcntl.LOCK_NB)
            if not os.path.samestat(os.fstat(descriptor), Path(path).stat()):
                raise BlockingIOError("a backup has just replaced the file")
        except OSError:
            self.release()
            raise

    def protect_wal(self, path: str) -> None:
        """Repeat the locks of an open connection in WAL mode, on Linux. Release them before closing the connection.

        Without these locks, a reader in another process takes itself for the last connection, and deletes the WAL.
        """
        if sys.platform == "linux":
            with suppress(OSError):  # The database is not in WAL mode, or the file system lacks such locks.
                _lock_range(self._open_file(f"{os.path.realpath(path)}-shm"), "F_RDLCK", *WAL_INDEX_BYTES)
                _lock_range(self._open_file(path), "F_RDLCK", *SHARED_BYTES)

    def release(self) -> None:
        if sys.platform == "linux":
            for descriptor in self._descriptors:  # A new child process has copies of the descriptors for a moment.
                with suppress(OSError):
                    _lock_range(descriptor, "F_UNLCK", 0, 0)
        self._close_files()

    def _open_file(self, path: str) -> int:
        self._descriptors.append(os.open(path, os.O_RDWR))
        _held.add(self)
        return self._descriptors[-1]

    def _close_files(self) -> None:
        _held.discard(self)
        while self._descriptors:
            os.close(self._descriptors.pop())


def replace_unless_open(source: Path, target: Path) -> bool:
    """Put the file ``source`` at ``target``. Returns False if a store has ``target`` open. Raises ``OSError``."""
    with suppress(OSError):  # Unlike a rename, a link cannot replace a store that has just been created.
        os.link(source, target)
        return True
    lock = SqliteLock()
    try:
        if os.name == "posix":  # Windows itself refuses to replace an open file.
            lock.acquire_exclusive(str(target))
    except BlockingIOError:
        return False
    except OSError:  # The file is missing or read-only, or the file system lacks such locks.
        pass
    try:
        source.replace(target)
    finally:
        lock.release()
    return True


def describe_holder(path: str) -> str:
    """The process that has locked the file at ``path``. Empty if this user cannot see it, or there is no ``/proc``.

    ``/proc/locks`` and ``F_OFD_GETLK`` do not name the process of an open file description lock.
    """
    target = Path(os.path.realpath(path))
    for descriptor in Path("/proc").glob("[0-9]*/fd/*"):
        with suppress(OSError):
            process = descriptor.parents[1]
            if descriptor.readlink() == target and b"lock:" in (process / "fdinfo" / descriptor.name).read_bytes():
                return f"process {process.name} ({(process / 'comm').read_text(errors='replace').strip()})"
    return ""


def _lock_range(descriptor: int, kind: str, start: int, length: int) -> None:
    import fcntl

    command = getattr(fcntl, "F_OFD_SETLK", 37)  # Portable builds of Python lack the constant.
    fcntl.fcntl(descriptor, command, struct.pack("hhqqi0q", getattr(fcntl, kind), os.SEEK_SET, start, length, 0))


def _close_files_of_parent() -> None:
    """A forked process would otherwise keep the files locked after its parent was killed."""
    for lock in list(_held):
        lock._close_files()


if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=_close_files_of_parent)

"""Creates files and directories that only their owner can use, from their first moment and under every umask.

A file that can hold credentials or request bodies is created here, or lies in a directory from here or ``tempfile``.
"""

import os
import stat
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import BinaryIO

FILE_MODE = 0o600
DIRECTORY_MODE = 0o700
MEMORY_DIRECTORY = "/dev/shm"
LOW_SCRATCH_BYTES = 1 << 30


def open_private_file(path: str | Path, flags: int) -> int:
    """Like ``os.open``, and an ``opener`` for ``open``. A file that exists keeps its mode."""
    return os.open(path, flags | getattr(os, "O_BINARY", 0), FILE_MODE)  # Windows would otherwise change some bytes.


def create_private_directory(path: Path) -> None:
    """Create a directory and its missing parents, all private. A directory that exists keeps its mode."""
    for directory in [*(parent for parent in reversed(path.parents) if not parent.exists()), path]:
        directory.mkdir(DIRECTORY_MODE, exist_ok=True)


@contextmanager
def create_scratch_directory(prefix: str) -> Iterator[Path]:
    """Yield a temporary directory, which is in memory if the disk of temporary files is nearly full."""
    import shutil
    import tempfile

    free_bytes: dict[str | None, int] = {None: 0}
    with suppress(OSError):  # ``tempfile`` finds no directory if it cannot write a file.
        free_bytes[None] = shutil.disk_usage(tempfile.gettempdir()).free
    if free_bytes[None] < LOW_SCRATCH_BYTES and os.access(MEMORY_DIRECTORY, os.W_OK):
        free_bytes[MEMORY_DIRECTORY] = shutil.disk_usage(MEMORY_DIRECTORY).free
    with tempfile.TemporaryDirectory(prefix=prefix, dir=max(free_bytes, key=free_bytes.__getitem__)) as folder:
        yield Path(folder)


def restrict_to_owner(path: Path) -> bool:
    """Take all permissions from other users, or log a warning and return False.

    The target of a link is not Podium's and stays.
    """
    try:
        mode = path.lstat().st_mode
        if mode & 0o077 and not stat.S_ISLNK(mode):
            path.chmod(stat.S_IMODE(mode) & ~0o077)
    except FileNotFoundError:
        pass
    except OSError as error:
        from actors.log import Log  # Client commands import this module, and must start without the actor library.

        message = "other users may be able to read a private file; run `chmod go=` on the file as its owner"
        Log(name="orchestrator.files").warning(message, path=str(path), reason=error.strerror)
        return False
    return True


def write_private_file(path: Path, data: bytes, *, mode: int = FILE_MODE) -> None:
    """Write a file atomically and durably, by default readable only by its owner.

    If root writes the file, it keeps the owner of the file that it replaces.
    """
    with replace_file(path, mode=mode) as file:
        if path.exists() and hasattr(os, "geteuid") and os.geteuid() == 0:
            owner = path.stat()
            with suppress(OSError):  # The owner may be unknown in this user namespace.
                os.fchown(file.fileno(), owner.st_uid, owner.st_gid)
        file.write(data)


@contextmanager
def replace_file(
    path: Path, *, mode: int = FILE_MODE, sync: bool = True, draft: Path | None = None
) -> Iterator[BinaryIO]:
    """Yield a new file that takes the place of ``path`` if the block succeeds. With ``sync``, it survives a power cut.

    Until then the file is ``draft``, by default ``path`` with the suffix ``.part``. Concurrent writers need their own.
    """
    draft = draft or path.with_name(path.name + ".part")
    draft.unlink(missing_ok=True)
    try:
        with open(draft, "xb", opener=lambda name, flags: os.open(name, flags, mode)) as file:
            yield file
            if sync:
                file.flush()
                os.fsync(file.fileno())
        draft.replace(path)
    finally:
        draft.unlink(missing_ok=True)
    if sync:
        with suppress(PermissionError):  # The user may be allowed to add files, but not to read the directory.
            sync_directory(path.parent)


def sync_directory(path: Path) -> None:
    if not hasattr(os, "O_DIRECTORY"):
        return  # Windows cannot open a directory.
    descriptor = os.open(path, os.O_RDONLY | os.O_DIRECTORY)
    try:
        os.fsync(descriptor)
    finally:
        os.close(descriptor)

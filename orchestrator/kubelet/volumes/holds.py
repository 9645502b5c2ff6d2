"""Keeps pods from starting with a local volume while a restore replaces it or a backup reads it. Blocking.

A hold is a lock on a file beside the volumes. It ends with the command, so an interrupted command blocks no pod.
"""

import os
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

RESTORE, BACKUP = "hold", "read"
"""The suffixes of the files."""


@contextmanager
def hold_volume(directory: Path, purpose: str = RESTORE) -> Iterator[None]:
    import fcntl

    path = _locate_lock(directory, purpose)
    path.unlink(missing_ok=True)
    with path.open("x") as file:
        os.fchmod(file.fileno(), 0o644)  # Root may restore the volumes of a user's daemon.
        fcntl.flock(file, fcntl.LOCK_EX)
        try:
            yield
        finally:
            path.unlink()


def is_held(directory: Path, purpose: str = RESTORE) -> bool:
    import fcntl

    try:
        with _locate_lock(directory, purpose).open() as file:
            fcntl.flock(file, fcntl.LOCK_SH | fcntl.LOCK_NB)
    except (FileNotFoundError, BlockingIOError) as error:
        return isinstance(error, BlockingIOError)
    return False


def _locate_lock(directory: Path, purpose: str) -> Path:
    return directory.with_name(f".{directory.name}.{purpose}")

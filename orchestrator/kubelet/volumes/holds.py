"""Keeps pods from starting with a local volume while a restore replaces its directory. Blocking.

A hold is a lock on a file beside the volumes. It ends with the command, so an interrupted restore blocks no pod.
"""

import os
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path


@contextmanager
def hold_volume(directory: Path) -> Iterator[None]:
    import fcntl

    path = _locate_lock(directory)
    path.unlink(missing_ok=True)
    with path.open("x") as file:
        os.fchmod(file.fileno(), 0o644)  # Root may restore the volumes of a user's daemon.
        fcntl.flock(file, fcntl.LOCK_EX)
        try:
            yield
        finally:
            path.unlink()


def is_held(directory: Path) -> bool:
    import fcntl

    try:
        with _locate_lock(directory).open() as file:
            fcntl.flock(file, fcntl.LOCK_SH | fcntl.LOCK_NB)
    except (FileNotFoundError, BlockingIOError) as error:
        return isinstance(error, BlockingIOError)
    return False


def _locate_lock(directory: Path) -> Path:
    return directory.with_name(f".{directory.name}.hold")

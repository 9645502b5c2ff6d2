"""Lets the backups and restores of one data directory run one after another."""

import fcntl
import os
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from orchestrator.cli.backup.errors import print_warning


@contextmanager
def lock_data_dir(data_dir: Path) -> Iterator[None]:
    """Hold a lock on the directory itself, which needs no disk space and ends with the process."""
    descriptor = os.open(data_dir, os.O_RDONLY | os.O_DIRECTORY)
    try:
        try:
            fcntl.flock(descriptor, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            print_warning(f"waiting for another backup or restore of {data_dir}")
            fcntl.flock(descriptor, fcntl.LOCK_EX)
        yield
    finally:
        os.close(descriptor)

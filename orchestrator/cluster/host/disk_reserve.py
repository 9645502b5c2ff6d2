"""A file that reserves room on the disk of the data directory, so that a cluster on a full disk can read and delete."""

import os
from contextlib import suppress
from pathlib import Path

from orchestrator.private_files import create_private_directory
from orchestrator.store.free_space import format_mebibytes, measure_free_bytes

RESERVE_BYTES = 8 << 20
"""Enough for several starts of the daemon and for deleting some hundred objects."""
FULL_BYTES = 2 << 20
"""A disk with less free space counts as full: the largest object may not fit."""
START_BYTES = 40 << 20
"""The free space with which a daemon starts, accepts all writes and records its history."""


class DiskReserve:
    """The reserve of the cluster in ``data_dir``. It is given up when the disk is full, and restored when it can be."""

    def __init__(self, data_dir: Path) -> None:
        self._data_dir = data_dir
        self._path = data_dir / "store" / "reserve"
        self._is_allocated = False

    def release_if_full(self) -> bool:
        """Delete the reserve if the disk is full. Returns whether the disk was full."""
        if not is_disk_full(self._data_dir):
            return False
        self._is_allocated = False
        with suppress(OSError):
            self._path.unlink()
        return True

    def check_room(self) -> bool:
        """Release or restore the reserve as needed. Returns whether the disk has room besides the reserve."""
        if not self.release_if_full() and not self._is_allocated:
            self._is_allocated = self._allocate_reserve()
        return self._is_allocated

    def _allocate_reserve(self) -> bool:
        try:
            missing_bytes = RESERVE_BYTES - (self._path.stat().st_size if self._path.exists() else 0)
            if missing_bytes > 0:
                if is_disk_full(self._data_dir, missing_bytes + 2 * FULL_BYTES):
                    return False
                create_private_directory(self._path.parent)
                with self._path.open("wb") as file:
                    if hasattr(os, "posix_fallocate"):
                        os.posix_fallocate(file.fileno(), 0, RESERVE_BYTES)
                    else:  # macOS and Windows. Random bytes take their space even if the file system compresses.
                        file.write(os.urandom(RESERVE_BYTES))
        except OSError:
            # Some file systems cannot allocate space. The cluster then runs without a reserve.
            return not is_disk_full(self._data_dir)
        return True


def describe_needed_space(data_dir: Path, members: int = 1) -> str:
    """The advice for a daemon that cannot start on a full disk. The members of a group on one machine share it."""
    group_dir = data_dir.parent if data_dir.name.startswith("member-") else data_dir
    return f"free {format_mebibytes(START_BYTES * max(members, len(list(group_dir.glob('member-*')))))}"


def is_disk_full(directory: Path, needed_bytes: int = FULL_BYTES) -> bool:
    """Whether this user has less than ``needed_bytes``, or no inode, left on the disk of ``directory``."""
    return measure_free_bytes(directory) < needed_bytes

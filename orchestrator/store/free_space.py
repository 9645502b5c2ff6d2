"""Measures the free space of a disk."""

import os
import shutil
import sys


def measure_free_bytes(directory: str | os.PathLike[str]) -> int:
    """The bytes that this user can still write below ``directory``: 0 without a free inode, and huge if unknown."""
    try:
        if not hasattr(os, "statvfs"):  # Windows
            return shutil.disk_usage(directory).free
        usage = os.statvfs(directory)
    except OSError:
        return sys.maxsize
    blocks, inodes = (usage.f_bfree, usage.f_ffree) if os.geteuid() == 0 else (usage.f_bavail, usage.f_favail)
    # A total of 0 means that the file system has no such limit.
    if usage.f_files and not inodes:
        return 0
    return blocks * usage.f_frsize if usage.f_blocks else sys.maxsize


def format_mebibytes(size: int) -> str:
    """A size for advice on how much to free, so it is rounded up."""
    return f"{-(-size >> 20)} MiB"

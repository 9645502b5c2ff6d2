"""Gives the files of a volume the group and modes that ``fsGroup`` requires, as ``pkg/volume/volume_linux.go`` does.
Blocking.

The kernel lets only root choose any group. A daemon of another user instead gives everybody the permissions that the
group should have; its data directory is closed to other users of the machine.
"""

from __future__ import annotations

import contextlib
import os
import stat
from collections.abc import Awaitable, Callable
from pathlib import Path

READ_ONLY = 0o440
WRITABLE = 0o660
FOLDER = stat.S_ISGID | 0o110
"""Added to the mode of directories, so that new files inherit the group."""

Regroup = Callable[[Path, int, bool], Awaitable[None]]
"""Applies ``fsGroup`` through a container engine where ``own`` lacks permission.

Its arguments are the directory, the group and ``read_only``.
"""


def own(root: Path, group: int, *, read_only: bool) -> None:
    """Give everything below ``root`` to ``group``, and last ``root`` itself, so that its mode proves completion."""
    root = root.resolve()
    # Directory descriptors keep the walk safe if a program replaces a directory with a symbolic link meanwhile.
    for _, folders, files, folder in os.fwalk(root, topdown=False):
        for name in (*files, *folders):
            with contextlib.suppress(FileNotFoundError):
                _own_one(name, folder, group, read_only=read_only)
    _own_one(str(root), None, group, read_only=read_only)


def is_owned(root: Path, group: int, *, read_only: bool) -> bool:
    """Whether ``root`` itself is as ``own`` leaves it. With ``OnRootMismatch`` the files are then left alone."""
    found = root.stat()
    wanted = (READ_ONLY if read_only else WRITABLE) | FOLDER
    return found.st_gid == group and stat.S_ISDIR(found.st_mode) and found.st_mode & wanted == wanted


def give(path: Path, user: int) -> None:
    """Make ``user`` the owner of a file. Where that is not permitted, everybody gets the owner's permissions."""
    try:
        os.chown(path, user, -1)
    except PermissionError:
        mode = stat.S_IMODE(path.stat().st_mode)
        path.chmod(mode | mode >> 6 & 0o7)


def _own_one(name: str, folder: int | None, group: int, *, read_only: bool) -> None:
    """``name`` is relative to the descriptor ``folder``."""
    descriptor = os.open(name, os.O_PATH | os.O_NOFOLLOW, dir_fd=folder)
    try:
        _own_opened(descriptor, group, READ_ONLY if read_only else WRITABLE)
    finally:
        os.close(descriptor)


def _own_opened(descriptor: int, group: int, added: int) -> None:
    mode = os.fstat(descriptor).st_mode
    if stat.S_ISLNK(mode):
        return
    if stat.S_ISDIR(mode):
        added |= FOLDER
    opened = f"/proc/self/fd/{descriptor}"
    try:
        os.chown(opened, -1, group)
    except PermissionError:
        added |= added >> 3 & 0o7
    # A file that a container created as another user can be opened to others only by that user.
    with contextlib.suppress(PermissionError):
        os.chmod(opened, stat.S_IMODE(mode) | added)

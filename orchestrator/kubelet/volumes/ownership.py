"""Gives the files of a volume the group and modes that ``fsGroup`` requires, as ``pkg/volume/volume_linux.go`` does.
Blocking.

The kernel lets only root choose any group. Without an ``OwnerSetter``, a daemon of another user gives everybody the
permissions that the group should have; its data directory is closed to other users of the machine.
"""

import contextlib
import os
import stat
from collections.abc import Mapping
from pathlib import Path
from typing import Protocol, runtime_checkable

READ_ONLY_MODE = 0o440
WRITABLE_MODE = 0o660
DIRECTORY_MODE = stat.S_ISGID | 0o110
"""Added to the mode of directories, so that new files inherit the group."""


@runtime_checkable
class OwnerSetter(Protocol):
    """A runtime whose engine sets the owners of files for a daemon without root, if ``sets_owners`` is true."""

    @property
    def sets_owners(self) -> bool: ...

    async def set_owners(
        self, folder: Path, owners: Mapping[str, int], group: int | None, *, read_only: bool, on_mismatch: bool = False
    ) -> None:
        """Give the relative paths in ``owners`` to their users, and apply ``fsGroup``. Raises ``RuntimeFailure``."""


def apply_fs_group(root: Path, group: int, *, read_only: bool) -> None:
    """Give everything below ``root`` to ``group``, and last ``root`` itself, so that its mode proves completion."""
    root = root.resolve()
    # Directory descriptors keep the walk safe if a program replaces a directory with a symbolic link meanwhile.
    for _, folders, files, folder in os.fwalk(root, topdown=False):
        for name in (*files, *folders):
            with contextlib.suppress(FileNotFoundError):
                _set_group_by_name(name, folder, group, read_only=read_only)
    _set_group_by_name(str(root), None, group, read_only=read_only)


def has_fs_group(root: Path, group: int, *, read_only: bool) -> bool:
    """Whether ``root`` itself is as ``apply_fs_group`` leaves it. With ``OnRootMismatch`` the files are then left
    alone."""
    root_stat = root.stat()
    required_mode = (READ_ONLY_MODE if read_only else WRITABLE_MODE) | DIRECTORY_MODE
    if root_stat.st_gid != group:
        if os.geteuid() == 0 or group in (os.getegid(), *os.getgroups()):
            return False
        required_mode |= required_mode >> 3 & 0o7  # This user could only open the files to everybody.
    return stat.S_ISDIR(root_stat.st_mode) and root_stat.st_mode & required_mode == required_mode


def keep_root_mismatched(root: Path, before: os.stat_result) -> None:
    """After a read-only use, a writable ``root`` must not suggest that the group can write to the files too."""
    with contextlib.suppress(OSError):
        after = root.stat()
        if (after.st_gid, after.st_mode) != (before.st_gid, before.st_mode):
            root.chmod(stat.S_IMODE(after.st_mode) & ~stat.S_ISGID)


def set_file_owner(path: Path, user: int) -> None:
    """Make ``user`` the owner of a file. Where that is not permitted, everybody gets the owner's permissions."""
    try:
        os.chown(path, user, -1)
    except PermissionError:
        mode = stat.S_IMODE(path.stat().st_mode)
        path.chmod(mode | mode >> 6 & 0o7)


def _set_group_by_name(name: str, folder: int | None, group: int, *, read_only: bool) -> None:
    """Set the group and mode of one file, whose ``name`` is relative to the descriptor ``folder``."""
    descriptor = os.open(name, os.O_PATH | os.O_NOFOLLOW, dir_fd=folder)
    try:
        _set_group_by_descriptor(descriptor, group, READ_ONLY_MODE if read_only else WRITABLE_MODE)
    finally:
        os.close(descriptor)


def _set_group_by_descriptor(descriptor: int, group: int, added_mode: int) -> None:
    mode = os.fstat(descriptor).st_mode
    if stat.S_ISLNK(mode):
        return
    if stat.S_ISDIR(mode):
        added_mode |= DIRECTORY_MODE
    descriptor_path = f"/proc/self/fd/{descriptor}"
    try:
        os.chown(descriptor_path, -1, group)
    except PermissionError:
        added_mode |= added_mode >> 3 & 0o7
    # A file that a container created as another user can be opened to others only by that user.
    with contextlib.suppress(PermissionError):
        os.chmod(descriptor_path, stat.S_IMODE(mode) | added_mode)

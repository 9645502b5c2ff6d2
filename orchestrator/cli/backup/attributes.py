"""Sets the owners, modes, times and extended attributes of extracted files, and translates the IDs of owners.

A rootless engine gives containers other IDs than the machine has. ``engine_program`` also runs this module.
"""

import os
import stat
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import NamedTuple

from orchestrator.cli.backup.errors import BackupError, print_warning

IdMap = list[tuple[int, int, int]]
"""The lines of ``/proc/PID/uid_map``: the first ID in containers, the first ID on the machine, and their number."""
IdMaps = tuple[IdMap, IdMap]
"""The maps of users and of groups."""
IDENTITY: IdMap = [(0, 0, 2**32 - 1)]


class FileAttributes(NamedTuple):
    name: str
    """The path in the archive."""
    uid: int
    gid: int
    mode: int
    mtime: float
    xattrs: dict[str, str]


def read_id_maps() -> IdMaps:
    """The maps of this process's user namespace."""

    def read_map(name: str) -> IdMap:
        rows = map(str.split, Path("/proc/self", name).read_text().splitlines())
        return [(int(inner), int(outer), int(count)) for inner, outer, count in rows]

    return read_map("uid_map"), read_map("gid_map")


def find_machine_id(id_map: IdMap, number: int) -> int:
    return next((outer + number - inner for inner, outer, count in id_map if 0 <= number - inner < count), number)


def find_container_id(id_map: IdMap, number: int, author: int) -> int:
    """The ID in containers for an ID of the machine on which the user or group ``author`` made a backup.

    The map lacks the author if another user restores the backup. That user, who is root in containers, takes over.
    """
    known = (inner + number - outer for inner, outer, count in id_map if 0 <= number - outer < count)
    return next(known, 0 if number == author else number)


def translate_owners(entries: Sequence[FileAttributes], translate: Callable[[int, int], int]) -> list[FileAttributes]:
    """``translate`` gets 0 and a user, or 1 and a group."""
    return [entry._replace(uid=translate(0, entry.uid), gid=translate(1, entry.gid)) for entry in entries]


def apply_attributes(root: Path, entries: Sequence[FileAttributes]) -> None:
    """Set the attributes and make the files durable. Raises ``BackupError`` if a file cannot get its owner.

    ``entries`` are in the order of the archive. Directories get their attributes last, because they may be read-only.
    """
    xattr_errors: set[str] = set()
    for entry in reversed(entries):
        path = root / entry.name
        kind = stat.S_IFMT(path.lstat().st_mode)
        descriptor = os.open(path, os.O_RDONLY | os.O_NOFOLLOW) if kind in (stat.S_IFREG, stat.S_IFDIR) else None
        try:
            _set_owner(path, entry)
            if kind != stat.S_IFLNK:
                xattr_errors.update(_set_xattrs(path, entry))
                os.chmod(path, entry.mode)
            os.utime(path, (entry.mtime, entry.mtime), follow_symlinks=False)
            if descriptor is not None:
                os.fsync(descriptor)
        finally:
            if descriptor is not None:
                os.close(descriptor)
    for error in sorted(xattr_errors):
        print_warning(f"files of volumes do not get their extended attributes ({error})")


def _set_owner(path: Path, entry: FileAttributes) -> None:
    try:
        os.chown(path, entry.uid, entry.gid, follow_symlinks=False)
    except OSError as error:
        raise BackupError(f"{entry.name} cannot get its owner {entry.uid}:{entry.gid} ({error.strerror})") from error


def _set_xattrs(path: Path, entry: FileAttributes) -> list[str]:
    """Returns the errors."""
    errors = []
    for name, value in entry.xattrs.items():
        try:
            os.setxattr(path, name, value.encode(errors="surrogateescape"))
        except OSError as error:
            errors.append(str(error.strerror))
    return errors

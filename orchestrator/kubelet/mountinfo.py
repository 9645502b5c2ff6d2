"""The mounts of this process, as the kernel lists them. The mounted file systems are not accessed: they may hang."""

import os
import re
from pathlib import Path

MOUNTINFO_PATH = Path("/proc/self/mountinfo")
ESCAPE = re.compile(r"\\([0-7]{3})")
"""How the kernel writes spaces, tabs, line ends and backslashes in a path. All other bytes stand for themselves."""


def read_mounts() -> str:
    """The text of the mountinfo file; empty on systems without one. Blocking."""
    try:
        return os.fsdecode(MOUNTINFO_PATH.read_bytes())
    except FileNotFoundError:
        return ""


def mount_points_below(root: Path, mounts: str) -> list[str]:
    """The mount points at and below ``root``, the innermost first."""
    prefix = os.path.join(root, "")
    return sorted((point for point, _ in _parse_mounts(mounts) if f"{point}/".startswith(prefix)), reverse=True)


def is_shared(path: Path, mounts: str) -> bool:
    """Whether the mount that has ``path`` is shared."""
    best_match, shared = "/", False
    for point, rest in _parse_mounts(mounts):
        if path.is_relative_to(point) and len(point) >= len(best_match):
            best_match, shared = point, " shared:" in rest.partition(" - ")[0]
    return shared


def has_writable_labels(path: Path, mounts: str) -> bool:
    """Whether the mount that has ``path`` is writable and stores an SELinux label for each file."""
    containing = [entry for entry in reversed(_parse_mounts(mounts)) if path.is_relative_to(entry[0])]
    _, fields = max(containing, key=lambda entry: len(entry[0]), default=("", ""))
    return fields.startswith("rw") and "seclabel" in fields.rpartition(" ")[2].split(",")


def is_mounted(path: Path) -> bool:
    """Whether something is mounted at ``path``. Blocking."""
    wanted = str(path)
    return any(point == wanted for point, _ in _parse_mounts(read_mounts()))


def find_aliases(path: Path, mounts: str) -> set[Path]:
    """All paths that lead to the real path ``path``, because bind mounts show parts of its file system elsewhere."""
    lines = (line.split(" ", 5) for line in mounts.split("\n") if line)
    entries = [(fields[2], Path(_unescape(fields[3])), Path(_unescape(fields[4]))) for fields in lines]
    containing = [entry for entry in reversed(entries) if path.is_relative_to(entry[2])]
    if not containing:
        return {path}
    device, root, point = max(containing, key=lambda entry: len(entry[2].parts))
    inner_path = root / path.relative_to(point)
    return {
        other_point / inner_path.relative_to(other_root)
        for other_device, other_root, other_point in entries
        if other_device == device and inner_path.is_relative_to(other_root)
    }


def _unescape(text: str) -> str:
    return ESCAPE.sub(lambda code: chr(int(code[1], 8)), text)


def _parse_mounts(mounts: str) -> list[tuple[str, str]]:
    """Each mount point, with the fields that follow it."""
    lines = (line.split(" ", 5) for line in mounts.split("\n") if line)
    return [(_unescape(fields[4]), fields[5]) for fields in lines]

"""Finds and reads the manifests that a daemon applies."""

import os
import stat
from collections.abc import Iterator, Sequence
from pathlib import Path

from orchestrator.api.files.manifests import SUFFIXES, InvalidManifest, Manifest, parse_manifests
from orchestrator.daemon import datadir

MANIFESTS_DIRECTORY = "manifests"
"""The folder in the data directory whose manifests are applied without any setting."""

FileVersion = tuple[int, ...]
"""Values that change when a file changes; empty for a file that cannot be accessed."""


def list_default_folders(data_dir: Path) -> list[Path]:
    """The folder in the data directory and, for a member of a group, the folder of the group."""
    is_in_group = data_dir in datadir.list_member_directories(data_dir.parent)
    return [folder / MANIFESTS_DIRECTORY for folder in ((data_dir.parent, data_dir) if is_in_group else (data_dir,))]


def scan_files(default_folders: Sequence[Path], paths: Sequence[Path]) -> dict[Path, FileVersion]:
    """The version of each manifest file, in the order of application. Only ``default_folders`` may be missing."""
    roots = [*filter(os.path.exists, default_folders), *paths]
    return {file: _read_version(file) for root in roots for file in _iter_files(root)}


def read_manifest_file(path: Path) -> list[Manifest]:
    """Raises ``InvalidManifest``, also for a file that cannot be read."""
    try:
        if not stat.S_ISREG(path.stat().st_mode) and not path.is_dir():
            raise InvalidManifest(str(path), "expected a regular file or a folder")
        return parse_manifests(str(path), path.read_bytes())
    except OSError as error:
        reason = "Permission denied" if isinstance(error, IsADirectoryError) else error.strerror
        raise InvalidManifest(str(path), f"cannot read it: {reason}") from error


def _iter_files(path: Path) -> Iterator[Path]:
    """A file, or the manifests in a folder and its subfolders by name. Hidden entries, such as those of editors, are
    skipped. A folder that cannot be listed is yielded itself, so that reading it reports the error."""
    try:
        entries = sorted(entry for entry in path.iterdir() if not entry.name.startswith("."))
    except OSError:
        yield path
        return
    for entry in entries:
        if os.path.isdir(entry) and not os.path.islink(entry):
            yield from _iter_files(entry)
        elif entry.suffix in SUFFIXES:
            yield entry


def _read_version(path: Path) -> FileVersion:
    try:
        status = path.stat()
    except OSError:
        return ()
    return status.st_ino, status.st_size, status.st_mtime_ns, status.st_ctime_ns

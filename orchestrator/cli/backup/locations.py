"""The places where archives are kept, their names, and their retention."""

import hashlib
import os
import socket
from collections.abc import Iterator
from contextlib import AbstractContextManager, contextmanager, suppress
from datetime import UTC, datetime
from pathlib import Path
from typing import IO

from orchestrator.cli.backup.errors import BackupError
from orchestrator.cli.backup.folder import Folder, StoredArchive
from orchestrator.cluster.backup_policy import S3_SCHEME
from orchestrator.extras import format_install_command
from orchestrator.private_files import create_private_directory, replace_file

SUFFIXES = (".tar.gz", ".tar.gz.age")
ROTATED = "rotated"
"""The mark in the names of the archives that retention may delete."""
MAX_NODE_CHARACTERS = 100
"""How much of a node's name is in the name of its archives. A file name has at most 255 bytes."""
MACHINE_ID_FILE = Path("/etc/machine-id")


class LocalFolder:
    def __init__(self, path: Path) -> None:
        self._path = path

    def format_location(self, name: str) -> str:
        return str(self._path / name)

    def list_files(self) -> list[StoredArchive]:
        files = []
        for path in self._path.iterdir() if self._path.exists() else ():
            with suppress(FileNotFoundError):  # Another cluster may be rotating its backups here.
                status = path.stat()
                files.append(StoredArchive(status.st_mtime, path.name, status.st_size))
        return files

    def open_reader(self, name: str, scratch: Path) -> AbstractContextManager[IO[bytes]]:
        return (self._path / name).open("rb")

    @contextmanager
    def open_writer(self, name: str, data_dir: Path) -> Iterator[IO[bytes]]:
        target = self._path / name
        if target.exists() and not target.is_file():
            raise BackupError(f"{target} is not a regular file")
        self._create_directory(data_dir)
        # The name is the same for each backup of a cluster, so the next backup removes what a crash left.
        draft = self._path / f".podium-{compute_source_id(data_dir)}.part"
        with replace_file(target, draft=draft) as file:
            yield file

    def _create_directory(self, data_dir: Path) -> None:
        """A folder that root creates in a data directory belongs to that directory's owner, who also makes backups."""
        is_new = not self._path.exists()
        create_private_directory(self._path)
        if is_new and os.geteuid() == 0 and self._path.parent.samefile(data_dir):
            owner = data_dir.stat()
            with suppress(OSError):  # The owner may be unknown in this user namespace.
                os.chown(self._path, owner.st_uid, owner.st_gid, follow_symlinks=False)

    def delete_file(self, name: str) -> None:
        (self._path / name).unlink(missing_ok=True)


def open_folder(location: str, s3_endpoint: str) -> Folder:
    if location.startswith(S3_SCHEME):
        try:
            from orchestrator.cli.backup.s3 import S3Folder
        except ModuleNotFoundError as error:
            raise BackupError(f"S3 needs further packages: {format_install_command('s3')}") from error
        return S3Folder(location, s3_endpoint)
    if "://" in location:
        raise BackupError(f"expected a path or {S3_SCHEME}BUCKET/PREFIX, found {location}")
    return LocalFolder(Path(location).expanduser())


def split_location(location: str) -> tuple[str, str]:
    """The folder and the file name in ``location``. The name is empty if the location is a folder."""
    if "://" in location:
        folder, _, name = location.rpartition("/")
        return (folder, name) if name.endswith(SUFFIXES) else (location, "")
    path = Path(location).expanduser()
    return (location, "") if location.endswith("/") or path.is_dir() else (str(path.parent), path.name)


def compute_source_id(data_dir: Path) -> str:
    """Identifies a data directory among all machines, so that a copy of a cluster never deletes the backups of the
    original. It does not depend on the host name where the machine has an id."""
    machine = MACHINE_ID_FILE.read_text().strip() if MACHINE_ID_FILE.exists() else ""
    return hashlib.sha256(os.fsencode(f"{machine or socket.gethostname()}:{data_dir.resolve()}")).hexdigest()[:8]


def format_archive_name(data_dir: Path, now: float, *, rotated: bool, encrypted: bool, node: str = "") -> str:
    timestamp = f"{datetime.fromtimestamp(now, UTC):%Y%m%dT%H%M%S.%f}"[:-3]
    prefix = _format_rotation_prefix(data_dir) if rotated else f"podium-{compute_source_id(data_dir)}-"
    return f"{prefix}{timestamp}Z{f'-volumes-{node[:MAX_NODE_CHARACTERS]}' if node else ''}{SUFFIXES[encrypted]}"


def list_archives(folder: Folder) -> list[StoredArchive]:
    """The archives in ``folder``, oldest first."""
    return sorted(archive for archive in folder.list_files() if archive.name.endswith(SUFFIXES))


def delete_old_archives(folder: Folder, data_dir: Path, newest: str, keep: int) -> None:
    """Reduce the rotated archives of ``data_dir`` to ``keep``. ``newest`` stays even if the clock has gone back.

    An archive with a later time than ``newest`` was made before the clock went back, so it counts as older than the
    other archives. If an archive cannot be deleted, the first such error is raised after all others were tried.
    """
    prefix = _format_rotation_prefix(data_dir)
    names = {archive.name for archive in list_archives(folder) if archive.name.startswith(prefix)} - {newest}
    errors = []
    for name in sorted(names, key=lambda name: (name < newest, name), reverse=True)[keep - 1 :]:
        try:
            folder.delete_file(name)
        except (BackupError, OSError) as error:
            errors.append(error)
    if errors:
        raise errors[0]


def _format_rotation_prefix(data_dir: Path) -> str:
    return f"podium-{compute_source_id(data_dir)}-{ROTATED}-"


def sync_directory(path: Path) -> None:
    descriptor = os.open(path, os.O_RDONLY | os.O_DIRECTORY)
    try:
        os.fsync(descriptor)
    finally:
        os.close(descriptor)

"""Extracts an archive of ``packing`` into an empty directory.

The extraction filters of ``tarfile`` do not fit: volumes need their owners, their modes and links to absolute paths.
Instead, nothing is ever written through a link or over an existing entry: the parent of each member must be a directory
that the extraction itself has created.
"""

import gzip
import os
import stat
import tarfile
import zlib
from collections.abc import Callable
from pathlib import Path
from typing import IO, NamedTuple, cast

from orchestrator.cli.backup.attributes import FileAttributes, apply_attributes
from orchestrator.cli.backup.errors import BackupError
from orchestrator.cli.backup.manifest import MANIFEST_FILE, SNAPSHOT_FILE, Manifest, decode_manifest
from orchestrator.cli.backup.packing import CHUNK_BYTES, XATTR_NAMES, XATTR_PREFIX, Extent
from orchestrator.kubelet.volumes.local import CLAIMS_DIRECTORY
from orchestrator.private_files import open_private_file, sync_directory

GZIP_MAGIC = b"\x1f\x8b"
MAX_MANIFEST_BYTES = 1 << 20
ZERO_CHUNK = bytes(CHUNK_BYTES)


class ExtractedVolumes(NamedTuple):
    """The files of volumes below ``root``, which do not have their attributes yet."""

    root: Path
    manifest: Manifest
    entries: list[FileAttributes]
    author: tuple[int, int]
    """The user and the group that made the backup."""


def unpack_archive(
    source: IO[bytes],
    target: Path,
    finish_volumes: Callable[[ExtractedVolumes], None] = lambda files: apply_attributes(files.root, files.entries),
    wants_volume: Callable[[str], bool] = lambda name: True,
) -> Manifest:
    """Verify the whole archive, and extract it without the volumes whose directories are not wanted.

    Raises ``BackupError``; the caller then removes ``target``.
    """
    if source.read(len(GZIP_MAGIC)) != GZIP_MAGIC:
        raise BackupError("the file is not a backup; `podium store snapshot restore` reads snapshots of the store")
    source.seek(0)
    try:
        with gzip.GzipFile(fileobj=source, mode="rb") as stream, tarfile.open(fileobj=stream, mode="r:") as archive:
            manifest = _read_manifest(archive, stream)
            extractor = _Extractor(stream, target)
            while (member := archive.next()) is not None:
                if not _is_volume_entry(member.name) or wants_volume(member.name.split("/")[1]):
                    extractor.extract_member(member)
            while chunk := stream.read(CHUNK_BYTES):  # gzip verifies its checksum at the end of the stream.
                if any(chunk):
                    raise BackupError("the backup is damaged: it has an invalid header")
            extractor.sync_directories()
    except (EOFError, gzip.BadGzipFile, zlib.error, tarfile.TarError, ValueError, OverflowError) as error:
        raise BackupError(f"the backup is damaged or incomplete: {error}") from error
    finish_volumes(ExtractedVolumes(target, manifest, extractor.volume_entries, extractor.author))
    return manifest


def _read_manifest(archive: tarfile.TarFile, stream: gzip.GzipFile) -> Manifest:
    member = archive.next()
    if member is None or member.name != MANIFEST_FILE or not 0 <= member.size <= MAX_MANIFEST_BYTES:
        raise BackupError(f"the archive is not a backup: it does not begin with {MANIFEST_FILE}")
    stream.seek(member.offset_data)
    return decode_manifest(stream.read(member.size))


class _Extractor:
    def __init__(self, stream: gzip.GzipFile, target: Path) -> None:
        self._stream = stream
        self._target = target
        self._directories = {""}
        """The directories created so far."""
        self.volume_entries: list[FileAttributes] = []
        self.author = 0, 0

    def extract_member(self, member: tarfile.TarInfo) -> None:
        name, path = member.name, self._target / member.name
        if {"", ".", ".."} & set(name.split("/")):
            raise BackupError(f"the backup has the unsafe path {name!r}")
        self._create_parents(name)
        if os.path.lexists(path):
            raise BackupError(f"the backup has {name!r} twice")
        if member.isdir():
            path.mkdir(0o700)
            self._directories.add(name)
        elif member.isreg():
            self._write_file(member, path)
        elif _is_in_volume(name):
            self._create_special_file(member, path)
        else:
            raise BackupError(f"the backup has a link or special file outside the volumes: {name!r}")
        if _is_volume_entry(name) and not member.islnk():
            self.volume_entries.append(_read_attributes(member))
        elif name == SNAPSHOT_FILE:
            self.author = member.uid, member.gid

    def sync_directories(self) -> None:
        for name in self._directories:
            sync_directory(self._target / name)

    def _create_parents(self, name: str) -> None:
        parent = name.rpartition("/")[0]
        if parent not in self._directories:
            self._create_parents(parent)
            if os.path.lexists(self._target / parent):
                raise BackupError(f"the backup has the unsafe path {name!r}, whose parent is not a directory")
            (self._target / parent).mkdir(0o700)
            self._directories.add(parent)

    def _write_file(self, member: tarfile.TarInfo, path: Path) -> None:
        extents = cast("list[Extent] | None", member.sparse)
        self._stream.seek(member.offset_data)
        with open(path, "xb", opener=open_private_file) as file:
            for offset, length in [(0, member.size)] if extents is None else extents:
                for start in range(offset, offset + length, CHUNK_BYTES):
                    size = min(CHUNK_BYTES, offset + length - start)
                    chunk = self._stream.read(size)
                    if len(chunk) != size:
                        raise EOFError(f"it ends within {member.name!r}")
                    if chunk != ZERO_CHUNK:  # A very large sparse file is archived with its holes as zeros.
                        file.seek(start)
                        file.write(chunk)
            file.truncate(member.size)
            if not _is_volume_entry(member.name):  # Keys and settings belong to the user who restores them.
                os.chmod(path, member.mode & 0o777)
                os.utime(path, (member.mtime, member.mtime))
                os.fsync(file.fileno())

    def _create_special_file(self, member: tarfile.TarInfo, path: Path) -> None:
        if member.islnk():
            os.link(self._resolve_hard_link(member), path, follow_symlinks=False)
        elif member.issym():
            os.symlink(member.linkname, path)
        elif member.isfifo():
            os.mkfifo(path, 0o600)
        else:
            raise BackupError(f"the backup has the device {member.name!r}")

    def _resolve_hard_link(self, member: tarfile.TarInfo) -> Path:
        """The file that a hard link refers to, which must be an extracted file of the same volume."""
        link, path = member.linkname, self._target / member.linkname
        in_same_volume = link.split("/")[:2] == member.name.split("/")[:2]
        if not (in_same_volume and link.rpartition("/")[0] in self._directories and path.is_file()):
            raise BackupError(f"the backup has the unsafe link {member.name!r} to {link!r}")
        return path


def _read_attributes(member: tarfile.TarInfo) -> FileAttributes:
    prefixes = tuple(XATTR_PREFIX + name for name in XATTR_NAMES)
    xattrs = {
        key.removeprefix(XATTR_PREFIX): text for key, text in member.pax_headers.items() if key.startswith(prefixes)
    }
    return FileAttributes(member.name, member.uid, member.gid, stat.S_IMODE(member.mode), member.mtime, xattrs)


def _is_volume_entry(name: str) -> bool:
    return name.startswith(f"{CLAIMS_DIRECTORY}/")


def _is_in_volume(name: str) -> bool:
    """Whether ``name`` is below the directory of a volume. That directory itself must not be a link."""
    parts = name.split("/")
    return parts[0] == CLAIMS_DIRECTORY and len(parts) > 2

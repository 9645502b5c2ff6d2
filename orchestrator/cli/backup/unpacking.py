"""Extracts an archive of ``packing`` into an empty directory.

The extraction filters of ``tarfile`` do not fit: volumes need their owners, their modes and links to absolute paths.
Instead, nothing is ever written through a link or over an existing entry: the parent of each member must be a directory
that the extraction itself has created.
"""

from __future__ import annotations

import gzip
import os
import stat
import tarfile
import zlib
from pathlib import Path
from typing import IO, cast

from orchestrator.cli.backup.errors import BackupError, print_warning
from orchestrator.cli.backup.manifest import MANIFEST_FILE, Manifest, decode_manifest
from orchestrator.cli.backup.packing import CHUNK_BYTES, XATTR_NAMES, XATTR_PREFIX, Extent
from orchestrator.kubelet.volumes.local import CLAIMS_DIRECTORY
from orchestrator.private_files import open_private_file

GZIP_MAGIC = b"\x1f\x8b"
MAX_MANIFEST_BYTES = 1 << 20
ZERO_CHUNK = bytes(CHUNK_BYTES)


def unpack_archive(source: IO[bytes], target: Path) -> Manifest:
    """Extract and verify the whole archive. Raises ``BackupError``; the caller then removes ``target``."""
    if source.read(len(GZIP_MAGIC)) != GZIP_MAGIC:
        raise BackupError("the file is not a backup; `podium store snapshot restore` reads snapshots of the store")
    source.seek(0)
    try:
        with gzip.GzipFile(fileobj=source, mode="rb") as stream, tarfile.open(fileobj=stream, mode="r:") as archive:
            manifest = _read_manifest(archive, stream)
            extractor = _Extractor(stream, target)
            while (member := archive.next()) is not None:
                extractor.extract_member(member)
            while chunk := stream.read(CHUNK_BYTES):  # gzip verifies its checksum at the end of the stream.
                if any(chunk):
                    raise BackupError("the backup is damaged: it has an invalid header")
            extractor.finish_directories()
    except (EOFError, gzip.BadGzipFile, zlib.error, tarfile.TarError, ValueError, OverflowError) as error:
        raise BackupError(f"the backup is damaged or incomplete: {error}") from error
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
        self._directories: dict[str, tarfile.TarInfo | None] = {"": None}
        """The directories created so far, each with its member if the archive has one."""
        self._warnings: set[str] = set()

    def extract_member(self, member: tarfile.TarInfo) -> None:
        name, path = member.name, self._target / member.name
        if {"", ".", ".."} & set(name.split("/")):
            raise BackupError(f"the backup has the unsafe path {name!r}")
        self._create_parents(name)
        if os.path.lexists(path):
            raise BackupError(f"the backup has {name!r} twice")
        if member.isdir():
            path.mkdir(0o700)
            self._directories[name] = member
        elif member.isreg():
            self._write_file(member, path)
        elif _is_in_volume(name):
            self._create_special_file(member, path)
        else:
            raise BackupError(f"the backup has a link or special file outside the volumes: {name!r}")

    def finish_directories(self) -> None:
        """Set the attributes of directories last, because they may be read-only, and make their entries durable."""
        for name, member in reversed(self._directories.items()):
            descriptor = os.open(self._target / name, os.O_RDONLY | os.O_DIRECTORY)
            try:
                if member is not None:
                    self._apply_attributes(member, self._target / name)
                os.fsync(descriptor)
            finally:
                os.close(descriptor)

    def _create_parents(self, name: str) -> None:
        parent = name.rpartition("/")[0]
        if parent not in self._directories:
            self._create_parents(parent)
            if os.path.lexists(self._target / parent):
                raise BackupError(f"the backup has the unsafe path {name!r}, whose parent is not a directory")
            (self._target / parent).mkdir(0o700)
            self._directories[parent] = None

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
            self._apply_attributes(member, path)
            os.fsync(file.fileno())

    def _create_special_file(self, member: tarfile.TarInfo, path: Path) -> None:
        if member.islnk():
            os.link(self._resolve_hard_link(member), path, follow_symlinks=False)
            return
        if member.issym():
            os.symlink(member.linkname, path)
        elif member.isfifo():
            os.mkfifo(path, 0o600)
        else:
            raise BackupError(f"the backup has the device {member.name!r}")
        self._apply_attributes(member, path)

    def _resolve_hard_link(self, member: tarfile.TarInfo) -> Path:
        """The file that a hard link refers to, which must be an extracted file of the same volume."""
        link, path = member.linkname, self._target / member.linkname
        in_same_volume = link.split("/")[:2] == member.name.split("/")[:2]
        if not (in_same_volume and link.rpartition("/")[0] in self._directories and path.is_file()):
            raise BackupError(f"the backup has the unsafe link {member.name!r} to {link!r}")
        return path

    def _apply_attributes(self, member: tarfile.TarInfo, path: Path) -> None:
        """Set owner, mode and time. Keys and settings belong to the user who restores them."""
        mode = stat.S_IMODE(member.mode)
        is_volume_entry = member.name.startswith(f"{CLAIMS_DIRECTORY}/")
        if not (is_volume_entry and self._change_owner(member, path)):
            mode &= ~(stat.S_ISUID | stat.S_ISGID)
        if not member.issym():
            if is_volume_entry:
                self._set_xattrs(member, path)
            os.chmod(path, mode)
        os.utime(path, (member.mtime, member.mtime), follow_symlinks=False)

    def _change_owner(self, member: tarfile.TarInfo, path: Path) -> bool:
        try:
            os.chown(path, member.uid, member.gid, follow_symlinks=False)
        except OSError as error:
            self._warn_once(f"files of volumes do not get their owners ({error.strerror}); restore as root for that")
            return False
        return True

    def _set_xattrs(self, member: tarfile.TarInfo, path: Path) -> None:
        for field, value in member.pax_headers.items():
            name = field.removeprefix(XATTR_PREFIX)
            if field.startswith(XATTR_PREFIX) and name.startswith(XATTR_NAMES):
                try:
                    os.setxattr(path, name, value.encode(errors="surrogateescape"))
                except OSError as error:
                    self._warn_once(f"files of volumes do not get their extended attributes ({error.strerror})")

    def _warn_once(self, message: str) -> None:
        if message not in self._warnings:
            self._warnings.add(message)
            print_warning(message)


def _is_in_volume(name: str) -> bool:
    """Whether ``name`` is below the directory of a volume. That directory itself must not be a link."""
    parts = name.split("/")
    return parts[0] == CLAIMS_DIRECTORY and len(parts) > 2

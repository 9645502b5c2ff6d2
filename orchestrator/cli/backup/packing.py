"""Produces a gzip-compressed POSIX tar archive as a stream of chunks.

``tarfile`` builds the headers. Its writer is not used, because it cannot write sparse files, fails on a file that
shrinks while it is read, and follows a symbolic link that a running pod puts in place of a file.
"""

import errno
import hashlib
import os
import stat
import tarfile
import time
import zlib
from collections.abc import Iterable, Iterator, Mapping
from contextlib import suppress
from pathlib import Path

from orchestrator.cli.backup.errors import BackupError, print_warning

CHUNK_BYTES = 1 << 20
COMPRESSION_LEVEL = 1
"""The fastest level: pods are paused while their volumes are compressed."""
GZIP_WINDOW = 16 + zlib.MAX_WBITS
MAX_SPARSE_DATA_BYTES = 8**11 - (64 << 20)
"""A file with more data is written with its holes as zeros, because ``tarfile`` misreads a sparse member whose size
does not fit into the basic header."""
MAX_EXTENTS = 1 << 20
"""A file with more extents is written with its holes as zeros, which bounds the memory for its map."""
XATTR_PREFIX = "SCHILY.xattr."
XATTR_NAMES = ("user.", "system.posix_acl_", "security.capability")
"""The prefixes of the extended attributes that are archived. SELinux labels belong to the machine."""
VANISHED = (errno.ENOENT, errno.ELOOP, errno.ENOTDIR, errno.ENXIO, errno.EINVAL)
"""The errors which mean that an entry was deleted or replaced after its directory was listed."""

Extent = tuple[int, int]
"""The offset and length of a part of a file that holds data."""


def compress_archive(chunks: Iterable[bytes]) -> Iterator[bytes]:
    """Append the end marker of a tar archive to its members, and compress everything."""
    compressor = zlib.compressobj(COMPRESSION_LEVEL, wbits=GZIP_WINDOW)
    for chunk in chunks:
        if compressed := compressor.compress(chunk):
            yield compressed
    yield compressor.compress(bytes(2 * tarfile.BLOCKSIZE)) + compressor.flush()


def pack_bytes(name: str, data: bytes, mode: int = 0o600) -> Iterator[bytes]:
    header = tarfile.TarInfo(name)
    header.size, header.mode, header.mtime = len(data), mode, int(time.time())
    yield header.tobuf() + data + _pad_to_block(len(data))


def pack_open_file(name: str, descriptor: int) -> Iterator[bytes]:
    """A member for a regular file, with the size that the file has now."""
    status = os.fstat(descriptor)
    header = _build_header(name, status, tarfile.REGTYPE, descriptor)
    extents, sparse_map = _list_extents(descriptor, status), b""
    if extents != [(0, status.st_size)]:  # This is GNU tar's sparse format 1.0, with the map before the data.
        numbers = [len(extents), *(number for extent in extents for number in extent)]
        sparse_map = "".join(f"{number}\n" for number in numbers).encode()
        sparse_map += _pad_to_block(len(sparse_map))
        sparse_fields = {"major": "1", "minor": "0", "name": name, "realsize": str(status.st_size)}
        header.pax_headers = {**header.pax_headers, **{f"GNU.sparse.{k}": v for k, v in sparse_fields.items()}}
        header.name = "GNUSparseFile.0/file"
    header.size = len(sparse_map) + sum(length for _, length in extents)
    yield header.tobuf() + sparse_map
    for offset, length in extents:
        for start in range(offset, offset + length, CHUNK_BYTES):
            size = min(CHUNK_BYTES, offset + length - start)
            yield os.pread(descriptor, size, start).ljust(size, b"\0")  # The file may have shrunk.
    yield _pad_to_block(header.size)


def pack_unchanged_volumes(volumes: Mapping[str, Path]) -> Iterator[bytes]:
    """The members for volumes as they are at one instant. Raises ``BackupError`` if one changes in the meantime."""
    before = {name: _hash_statuses(directory) for name, directory in volumes.items()}
    for name, directory in volumes.items():
        yield from pack_volume(name, directory)
    for name, directory in volumes.items():
        if _hash_statuses(directory) != before[name]:
            raise BackupError(
                f"{name} has changed while it was read, so its copy could be unusable; repeat the backup as the user "
                "of the daemon, and first stop any program that writes there without the claim"
            )


def _hash_statuses(directory: Path) -> bytes:
    """A hash that changes with any write below ``directory``."""
    digest = hashlib.sha256()
    with suppress(OSError):
        for _, _, files, parent in os.fwalk(directory.resolve()):
            for entry in (".", *sorted(files)):
                with suppress(OSError):  # Its directory has changed too, or ``pack_volume`` reports it.
                    status = os.stat(entry, dir_fd=parent, follow_symlinks=False)
                    if stat.S_ISREG(status.st_mode) or stat.S_ISDIR(status.st_mode):
                        digest.update(b"%d %d %d," % (status.st_ino, status.st_size, status.st_ctime_ns))
    return digest.digest()


def pack_volume(name: str, directory: Path) -> Iterator[bytes]:
    """The members for a directory tree that pods may be changing. Raises ``BackupError`` if a file is unreadable."""
    try:
        yield from _TreePacker().pack_entry(name, str(directory.resolve()), None)
    except RecursionError:
        raise BackupError(f"the directories in {directory} are nested too deeply") from None


class _TreePacker:
    """Walks a tree by file descriptors and never follows a link, so that a pod cannot lead it out of the volume."""

    def __init__(self) -> None:
        self._first_names: dict[tuple[int, int], str] = {}
        """The archived name of each file with several hard links, by device and inode."""

    def pack_entry(self, name: str, entry: str, parent: int | None) -> Iterator[bytes]:
        try:
            status = os.stat(entry, dir_fd=parent, follow_symlinks=False)
            if not stat.S_ISDIR(status.st_mode) and not stat.S_ISREG(status.st_mode):
                yield _pack_special_file(name, entry, parent, status)
                return
            descriptor = os.open(entry, os.O_RDONLY | os.O_NOFOLLOW | os.O_NONBLOCK, dir_fd=parent)
        except OSError as error:
            if error.errno in VANISHED:
                return
            raise BackupError(f"cannot read {name}: {error.strerror}") from error
        try:
            yield from self._pack_open_entry(name, descriptor)
        finally:
            os.close(descriptor)

    def _pack_open_entry(self, name: str, descriptor: int) -> Iterator[bytes]:
        status = os.fstat(descriptor)
        inode = status.st_dev, status.st_ino
        if stat.S_ISDIR(status.st_mode):
            yield _build_header(name, status, tarfile.DIRTYPE, descriptor).tobuf()
            for entry in sorted(os.listdir(descriptor)):
                yield from self.pack_entry(f"{name}/{entry}", entry, descriptor)
        elif status.st_nlink > 1 and inode in self._first_names:
            header = _build_header(name, status, tarfile.LNKTYPE)
            header.linkname = self._first_names[inode]
            yield header.tobuf()
        elif stat.S_ISREG(status.st_mode):
            if status.st_nlink > 1:
                self._first_names[inode] = name
            yield from pack_open_file(name, descriptor)


def _pack_special_file(name: str, entry: str, parent: int | None, status: os.stat_result) -> bytes:
    """The member for a symbolic link or a FIFO. Sockets and devices are left out."""
    if stat.S_ISLNK(status.st_mode):
        header = _build_header(name, status, tarfile.SYMTYPE)
        header.linkname = os.readlink(entry, dir_fd=parent)
        return header.tobuf()
    if stat.S_ISFIFO(status.st_mode):
        return _build_header(name, status, tarfile.FIFOTYPE).tobuf()
    if not stat.S_ISSOCK(status.st_mode):
        print_warning(f"the device {name} is not backed up")
    return b""


def _build_header(name: str, status: os.stat_result, kind: bytes, descriptor: int | None = None) -> tarfile.TarInfo:
    header = tarfile.TarInfo(name)
    header.type, header.mode, header.mtime = kind, stat.S_IMODE(status.st_mode), status.st_mtime
    header.uid, header.gid = status.st_uid, status.st_gid
    if descriptor is not None:
        header.pax_headers = _read_xattr_fields(descriptor)
    return header


def _read_xattr_fields(descriptor: int) -> dict[str, str]:
    try:
        return {
            XATTR_PREFIX + name: os.getxattr(descriptor, name).decode(errors="surrogateescape")
            for name in os.listxattr(descriptor)
            if name.startswith(XATTR_NAMES)
        }
    except OSError as error:
        if error.errno not in (errno.ENOTSUP, errno.ENODATA):
            raise
        return {}


def _list_extents(descriptor: int, status: os.stat_result) -> list[Extent]:
    """The parts of a file that hold data. For a sparse file, the list ends with an empty extent at the file's end."""
    size, extents, end = status.st_size, list[Extent](), 0
    while end < size and len(extents) < MAX_EXTENTS:
        try:
            start = os.lseek(descriptor, end, os.SEEK_DATA)
            end = min(size, os.lseek(descriptor, start, os.SEEK_HOLE))
        except OSError as error:
            if error.errno != errno.ENXIO:  # ENXIO means that only a hole follows.
                return [(0, size)]
            break
        if start < end:
            extents.append((start, end - start))
    data_bytes = sum(length for _, length in extents)
    if data_bytes == size or data_bytes > MAX_SPARSE_DATA_BYTES or len(extents) == MAX_EXTENTS:
        return [(0, size)]
    return [*extents, (size, 0)]


def _pad_to_block(size: int) -> bytes:
    return bytes(-size % tarfile.BLOCKSIZE)

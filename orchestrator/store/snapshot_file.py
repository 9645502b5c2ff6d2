"""A snapshot as a file of its own, for backups and for moving a state to another machine.

The file consists of magic and version (16 bytes), each chunk after its length and checksum (little endian, 4 and 4
bytes), an end mark, and the SHA-256 of everything before. It is read to the end before any of it is used.
"""

import hashlib
import os
from collections.abc import Iterable, Iterator
from pathlib import Path
from struct import Struct
from typing import BinaryIO
from zlib import crc32

from orchestrator.private_files import replace_file

MAGIC = b"podium-snapshot\x01"
END_MARKER = 0xFFFFFFFF
MAX_CHUNK_BYTES = 256 << 20
"""The largest chunk accepted in a file.

It is far above any real chunk, even one with a value as large as a request body.
"""
_CHUNK_HEADER = Struct("<II")


class SnapshotDamaged(Exception):
    """The file is not a snapshot, or not a complete one."""

    def __init__(self, path: str, where: str, expected: str, actual: str) -> None:
        super().__init__(f"{path} is no whole snapshot: at {where} expected {expected}, found {actual}")
        self.path = path
        self.where = where
        self.expected = expected
        self.actual = actual


def frame_chunks(chunks: Iterable[bytes]) -> Iterator[bytes]:
    """The bytes of a snapshot file, one segment at a time."""
    digest = hashlib.sha256(MAGIC)
    yield MAGIC
    for chunk in chunks:
        head = _CHUNK_HEADER.pack(len(chunk), crc32(chunk))
        digest.update(head)
        digest.update(chunk)
        yield head + chunk
    end = _CHUNK_HEADER.pack(END_MARKER, 0)
    digest.update(end)
    yield end + digest.digest()


def write_snapshot_file(path: str | os.PathLike[str], segments: Iterable[bytes]) -> int:
    """Writes the output of ``frame_chunks`` durably and returns its size. The file is named only once complete."""
    with replace_file(Path(path)) as file:
        return sum(map(file.write, segments))


def verify_snapshot_file(path: str | os.PathLike[str]) -> int:
    """Reads the whole file and returns the number of its chunks. Raises ``SnapshotDamaged``, ``OSError``."""
    return sum(1 for _ in read_snapshot_file(path))


def read_snapshot_file(path: str | os.PathLike[str]) -> Iterator[bytes]:
    """Yields the chunks of a snapshot file.

    Raises ``SnapshotDamaged``, perhaps only after the last chunk: call ``verify_snapshot_file`` first.
    """
    name = os.fspath(path)
    with open(path, "rb") as file:
        digest = hashlib.sha256()
        magic = file.read(len(MAGIC))
        if magic != MAGIC:
            raise SnapshotDamaged(name, "its beginning", repr(MAGIC), repr(magic))
        digest.update(magic)
        while (chunk := _read_chunk(name, file, digest)) is not None:
            yield chunk


def _read_chunk(name: str, file: BinaryIO, digest: hashlib._Hash) -> bytes | None:
    where = f"byte {file.tell()}"
    head = _read_exactly(name, file, _CHUNK_HEADER.size)
    length, checksum = _CHUNK_HEADER.unpack(head)
    digest.update(head)
    if length == END_MARKER:
        written = _read_exactly(name, file, digest.digest_size)
        if written != digest.digest():
            raise SnapshotDamaged(name, where, f"SHA-256 {digest.hexdigest()}", written.hex())
        if file.read(1):
            raise SnapshotDamaged(name, where, "the end of the file", "more bytes")
        return None
    if length > MAX_CHUNK_BYTES:
        raise SnapshotDamaged(name, where, f"a chunk of at most {MAX_CHUNK_BYTES} bytes", f"{length}")
    chunk = _read_exactly(name, file, length)
    digest.update(chunk)
    if crc32(chunk) != checksum:
        raise SnapshotDamaged(name, where, f"checksum {checksum:08x}", f"{crc32(chunk):08x}")
    return chunk


def _read_exactly(name: str, file: BinaryIO, size: int) -> bytes:
    where = f"byte {file.tell()}"
    data = file.read(size)
    if len(data) != size:
        raise SnapshotDamaged(name, where, f"{size} bytes", f"{len(data)}")
    return data

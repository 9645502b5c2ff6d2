"""Compresses large responses, and the initial objects of a watch, with gzip."""

import struct
import zlib
from collections.abc import AsyncIterator
from functools import cache
from importlib import import_module
from types import ModuleType

from orchestrator.apimachinery.work_budget import charge_work
from orchestrator.apiserver.http.limits.slow_readers import Stream

GZIP_FROM_BYTES = 128 * 1024
"""Smaller responses are not compressed (upstream's limit)."""
GZIP_MICROSECONDS_PER_BYTE = 0.03
GZIP_WBITS = 16 + zlib.MAX_WBITS
GZIP_HEADER = b"\x1f\x8b\x08\x00\x00\x00\x00\x00\x00\xff"
"""Deflate, without a file name or a timestamp (RFC 1952)."""
MAX_STORED_BLOCK_BYTES = 0xFFFF
FLUSH_BLOCK = b"\x00\x00\x00\xff\xff"
"""An empty uncompressed block. Go's decompressor holds data back until it reads such a block."""
LAST_BLOCK = b"\x01\x00\x00\xff\xff"
"""An empty uncompressed block that ends the data (RFC 1951)."""


@cache
def load_zlib() -> ModuleType:
    """ISA-L compresses objects six times as fast as zlib, but has no wheels for some platforms."""
    try:
        return import_module("isal.isal_zlib")
    except ImportError:
        return zlib


def compress_body(body: bytes) -> bytes:
    charge_work(len(body) * GZIP_MICROSECONDS_PER_BYTE)
    return bytes(load_zlib().compress(body, 1, GZIP_WBITS))


async def compress_if_large(pieces: AsyncIterator[bytes]) -> tuple[list[bytes], bool]:
    """The pieces of a body, and whether they are compressed. A large body never exists uncompressed as a whole.

    Each piece is compressed on its own, so that equal pieces of two bodies stay equal and can be shared.
    """
    library, result, checksum, size, compressed = load_zlib(), [], 0, 0, 0
    async for piece in pieces:
        result.append(piece)
        size += len(piece)
        while size > GZIP_FROM_BYTES and compressed < len(result):
            checksum = library.crc32(result[compressed], checksum)
            result[compressed] = _deflate_piece(result[compressed])
            compressed += 1
    if not compressed:
        return result, False
    return [GZIP_HEADER, *result, _encode_end(checksum, size)], True


def _deflate_piece(piece: bytes) -> bytes:
    compressor = load_zlib().compressobj(1, wbits=-zlib.MAX_WBITS)
    return bytes(compressor.compress(piece) + compressor.flush(zlib.Z_SYNC_FLUSH))


def _encode_end(checksum: int, size: int) -> bytes:
    return LAST_BLOCK + struct.pack("<II", checksum, size % 2**32)


class GzipStream:
    """Writes one gzip member, which every HTTP client can read.

    Each write goes out at once, so the client decodes it while the server prepares the next write. After
    ``end_compression``, the blocks are uncompressed, so that a long watch neither holds a compressor of 256 KiB nor
    spends CPU time on each event.
    """

    def __init__(self, stream: Stream) -> None:
        self._stream = stream
        self._compressor: zlib._Compress | None = load_zlib().compressobj(1, wbits=-zlib.MAX_WBITS)
        self._unsent = GZIP_HEADER
        self._checksum = 0
        self._size = 0

    async def write(self, data: bytes, /) -> None:
        self._checksum, self._size = load_zlib().crc32(data, self._checksum), self._size + len(data)
        if self._compressor is None:
            await self._send(_encode_stored_blocks(data))
        else:
            await self._send(self._compressor.compress(data) + self._compressor.flush(zlib.Z_SYNC_FLUSH))

    def end_compression(self) -> None:
        self._compressor = None

    async def finish(self) -> None:
        self.end_compression()
        await self._send(_encode_end(self._checksum, self._size))

    async def _send(self, data: bytes) -> None:
        unsent, self._unsent = self._unsent, b""
        await self._stream.write(unsent + data)


def _encode_stored_blocks(data: bytes) -> bytes:
    blocks = (data[start : start + MAX_STORED_BLOCK_BYTES] for start in range(0, len(data), MAX_STORED_BLOCK_BYTES))
    return b"".join(struct.pack("<BHH", 0, len(block), len(block) ^ 0xFFFF) + block for block in blocks) + FLUSH_BLOCK

"""The number of the last acknowledged row, in a file beside the log. It reveals a log that has lost its end.

It is written after an append is durable, but not synced. So it survives the death of the process, and may lag behind
after a power cut. It is never ahead of the log.
"""

import mmap
import os
from struct import Struct
from zlib import crc32

from orchestrator.private_files import open_private_file

_LAYOUT = Struct("<QI")
"""The file's layout: a row number and its checksum. They fit into one disk sector, so a write cannot be torn."""


class Watermark:
    def __init__(self, path: str) -> None:
        self._path = path
        self._map: mmap.mmap | None = None

    def open(self) -> int:
        """The last row that was stored; 0 if there is none or it cannot be read."""
        descriptor = open_private_file(self._path, os.O_RDWR | os.O_CREAT)
        try:
            if os.fstat(descriptor).st_size < mmap.PAGESIZE:
                # Not a sparse file: on a full disk, touching an unallocated page of a mapping raises SIGBUS.
                os.write(descriptor, bytes(mmap.PAGESIZE))
            self._map = mmap.mmap(descriptor, mmap.PAGESIZE)
        finally:
            os.close(descriptor)
        row, checksum = _LAYOUT.unpack_from(self._map)
        return row if _row_checksum(row) == checksum else 0

    def set(self, row: int) -> None:
        if self._map is not None:
            _LAYOUT.pack_into(self._map, 0, row, _row_checksum(row))

    def close(self) -> None:
        """Closes the file. Safe to call twice."""
        if self._map is not None:
            self._map.close()
            self._map = None


def _row_checksum(row: int) -> int:
    return crc32(row.to_bytes(8, "little"))

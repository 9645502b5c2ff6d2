"""Reads SQLite's write-ahead log before SQLite does, to find acknowledged data that SQLite would silently discard.

SQLite uses the frames before the first one with a wrong checksum and ignores the rest. After a power cut, the rest is
the transaction that was not synced yet: a torn tail, which was never acknowledged. But a transaction only begins after
the one before it was synced. So if more than one follows a damaged frame, acknowledged data is damaged.

The checksum is described in SQLite's file format ("Checksum Algorithm"): for each pair of words ``s0 += x0 + s1`` and
``s1 += x1 + s0`` modulo 2**32. It is linear, so the checksums of all frames are one product with a constant matrix.
"""

import os
import shutil
from contextlib import suppress
from struct import Struct
from typing import TYPE_CHECKING, Any, NamedTuple

from orchestrator.store.log.batch import BatchDamaged

if TYPE_CHECKING:
    import numpy as np

# The WAL header: magic, version, page size, checkpoint, two salts, two checksums.
_HEADER = Struct(">IIIIIIII")
MAGIC = 0x377F0682
"""If the lowest bit is set, the checksums are computed over big-endian words."""
FRAME_HEADER_BYTES = 24
MAX_FRAMES_AT_ONCE = 2_048
"""The most WAL frames whose checksums are computed at once: some 16 MB of words."""


class WalTail(NamedTuple):
    """What follows the last complete transaction. If ``frames`` is 0, nothing does."""

    transactions: int
    """The number of complete transactions before the tail."""
    frames: int
    bytes: int


def allocate_wal(path: str, size: int) -> None:
    """Extends the WAL with zeros, which SQLite ignores. Takes at most half of the disk's free space."""
    if hasattr(os, "posix_fallocate"):
        with suppress(OSError), open(path, "r+b") as file:
            limit = os.fstat(file.fileno()).st_size + shutil.disk_usage(path).free // 2
            os.posix_fallocate(file.fileno(), 0, min(size, limit))


def inspect_wal(data: bytes | memoryview) -> WalTail:
    """Reads a write-ahead log. Raises ``BatchDamaged`` if SQLite would discard something that was synced."""
    used = len(bytes(data).rstrip(b"\0"))
    if len(data) <= _HEADER.size or not used:
        return WalTail(0, 0, 0)
    magic, _, page, _, salt0, salt1, *checksum = _HEADER.unpack_from(data)
    if magic | 1 != MAGIC | 1 or page < 512 or page & (page - 1):
        raise BatchDamaged("the write-ahead log's header", f"magic {MAGIC:08x}", f"{magic:08x}, pages of {page} bytes")
    import numpy as np

    # Skip the space that was reserved but never written, to save time: frames of zeros are invalid anyway.
    data = data[: max(used, _HEADER.size) + FRAME_HEADER_BYTES + page]
    words = np.dtype(">u4") if magic & 1 else np.dtype("<u4")
    header = np.frombuffer(data, words, 6).astype(np.uint32)
    if [int(sum) for sum in _checksum_matrices(6)[0] @ header] != checksum:
        raise BatchDamaged("the write-ahead log's header", f"checksum {checksum[0]:08x} {checksum[1]:08x}", "another")
    frames = _WalFrames(data, page, words)
    same_salt = (frames.heads[:, 2] == salt0) & (frames.heads[:, 3] == salt1)
    tail = _find_tail(frames, same_salt, same_salt & frames.verify_checksums(checksum))
    rest = bytes(data[_HEADER.size + len(same_salt) * frames.size :])
    has_partial_frame = rest[8:16] == bytes(data[16:24])
    return WalTail(tail.transactions, tail.frames + 1, tail.bytes + len(rest)) if has_partial_frame else tail


class _WalFrames:
    """The complete frames of a write-ahead log. A partial one at the end does not count."""

    def __init__(self, data: bytes | memoryview, page: int, words: np.dtype[Any]) -> None:
        import numpy as np

        size = FRAME_HEADER_BYTES + page
        count = (len(data) - _HEADER.size) // size
        self.size = size
        raw = np.frombuffer(data, np.uint8, count * size, _HEADER.size).reshape(count, size)
        # Each frame's header: page number, database size after a commit (0: no commit), two salts, two checksums.
        self.heads = raw[:, :FRAME_HEADER_BYTES].copy().view(">u4").astype(np.uint32)
        self._raw = raw
        self._words = words
        self._count = (8 + page) // 4

    def verify_checksums(self, initial_checksum: list[int]) -> np.ndarray[Any, np.dtype[np.bool_]]:
        """For each frame, whether its checksum follows from its content and the checksum in the frame before it."""
        import numpy as np

        word_matrix, carry_matrix = _checksum_matrices(self._count)
        written = self.heads[:, 4:6]
        before = np.vstack([np.array([initial_checksum], np.uint32), written[:-1]])
        computed = np.empty_like(written)
        for start in range(0, len(written), MAX_FRAMES_AT_ONCE):
            part = self._raw[start : start + MAX_FRAMES_AT_ONCE]
            covered = np.hstack([part[:, :8], part[:, FRAME_HEADER_BYTES:]])
            content = np.ascontiguousarray(covered).view(self._words).astype(np.uint32)
            computed[start : start + len(part)] = content @ word_matrix.T
        computed += before @ carry_matrix.T
        valid: np.ndarray[Any, np.dtype[np.bool_]] = np.all(computed == written, axis=1)
        return valid


def _find_tail(frames: _WalFrames, same_salt: np.ndarray[Any, Any], valid: np.ndarray[Any, Any]) -> WalTail:
    """Finds where SQLite stops reading. Raises ``BatchDamaged`` if more than one transaction follows."""
    import numpy as np

    bad = np.flatnonzero(~valid)
    end = int(bad[0]) if len(bad) else len(valid)
    commits = np.flatnonzero(frames.heads[:end, 1])
    committed_frames = int(commits[-1]) + 1 if len(commits) else 0
    later_frames = np.flatnonzero(same_salt[end:]) + end
    if not len(later_frames):
        return WalTail(len(commits), end - committed_frames, (end - committed_frames) * frames.size)
    later_valid = np.flatnonzero(valid[end:]) + end
    later_commits = later_valid[frames.heads[later_valid, 1] != 0]
    pages = frames.heads[np.concatenate([np.arange(committed_frames, end), later_valid]), 0]
    if len(later_commits) and (int(later_frames[-1]) > int(later_commits[0]) or len(np.unique(pages)) < len(pages)):
        raise BatchDamaged(
            f"frame {end + 1} of the write-ahead log", "its checksum", "another, and whole transactions after it"
        )
    last = int(later_frames[-1]) + 1
    return WalTail(len(commits), last - committed_frames, (last - committed_frames) * frames.size)


def _checksum_matrices(count: int) -> tuple[np.ndarray[Any, np.dtype[np.uint32]], np.ndarray[Any, np.dtype[np.uint32]]]:
    """The checksum of ``count`` words as two matrices: one for the words, one for the checksum to continue."""
    import numpy as np

    matrix = np.zeros((2, count), np.uint64)
    step = (1, 0, 0, 1)
    # ``step`` maps the sums right after a pair to the sums at the end. For a single pair it is ((1, 1), (1, 2)).
    for pair in range(count // 2 - 1, -1, -1):
        a, b, c, d = step
        # x0 adds (1, 1) to the sums, x1 adds (0, 1).
        matrix[:, 2 * pair] = ((a + b) & 0xFFFFFFFF, (c + d) & 0xFFFFFFFF)
        matrix[:, 2 * pair + 1] = (b, d)
        step = ((a + b) & 0xFFFFFFFF, (a + 2 * b) & 0xFFFFFFFF, (c + d) & 0xFFFFFFFF, (c + 2 * d) & 0xFFFFFFFF)
    return matrix.astype(np.uint32), np.array([[step[0], step[1]], [step[2], step[3]]], np.uint32)

"""Changes as they are stored: blocks sorted by key, compressed, and encrypted where they contain a Secret.

Sorting puts equal specs next to each other, which saves a seventh of the space. A change takes some 130 bytes.
"""

from __future__ import annotations

import os
from collections.abc import Callable, Sequence

import lz4.block
import msgspec

from orchestrator.store.protocol import Committed
from orchestrator.store.sealing import MARKER, NONCE_BYTES, SECRETS, Keyring

PLAIN = b"\0"
"""The first byte of a block that is not encrypted."""

_encode = msgspec.msgpack.Encoder().encode
decode = msgspec.msgpack.Decoder(list[Committed]).decode


class Blocks:
    """Packs and unpacks blocks. ``keys``: encrypts those that contain a key below one of ``prefixes``."""

    def __init__(
        self,
        keys: Keyring | None = None,
        prefixes: tuple[str, ...] = SECRETS,
        *,
        random_bytes: Callable[[int], bytes] = os.urandom,
    ) -> None:
        self._keys = keys or Keyring([])
        self._prefixes = tuple(prefix.encode() for prefix in prefixes) if self._keys.first else ()
        self._random_bytes = random_bytes

    def pack(self, changes: Sequence[Committed], place: bytes) -> bytes:
        """Encodes a block. Encryption also authenticates its position ``place``, so that blocks cannot be swapped."""
        data = _encode(sorted(changes, key=_order))
        packed: bytes = lz4.block.compress(data)
        if any(prefix in data for prefix in self._prefixes):
            return self._keys.seal(packed, place, self._random_bytes(NONCE_BYTES))
        return PLAIN + packed

    def unpack(self, block: bytes, place: bytes, where: str) -> list[Committed]:
        """The changes in order of their keys, those of one key in order of revisions. Raises ``KeyMissing``."""
        packed = self._keys.open(block, place, where) if block.startswith(MARKER) else block[len(PLAIN) :]
        return decode(lz4.block.decompress(packed))


def _order(change: Committed) -> tuple[str, int]:
    return change.value.key, change.revision

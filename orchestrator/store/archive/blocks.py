"""Changes as they are stored: blocks sorted by key, compressed, and encrypted where they contain a Secret.

Sorting puts equal specs next to each other, which saves a seventh of the space. A change takes some 130 bytes.
"""

import os
from collections.abc import Callable, Sequence

import lz4.block
import msgspec

from orchestrator.store.log.encryption import ENCRYPTED_MARKER, NONCE_BYTES, SECRET_PREFIXES, Keyring
from orchestrator.store.protocol import CommittedChange

PLAIN = b"\0"
"""The first byte of a block that is not encrypted."""

_encode = msgspec.msgpack.Encoder().encode
decode_changes = msgspec.msgpack.Decoder(list[CommittedChange]).decode


class BlockCodec:
    """Packs and unpacks blocks. ``keys``: encrypts those that contain a key below one of ``prefixes``."""

    def __init__(
        self,
        keys: Keyring | None = None,
        prefixes: tuple[str, ...] = SECRET_PREFIXES,
        *,
        random_bytes: Callable[[int], bytes] = os.urandom,
    ) -> None:
        self._keys = keys or Keyring([])
        self.encrypted_prefixes = prefixes if self._keys.primary_name else ()
        self._random_bytes = random_bytes

    def pack(self, changes: Sequence[CommittedChange], position: bytes) -> bytes:
        """Encodes a block. Encryption also authenticates ``position``, so that blocks cannot be swapped."""
        data = _encode(sorted(changes, key=_change_sort_key))
        packed: bytes = lz4.block.compress(data)
        return self._encrypt_if_secret(data, packed, position) or PLAIN + packed

    def encrypt_plain_block(self, block: bytes, position: bytes) -> bytes | None:
        """The encrypted form of a block that was packed without a key; None if the block needs no encryption."""
        packed = block[len(PLAIN) :]
        try:
            return self._encrypt_if_secret(lz4.block.decompress(packed), packed, position)
        except lz4.block.LZ4BlockError, ValueError:  # A read of the damaged block reports the error.
            return None

    def _encrypt_if_secret(self, data: bytes, packed: bytes, position: bytes) -> bytes | None:
        if any(prefix.encode() in data for prefix in self.encrypted_prefixes):
            return self._keys.encrypt(packed, position, self._random_bytes(NONCE_BYTES))
        return None

    def unpack(self, block: bytes, position: bytes, where: str) -> list[CommittedChange]:
        """The changes in order of their keys, those of one key in order of revisions. Raises ``KeyMissing``."""
        packed = (
            self._keys.decrypt(block, position, where) if block.startswith(ENCRYPTED_MARKER) else block[len(PLAIN) :]
        )
        return decode_changes(lz4.block.decompress(packed))


def _change_sort_key(change: CommittedChange) -> tuple[str, int]:
    return change.value.key, change.revision

"""Encryption at rest: a log that encrypts entries with keys of chosen prefixes before they reach the disk.

A log entry or a chunk of a snapshot is encrypted as a whole with AES-256-GCM if one of the prefixes occurs in it. Its
position in the log is authenticated too, so that no two can be exchanged. Encrypted bytes begin with
``ENCRYPTED_MARKER``, the first four bytes of the encryption key's SHA-256 and the nonce. Data that is unencrypted or
encrypted with an older key can still be read. It triggers a snapshot, which encrypts it with the current key.
"""

import os
from base64 import b64decode, b64encode
from collections.abc import AsyncIterator, Callable, Collection, Iterable, Iterator
from hashlib import sha256
from pathlib import Path
from struct import pack
from typing import Any

import msgspec

from orchestrator.private_files import create_private_directory, write_private_file
from orchestrator.store.errors import LogCorrupt, LogError
from orchestrator.store.log.interface import LogStatistics, RecoveredLog, StoreLog
from orchestrator.store.raft.entry import HardState, LogEntry, LogPosition

ENCRYPTED_MARKER = b"\xc1\xc5"
"""Neither MessagePack nor a membership entry begins with these bytes."""
KEY_BYTES = 32
NONCE_BYTES = 12
NAME_BYTES = 4
SECRET_PREFIXES = ("core/secrets/",)
"""The prefixes that are encrypted by default once there is a key."""


class KeyMissing(LogError):
    """Data is encrypted with a key that is not in the key file."""

    def __init__(self, where: str, name: bytes, available_keys: list[str]) -> None:
        keys = ", ".join(available_keys) or "none"
        remedy = "Add it to the key file" if available_keys else "Start with the setting encryptionKeys"
        super().__init__(f"{where} is encrypted with key {name.hex()}: found {keys}. {remedy}")
        self.where = where
        self.name = name.hex()


class KeysUnusable(LogError):
    """The key file is not valid."""

    def __init__(self, path: str, reason: str) -> None:
        super().__init__(
            f"{path}: expected one key of {KEY_BYTES} bytes in base64 a line, newest first; found {reason}"
        )
        self.path = path


class Keyring:
    """The encryption keys. The first one encrypts, all of them decrypt."""

    def __init__(self, keys: list[bytes]) -> None:
        self._keys = {sha256(key).digest()[:NAME_BYTES]: key for key in keys}
        self.primary_name = next(iter(self._keys), None)
        self._ciphers: dict[bytes, Any] = {}

    @property
    def names(self) -> list[str]:
        return [name.hex() for name in self._keys]

    def format_lines(self, names: Collection[str]) -> list[str]:
        """The keys with these names, as lines of a key file."""
        return [b64encode(key).decode() for name, key in self._keys.items() if name.hex() in names]

    def split(self) -> dict[str, Keyring]:
        """A keyring for each key, by the key's name."""
        return {name.hex(): Keyring([key]) for name, key in self._keys.items()}

    def encrypt(self, data: bytes, associated_data: bytes, nonce: bytes) -> bytes:
        assert self.primary_name is not None, "there is a key"
        ciphertext: bytes = self._get_cipher(self.primary_name).encrypt(nonce, data, associated_data)
        return ENCRYPTED_MARKER + self.primary_name + nonce + ciphertext

    def decrypt(self, encrypted: bytes, associated_data: bytes, where: str) -> bytes:
        """Decrypts data with the key that its header names. Raises ``KeyMissing`` or ``LogCorrupt``."""
        name, rest = encrypted[2 : 2 + NAME_BYTES], encrypted[2 + NAME_BYTES :]
        if name not in self._keys:
            raise KeyMissing(where, name, self.names)
        from cryptography.exceptions import InvalidTag

        try:
            plaintext: bytes = self._get_cipher(name).decrypt(rest[:NONCE_BYTES], rest[NONCE_BYTES:], associated_data)
        except (InvalidTag, ValueError) as error:
            raise LogCorrupt("the log", where, f"what was encrypted with key {name.hex()}", "something else") from error
        return plaintext

    def _get_cipher(self, name: bytes) -> Any:
        cipher = self._ciphers.get(name)
        if cipher is None:
            from cryptography.hazmat.primitives.ciphers.aead import AESGCM

            cipher = self._ciphers[name] = AESGCM(self._keys[name])
        return cipher


def load_keys(path: Path) -> Keyring:
    """Reads a key file. If there is none, creates it with a new key. Raises ``KeysUnusable``, ``OSError``."""
    if not path.exists():
        rotate_keys(path)
    keys = []
    for line in path.read_text().split():
        try:
            key = b64decode(line, validate=True)
        except ValueError:
            raise KeysUnusable(str(path), f"a line of {len(line)} characters that is no base64") from None
        if len(key) != KEY_BYTES:
            raise KeysUnusable(str(path), f"a key of {len(key)} bytes")
        keys.append(key)
    if not keys:
        raise KeysUnusable(str(path), "an empty file")
    return Keyring(keys)


def rotate_keys(path: Path) -> str:
    """Adds a new key before the others and returns its name. Stores encrypt with it from their next start on."""
    before = path.read_text() if path.exists() else ""
    key = os.urandom(KEY_BYTES)
    create_private_directory(path.parent)
    write_private_file(path, b64encode(key) + b"\n" + before.encode())
    return sha256(key).digest()[:NAME_BYTES].hex()


def append_keys(path: Path, lines: list[str]) -> bool:
    """Adds the missing ``lines`` after the file's own keys, and returns whether any was missing. Raises ``OSError``."""
    before = path.read_text().split() if path.exists() else []
    if missing := [line for line in lines if line not in before]:
        create_private_directory(path.parent)
        write_private_file(path, "".join(f"{line}\n" for line in before + missing).encode())
    return bool(missing)


class EncryptedLog:
    """A ``StoreLog`` that encrypts for another log.

    Without keys it encrypts nothing, and raises ``KeyMissing`` for encrypted data.
    """

    def __init__(
        self,
        log: StoreLog,
        keys: Keyring | None = None,
        prefixes: tuple[str, ...] = SECRET_PREFIXES,
        *,
        random_bytes: Callable[[int], bytes] = os.urandom,
    ) -> None:
        self._log = log
        self._keys = keys or Keyring([])
        self._prefixes = tuple(prefix.encode() for prefix in prefixes) if self._keys.primary_name else ()
        self._random_bytes = random_bytes
        self._snapshot_position = LogPosition()
        # Whether some data is not encrypted although it should be, or not with the first key.
        self._has_outdated_entries = False
        self._has_outdated_chunks = False

    async def open(self) -> RecoveredLog:
        recovered = await self._log.open()
        self._snapshot_position = recovered.snapshot
        self._has_outdated_entries = self._has_outdated_chunks = False
        try:
            entries = [self._decrypt_entry(entry) for entry in recovered.entries]
        except BaseException:
            await self._log.close()
            raise
        return msgspec.structs.replace(recovered, entries=entries)

    async def append(self, state: HardState, entries: list[LogEntry]) -> None:
        if self._prefixes:
            entries = [
                LogEntry(entry.index, entry.term, self._encrypt_data(entry.payload, _entry_associated_data(entry)))
                if self._needs_encryption(entry.payload)
                else entry
                for entry in entries
            ]
        await self._log.append(state, entries)

    async def save_snapshot(self, position: LogPosition, chunks: Iterable[bytes]) -> None:
        await self._log.save_snapshot(position, self._encrypt_chunks(position, chunks))
        self._snapshot_position = position
        self._has_outdated_chunks = False

    async def read_snapshot(self) -> AsyncIterator[bytes]:
        number = 0
        async for chunk in self._log.read_snapshot():
            number += 1
            if chunk.startswith(ENCRYPTED_MARKER):
                self._has_outdated_chunks = self._has_outdated_chunks or not self._uses_current_key(chunk)
                yield self._keys.decrypt(
                    chunk, _chunk_associated_data(self._snapshot_position, number), f"chunk {number} of the snapshot"
                )
            else:
                self._has_outdated_chunks = self._has_outdated_chunks or self._needs_encryption(chunk)
                yield chunk

    async def count_missing_bytes(self, size: int) -> int:
        return await self._log.count_missing_bytes(size)

    async def truncate(self, through: int) -> None:
        await self._log.truncate(through)
        self._has_outdated_entries = False

    async def checkpoint(self) -> None:
        await self._log.checkpoint()

    @property
    def needs_checkpoint(self) -> bool:
        return self._log.needs_checkpoint

    async def close(self) -> None:
        await self._log.close()

    def statistics(self) -> LogStatistics:
        statistics = self._log.statistics()
        return msgspec.structs.replace(
            statistics, rewrite=statistics.rewrite or self._has_outdated_entries or self._has_outdated_chunks
        )

    def _decrypt_entry(self, entry: LogEntry) -> LogEntry:
        payload = entry.payload
        if not payload.startswith(ENCRYPTED_MARKER):
            self._has_outdated_entries = self._has_outdated_entries or self._needs_encryption(payload)
            return entry
        self._has_outdated_entries = self._has_outdated_entries or not self._uses_current_key(payload)
        plaintext = self._keys.decrypt(payload, _entry_associated_data(entry), f"entry {entry.index}")
        return LogEntry(entry.index, entry.term, plaintext)

    def _encrypt_chunks(self, position: LogPosition, chunks: Iterable[bytes]) -> Iterator[bytes]:
        for number, chunk in enumerate(chunks, 1):
            yield (
                self._encrypt_data(chunk, _chunk_associated_data(position, number))
                if self._needs_encryption(chunk)
                else chunk
            )

    def _needs_encryption(self, data: bytes) -> bool:
        return any(prefix in data for prefix in self._prefixes)

    def _encrypt_data(self, data: bytes, associated_data: bytes) -> bytes:
        return self._keys.encrypt(data, associated_data, self._random_bytes(NONCE_BYTES))

    def _uses_current_key(self, encrypted: bytes) -> bool:
        """Whether ``encrypted`` was encrypted with the current key, the first of the keyring."""
        return encrypted[2 : 2 + NAME_BYTES] == self._keys.primary_name


def _entry_associated_data(entry: LogEntry) -> bytes:
    return pack("<cQQ", b"e", entry.index, entry.term)


def _chunk_associated_data(position: LogPosition, number: int) -> bytes:
    return pack("<cQQQ", b"c", position.index, position.term, number)

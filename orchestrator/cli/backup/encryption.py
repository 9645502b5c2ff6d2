"""Encrypts backups in the age format (https://age-encryption.org/v1), so that the ``age`` command can read them too.

A key file has one key on each line: a private key (``AGE-SECRET-KEY-1...``) or a public key (``age1...``). Public keys
are enough to encrypt.
"""

import os
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import IO, Any, NamedTuple

import pyrage

from orchestrator.cli.backup.errors import BackupError, print_warning
from orchestrator.cli.backup.locations import sync_directory
from orchestrator.private_files import open_private_file

AGE_MAGIC = b"age-encryption.org/v1"


class AgeKeys(NamedTuple):
    identities: list[Any]
    """The private keys."""
    recipients: list[Any]
    """The public keys, including those of ``identities``."""


def load_keys(path: Path) -> AgeKeys:
    """Read a key file. Raises ``BackupError`` and ``OSError``."""
    keys = AgeKeys([], [])
    for number, line in enumerate(map(str.strip, path.read_text(errors="replace").splitlines()), 1):
        try:
            if line.startswith("AGE-SECRET-KEY-"):
                keys.identities.append(pyrage.x25519.Identity.from_str(line))
                keys.recipients.append(keys.identities[-1].to_public())
            elif line and not line.startswith("#"):
                keys.recipients.append(pyrage.x25519.Recipient.from_str(line))
        except pyrage.IdentityError, pyrage.RecipientError:
            raise BackupError(f"line {number} of {path} is not an age key") from None
    if not keys.recipients:
        raise BackupError(f"{path} contains no age key")
    return keys


def load_or_create_keys(path: Path) -> AgeKeys:
    """Read a key file, which gets a new private key if it does not exist."""
    if not path.exists():
        identity = pyrage.x25519.Identity.generate()
        with open(path, "x", opener=open_private_file) as file:
            file.write(f"# public key: {identity.to_public()}\n{identity}\n")
            file.flush()
            os.fsync(file.fileno())
        sync_directory(path.parent)
        print_warning(f"created the key {path}; keep a copy on another machine, because a restore needs it")
    return load_keys(path)


def is_encrypted(source: IO[bytes]) -> bool:
    magic = source.read(len(AGE_MAGIC))
    source.seek(0)
    return magic == AGE_MAGIC


def encrypt_chunks(chunks: Iterator[bytes], target: IO[bytes], keys: AgeKeys) -> None:
    pipe = _Pipe(chunks, target)
    pipe.run(lambda: pyrage.encrypt_io(pipe, pipe, keys.recipients))


def decrypt_file(source: IO[bytes], target: IO[bytes], key_file: Path | None) -> None:
    """Raises ``BackupError`` if the key is wrong or the file was changed."""
    if key_file is None:
        raise BackupError("the backup is encrypted; name its key with --encryption-key FILE")
    identities = load_keys(key_file).identities
    if not identities:
        raise BackupError(f"{key_file} has only public keys; name the private key with --encryption-key FILE")
    pipe = _Pipe(iter(lambda: source.read(1 << 16), b""), target)
    try:
        pipe.run(lambda: pyrage.decrypt_io(pipe, pipe, identities))
    except (pyrage.DecryptError, OSError) as error:
        if error is pipe.error:
            raise
        raise BackupError(f"the backup is damaged, or was not encrypted for the key in {key_file}: {error}") from error


class _Pipe:
    """The reader and the writer for pyrage. It records their exception, which pyrage would replace or drop."""

    def __init__(self, chunks: Iterator[bytes], target: IO[bytes]) -> None:
        self._chunks = chunks
        self._target = target
        self._pending = memoryview(b"")
        self.error: BaseException | None = None

    def run(self, transfer: Callable[[], None]) -> None:
        try:
            transfer()
        finally:
            if self.error is not None:
                raise self.error

    def read(self, size: int) -> bytes:
        try:
            self._pending = self._pending or memoryview(next(self._chunks, b""))
        except BaseException as error:
            self.error = error
            raise
        data, self._pending = self._pending[:size], self._pending[size:]
        return bytes(data)

    def write(self, data: bytes) -> int:
        try:
            return self._target.write(data)
        except BaseException as error:
            self.error = error
            raise

    def flush(self) -> None:
        """Do nothing: the owner of the target flushes it."""

"""Encrypts Secrets before they leave the daemon, with the cipher and the key file of the built-in store.

A record in etcd names the key with which all daemons encrypt. A write of a Secret has the condition that this record is
unchanged, so a daemon whose mirror lags cannot use a replaced key. A Secret's name is authenticated with its value.
"""

import os
from collections.abc import Callable
from pathlib import Path

import msgspec

from actors import Ask
from actors.log import Log
from orchestrator.store.errors import LogCorrupt, LogError
from orchestrator.store.log.encryption import (
    ENCRYPTED_MARKER,
    NAME_BYTES,
    NONCE_BYTES,
    SECRET_PREFIXES,
    Keyring,
    load_keys,
)
from orchestrator.store.protocol import Value

RECORD_KEY = "encryption"

log = Log(name="orchestrator.store.etcd")


class EncryptionRecord(msgspec.Struct, frozen=True, rename="camel"):
    """Keys appear only by their names. The name "" stands for plaintext."""

    key: str = ""
    proposed_key: str = ""
    answers: dict[int, bool] = {}
    """Whether each member holds the proposed key. A daemon that is alone has the number 0."""
    earlier_keys: tuple[str, ...] = ()
    """The keys that were in use before ``key``, the oldest first. Release 0.6.0 did not record them."""

    def list_used_keys(self) -> tuple[str, ...]:
        """All but the last of these keys are retired. A return to plaintext retires no key."""
        return (*self.earlier_keys, self.key) if self.key else self.earlier_keys


class GetKeysInUse(Ask[set[str]], wire_name="orchestrator.store.etcd.GetKeysInUse"):
    """Asks for the names of the keys of the current Secrets and of the next write."""


class EtcdKeyMissing(LogError):
    def __init__(self, name: str, key_file: Path | None) -> None:
        place = f"{key_file} does not have that key" if key_file else "the setting encryptionKeys is missing"
        remedy = "copy the key file from another member, or from restored-settings in a backup"
        super().__init__(f"the Secrets in etcd are encrypted with key {name}, but {place}; {remedy}")


class SecretCipher:
    """Reads ``key_file`` whenever a new key is needed, and never creates the file. Methods raise ``EtcdKeyMissing``."""

    def __init__(self, key_file: Path | None, get_value: Callable[[str], Value | None]) -> None:
        self._key_file = key_file
        self._get_value = get_value
        self._keyrings: dict[str, Keyring] = {}

    @property
    def write_key(self) -> str:
        value = self._get_value(RECORD_KEY)
        return msgspec.json.decode(value.parts[0], type=EncryptionRecord).key if value else ""

    @property
    def record_revision(self) -> int:
        value = self._get_value(RECORD_KEY)
        return value.mod_revision if value else 0

    def covers(self, key: str) -> bool:
        """Whether a write of ``key`` depends on the record. No encryption begins while a member has no key file."""
        return key.startswith(SECRET_PREFIXES) and bool(self._key_file or self.write_key)

    def check_write_key(self) -> None:
        if name := self.write_key:
            self._find_keyring(name)

    def encrypt(self, key: str, data: bytes) -> bytes:
        if not self.covers(key) or not (name := self.write_key):
            return data
        return self._find_keyring(name).encrypt(data, key.encode(), os.urandom(NONCE_BYTES))

    def decrypt(self, key: str, data: bytes) -> bytes:
        """A damaged value stays as it is, like that of another program, so that the other objects remain usable."""
        if not key.startswith(SECRET_PREFIXES) or not (name := read_key_name(data)):
            return data
        try:
            return self._find_keyring(name).decrypt(data, key.encode(), key)
        except LogCorrupt:
            log.error("a Secret in etcd is damaged and cannot be decrypted", key=key)
            return data

    def _find_keyring(self, name: str) -> Keyring:
        if name not in self._keyrings:
            self._keyrings |= read_existing_keys(self._key_file)
        if name not in self._keyrings:
            raise EtcdKeyMissing(name, self._key_file)
        return self._keyrings[name]


def read_existing_keys(key_file: Path | None) -> dict[str, Keyring]:
    """Each key of the file by its name, the newest first. Raises ``KeysUnusable`` and ``OSError``."""
    return load_keys(key_file).split() if key_file is not None and key_file.exists() else {}


def read_key_name(data: bytes) -> str:
    start = len(ENCRYPTED_MARKER)
    return data[start : start + NAME_BYTES].hex() if data.startswith(ENCRYPTED_MARKER) else ""

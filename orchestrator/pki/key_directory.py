"""The directory ``pki/`` of a daemon: checks, repairs and renews its files.

``NAME.crt`` and ``NAME.key`` hold a certificate and its key. ``keyring.json`` exists once the shared keys no longer
fit into such files, which are then copies of its oldest keys. ``inventory.json`` records the last check, so that the
next check only has to compare a hash while no file has changed and no renewal is due.
"""

import datetime
import hashlib
import os
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager, suppress
from pathlib import Path

import msgspec
from msgspec.structs import replace

from orchestrator.pki import certificates
from orchestrator.pki import keyring as keyrings
from orchestrator.pki.certificates import CertKeyPair
from orchestrator.pki.errors import PkiError
from orchestrator.pki.inspection import (
    EXPIRES_SOON,
    RENEWAL_SECONDS,
    CertificateSpec,
    find_renewal_reason,
    is_intact,
    read_validity,
)
from orchestrator.pki.keyring import AUTHORITIES, CLUSTER_CA, FRONT_PROXY_CA, KEY_NAMES, TOKENS, KeyEntry, Keyring
from orchestrator.private_files import create_private_directory, sync_directory, write_private_file

KEYRING_FILE = "keyring.json"
INVENTORY_FILE = "inventory.json"
OBSOLETE_PATTERNS = ("serving-*", "apiserver.*", "kubelet-*")
"""Server certificates for former addresses, and those that earlier releases stored."""


class Inventory(msgspec.Struct, frozen=True):
    """The result of a check. It holds from ``valid_from`` until ``renew_at`` while the files have ``fingerprint``."""

    fingerprint: str
    valid_from: float
    renew_at: float
    specs: tuple[CertificateSpec, ...]
    expiries: dict[str, float]
    """The time at which each certificate expires, by its name."""


class KeyDirectory:
    """The keys in ``path``. Hold ``lock`` around the other methods, which raise ``PkiError`` and ``OSError``."""

    def __init__(self, path: Path) -> None:
        self.path = path

    @contextmanager
    def lock(self) -> Iterator[None]:
        """Create the directory if necessary, and exclude other processes and threads."""
        if not self.path.is_dir():
            create_private_directory(self.path)
            sync_directory(self.path.parent)
        try:
            import fcntl
        except ImportError:  # Windows runs only embedded clusters, which do not share their keys.
            yield
            return
        descriptor = os.open(self.path, os.O_RDONLY | os.O_CLOEXEC)
        try:
            fcntl.flock(descriptor, fcntl.LOCK_EX)
            yield
        finally:
            os.close(descriptor)

    def require_shared_keys(self) -> None:
        """Raise ``PkiError`` if a renewal would create a new authority or token key. This method needs no lock."""
        if (self.path / KEYRING_FILE).exists():
            return
        for path in (self.path / f"{name}.key" for name in (CLUSTER_CA, TOKENS)):
            if not path.exists():
                raise PkiError(f"{path} was moved or deleted; the daemon continues with the keys in its memory")

    def verify_shared_keys(self) -> None:
        """Raise ``PkiError`` if the authority or the token key is missing or damaged. This method changes nothing."""
        if self._read_keyring_file() is not None:
            return
        for name in (CLUSTER_CA, TOKENS):
            try:
                self._parse_key_files(name)
            except ValueError as error:
                raise PkiError(f"{self.path / name}.* is unusable ({error})") from None

    def read_inventory(self) -> Inventory | None:
        """The result of the last check; None if there is none."""
        try:
            return msgspec.json.decode((self.path / INVENTORY_FILE).read_bytes(), type=Inventory)
        except FileNotFoundError, msgspec.DecodeError:
            return None

    def is_current(self, inventory: Inventory, specs: Sequence[CertificateSpec], now: float) -> bool:
        """Whether a check would change nothing."""
        return inventory.valid_from <= now < inventory.renew_at and inventory.fingerprint == self._hash_files(specs)

    def renew(self, specs: Sequence[CertificateSpec], now: float, *, force: bool = False) -> Inventory:
        """Check all files, and create or replace those that need it. ``force`` replaces all of ``specs``."""
        self._finish_interrupted_saves()
        keyring = self.update_keyring(lambda keyring: keyring, now)
        validities = {spec.name: self._renew_certificate(spec, keyring, now, force=force) for spec in specs}
        renewals = [not_after - RENEWAL_SECONDS for _, not_after in validities.values()]
        for name in AUTHORITIES:
            periods = [read_validity(entry.certificate.encode()) for entry in keyring.entries[name]]
            validities[name] = max(begin for begin, _ in periods), min(end for _, end in periods)
            renewals.append(validities[name][1] - keyrings.EXTENSION_SECONDS)
        inventory = Inventory(
            self._hash_files(specs),
            max(not_before for not_before, _ in validities.values()),
            min(renewals),
            tuple(specs),
            {name: not_after for name, (_, not_after) in validities.items()},
        )
        self._remove_obsolete_files(specs)
        with suppress(OSError):  # The inventory is a cache, and the daemon must start on a full disk.
            write_private_file(self.path / INVENTORY_FILE, msgspec.json.encode(inventory))
        return inventory

    def read_keyring(self) -> Keyring:
        """The shared keys, without checking them. Without ``keyring.json`` the entries have no ids."""
        return self._read_keyring_file() or Keyring(
            {name: (KeyEntry(self._read_text(f"{name}.key"), self._read_text(f"{name}.crt")),) for name in KEY_NAMES},
            self._read_text(f"{CLUSTER_CA}.crt"),
        )

    def update_keyring(self, change: Callable[[Keyring], Keyring], now: float) -> Keyring:
        """Check the shared keys, create missing keys, apply ``change`` and store the result."""
        stored = self._read_keyring_file()
        checked = self._import_key_files(now) if stored is None else self._adopt_replaced_files(stored, now)
        keyring = keyrings.extend_authorities(change(checked), now)
        if keyring != (checked if stored is None and _fits_key_files(checked) else stored):
            write_private_file(self.path / KEYRING_FILE, msgspec.json.encode(keyring))
        for name in KEY_NAMES:
            self._write_key_files(name, keyring.entries[name])
        return keyring

    def found_with_key(self, name: str, entry: KeyEntry) -> None:
        """Store a key of the user in a directory whose cluster has never started."""
        self._write_key_files(name, [replace(entry, certificate=entry.chain or entry.certificate)])

    def load_cluster_authority(self, now: float) -> tuple[KeyEntry, str]:
        """The authority that signs members, and all trusted authorities (PEM). A missing authority is created."""
        if not (self.path / KEYRING_FILE).exists():
            entry = self._import_or_create_key(CLUSTER_CA, now)
            if read_validity(entry.certificate.encode())[1] > now + keyrings.EXTENSION_SECONDS:
                return entry, self._read_text(f"{CLUSTER_CA}.crt")
        keyring = self.update_keyring(lambda keyring: keyring, now)
        return keyring.entries[CLUSTER_CA][0], keyring.format_authorities()

    def _finish_interrupted_saves(self) -> None:
        for journal in list(self.path.glob("*.next")):
            pair = CertKeyPair.load(self.path, journal.stem)
            assert pair is not None
            pair.save(self.path, journal.stem)

    def _read_keyring_file(self) -> Keyring | None:
        path = self.path / KEYRING_FILE
        try:
            keyring = msgspec.json.decode(path.read_bytes(), type=Keyring)
            if not all(keyring.entries.get(name) for name in (CLUSTER_CA, TOKENS)):
                raise ValueError("keys are missing")
        except FileNotFoundError:
            return None
        except (msgspec.DecodeError, ValueError) as error:
            raise PkiError(f"{path} is damaged ({error}); restore it from a backup or another member") from None
        return keyring

    def _import_key_files(self, now: float) -> Keyring:
        entries: dict[str, tuple[KeyEntry, ...]] = {
            name: (self._import_or_create_key(name, now),) for name in KEY_NAMES
        }
        return Keyring(entries, self._read_text(f"{CLUSTER_CA}.crt"))

    def _import_or_create_key(self, name: str, now: float) -> KeyEntry:
        """Read a shared key. A damaged key is replaced only if no client can depend on it."""
        paths = [self.path / f"{name}.{suffix}" for suffix in (("key",) if name == TOKENS else ("crt", "key"))]
        try:
            return self._parse_key_files(name)
        except ValueError as error:
            if name != FRONT_PROXY_CA and any(path.exists() for path in paths):
                loss = "every token" if name == TOKENS else "every kubeconfig and joined node"
                raise PkiError(
                    f"{' or '.join(map(str, paths))} is unusable ({error}); restore the key from a backup, or delete "
                    f"{' and '.join(path.name for path in paths)} to get a new key, which invalidates {loss}"
                ) from None
        entry = keyrings.create_entry(name, now)
        self._write_key_files(name, [entry])
        return entry

    def _adopt_replaced_files(self, keyring: Keyring, now: float) -> Keyring:
        """Prefer key files that the user has replaced. Damaged and outdated files are ignored and written again."""
        for name in KEY_NAMES:
            if name not in keyring.entries:
                keyring = replace(keyring, entries=keyring.entries | {name: (self._import_or_create_key(name, now),)})
            try:
                entry = self._parse_key_files(name)
            except ValueError:
                continue
            oldest, *newer = keyring.entries[name]
            if entry.id == oldest.id and entry.certificate != oldest.certificate:
                renewed = replace(oldest, certificate=entry.certificate, chain=entry.chain or oldest.chain)
                keyring = replace(keyring, entries=keyring.entries | {name: (renewed, *newer)})
            elif entry.id not in (*keyring.list_ids(), *keyring.retired):
                keyring = keyrings.retire_old_keys(keyrings.add_key(keyring, name, entry, now), name)
        return keyring

    def _parse_key_files(self, name: str) -> KeyEntry:
        if name == TOKENS:
            return keyrings.parse_token_key(self._read_bytes(f"{name}.key"))
        pair = CertKeyPair.load(self.path, name)
        if pair is None:
            raise ValueError("one of the two files is missing")
        return keyrings.parse_authority(pair)

    def _write_key_files(self, name: str, entries: Sequence[KeyEntry]) -> None:
        """Write the oldest key and all certificates, unless the files already have them."""
        pair = CertKeyPair("".join(entry.certificate for entry in entries).encode(), entries[0].key.encode())
        if name == TOKENS:
            if self._read_bytes(f"{name}.key") != pair.key:
                write_private_file(self.path / f"{name}.key", pair.key)
        elif pair != (self._read_bytes(f"{name}.crt"), self._read_bytes(f"{name}.key")):
            pair.save(self.path, name)

    def _renew_certificate(
        self, spec: CertificateSpec, keyring: Keyring, now: float, *, force: bool
    ) -> tuple[float, float]:
        """Replace a certificate if necessary. Returns the period in which the certificate is valid."""
        issuer = keyring.entries[spec.authority][-1 if spec.exported else 0]
        pair = CertKeyPair.load(self.path, spec.name)
        reason = find_renewal_reason(pair, spec, issuer.certificate, now)
        if pair is not None and not reason and not force:
            return read_validity(pair.certificate)
        if pair is not None and is_intact(pair):
            now = max(now, read_validity(pair.certificate)[0])  # An unset clock must not shorten the certificate.
        renewed = issue_certificate(spec, issuer, now)
        try:
            renewed.save(self.path, spec.name)
        except OSError:
            if pair is None or reason != EXPIRES_SOON or force:
                raise
            return read_validity(pair.certificate)  # The certificate still works, and the next check tries again.
        return read_validity(renewed.certificate)

    def _remove_obsolete_files(self, specs: Sequence[CertificateSpec]) -> None:
        names = {spec.name for spec in specs}
        if any(spec.usage == "server" for spec in specs):
            for path in [path for pattern in OBSOLETE_PATTERNS for path in self.path.glob(pattern)]:
                if path.stem not in names:
                    path.unlink()

    def _hash_files(self, specs: Sequence[CertificateSpec]) -> str:
        names = [*KEY_NAMES, *(spec.name for spec in specs)]
        files = [KEYRING_FILE, *(f"{name}.{suffix}" for name in names for suffix in ("crt", "key", "next"))]
        contents = {name: self._read_bytes(name) for name in files if (self.path / name).exists()}
        return hashlib.sha256(msgspec.msgpack.encode([specs, contents])).hexdigest()

    def _read_bytes(self, name: str) -> bytes:
        try:
            return (self.path / name).read_bytes()
        except FileNotFoundError:
            return b""

    def _read_text(self, name: str) -> str:
        return self._read_bytes(name).decode(errors="replace")


def _fits_key_files(keyring: Keyring) -> bool:
    """Whether ``ca.crt`` alone can identify the cluster for good: it has no chain, and it never needs a renewal."""
    authority = keyring.entries[CLUSTER_CA][0]
    never_expires = read_validity(authority.certificate.encode())[1] == certificates.NO_EXPIRY.timestamp()
    return never_expires and authority.certificate == keyring.founding_authority and not authority.chain


def issue_certificate(spec: CertificateSpec, issuer: KeyEntry, now: float) -> CertKeyPair:
    """Create a key and its certificate. A server's certificate is followed by the chain of its issuer."""
    timestamp = datetime.datetime.fromtimestamp(now, datetime.UTC)
    if spec.usage == "client":
        return certificates.make_client_cert(issuer.pair, timestamp, spec.user, spec.groups)
    if spec.usage == "member":
        return certificates.make_member_cert(issuer.pair, timestamp, spec.user)
    pair = certificates.make_serving_cert(issuer.pair, timestamp, spec.hosts, spec.user, spec.groups)
    return CertKeyPair(pair.certificate + issuer.chain.encode(), pair.key)

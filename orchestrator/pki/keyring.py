"""The keys that all members of a cluster share: its authorities and the keys that sign tokens.

Each name has one key, or several keys during a rotation. All of them are trusted. The oldest authority signs the
certificates that Podium itself presents, because every client already trusts it. The newest key signs what clients
receive, so that their credentials outlast the rotation. Finishing the rotation retires all keys but the newest.

Two keyrings merge to the same result in either order, so members need no coordination to agree on their keys.
"""

import datetime

import msgspec
from msgspec.structs import replace

from orchestrator.pki import certificates
from orchestrator.pki.certificates import DAY_SECONDS, CertKeyPair
from orchestrator.pki.errors import PkiError
from orchestrator.pki.inspection import hash_public_key, parse_certificate, read_validity, split_certificates

CLUSTER_CA, FRONT_PROXY_CA, TOKENS = "ca", "front-proxy-ca", "tokens"
AUTHORITIES = {CLUSTER_CA: "podium", FRONT_PROXY_CA: "front-proxy-ca"}
"""The file name and the common name of each authority."""
KEY_NAMES = (*AUTHORITIES, TOKENS)
EXTENSION_SECONDS = 400 * DAY_SECONDS
"""An authority is extended when it has this long left. That is longer than a certificate lasts, so the authority in
a kubeconfig never expires before the client certificate does."""


class KeyEntry(msgspec.Struct, frozen=True, omit_defaults=True):
    """An authority, or a token key, which has no certificate. Keys and certificates are PEM."""

    key: str
    certificate: str = ""
    chain: str = ""
    """For an intermediate authority, its certificate as it was issued and the certificates of its issuers."""
    id: str = ""
    """The hash of the public key."""
    generation: int = 0
    added_at: float = 0.0

    @property
    def pair(self) -> CertKeyPair:
        return CertKeyPair(self.certificate.encode(), self.key.encode())


class Keyring(msgspec.Struct, frozen=True):
    """``entries`` has the trusted keys of each name, oldest first. ``retired`` has the ids of former keys."""

    entries: dict[str, tuple[KeyEntry, ...]]
    founding_authority: str
    """The first text of ``ca.crt``. It identifies the cluster, and rotations do not change it."""
    retired: tuple[str, ...] = ()

    @property
    def was_rotated(self) -> bool:
        return any(entries[-1].generation for entries in self.entries.values())

    def format_authorities(self, name: str = CLUSTER_CA) -> str:
        """The authorities whose client certificates are accepted."""
        return "".join(entry.certificate for entry in self.entries[name])

    def format_bundle(self) -> str:
        """The certificates by which clients verify the API server. Clients that use OpenSSL need the root's too."""
        issuers = [pem for entry in self.entries[CLUSTER_CA] for pem in split_certificates(entry.chain)[1:]]
        return self.format_authorities() + "".join(dict.fromkeys(issuers))

    def list_ids(self) -> list[str]:
        """The ids of all trusted keys."""
        return [entry.id for entries in self.entries.values() for entry in entries]


def create_entry(name: str, now: float, *, rotated: bool = False) -> KeyEntry:
    """Create a key. The authority of a rotation gets its own name, because clients look up issuers by name."""
    if name == TOKENS:
        return parse_token_key(certificates.key_pem(certificates.new_key()))
    common_name = f"{AUTHORITIES[name]}@{certificates.create_name_suffix()}" if rotated else AUTHORITIES[name]
    return parse_authority(certificates.make_ca(datetime.datetime.fromtimestamp(now, datetime.UTC), common_name))


def parse_token_key(pem: bytes) -> KeyEntry:
    """The entry for a private key. Raises ``ValueError`` with the reason why the key is unusable."""
    return KeyEntry(pem.decode(), id=hash_public_key(certificates.load_key(pem).public_key()))


def parse_authority(pair: CertKeyPair) -> KeyEntry:
    """The entry for an authority, whose certificate may be followed by those of its issuers.

    Raises ``ValueError`` with the reason why the authority is unusable.
    """
    pems = split_certificates(pair.certificate.decode(errors="replace"))
    try:
        certificate, *_ = [parse_certificate(pem.encode()) for pem in pems]
    except ValueError:
        raise ValueError("the certificate is not in PEM format") from None
    if certificate.public_key() != certificates.load_key(pair.key).public_key():
        raise ValueError("the key does not belong to the certificate")
    if not certificates.may_sign_certificates(certificate):
        raise ValueError("the certificate is not that of an authority")
    chain = "" if certificate.issuer == certificate.subject else "".join(pems)
    return KeyEntry(pair.key.decode(), pems[0], chain, hash_public_key(certificate.public_key()))


def add_key(keyring: Keyring, name: str, entry: KeyEntry, now: float) -> Keyring:
    """Begin a rotation: trust ``entry`` besides the present keys. Raises ``PkiError`` for a key that was used."""
    if entry.id in keyring.retired or entry.id in keyring.list_ids():
        raise PkiError("the cluster already uses or has retired this key; rotate to another key")
    entries = keyring.entries[name]
    added = replace(entry, generation=entries[-1].generation + 1, added_at=now)
    return replace(keyring, entries=keyring.entries | {name: (*entries, added)})


def retire_old_keys(keyring: Keyring, name: str) -> Keyring:
    """Finish a rotation: trust only the newest key."""
    *old_entries, newest = keyring.entries[name]
    retired = tuple(sorted({*keyring.retired, *(entry.id for entry in old_entries)}))
    return replace(keyring, entries=keyring.entries | {name: (newest,)}, retired=retired)


def merge_keyrings(own: Keyring, other: Keyring) -> Keyring:
    """The keys of both keyrings, except those that either keyring has retired."""
    retired = {*own.retired, *other.retired}
    merged = {}
    for name, own_entries in own.entries.items():
        candidates = sorted((*other.entries.get(name, ()), *own_entries), key=lambda entry: entry.generation)
        entries = {entry.id: entry for entry in candidates if entry.id not in retired}
        merged[name] = tuple(sorted(entries.values(), key=lambda entry: (entry.generation, entry.id))) or own_entries
    return Keyring(merged, own.founding_authority, tuple(sorted(retired)))


def extend_authorities(keyring: Keyring, now: float) -> Keyring:
    """Extend each authority that nears its end or, by a wrong clock, is not valid yet."""

    def extend_if_due(entry: KeyEntry) -> KeyEntry:
        not_before, not_after = read_validity(entry.certificate.encode())
        if not_before <= now < not_after - EXTENSION_SECONDS:
            return entry
        return replace(entry, certificate=certificates.extend_ca(entry.pair).decode())

    extended = {name: tuple(map(extend_if_due, keyring.entries[name])) for name in AUTHORITIES}
    return replace(keyring, entries=keyring.entries | extended)

"""Tells whether a daemon on etcd has the current keys of its cluster. Pure.

A Raft member with outdated keys finds no majority, but a daemon on etcd needs no other daemon and would accept retired
credentials. So etcd has the hashes of the cluster's public keys. The record never adds a key to a daemon.
"""

import msgspec

from orchestrator.cluster.members.documents import SharedDocument
from orchestrator.pki.inspection import hash_public_key, parse_certificate, split_certificates
from orchestrator.pki.keyring import AUTHORITIES, CLUSTER_CA, TOKENS, Keyring, parse_token_key


class KeyRecord(msgspec.Struct, frozen=True):
    """The ids of the trusted authorities and token keys, by the name of the key, and the ids of all retired keys."""

    trusted: dict[str, frozenset[str]] = {}
    retired: frozenset[str] = frozenset()


KEY_RECORD = SharedDocument("members/keys", KeyRecord)


def build_key_record(keyring: Keyring) -> KeyRecord:
    trusted = {
        name: frozenset(entry.id or parse_token_key(entry.key.encode()).id for entry in keyring.entries[name])
        for name in (CLUSTER_CA, TOKENS)
    }
    return KeyRecord(trusted, frozenset(keyring.retired))


def merge_key_records(stored: KeyRecord, own: KeyRecord, *, is_alone: bool) -> KeyRecord:
    """Retirements are final. The trusted keys of the only daemon replace the stored keys."""
    retired, others = stored.retired | own.retired, {} if is_alone else stored.trusted
    return KeyRecord({name: ids.union(others.get(name, ())) - retired for name, ids in own.trusted.items()}, retired)


def trusts_retired_key(own: KeyRecord, stored: KeyRecord) -> bool:
    return any(ids & stored.retired for ids in own.trusted.values())


def has_diverged(own: KeyRecord, stored: KeyRecord) -> bool:
    """Whether the daemons have changed a key independently. A merge of their keyrings could revive a discarded key."""
    current = {name: ids - own.retired for name, ids in stored.trusted.items()}
    return any(current.get(name) and ids.isdisjoint(current[name]) for name, ids in own.trusted.items())


def shows_missed_rotation(published_authorities: str, keyring: Keyring) -> bool:
    """Whether a PEM bundle has only authorities of later rotations. Release 0.4.0 left no other trace of a rotation."""
    if keyring.entries[CLUSTER_CA][0].generation:
        return False  # Certificates do not tell which of two rotations was later.
    known = build_key_record(keyring).trusted[CLUSTER_CA].union(keyring.retired)

    def is_later_rotation(pem: bytes) -> bool:
        certificate = parse_certificate(pem)
        return (
            certificate.subject.rfc4514_string().startswith(f"CN={AUTHORITIES[CLUSTER_CA]}@")
            and hash_public_key(certificate.public_key()) not in known
        )

    pems = split_certificates(published_authorities)
    try:
        return bool(pems) and all(is_later_rotation(pem.encode()) for pem in pems)
    except ValueError:
        return False

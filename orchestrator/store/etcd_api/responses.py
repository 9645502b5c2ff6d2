"""etcd's responses in the JSON of its gateway: numbers as text, bytes in base64, zero and empty fields omitted."""

from base64 import b64encode
from collections.abc import Iterable
from hashlib import blake2b
from typing import Any

from orchestrator.store.protocol import Value

FIRST_REVISION = 1
"""An empty etcd has revision 1, an empty store 0. So etcd's revisions are the store's plus this offset."""

Json = dict[str, Any]


class ResponseHeader:
    """The header of all responses. The ids are already text; ``term`` is updated from the store's status."""

    def __init__(self, cluster: int, member: int) -> None:
        self.term = 1
        self._cluster = str(cluster)
        self._member = str(member)
        self._cached_prefix = (0, b"")

    def at_revision(self, revision: int) -> Json:
        """The header for a response at ``revision``, which is converted from the store's numbering to etcd's."""
        return {
            "cluster_id": self._cluster,
            "member_id": self._member,
            "revision": str(revision + FIRST_REVISION),
            "raft_term": str(self.term),
        }

    def encode_put_response(self, revision: int) -> bytes:
        """The whole response to a put, which consists of the header."""
        term, prefix = self._cached_prefix
        if term != self.term:
            prefix = b'{"header":{"cluster_id":"%s","member_id":"%s","revision":"' % (
                self._cluster.encode(),
                self._member.encode(),
            )
            self._cached_prefix = (self.term, prefix)
        return b'%s%d","raft_term":"%d"}}' % (prefix, revision + FIRST_REVISION, self.term)


def member_id(name: str) -> int:
    """The etcd member id for a name: N for ``member-N``, 0 for an empty name, otherwise ``hash_to_id(name)``."""
    _, _, member = name.rpartition("member-")
    return int(member) if member.isdigit() else hash_to_id(name) if name else 0


def hash_to_id(name: str) -> int:
    """A number for a name, in the form of etcd's ids."""
    return int.from_bytes(blake2b(name.encode(), digest_size=8).digest(), "big") >> 1


def encode_key_value(value: Value, *, keys_only: bool = False) -> Json:
    encoded: Json = {
        "key": b64encode(value.key.encode()).decode(),
        "create_revision": str(value.create_revision + FIRST_REVISION),
        "mod_revision": str(value.mod_revision + FIRST_REVISION),
        "version": str(value.version),
    }
    content = b"" if keys_only else join_value_parts(value)
    if content:
        encoded["value"] = b64encode(content).decode()
    if value.lease:
        encoded["lease"] = str(value.lease)
    return encoded


def join_value_parts(value: Value) -> bytes:
    """The value as one byte string: its parts joined."""
    return value.parts[0] if len(value.parts) == 1 else b"".join(value.parts)


def to_proto_json(**fields: Any) -> Json:
    """Omits zero and empty fields, as the JSON of proto3 does, and converts numbers to text."""
    return {
        name: str(value) if isinstance(value, int) and not isinstance(value, bool) else value
        for name, value in fields.items()
        if value
    }


def encode_key_values(values: Iterable[Value], *, keys_only: bool = False) -> list[Json]:
    return [encode_key_value(value, keys_only=keys_only) for value in values]

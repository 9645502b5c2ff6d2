"""A bounded cache of stored objects encoded as JSON."""

from __future__ import annotations

import re
from functools import lru_cache

import msgspec
import orjson

from orchestrator.apimachinery.encoded import Encoded, Object, decode_part
from orchestrator.apimachinery.field_sets import in_order
from orchestrator.apimachinery.metadata import decode_lightly

MAX_BYTES = 8 * 1024 * 1024
"""Maximum size of the cached JSON. A full cache drops its older half."""

MAX_RESTS = 512
"""The maximum number of cached texts of the fields other than metadata and status, about 2 KB each."""

MAX_METADATA = 3072
"""The maximum number of cached metadata texts, about 2 KB each. The watch event for a pod's binding or removal repeats
the metadata of the previous event."""
MAX_ENTRIES = 2048
"""The maximum number of cached ``managedFields`` entries, about 1 KB each. A kubelet's entry differs for each pod."""
MAX_STATUSES = 2048
"""The maximum number of cached statuses, below 1 KB each. The event for a removal repeats the object's last status."""
EMPTY_BYTES = 2
"""The length of ``{}``."""

_entries = msgspec.msgpack.Decoder(list[msgspec.Raw] | None).decode
_PLAIN_KEYS = re.compile(rb'k:\{(?:"[^"\\ !]*":"[^"\\ !]*",?)+\}').findall
"""Finds the ``k:{...}`` keys of managed fields that sort the same as text and by value. Such keys have no numbers,
escapes or characters below ``"``."""

ASCII_ESCAPES = ((b"<", b"\\u003c"), (b">", b"\\u003e"), (b"&", b"\\u0026"))
GO_ESCAPES = (
    *ASCII_ESCAPES,
    ("\u2028".encode(), b"\\u2028"),
    ("\u2029".encode(), b"\\u2029"),
)
"""The characters that Go's JSON encoder escapes. They occur only within strings, so a plain replacement is safe."""

Key = tuple[int, str, bytes, bytes, bytes]
"""Revision, served API version, and the encoded parts of the object.

The parts are in the key because the revision does not identify the content of a dry run's answer, or of a custom object
read with a new schema.
"""


class JsonCache:
    """Cached JSON in two generations. A full young generation becomes the old one; unused old entries are dropped."""

    def __init__(self, limit: int = MAX_BYTES) -> None:
        self._limit = limit // 2
        self._young: dict[Key, bytes] = {}
        self._old: dict[Key, bytes] = {}
        self._bytes = 0

    def get(self, encoded: Encoded, version: str) -> bytes:
        if not encoded.revision:
            return to_json(encoded)
        key = (encoded.revision, version, encoded.metadata, encoded.status, encoded.rest)
        found = self._young.get(key)
        if found is not None:
            return found
        found = self._old.get(key) or to_json(encoded)
        if self._bytes + len(found) > self._limit:
            self._old, self._young, self._bytes = self._young, {}, 0
        self._young[key] = found
        self._bytes += len(found)
        return found


def to_json(encoded: Encoded) -> bytes:
    """Like ``orjson.dumps(ordered(encoded.decode()))``, but encodes parts that pods of one template share only once."""
    head, tail = _of_rest(encoded.rest)
    metadata = metadata_json(encoded)
    if encoded.status:
        return b"".join((head, metadata, tail, b',"status":', _of_status(encoded.status), b"}"))
    return b"".join((head, metadata, tail, b"}"))


def metadata_json(encoded: Encoded) -> bytes:
    """The metadata as JSON, with ``resourceVersion``. Clients compare these bytes across forms of the object."""
    metadata = _of_metadata(encoded.metadata)
    if not encoded.revision:
        return metadata
    revision = b'"resourceVersion":"%d"}' % encoded.revision
    return metadata[:-1] + (b"," if len(metadata) > EMPTY_BYTES else b"") + revision


@lru_cache(MAX_METADATA)
def _of_metadata(part: bytes) -> bytes:
    """Metadata as JSON. Caches each ``managedFields`` entry: they take most of the bytes and are equal for replicas."""
    metadata = decode_lightly(part)
    managed = metadata.get("managedFields")
    if isinstance(managed, msgspec.Raw):
        entries = _entries(managed)
        metadata["managedFields"] = None if entries is None else _list([_of_entry(bytes(one)) for one in entries])
    return _exact(orjson.dumps(metadata))


def _exact(text: bytes) -> bytes:
    """A copy for a cache. The result of ``orjson.dumps`` holds a buffer that is several times as long as the text."""
    return b"%b" % text


def _list(texts: list[bytes]) -> orjson.Fragment:
    return orjson.Fragment(b"[" + b",".join(texts) + b"]")


@lru_cache(MAX_ENTRIES)
def _of_entry(entry: bytes) -> bytes:
    found = decode_part(entry)
    fields = found.get("fieldsV1")
    if fields and len(_PLAIN_KEYS(entry)) == entry.count(b"k:{"):
        found["fieldsV1"] = orjson.Fragment(orjson.dumps(fields, option=orjson.OPT_SORT_KEYS))
    elif fields:
        found["fieldsV1"] = in_order(fields)
    return _exact(orjson.dumps(found))


@lru_cache(MAX_STATUSES)
def _of_status(status: bytes) -> bytes:
    return _exact(orjson.dumps(decode_part(status)))


@lru_cache(MAX_RESTS)
def _of_rest(rest: bytes) -> tuple[bytes, bytes]:
    """The JSON before the metadata (kind and apiVersion) and after it (all other fields)."""
    obj = decode_part(rest)
    named = {key: obj.pop(key) for key in ("kind", "apiVersion") if key in obj}
    head = orjson.dumps(named)[:-1] + (b"," if named else b"") + b'"metadata":'
    return head, b"," + _as_go(orjson.dumps(obj)[1:-1]) if obj else b""


def _as_go(text: bytes) -> bytes:
    """JSON with the characters escaped that Go's encoder escapes. Clients compare the bytes of ControllerRevisions."""
    for char, escape in ASCII_ESCAPES if text.isascii() else GO_ESCAPES:
        if char in text:
            text = text.replace(char, escape)
    return text


def ordered(obj: Object) -> Object:
    """The object with kind and apiVersion first, as Kubernetes encodes it."""
    head: Object = {key: obj[key] for key in ("kind", "apiVersion") if key in obj}
    head.update(obj)
    return head

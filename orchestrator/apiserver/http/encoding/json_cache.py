"""Encodes stored objects as JSON, with bounded caches of the parts that objects and their revisions share."""

import re
from collections.abc import Callable

import msgspec
import orjson

from orchestrator.apimachinery.bounded_cache import PART_BYTES, bounded_cache
from orchestrator.apimachinery.encoded import EncodedObject, Object, decode_part
from orchestrator.apimachinery.managed_fields.field_sets import sort_field_set
from orchestrator.apimachinery.metadata import decode_metadata_shallow
from orchestrator.apimachinery.quoting import escape_like_go
from orchestrator.apimachinery.work_budget import charge_work

MAX_RESTS = 512
"""The maximum number of cached texts of the fields other than metadata and status, about 2 KB each."""

MAX_METADATA = 3072
"""The maximum number of cached metadata texts, about 2 KB each. The watch event for a pod's binding or removal repeats
the metadata of the previous event."""
MAX_ENTRIES = 2048
"""The maximum number of cached ``managedFields`` entries, about 1 KB each. A kubelet's entry differs for each pod."""
MICROSECONDS_PER_BYTE = 0.03
"""The estimated time to encode a stored object as JSON."""
SORT_MICROSECONDS_PER_BYTE = 0.2
MAX_PART_BYTES = 16 * 1024
"""A larger part of an object bypasses the caches of parts."""
EMPTY_BYTES = 2
"""The length of ``{}``."""

split_managed_entries = msgspec.msgpack.Decoder(list[msgspec.Raw] | None).decode
_PLAIN_KEY = rb'(?:"[^"\\ !]*":"[^"\\ !]*",?)+\}'
"""Matches the ``k:{...}`` keys of managed fields that sort the same as text and by value. Such keys have no numbers,
escapes or characters below ``"``."""
_PORT_KEY = rb'"(?:containerPort|port)":([0-9]+),"protocol":"[A-Z]+"\}'
"""Matches the keys of ports, which sort correctly as text if their numbers have the same length."""
_find_ports = re.compile(rb"k:\{(?!%b)(?:%b)?" % (_PLAIN_KEY, _PORT_KEY)).findall
"""Returns the port number of each key that is not plain, or empty bytes if the key is no port."""


def cache_small_parts[T](entries: int) -> Callable[[Callable[[bytes], T]], Callable[[bytes], T]]:
    def decorate(encode: Callable[[bytes], T]) -> Callable[[bytes], T]:
        encode_cached = bounded_cache(entries, PART_BYTES)(encode)
        return lambda part: encode_cached(part) if len(part) <= MAX_PART_BYTES else encode(part)

    return decorate


def to_json(encoded: EncodedObject) -> bytes:
    """Like ``orjson.dumps(ordered(encoded.decode()))``, but encodes parts that pods of one template share only once."""
    charge_work(encoded.count_bytes() * MICROSECONDS_PER_BYTE)
    head, tail = _encode_non_metadata_fields(encoded.rest)
    metadata = metadata_json(encoded)
    if encoded.status:
        status = escape_like_go(orjson.dumps(decode_part(encoded.status)))
        return b"".join((head, metadata, tail, b',"status":', status, b"}"))
    return b"".join((head, metadata, tail, b"}"))


def partial_metadata_json(encoded: EncodedObject, api_version: str) -> bytes:
    charge_work(len(encoded.metadata) * MICROSECONDS_PER_BYTE)
    template = b'{"kind":"PartialObjectMetadata","apiVersion":"%b","metadata":%b}'
    return template % (api_version.encode(), metadata_json(encoded))


def metadata_json(encoded: EncodedObject) -> bytes:
    """The metadata as JSON, with ``resourceVersion``. Clients compare these bytes across forms of the object."""
    metadata = _encode_metadata(encoded.metadata)
    if not encoded.revision:
        return metadata
    revision = b'"resourceVersion":"%d"}' % encoded.revision
    return metadata[:-1] + (b"," if len(metadata) > EMPTY_BYTES else b"") + revision


@cache_small_parts(MAX_METADATA)
def _encode_metadata(part: bytes) -> bytes:
    """Metadata as JSON. Caches each ``managedFields`` entry: they take most of the bytes and are equal for replicas."""
    metadata = decode_metadata_shallow(part)
    managed = metadata.get("managedFields")
    if isinstance(managed, msgspec.Raw):
        entries = split_managed_entries(managed)
        metadata["managedFields"] = (
            None if entries is None else _join_json_array([_encode_managed_entry(bytes(entry)) for entry in entries])
        )
    return _copy_without_spare_capacity(escape_like_go(orjson.dumps(metadata)))


def _copy_without_spare_capacity(text: bytes) -> bytes:
    """A copy for a cache. The result of ``orjson.dumps`` holds a buffer that is several times as long as the text."""
    return b"%b" % text


def _join_json_array(texts: list[bytes]) -> orjson.Fragment:
    return orjson.Fragment(b"[" + b",".join(texts) + b"]")


@cache_small_parts(MAX_ENTRIES)
def _encode_managed_entry(entry: bytes) -> bytes:
    return _copy_without_spare_capacity(orjson.dumps(decode_managed_entry(entry)))


def decode_managed_entry(entry: bytes) -> Object:
    """An entry of ``managedFields``, whose fields ``orjson`` writes in the order of Kubernetes."""
    decoded = decode_part(entry)
    fields = decoded.get("fieldsV1")
    if fields and _sorts_as_text(entry):
        decoded["fieldsV1"] = orjson.Fragment(orjson.dumps(fields, option=orjson.OPT_SORT_KEYS))
    elif fields:
        charge_work(len(entry) * SORT_MICROSECONDS_PER_BYTE)
        decoded["fieldsV1"] = sort_field_set(fields)
    return decoded


def _sorts_as_text(entry: bytes) -> bool:
    ports = _find_ports(entry)
    return not ports or (all(ports) and len(set(map(len, ports))) == 1)


@cache_small_parts(MAX_RESTS)
def _encode_non_metadata_fields(rest: bytes) -> tuple[bytes, bytes]:
    """The JSON before the metadata (kind and apiVersion) and after it (all other fields)."""
    obj = decode_part(rest)
    type_meta = {key: obj.pop(key) for key in ("kind", "apiVersion") if key in obj}
    head = orjson.dumps(type_meta)[:-1] + (b"," if type_meta else b"") + b'"metadata":'
    return head, b"," + escape_like_go(orjson.dumps(obj)[1:-1]) if obj else b""


def put_type_meta_first(obj: Object) -> Object:
    """The object with kind and apiVersion first, as Kubernetes encodes it."""
    head: Object = {key: obj[key] for key in ("kind", "apiVersion") if key in obj}
    head.update(obj)
    return head

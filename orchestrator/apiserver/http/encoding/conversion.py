"""Converts a response from JSON to other formats. A list is converted in parts, to bound memory and C calls."""

from collections.abc import Iterator
from typing import Any

import msgspec
import orjson

from orchestrator.api.codec import protobuf_writer
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.work_budget import charge_work
from orchestrator.apiserver.http.encoding.sliced_list import SlicedList
from orchestrator.version import DEFAULT_MINOR

YAML_MICROSECONDS_PER_BYTE = 2.0
PROTOBUF_MICROSECONDS_PER_BYTE = 0.3
INDENT_MICROSECONDS_PER_BYTE = 0.01

_split_fields = msgspec.json.Decoder(dict[str, msgspec.Raw]).decode
_split_items = msgspec.json.Decoder(list[msgspec.Raw]).decode


def json_to_yaml(body: bytes | SlicedList) -> bytes:
    charge_work(_count_bytes(body) * YAML_MICROSECONDS_PER_BYTE)
    pieces: list[bytes] = []
    for key, value in sorted(_decode_lazily(body).items()):
        if isinstance(value, Iterator):
            pieces.append(f"{key}:\n".encode())
            pieces += (_dump_yaml([item]) for item in value)
        else:
            pieces.append(_dump_yaml({key: value}))
    return b"".join(pieces) or b"{}\n"


def json_to_protobuf(body: bytes, minor: int = DEFAULT_MINOR) -> bytes:
    charge_work(_count_bytes(body) * PROTOBUF_MICROSECONDS_PER_BYTE)
    return protobuf_writer.encode(_decode_lazily(body), minor)


def indent_json(body: bytes) -> bytes:
    charge_work(len(body) * INDENT_MICROSECONDS_PER_BYTE)
    return msgspec.json.format(body, indent=2)


def _count_bytes(body: bytes | SlicedList) -> int:
    return body.count_bytes() if isinstance(body, SlicedList) else len(body)


def _decode_lazily(body: bytes | SlicedList) -> Object:
    """Decode an object. The items of a list or the rows of a table, if there are any, become an iterator."""
    if isinstance(body, SlicedList):
        return body.decode_lazily()
    obj: Object = {}
    for key, text in _split_fields(body).items():
        view = memoryview(text)
        if key in ("items", "rows") and bytes(view[:2]) == b"[{":
            obj[key] = (orjson.loads(memoryview(item)) for item in _split_items(view))
        else:
            obj[key] = orjson.loads(view)
    return obj


def _dump_yaml(value: Any) -> bytes:
    import yaml  # deferred: the import takes 30 ms

    from orchestrator.api.codec.yamlwriter import KubernetesDumper

    return yaml.dump(value, Dumper=KubernetesDumper, sort_keys=True).encode()

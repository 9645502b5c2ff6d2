"""`/openapi/v2` in protobuf: the message Document of gnostic's OpenAPIv2.proto, which client-go requests.

kubectl reads it to validate kinds that the version 3 documents lack, such as ``v1 List``. The tables have the field
numbers of the messages used here. Free-form values (defaults, enums, extensions) are sent as JSON, which is valid YAML.
Source: google/gnostic-models, openapiv2/OpenAPIv2.proto.
"""

import struct
from collections.abc import Callable, Iterator, Mapping
from typing import Any, Final

import orjson

from orchestrator.api.codec.protobuf import FIXED64
from orchestrator.api.codec.wire import encode_delimited_field, encode_string_field, encode_varint
from orchestrator.apimachinery.encoded import Object

CONTENT_TYPE: Final = "application/com.github.proto-openapi.spec.v2.v1.0+protobuf"
CONTENT_TYPES: Final = (CONTENT_TYPE, "application/com.github.proto-openapi.spec.v2@v1.0+protobuf")
"""Media types with which clients request the document. Responses always use the first: the second has an ``@``, which a
media type cannot contain (RFC 6838), so clients reject it."""

FieldWriter = Callable[[int, Any], bytes]
FieldTable = Mapping[str, tuple[int, FieldWriter]]


def encode_document(swagger: Object) -> bytes:
    """Encodes a version 2 document. Raises KeyError for a field that is missing in the tables."""
    return _encode_message(swagger, DOCUMENT)


def _encode_message(value: Object, fields: FieldTable) -> bytes:
    """Encodes the fields in the order of the object. Names that begin with ``x-`` are extensions."""
    return b"".join(_encode_fields(value, fields))


def _encode_fields(value: Object, fields: FieldTable) -> Iterator[bytes]:
    for name, item in value.items():
        if name.startswith("x-"):
            number, write = fields["x-"]
            yield write(number, encode_string_field(1, name) + encode_delimited_field(2, _encode_any(item)))
        else:
            number, write = fields[name]
            yield write(number, item)


def _encode_any(value: Any) -> bytes:
    return encode_string_field(2, orjson.dumps(value).decode())


def _write_bool(number: int, value: bool) -> bytes:
    return encode_varint(number << 3) + encode_varint(int(value))


def _write_int(number: int, value: int) -> bytes:
    return encode_varint(number << 3) + encode_varint(value)


def _write_double(number: int, value: float) -> bytes:
    return encode_varint(number << 3 | FIXED64) + struct.pack("<d", value)


def _write_strings(number: int, values: list[str]) -> bytes:
    return b"".join(encode_string_field(number, value) for value in values)


def _write_any(number: int, value: Any) -> bytes:
    return encode_delimited_field(number, _encode_any(value))


def _write_any_list(number: int, values: list[Any]) -> bytes:
    return b"".join(_write_any(number, value) for value in values)


def _make_message_writer(fields: Callable[[], FieldTable]) -> FieldWriter:
    """The writer of a nested message.

    It calls ``fields`` only when it writes, since field tables refer to each other.
    """
    return lambda number, value: encode_delimited_field(number, _encode_message(value, fields()))


def _make_wrapper_writer(inner: int, write: FieldWriter) -> FieldWriter:
    """Writes a message that has only the field ``inner``."""
    return lambda number, value: encode_delimited_field(number, write(inner, value))


def _make_repeated_writer(write: FieldWriter) -> FieldWriter:
    return lambda number, values: b"".join(write(number, value) for value in values)


def _make_map_writer(write: FieldWriter) -> FieldWriter:
    """Writes a map as pairs of name (field 1) and value (field 2)."""
    return lambda number, values: b"".join(
        encode_delimited_field(number, encode_string_field(1, name) + write(2, value)) for name, value in values.items()
    )


def _write_parameter(number: int, value: Object) -> bytes:
    if "$ref" in value:
        return encode_delimited_field(number, encode_delimited_field(2, encode_string_field(1, value["$ref"])))
    if value["in"] == "body":
        return encode_delimited_field(
            number, encode_delimited_field(1, encode_delimited_field(1, _encode_message(value, BODY_PARAMETER)))
        )
    field_number = {"query": 3, "path": 4}[value["in"]]
    fields = QUERY_PARAMETER if field_number == 3 else PATH_PARAMETER
    return encode_delimited_field(
        number,
        encode_delimited_field(
            1, encode_delimited_field(2, encode_delimited_field(field_number, _encode_message(value, fields)))
        ),
    )


def _write_additional_properties(number: int, value: Object | bool) -> bytes:
    chosen = (
        _write_bool(2, value) if isinstance(value, bool) else encode_delimited_field(1, _encode_message(value, SCHEMA))
    )
    return encode_delimited_field(number, chosen)


_write_schema = _make_message_writer(lambda: SCHEMA)
_write_operation = _make_message_writer(lambda: OPERATION)
_write_type = _make_wrapper_writer(1, encode_string_field)

SCHEMA: Final[FieldTable] = {
    "$ref": (1, encode_string_field),
    "format": (2, encode_string_field),
    "title": (3, encode_string_field),
    "description": (4, encode_string_field),
    "default": (5, _write_any),
    "multipleOf": (6, _write_double),
    "maximum": (7, _write_double),
    "exclusiveMaximum": (8, _write_bool),
    "minimum": (9, _write_double),
    "exclusiveMinimum": (10, _write_bool),
    "maxLength": (11, _write_int),
    "minLength": (12, _write_int),
    "pattern": (13, encode_string_field),
    "maxItems": (14, _write_int),
    "minItems": (15, _write_int),
    "uniqueItems": (16, _write_bool),
    "maxProperties": (17, _write_int),
    "minProperties": (18, _write_int),
    "required": (19, _write_strings),
    "enum": (20, _write_any_list),
    "additionalProperties": (21, _write_additional_properties),
    "type": (22, _write_type),
    "items": (23, _make_wrapper_writer(1, _write_schema)),
    "properties": (25, _make_wrapper_writer(1, _make_map_writer(_write_schema))),
    "example": (30, _write_any),
    "x-": (31, encode_delimited_field),
}
BODY_PARAMETER: Final[FieldTable] = {
    "description": (1, encode_string_field),
    "name": (2, encode_string_field),
    "in": (3, encode_string_field),
    "required": (4, _write_bool),
    "schema": (5, _write_schema),
}
QUERY_PARAMETER: Final[FieldTable] = {
    "required": (1, _write_bool),
    "in": (2, encode_string_field),
    "description": (3, encode_string_field),
    "name": (4, encode_string_field),
    "type": (6, encode_string_field),
    "format": (7, encode_string_field),
    "uniqueItems": (20, _write_bool),
}
PATH_PARAMETER: Final[FieldTable] = {
    "required": (1, _write_bool),
    "in": (2, encode_string_field),
    "description": (3, encode_string_field),
    "name": (4, encode_string_field),
    "type": (5, encode_string_field),
    "format": (6, encode_string_field),
    "uniqueItems": (19, _write_bool),
}
RESPONSE: Final[FieldTable] = {
    "description": (1, encode_string_field),
    "schema": (2, _make_wrapper_writer(1, _write_schema)),
}
OPERATION: Final[FieldTable] = {
    "tags": (1, _write_strings),
    "description": (3, encode_string_field),
    "operationId": (5, encode_string_field),
    "produces": (6, _write_strings),
    "consumes": (7, _write_strings),
    "parameters": (8, _make_repeated_writer(_write_parameter)),
    "responses": (
        9,
        _make_wrapper_writer(1, _make_map_writer(_make_wrapper_writer(1, _make_message_writer(lambda: RESPONSE)))),
    ),
    "schemes": (10, _write_strings),
    "x-": (13, encode_delimited_field),
}
"""``responses`` is a map in a message of its own. Each entry is either a response or a reference."""
PATH_ITEM: Final[FieldTable] = {
    "get": (2, _write_operation),
    "put": (3, _write_operation),
    "post": (4, _write_operation),
    "delete": (5, _write_operation),
    "options": (6, _write_operation),
    "head": (7, _write_operation),
    "patch": (8, _write_operation),
    "parameters": (9, _make_repeated_writer(_write_parameter)),
}
API_KEY: Final[FieldTable] = {
    "type": (1, encode_string_field),
    "name": (2, encode_string_field),
    "in": (3, encode_string_field),
}
INFO: Final[FieldTable] = {"title": (1, encode_string_field), "version": (2, encode_string_field)}
DOCUMENT: Final[FieldTable] = {
    "swagger": (1, encode_string_field),
    "info": (2, _make_message_writer(lambda: INFO)),
    "paths": (8, _make_wrapper_writer(2, _make_map_writer(_make_message_writer(lambda: PATH_ITEM)))),
    "definitions": (9, _make_wrapper_writer(1, _make_map_writer(_write_schema))),
    "security": (
        12,
        _make_repeated_writer(_make_wrapper_writer(1, _make_map_writer(_make_wrapper_writer(1, _write_strings)))),
    ),
    "securityDefinitions": (
        13,
        _make_wrapper_writer(1, _make_map_writer(_make_wrapper_writer(2, _make_message_writer(lambda: API_KEY)))),
    ),
}

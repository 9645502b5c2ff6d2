"""Converts request bodies from JSON, YAML or protobuf to MessagePack."""

import re
from typing import Any, NamedTuple

import msgspec

from orchestrator.api.codec import jsontext, protobuf
from orchestrator.api.codec.jsontext import BodyParseError, ParsedBody
from orchestrator.api.codec.protobuf import ProtobufError
from orchestrator.apimachinery import errors
from orchestrator.apimachinery.limits import MAX_BYTES, MAX_VALUES, LimitError, check_document
from orchestrator.apimachinery.quoting import MAX_QUOTED_BYTES
from orchestrator.apimachinery.work_budget import charge_work
from orchestrator.apiserver.go_types import TYPE_META, go_type_name
from orchestrator.apiserver.http.encoding.negotiation import ACCEPTED_BODIES, JSON, PROTOBUF, YAML, parse_media_type
from orchestrator.client.protocol import PatchType
from orchestrator.version import DEFAULT_MINOR

MAX_BODY_BYTES = MAX_BYTES
MICROSECONDS_PER_BYTE = {JSON: 0.5, PROTOBUF: 1.0}
"""The estimated time to parse a body of tiny values and to find its duplicate keys."""
YAML_MICROSECONDS_PER_BYTE = 3.0

_encode = msgspec.msgpack.Encoder().encode
_FLOAT_MARKER = b"\xcb"
"""The first byte of a float in MessagePack."""
_search_yaml_control = re.compile(rb"\xc2[\x80-\x9f]|\xe2\x80[\xa8\xa9]|\xef\xbb\xbf|\xef\xbf[\xbe\xbf]").search
"""Finds the non-ASCII characters that YAML forbids or reads as line breaks."""
PATCH_TYPES = {f"application/{kind}": kind for kind in PatchType}


def parse_patch_type(content_type: str) -> PatchType:
    """The patch type of a content type. Raises UnsupportedMediaType."""
    kind = PATCH_TYPES.get(parse_media_type(content_type).type)
    if kind is None:
        raise errors.status(415, "UnsupportedMediaType", "415: Unsupported Media Type", {})
    return kind


class EncodedBody(NamedTuple):
    """A request body as MessagePack.

    ``duplicate_errors`` has the duplicate-field errors for ``fieldValidation``. ``error_order`` lists all possible
    duplicate-field and unknown-field errors in the order of the text, so that they can be reported in Go's order
    (``jsontext.list_strict_errors_in_order``).
    """

    encoded: bytes
    duplicate_errors: tuple[str, ...] = ()
    error_order: tuple[str, ...] = ()


def body_to_msgpack(body: bytes, content_type: str, resource_kind: str, minor: int = DEFAULT_MINOR) -> EncodedBody:
    """Converts a request body to MessagePack. Raises BadRequest or UnsupportedMediaType."""
    kind = parse_media_type(content_type).type if content_type else JSON
    if not body and resource_kind == "":
        return EncodedBody(b"")
    if kind not in ACCEPTED_BODIES and kind not in ("text/yaml", "application/x-yaml"):
        raise errors.unsupported_media_type(ACCEPTED_BODIES)
    try:
        parsed = _parse_body(body, kind, minor)
    except (BodyParseError, ProtobufError) as error:
        raise unrecognized_body_error(body, kind, resource_kind, str(error)) from error
    if resource_kind and kind == JSON and parsed.value is None:
        return EncodedBody(_encode({}))  # Go decodes null to an empty struct.
    if resource_kind and not isinstance(parsed.value, dict):
        reason = f"json: cannot unmarshal {go_type_name(parsed.value)} into {TYPE_META}"
        raise unrecognized_body_error(body, JSON, resource_kind, reason)
    order = jsontext.list_strict_errors_in_order(body) if parsed.duplicates and kind == JSON else ()
    return EncodedBody(encode_msgpack(parsed.value), tuple(parsed.duplicates), tuple(order))


def unrecognized_body_error(body: bytes, kind: str, resource_kind: str, reason: str) -> errors.StatusError:
    """The error for a body that is not an object."""
    must = f" (must be of type {resource_kind})" if resource_kind else ""
    start = body[:MAX_QUOTED_BYTES]
    body_text = start.decode("utf-8", "replace") if kind == JSON and body.lstrip().startswith(b"{") else start.hex()
    if len(body) > MAX_QUOTED_BYTES:
        body_text += " ..."
    if kind == JSON:
        reason = "couldn't get version/kind; json parse error: " + GO_MESSAGES.get(
            reason.partition(": line")[0], reason
        )
    return errors.bad_request(f"the object provided is unrecognized{must}: {reason} ({body_text or '<empty>'})")


GO_MESSAGES = {
    "json: unexpected end of data": "unexpected end of JSON input",
    "json: Input is a zero-length, empty document": "unexpected end of JSON input",
}
"""Go's messages for errors of our JSON parser."""


def patch_to_msgpack(body: bytes, kind: PatchType) -> EncodedBody:
    try:
        parsed = _parse_body(body, YAML if kind is PatchType.APPLY else JSON)
    except BodyParseError as error:
        raise malformed_patch_error(kind, str(error)) from error
    return EncodedBody(encode_msgpack(parsed.value), tuple(parsed.duplicates))


def malformed_patch_error(kind: PatchType, reason: str) -> errors.StatusError:
    """The error for a malformed patch. As upstream, each patch type has its own message."""
    if kind is PatchType.MERGE:
        return errors.bad_request("invalid JSON patch")
    if kind is PatchType.APPLY:
        return errors.bad_request(f"error encoding patch: {reason}")
    return errors.bad_request(f"error decoding patch: {GO_MESSAGES.get(reason.partition(': line')[0], reason)}")


def _parse_body(body: bytes, kind: str, minor: int = DEFAULT_MINOR) -> ParsedBody:
    """Raises the parser's error for a malformed body, and ``StatusError`` for a body beyond the limits."""
    try:
        if kind == YAML and (parsed_as_json := _parse_yaml_as_json(body)) is not None:
            return parsed_as_json
        charge_work(len(body) * MICROSECONDS_PER_BYTE.get(kind, YAML_MICROSECONDS_PER_BYTE))
        if kind == JSON:
            return jsontext.parse_strict(body)
        parsed = ParsedBody(protobuf.decode(body, minor), []) if kind == PROTOBUF else _parse_yaml(body)
        check_document(parsed.value)
    except LimitError as error:
        raise errors.beyond_limit(error) from error
    return parsed


def encode_msgpack(value: Any) -> bytes:
    """Encode a value. Raises BadRequest for integers beyond 64 bits, which MessagePack cannot represent."""
    try:
        return _encode(value)
    except (OverflowError, ValueError) as error:
        raise errors.bad_request(f"the body of the request holds a number out of range: {error}") from error


def _parse_yaml_as_json(body: bytes) -> ParsedBody | None:
    """Parse a YAML body with the much faster JSON parser, because most clients send JSON to a server-side apply.

    Returns None if the body is no JSON object, or if the YAML parser might read it differently.
    """
    if not body.startswith(b"{") or b"\\ud" in body or b"\\uD" in body or b"\x7f" in body:
        return None  # YAML has no surrogate pairs, and forbids the character DEL.
    if not body.isascii() and _search_yaml_control(body):
        return None
    charge_work(len(body) * MICROSECONDS_PER_BYTE[JSON])
    try:
        parsed = jsontext.parse_strict(body)
    except BodyParseError:
        return None
    may_have_float = _FLOAT_MARKER in _encode(parsed.value)
    return None if parsed.duplicates or (may_have_float and _has_float(parsed.value)) else parsed


def _has_float(value: Any) -> bool:
    if isinstance(value, (dict, list)):
        return any(map(_has_float, value.values() if isinstance(value, dict) else value))
    return isinstance(value, float)


def _parse_yaml(body: bytes) -> ParsedBody:
    from orchestrator.api.codec import yamltext  # deferred: the import takes 40 ms

    return yamltext.parse_strict(body, MAX_VALUES)

"""Converts request bodies from JSON, YAML or protobuf to MessagePack."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any, NamedTuple

import msgspec

from orchestrator.api import jsontext, protobuf
from orchestrator.api.jsontext import Parsed, TextError
from orchestrator.api.protobuf import ProtobufError
from orchestrator.apimachinery import errors
from orchestrator.apiserver.goword import TYPE_META, word_of
from orchestrator.apiserver.http.negotiation import ACCEPTED_BODIES, JSON, PROTOBUF, YAML, parse_media_type
from orchestrator.client.protocol import PatchType

MAX_BODY_BYTES = 3 * 1024 * 1024
"""Upstream's limit for request bodies."""

_encode = msgspec.msgpack.Encoder().encode
PATCH_TYPES = {f"application/{kind}": kind for kind in PatchType}


def patch_type(content_type: str) -> PatchType:
    """The patch type of a content type. Raises UnsupportedMediaType."""
    found = PATCH_TYPES.get(parse_media_type(content_type).type)
    if found is None:
        raise errors.status(415, "UnsupportedMediaType", "415: Unsupported Media Type", {})
    return found


class Body(NamedTuple):
    """A request body as MessagePack.

    ``problems`` has the duplicate-field errors for ``fieldValidation``. ``order`` lists all possible duplicate-field
    and unknown-field errors in the order of the text, so that they can be reported in Go's order (``jsontext.order``).
    """

    encoded: bytes
    problems: tuple[str, ...] = ()
    order: tuple[str, ...] = ()


def encode_body(body: bytes, content_type: str, resource_kind: str) -> Body:
    """Raises BadRequest or UnsupportedMediaType."""
    kind = parse_media_type(content_type).type if content_type else JSON
    if not body and resource_kind == "":
        return Body(b"")
    if kind not in ACCEPTED_BODIES and kind not in ("text/yaml", "application/x-yaml"):
        raise errors.unsupported_media_type(ACCEPTED_BODIES)
    try:
        parsed = _parsed(body, kind)
    except errors.StatusError as wrong:
        raise unrecognized(body, kind, resource_kind, wrong.message) from wrong
    if resource_kind and not isinstance(parsed.value, dict):
        why = f"json: cannot unmarshal {word_of(parsed.value)} into {TYPE_META}"
        raise unrecognized(body, JSON, resource_kind, why)
    order = jsontext.order(body) if parsed.duplicates and kind == JSON else ()
    return Body(pack(parsed.value), tuple(parsed.duplicates), tuple(order))


def unrecognized(body: bytes, kind: str, resource_kind: str, why: str) -> errors.StatusError:
    """The error for a body that is not an object."""
    must = f" (must be of type {resource_kind})" if resource_kind else ""
    shown = body.decode("utf-8", "replace") if kind == JSON and body.lstrip().startswith(b"{") else body.hex()
    if kind == JSON:
        why = "couldn't get version/kind; json parse error: " + GO_WORDS.get(why.partition(": line")[0], why)
    return errors.bad_request(f"the object provided is unrecognized{must}: {why} ({shown or '<empty>'})")


GO_WORDS = {
    "json: unexpected end of data": "unexpected end of JSON input",
    "json: Input is a zero-length, empty document": "unexpected end of JSON input",
}
"""Go's messages for errors of our JSON parser."""


def encode_patch(body: bytes, kind: PatchType) -> Body:
    try:
        parsed = _parsed(body, YAML if kind is PatchType.APPLY else JSON)
    except errors.StatusError as wrong:
        raise malformed_patch(kind, wrong) from wrong
    return Body(pack(parsed.value), tuple(parsed.duplicates))


def malformed_patch(kind: PatchType, wrong: errors.StatusError) -> errors.StatusError:
    """The error for a malformed patch. As upstream, each patch type has its own message."""
    if kind is PatchType.MERGE:
        return errors.bad_request("invalid JSON patch")
    if kind is PatchType.APPLY:
        return errors.bad_request(f"error encoding patch: {wrong.message}")
    return errors.bad_request(
        f"error decoding patch: {GO_WORDS.get(wrong.message.partition(': line')[0], wrong.message)}"
    )


def _parsed(body: bytes, kind: str) -> Parsed:
    try:
        if kind == PROTOBUF:
            return Parsed(protobuf.decode(body), [])
        return _parser(kind)(body)
    except (TextError, ProtobufError) as wrong:
        raise errors.bad_request(str(wrong)) from wrong


def pack(value: Any) -> bytes:
    """Encode a value. Raises BadRequest for integers beyond 64 bits, which MessagePack cannot represent."""
    try:
        return _encode(value)
    except (OverflowError, ValueError) as wrong:
        raise errors.bad_request(f"the body of the request holds a number out of range: {wrong}") from wrong


def _parser(kind: str) -> Callable[[bytes], Parsed]:
    if kind == JSON:
        return jsontext.parse_strict
    from orchestrator.api import yamltext  # deferred: the import takes 40 ms

    return yamltext.parse_strict

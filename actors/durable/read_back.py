"""Checks that an encoded value will be read back as it is, before the value is stored."""

from typing import Any

from actors.codec import Codec
from actors.encoding.difference import Comparison, Difference, are_equal, find_type_change
from actors.encoding.supplement import split_record
from actors.encoding.typed import TypedCodec
from actors.errors import Unpackable


def check_read_back(codec: Codec, typed: TypedCodec, value: Any, plain: bytes, supplement: bytes) -> None:
    """Raise ``ValueError`` unless decoding gives a value that equals ``value``, and has the same types and zones."""
    try:
        decoded = typed.decode_parts(plain, supplement)
    except Exception as error:
        raise ValueError(f"it could not be read back: {error}") from error
    change = None
    if not are_equal(value, decoded):
        change = Comparison(codec.encode_raw, for_message=False).find_difference(value, decoded)
    if change := change or find_type_change([value], [decoded], thaws_sets=typed.declared.has_abstract_sets):
        raise _describe(change)


def encode_stored_message(codec: Codec, message: Any) -> bytes:
    """The body of a message that is going to be stored. Raises ``Unpackable``."""
    body = codec.encode(message)
    try:
        check_read_back(codec, codec.get_typed_codec(type(message)), message, *split_record(body))
    except ValueError as error:
        raise Unpackable(type(message).__qualname__, "", str(error)) from error
    return body


def check_types(typed: TypedCodec, value: Any, plain: bytes, supplement: bytes) -> None:
    """Raise ``ValueError`` if decoding gives a part of ``value`` another type or zone."""
    try:
        decoded = typed.decode_parts(plain, supplement)
    except Exception:  # The store may have a value that no longer passes validation, or events that produce it.
        return
    if change := find_type_change([value], [decoded], thaws_sets=typed.declared.has_abstract_sets):
        raise _describe(change)


def _describe(change: Difference) -> ValueError:
    return ValueError(f"{change.cause} (at {change.path})" if change.path else change.cause)

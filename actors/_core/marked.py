"""Asks that their receiver must not take for ordinary asks: those with an ID, and those that open a stream.

A *mark* precedes the type name in the envelope. A release that does not know the mark therefore refuses the ask as an
unknown type, and never runs it. The receive loop learns of a mark from the decoder, so that it needs no check.
"""

from functools import lru_cache
from typing import Any

from actors.codec import Codec
from actors.message import ID_MARK, Ask, Identified, MessageMeta, reply_type, type_name

MAX_ID_CHARACTERS = 256


def attach_id(codec: Codec, message: Any, ask_id: str) -> Any:
    """The message to send for an ask with an ID. Raises ``TypeError``, ``ValueError`` and ``Unpackable``."""
    if not isinstance(ask_id, str):
        raise TypeError(f"expected a string as the ID of an ask, found {type(ask_id).__name__}")
    if not 0 < len(ask_id) <= MAX_ID_CHARACTERS:
        raise ValueError(f"expected an ID of 1 to {MAX_ID_CHARACTERS} characters, found one of {len(ask_id)}")
    cls: Any = type(message)
    body = codec.encode(message)
    codec._check_decodable(cls)
    return _create_identified_type(cls)(ask_id, body)


@lru_cache(maxsize=4096)
def _create_identified_type(cls: Any) -> Any:
    """A subclass of ``Identified`` that has the reply type of ``cls``, and its name in errors."""
    reply: Any = Ask.__class_getitem__(reply_type(cls))  # type: ignore[attr-defined]
    namespace = {"__module__": cls.__module__, "__qualname__": cls.__qualname__, "__orig_bases__": (reply,)}
    return MessageMeta(cls.__name__, (Identified,), namespace, wire_name=ID_MARK + type_name(cls))

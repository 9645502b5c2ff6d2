"""A posted message that its receiver has refused, on its way back to the sender."""

from typing import TYPE_CHECKING, Any

import msgspec

from actors.durable.posts.records import Letter
from actors.encoding.refusals import decode_refusal
from actors.encoding.supplement import split_record, unwrap
from actors.errors import Refused
from actors.message import Tell, find_type, type_name
from actors.ref import Ref

if TYPE_CHECKING:
    from actors._core.runtime import Runtime


class Returned(Tell, wire_name="actors.Returned"):
    """Tells an actor that the receiver of one of its posted messages has raised ``Refused``.

    It is stored and handled like a posted message, so its handler can undo the sender's changes exactly once.
    """

    message: Any
    refusal: Refused
    receiver: Ref[Any]


class StoredReturn(msgspec.Struct, array_like=True):
    node: str
    path: str
    letter: Letter
    refusal: bytes


RETURNED = type_name(Returned)


def build_return(node: str, path: str, letter: Letter, refusal: bytes) -> Letter:
    return Letter(RETURNED, msgspec.msgpack.encode(StoredReturn(node, path, letter, refusal)))


def open_letter(system: Runtime, home: str, letter: Letter) -> Any:
    """The message in ``letter``. ``home`` is the node that an empty name stands for. Raises any error of decoding."""
    if letter.type == RETURNED:
        stored = msgspec.msgpack.decode(letter.body, type=StoredReturn)
        refusal = decode_refusal(system.codec.formats, *unwrap(stored.refusal))
        return Returned(open_letter(system, home, stored.letter), refusal, system.ref(stored.path, stored.node or home))
    if (cls := find_type(letter.type)) is None:
        raise TypeError(f"the type {letter.type} is not known: import its module")
    return system.codec.get_typed_codec(cls).decode_stored(*split_record(letter.body))

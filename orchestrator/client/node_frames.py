"""The sessions of ``client.node`` over a WebSocket, between the API server and a kubelet on another machine. Pure.

The API server sends ``Begin``. The kubelet answers with ``Begun``, or with ``Declined``, which ends the session. After
``Begun``, each binary message has one byte for the channel followed by data; text messages carry all other frames.
"""

from __future__ import annotations

from typing import Any

import msgspec

from actors import Ref
from orchestrator.client.node import Finished, OpenAttach, OpenExec, OpenLog, OpenPort
from orchestrator.client.node_images import LoadImages

SESSION = "podium/v1/session"
USAGE = "podium/v1/usage"
"""``SESSION`` and ``USAGE`` are URL paths on the kubelet's port."""
Open = OpenLog | OpenExec | OpenAttach | OpenPort | LoadImages
OPENINGS: dict[str, type[Open]] = {
    each.__name__: each for each in (OpenLog, OpenExec, OpenAttach, OpenPort, LoadImages)
}
STDIN = 0


class Begin(msgspec.Struct, frozen=True, tag=True):
    """Opens a session. ``message`` names a type in ``OPENINGS``; ``fields`` has its fields except the subscriber."""

    message: str
    fields: dict[str, Any]


class Begun(msgspec.Struct, frozen=True, tag=True):
    """The session is open."""


class Declined(msgspec.Struct, frozen=True, tag=True):
    """The session cannot be opened. ``code`` is the code of the kubelet's ``Refused`` error."""

    code: str
    text: str


class Ended(msgspec.Struct, frozen=True, tag=True):
    exit_code: int | None
    error: str


class Sized(msgspec.Struct, frozen=True, tag=True):
    columns: int
    rows: int


class NoMoreInput(msgspec.Struct, frozen=True, tag=True):
    """The input has ended."""


Frame = Begin | Begun | Declined | Ended | Sized | NoMoreInput
encode = msgspec.json.Encoder().encode
_decoder: msgspec.json.Decoder[Frame] = msgspec.json.Decoder(Frame)


def text_of(frame: Frame) -> str:
    return encode(frame).decode()


def frame_of(text: str) -> Frame:
    """Raises ``msgspec.DecodeError``."""
    return _decoder.decode(text)


def begin(message: Open) -> Begin:
    fields = {name: getattr(message, name) for name in message.__struct_fields__ if name != "subscriber"}
    return Begin(type(message).__name__, fields)


def opening(frame: Begin, subscriber: Ref[Any]) -> Open:
    """The message that asks the kubelet to open the session. Raises ``ValueError`` for an unknown type or field."""
    kind = OPENINGS.get(frame.message)
    if kind is None:
        raise ValueError(f"expected one of {', '.join(OPENINGS)}, found {frame.message!r}")
    try:
        return kind(subscriber=subscriber, **frame.fields)
    except TypeError as wrong:
        raise ValueError(str(wrong)) from wrong


def ended(frame: Finished) -> Ended:
    return Ended(frame.exit_code, frame.error)

"""The sessions of ``client.node`` over a WebSocket, between the API server and a kubelet on another machine. Pure.

The API server sends ``Begin``. The kubelet answers with ``Begun``, or with ``Declined``, which ends the session. After
``Begun``, each binary message has one byte for the channel followed by data; text messages carry all other frames.
"""

from __future__ import annotations

from typing import Any

import msgspec

from actors import Ref
from orchestrator.client.node import Finished, OpenAttach, OpenExec, OpenLog, OpenPort, SessionOutput
from orchestrator.client.node_images import LoadImages

SESSION = "podium/v1/session"
USAGE = "podium/v1/usage"
"""``SESSION`` and ``USAGE`` are URL paths on the kubelet's port."""
Open = OpenLog | OpenExec | OpenAttach | OpenPort | LoadImages
OPENINGS: dict[str, type[Open]] = {
    "OpenLog": OpenLog,
    "OpenExec": OpenExec,
    "OpenAttach": OpenAttach,
    "OpenPort": OpenPort,
    "LoadImages": LoadImages,
}
"""The messages that open a session, by their name in ``Begin``. Nodes of other releases use the same names."""
_OPENING_NAMES = {message_type: name for name, message_type in OPENINGS.items()}
STDIN = 0


class Begin(msgspec.Struct, frozen=True, tag="Begin"):
    """Opens a session. ``message`` names a type in ``OPENINGS``; ``fields`` has its fields except the subscriber."""

    message: str
    fields: dict[str, Any]


class Begun(msgspec.Struct, frozen=True, tag="Begun"):
    """The session is open."""


class Declined(msgspec.Struct, frozen=True, tag="Declined"):
    """The session cannot be opened. ``code`` is the code of the kubelet's ``Refused`` error."""

    code: str
    text: str


class Ended(msgspec.Struct, frozen=True, tag="Ended"):
    exit_code: int | None
    error: str


class Sized(msgspec.Struct, frozen=True, tag="Sized"):
    columns: int
    rows: int


class NoMoreInput(msgspec.Struct, frozen=True, tag="NoMoreInput"):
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
    return Begin(_OPENING_NAMES[type(message)], fields)


def opening(frame: Begin, subscriber: Ref[SessionOutput]) -> Open:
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

"""The sessions of ``nodes.sessions`` over a WebSocket, between the API server and a kubelet on another machine. Pure.

The API server sends ``Begin``. The kubelet replies with ``Begun``, or with ``Declined``, which ends the session. After
``Begun``, each binary message has one byte for the channel followed by data; text messages carry all other frames.
"""

from typing import Any

import msgspec

from actors import Ref
from orchestrator.client.nodes.images import LoadImages
from orchestrator.client.nodes.sessions import (
    OpenAttach,
    OpenExec,
    OpenLog,
    OpenPort,
    OpenSystemLog,
    SessionFinished,
    SessionOutput,
)

SESSION_PATH = "podium/v1/session"
USAGE_PATH = "podium/v1/usage"
"""``SESSION_PATH`` and ``USAGE_PATH`` are URL paths on the kubelet's port."""
OpenSessionMessage = OpenLog | OpenExec | OpenAttach | OpenPort | OpenSystemLog | LoadImages
OPEN_MESSAGE_TYPES: dict[str, type[OpenSessionMessage]] = {
    "OpenLog": OpenLog,
    "OpenExec": OpenExec,
    "OpenAttach": OpenAttach,
    "OpenPort": OpenPort,
    "OpenSystemLog": OpenSystemLog,
    "LoadImages": LoadImages,
}
"""The messages that open a session, by their name in ``Begin``. Nodes of other releases use the same names."""
_OPENING_NAMES = {message_type: name for name, message_type in OPEN_MESSAGE_TYPES.items()}
STDIN = 0


class Begin(msgspec.Struct, frozen=True, tag="Begin"):
    """Opens a session. ``message`` names a type in ``OPEN_MESSAGE_TYPES``; ``fields`` has its fields except the
    subscriber."""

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


SessionFrame = Begin | Begun | Declined | Ended | Sized | NoMoreInput
encode = msgspec.json.Encoder().encode
_decoder: msgspec.json.Decoder[SessionFrame] = msgspec.json.Decoder(SessionFrame)


def encode_frame(frame: SessionFrame) -> str:
    return encode(frame).decode()


def decode_frame(text: str) -> SessionFrame:
    """Decode a frame from a text message. Raises ``msgspec.DecodeError``."""
    return _decoder.decode(text)


def build_begin_frame(message: OpenSessionMessage) -> Begin:
    fields = {name: getattr(message, name) for name in message.__struct_fields__ if name != "subscriber"}
    return Begin(_OPENING_NAMES[type(message)], fields)


def build_open_message(frame: Begin, subscriber: Ref[SessionOutput]) -> OpenSessionMessage:
    """The message that asks the kubelet to open the session. Raises ``ValueError`` for an unknown type or field."""
    kind = OPEN_MESSAGE_TYPES.get(frame.message)
    if kind is None:
        raise ValueError(f"expected one of {', '.join(OPEN_MESSAGE_TYPES)}, found {frame.message!r}")
    try:
        return kind(subscriber=subscriber, **frame.fields)
    except TypeError as error:
        raise ValueError(str(error)) from error


def build_ended_frame(frame: SessionFinished) -> Ended:
    return Ended(frame.exit_code, frame.error)

"""Frames: the encoded form of a message in mailboxes and on the wire.

A frame is three consecutive MessagePack values: the *envelope* ``[type, sender]``, the *call*
``[correlation, deadline, trace]`` (nil for a plain tell) and the body. Envelopes repeat, so they are encoded once per
type and sender, and their meaning is looked up by their bytes. ``msgpack`` encodes and decodes envelopes; ``msgspec``
does so for calls and bodies, the latter into the receiver's definition of the type. A ``Ref`` is an extension type.
``Ref.hand`` gives a ``Shared`` message a ``SplitBody`` body: it references the bytes of the last field, which many
frames share. A body with a time zone or a pydantic model also has a supplement (``actors.encoding.supplement``).
"""

from collections.abc import Callable
from contextlib import suppress
from functools import partial
from typing import Any

import msgpack
import msgspec

from actors.call import read_call
from actors.encoding.annotations import read_fields
from actors.encoding.custom_types import Address as Address
from actors.encoding.custom_types import decode_custom_value, encode_custom_value
from actors.encoding.declared import describe_redefinition, read_field_types
from actors.encoding.doubts import holders
from actors.encoding.report import Report
from actors.encoding.supplement import STANDALONE, WRAPPED, split_extension, split_record
from actors.encoding.typed import Formats, TypedCodec, read_standalone
from actors.errors import Unpackable
from actors.log import warn_once
from actors.message import (
    ID_MARK,
    POST_MARK,
    STREAM_MARK,
    Ask,
    Identified,
    Message,
    Postal,
    Shared,
    Streamed,
    Turn,
    find_type,
    register_type_table,
    reply_type,
    type_name,
)
from actors.trace import Trace

Frame = tuple[bytes, bytes, bytes]
"""Envelope, call, body."""
Encoder = Callable[[Any], bytes]
REF = 1
"""MessagePack extension type of an ``Address``."""
MAX_ENVELOPES = 65_536
"""Cached envelopes per system; the cache is cleared when full, since senders come and go."""


class UrgentFrame(tuple[bytes, bytes, bytes]):
    """A frame sent with ``urgent=True``. It keeps its priority when it is forwarded."""

    __slots__ = ()


class Route:
    """How this process decodes one message type. ``decode`` is None if the type is unknown here."""

    __slots__ = ("asks", "decode", "type_name")

    def __init__(self, name: str, decode: Callable[[bytes], Any] | None, asks: bool) -> None:
        self.type_name = name
        self.decode = decode
        self.asks = asks


class MarkedRoute(Route):
    """The route of an ask with a mark. Its ``decode`` raises ``MarkReached``, and ``decode_marked`` does the work."""

    __slots__ = ("_decode_message", "mark")

    def __init__(self, mark: str, route: Route) -> None:
        super().__init__(route.type_name, None if route.decode is None else _raise_mark_reached, True)
        self.mark = mark
        self._decode_message: Any = route.decode

    def decode_marked(self, body: bytes) -> tuple[str, Any]:
        """The ID, which is empty for the other marks, and the message."""
        if self.mark != ID_MARK:
            return "", self._decode_message(body)
        identified = _decode_identified(body)
        return identified.id, self._decode_message(identified.body)


_decode_identified = msgspec.msgpack.Decoder(Identified).decode
Routes = dict[bytes, Route]
"""Maps an encoded envelope to the ``Route`` that decodes its message type."""


class Header(Report, frozen=True):
    """The decoded header of a frame, as passed to ``System(tap=...)`` and dead-letter subscribers."""

    receiver: str
    type: str
    sender: str | None
    correlation: int
    """0 if no reply is expected."""
    deadline: float
    """On the monotonic clock; 0 without a reply."""
    trace: Trace | None


class Codec:
    """Encodes and decodes the frames of one system. ``bind`` creates a ref from a decoded path and node."""

    def __init__(self, bind: Callable[[str, str], Address]) -> None:
        self._create_ref = bind
        self._pack = msgpack.Packer().pack
        self.encode_raw = msgspec.msgpack.Encoder(enc_hook=_encode_extension).encode
        self.formats = Formats(self.encode_raw, self._build_decoder, self._build_decoder(Any))
        self.encoders: dict[type, Encoder] = {}
        """By message type. Most entries are ``encode_raw``, and ``encode`` adds the missing ones."""
        self.reply_encoders: dict[type, Encoder] = {}
        self._typed_codecs: dict[tuple[Any, str], TypedCodec] = {}
        self._reply_codecs: dict[type, TypedCodec] = {}
        self._decoders: dict[type[Message], Callable[[bytes], Any]] = {}
        self.reply_decoders: dict[type[Message], Callable[[bytes], Any]] = {}
        self._routes_by_type: dict[type[Message], Route] = {}
        self.routes: Routes = {}  # All envelopes of one message type share a ``Route``.
        self.tables: dict[type, Routes] = {}
        """For each actor class, the table by which its actors decode messages."""
        self._accepted: dict[type, tuple[type, ...]] = {}
        register_type_table(self)
        holders.add(self)

    def forget_tests(self) -> None:
        self.encoders.clear()
        self.reply_encoders.clear()

    def clear_caches(self) -> None:
        self._decoders.clear()
        self._reply_codecs.clear()
        self._typed_codecs.clear()
        self.reply_decoders.clear()
        self._routes_by_type.clear()
        for routes in (self.routes, *self.tables.values()):
            routes.clear()

    def encode(self, message: Any) -> bytes:
        """Encode the body of a frame. Raises ``Unpackable``."""
        try:
            return (self.encoders.get(type(message)) or self._add_encoder(type(message)))(message)
        except Exception as error:
            raise self.build_unpackable_error(message, error) from error

    def encode_reply(self, cls: type[Message], reply: Any) -> bytes:
        """Encode the reply to a message of type ``cls``. Raises ``Unpackable``."""
        try:
            return (self.reply_encoders.get(cls) or self._add_reply_encoder(cls))(reply)
        except Exception as error:
            raise self.build_unpackable_error(reply, error) from error

    def find_message_type(self, frame: Frame) -> type[Message]:
        """The type of a frame's message, or ``Ask`` if the type is unknown here."""
        return find_type(self.resolve_route(frame[0]).type_name) or Ask

    def get_typed_codec(self, annotation: Any, subject: str = "") -> TypedCodec:
        """The codec for values of a resolved ``annotation``, which errors call ``subject`` or else by their class."""
        subject = subject or getattr(annotation, "__qualname__", "")
        try:
            typed = self._typed_codecs.get((annotation, subject))
        except TypeError:  # The annotation has metadata that is not hashable.
            return TypedCodec(self.formats, annotation, subject)
        if typed is None:
            typed = self._typed_codecs[annotation, subject] = TypedCodec(self.formats, annotation, subject)
        return typed

    def get_reply_codec(self, cls: type[Message]) -> TypedCodec:
        typed = self._reply_codecs.get(cls)
        if typed is None:
            typed = self.get_typed_codec(reply_type(cls), f"{cls.__qualname__} reply")
            with suppress(Exception):  # An unknown name in the reply type may be defined later.
                typed.get_plain_decoder()
                self._reply_codecs[cls] = typed
        return typed

    def _add_encoder(self, cls: type) -> Encoder:
        encode = self.encoders[cls] = self.get_typed_codec(cls).build_encoder(is_message=True)
        return encode

    def _add_reply_encoder(self, cls: type[Message]) -> Encoder:
        encode = self.reply_encoders[cls] = self.get_reply_codec(cls).build_encoder(is_message=False)
        return encode

    def encode_shared(self, message: Shared) -> bytes:
        """Encode a ``Shared`` message, if possible without copying its last field. Raises ``Unpackable``."""
        *fields, rest = msgspec.structs.astuple(message)
        if self.encoders.get(type(message)) is not self.encode_raw:
            head = msgspec.structs.replace(message, **{message.__struct_fields__[-1]: memoryview(b"")})
            if split_record(self.encode(head))[1]:
                return self.encode(message)
        body = SplitBody(self.encode_value(fields))
        body.rest = rest
        return body

    def encode_value(self, value: Any) -> bytes:
        """Encode the library's own data, which needs no supplement. Raises ``Unpackable``."""
        try:
            return self.encode_raw(value)
        except Exception as error:
            raise self.build_unpackable_error(value, error) from error

    def build_unpackable_error(self, value: Any, error: Exception) -> Unpackable:
        """Raises ``TypeError`` if ``value`` is the class of a message or struct."""
        if isinstance(error, Unpackable):
            return error
        if isinstance(value, msgspec.StructMeta):
            raise TypeError(
                f"expected an instance, found the class {value.__name__}: write {value.__name__}(...)"
            ) from None
        for name in getattr(type(value), "__struct_fields__", ()):
            try:
                self.encode_raw(getattr(value, name))
            except Exception as cause:
                return Unpackable(type(value).__qualname__, name, str(cause) or type(cause).__name__)
        return Unpackable(type(value).__qualname__, "", str(error) or type(error).__name__)

    def encode_envelope(self, cls: type, sender: str | None) -> bytes:
        """Encode the envelope of a type and its sender. Raises ``Unpackable`` if no receiver could decode the type."""
        self._check_decodable(cls)
        if not issubclass(cls, Message | msgspec.StructMeta):
            warn_once(
                "a message must be an instance of a subclass of Tell or Ask", type_name(cls), type=cls.__qualname__
            )
        packed: bytes = self._pack((type_name(cls), sender))
        return packed

    def _check_decodable(self, cls: type[Message]) -> None:
        """Raise ``Unpackable`` if messages of this type, or the replies to them, could be encoded but not decoded."""
        if Streamed in cls.__mro__:
            raise Unpackable(cls.__qualname__, "", "it is a Streamed message: send it with ref.stream")
        try:
            self.get_decoder(cls)
            if issubclass(cls, Ask):
                self.get_reply_decoder(cls)
        except Exception as error:
            cause = f"no receiver can decode it: {error}"
            raise Unpackable(cls.__qualname__, self._find_undecodable_field(cls), cause) from error

    def _find_undecodable_field(self, cls: type[Message]) -> str:
        """The first field whose type cannot be decoded, or "" if all can."""
        if unknown := [name for name, field in read_fields(cls).items() if field.error]:
            return unknown[0]
        for name, hint in read_field_types(cls).items():
            try:
                self.get_typed_codec(hint).get_plain_decoder()
            except Exception:
                return name
        return ""

    def resolve_route(self, envelope: bytes) -> Route:
        """Decode an envelope; the result is cached if its type is known."""
        route = self.routes.get(envelope)
        if route is not None:
            return route
        name: str = msgpack.unpackb(envelope)[0]
        cls = find_type(name)
        if cls is None:
            return self._resolve_marked_route(envelope, name)
        route = self._routes_by_type.get(cls)
        if route is None:
            try:
                decode = self.get_decoder(cls)
            except Exception as error:  # The type cannot be decoded here; the sender may define it differently.
                decode = _build_failing_decoder(error)
            route = Route(name, decode, issubclass(cls, Ask))
            route = self._routes_by_type[cls] = MarkedRoute(POST_MARK, route) if issubclass(cls, Postal) else route
        if len(self.routes) >= MAX_ENVELOPES:
            self.routes.clear()
        self.routes[envelope] = route
        return route

    def _resolve_marked_route(self, envelope: bytes, name: str) -> Route:
        """The route for a ``name`` that no type has, which may be a mark and the name of a type."""
        for mark in (ID_MARK, STREAM_MARK):
            if isinstance(name, str) and name.startswith(mark) and name[len(mark) : len(mark) + 2] != "//":
                route = MarkedRoute(mark, self.resolve_route(self._pack((name.removeprefix(mark), None))))
                if route.decode is not None and len(self.routes) < MAX_ENVELOPES:
                    self.routes[envelope] = route
                return route
        return Route(name, None, False)

    def add_table(self, receiver: type, accepted: tuple[type, ...] | None) -> Routes:
        """Create the route table of the actor class ``receiver``. If ``accepted`` is None, it accepts all types."""
        if accepted is None:
            self.tables[receiver] = self.routes
        else:
            self.tables[receiver] = {}
            self._accepted[receiver] = accepted
        return self.tables[receiver]

    def resolve_route_for_receiver(self, routes: Routes, envelope: bytes, receiver: type) -> Route:
        """Find a route that is missing in ``routes``. Its ``decode`` raises if ``receiver`` rejects the type."""
        route = self.resolve_route(envelope)
        if routes is self.routes or route.decode is None:
            return route
        cls = find_type(route.type_name)
        if cls is not None and not self.accepts(routes, receiver, cls):
            causes = (describe_redefinition(base, self._accepted[receiver]) for base in cls.__mro__)
            route = Route(route.type_name, partial(_raise_not_accepted, "".join(causes)), route.asks)
        if len(routes) >= MAX_ENVELOPES:
            routes.clear()
        routes[envelope] = route
        return route

    def accepts(self, routes: Routes, receiver: type, cls: type) -> bool:
        """Whether an actor of the class ``receiver``, which has the table ``routes``, takes messages of ``cls``."""
        return routes is self.routes or issubclass(cls, (*self._accepted[receiver], Turn, Postal))

    def decode_sender(self, envelope: bytes) -> str | None:
        """The path of the sending actor; None if the message was sent outside of actors."""
        path: str | None = msgpack.unpackb(envelope)[1]
        return path

    def get_decoder(self, cls: type[Message]) -> Callable[[bytes], Any]:
        decode = self._decoders.get(cls)
        if decode is None:
            typed = self.get_typed_codec(cls)
            decode = _raise_turn_reached if cls is Turn else typed.get_plain_decoder()
            if typed.needs_supplement:
                decode = typed.decode_message
            if issubclass(cls, Shared):
                decode = _build_shared_decoder(cls, self._build_decoder, decode)
            self._decoders[cls] = decode
        return decode

    def get_reply_decoder(self, cls: type[Message]) -> Callable[[bytes], Any]:
        decode = self.reply_decoders.get(cls)
        if decode is None:
            typed = self.get_reply_codec(cls)
            decode_plain = typed.get_plain_decoder()  # Raises if the type is not supported.
            decode = self.reply_decoders[cls] = typed.decode_wrapped if typed.needs_supplement else decode_plain
        return decode

    def decode(self, frame: Frame) -> Any:
        """Decode the message of a frame whose type is known here."""
        route = self.resolve_route(frame[0])
        assert route.decode is not None, "frames are decoded again only after they were decoded once"
        try:
            return route.decode(frame[2])
        except MarkReached:
            assert isinstance(route, MarkedRoute), "only its decoder raises this"
            return route.decode_marked(frame[2])[1]

    def decode_value(self, body: bytes) -> Any:
        return self.formats.decode_untyped(body)

    def decode_as(self, type_: Any, body: bytes) -> Any:
        """Decode a value of any type that msgspec knows. Raises ``msgspec.MsgspecError``."""
        return self.get_typed_codec(type_).get_plain_decoder()(body)

    def decode_header(self, receiver: str, frame: Frame) -> Header:
        route = self.resolve_route(frame[0])
        return Header(receiver, route.type_name, self.decode_sender(frame[0]), *read_call(frame[1]))

    def _build_decoder(self, type_: Any) -> Callable[[bytes], Any]:
        return msgspec.msgpack.Decoder(type_, ext_hook=self._decode_extension, dec_hook=decode_custom_value).decode

    def _decode_extension(self, code: int, data: memoryview) -> Any:
        if code == REF:
            node, _, path = str(data, "utf-8").partition("/")
            return self._create_ref(path, node)
        if code == WRAPPED:  # Without an annotation, the reader has no use for any other supplement.
            plain, supplement = split_extension(bytes(data))
            is_standalone = supplement[:1] == STANDALONE
            return read_standalone(self.formats, plain, supplement) if is_standalone else self.decode_value(plain)
        raise ValueError(f"expected extension type {REF} (a ref), found {code}")


def _build_failing_decoder(error: Exception) -> Callable[[bytes], Any]:
    text = f"its type cannot be decoded here: {error}"

    def raise_type_error(body: bytes) -> Any:
        raise TypeError(text)

    return raise_type_error


class TurnReached(Exception):
    """Raised by the decoder of a ``Turn`` message, so that the receive loop needs no check for that type."""


def _raise_turn_reached(body: bytes) -> Any:
    raise TurnReached


class MarkReached(Exception):
    """Raised by the decoder of a ``MarkedRoute``, so that the receive loop needs no check for marks."""


def _raise_mark_reached(body: bytes) -> Any:
    raise MarkReached


class MessageNotAccepted(Exception):
    """Raised in place of decoding a message that its receiver does not accept. Its text may name a cause."""


def _raise_not_accepted(cause: str, body: bytes) -> Any:
    raise MessageNotAccepted(cause)


class SplitBody(bytes):
    """The encoded fields of a ``Shared`` message except the last, which is referenced by ``rest``."""

    rest: memoryview


def frame_size(frame: Frame) -> int:
    """The size of a frame in bytes, including a shared last field."""
    body = frame[2]
    return sum(map(len, frame)) + (body.rest.nbytes if isinstance(body, SplitBody) else 0)


def contiguous_body(frame: Frame) -> bytes:
    """The body of a frame as contiguous bytes, for sending to another node."""
    body = frame[2]
    if not isinstance(body, SplitBody):
        return body
    cls = find_type(msgpack.unpackb(frame[0])[0])
    assert cls is not None, "it was made here"
    names = cls.__struct_fields__
    return msgspec.msgpack.encode(dict(zip(names, [*msgspec.msgpack.decode(body), body.rest], strict=True)))


def _build_shared_decoder(
    cls: type[Shared], build_decoder: Callable[[Any], Callable[[bytes], Any]], decode: Callable[[bytes], Any]
) -> Callable[[bytes], Any]:
    """Wrap the decoder of a ``Shared`` message type so that it also accepts a body whose last field is kept apart.

    Such a body is a ``SplitBody``. Raises ``TypeError`` if the type's last field is not a ``memoryview``.
    """
    *head, last = read_field_types(cls).values() or [None]
    if last is not memoryview:
        raise TypeError(f"{type_name(cls)}: expected a memoryview as the last field, found {last}")
    decode_head = build_decoder(tuple[tuple(head)])  # type: ignore[misc]

    def decode_shared(body: bytes) -> Any:
        return cls(*decode_head(body), body.rest) if isinstance(body, SplitBody) else decode(body)

    return decode_shared


def _encode_extension(value: Any) -> Any:
    if isinstance(value, Address):
        return msgspec.msgpack.Ext(REF, value.address)
    return encode_custom_value(value)

"""Message types, and the registry that finds them by name when a frame is decoded."""

import weakref
from enum import Enum
from typing import TYPE_CHECKING, Any, ClassVar, Generic, Protocol, Self, TypeVar, dataclass_transform

import msgspec

from actors.encoding.annotations import find_type_argument
from actors.encoding.custom_types import Exact

R = TypeVar("R")
R_co = TypeVar("R_co", covariant=True)
M = TypeVar("M", covariant=True)

ID_MARK, STREAM_MARK = "//id/", "//stream/"
"""Precede the type name in the envelope of an ask with an ID, and of one that opens a stream. See ``_core.marked``."""
POST_MARK = "//post/"
"""The mark of the routes of ``Postal`` messages. It is not in their envelopes."""

_types: dict[str, type[Message]] = {}
_tables: weakref.WeakSet[TypeTable] = weakref.WeakSet()


class TypeTable(Protocol):
    """A cache of objects compiled for message types, cleared when a type is redefined."""

    def clear_caches(self) -> None: ...


def type_name(cls: type) -> str:
    """The name of a message type in frames and stored jobs: its ``wire_name``, or its module and qualified name."""
    wire_name: str | None = getattr(cls, "__wire_name__", None)
    return wire_name or _format_import_path(cls)


def find_class_name(wire_name: str) -> str:
    """The name of a message type in error messages: that of its class, or the wire name if the type is unknown here."""
    cls = _types.get(wire_name)
    return wire_name if cls is None else cls.__name__


def _format_import_path(cls: type) -> str:
    return f"{cls.__module__}.{cls.__qualname__}"


@dataclass_transform(frozen_default=True, field_specifiers=(msgspec.field,))
class MessageMeta(msgspec.StructMeta):
    """Makes every subclass of ``Message`` a frozen ``msgspec.Struct``, and accepts the class keyword ``wire_name``."""

    def __new__(
        mcls,
        name: str,
        bases: tuple[type, ...],
        namespace: dict[str, Any],
        *,
        wire_name: str | None = None,
        **options: Any,
    ) -> Any:
        if wire_name is not None and not (isinstance(wire_name, str) and wire_name):
            raise TypeError(f"{name}: expected a non-empty string as wire_name, found {wire_name!r}")
        options.setdefault("frozen", True)
        # Every class gets the attribute, so that no class inherits the wire name of its base.
        return super().__new__(mcls, name, bases, {**namespace, "__wire_name__": wire_name}, **options)


class Message(msgspec.Struct, metaclass=MessageMeta):
    """Base class of messages. Subclass ``Tell`` or ``Ask`` instead, and declare fields as in a dataclass.

    Frames and stored jobs identify a message type by its module and qualified name. The class keyword ``wire_name``
    sets another name, which stays the same when the class is moved or renamed. Defining a class whose name belongs to
    a different class raises ``TypeError``.
    """

    def __init_subclass__(cls, **options: Any) -> None:
        super().__init_subclass__(**options)
        name = type_name(cls)
        previous = _types.get(name)
        if previous is not None and _format_import_path(previous) != _format_import_path(cls):
            raise TypeError(
                f"{_format_import_path(cls)} cannot have the wire name {name!r}, "
                f"which belongs to {_format_import_path(previous)}"
            )
        _types[name] = cls
        if previous is not None:  # A module was reloaded or a notebook cell ran again: use the newest definition.
            for table in list(_tables):
                table.clear_caches()


class Tell(Message, wire_name="actors.message.Tell"):
    """A message without a reply."""

    if TYPE_CHECKING:

        def _as_tell(self) -> Self: ...


class Shared(Tell, wire_name="actors.message.Shared"):
    """A ``Tell`` for many receivers whose last field is a large ``memoryview``.

    ``Ref.hand`` enqueues it without copying that field, so all local mailboxes share its bytes. ``Ref.tell``, and
    sending to another node, copy the field as for any other message.
    """


class Ask(Message, Generic[R], wire_name="actors.message.Ask"):
    """A message whose reply has type ``R``: any type that msgspec can encode, or None."""

    if TYPE_CHECKING:

        def _as_ask(self) -> tuple[Self, R]: ...


class Streamed(Message, Generic[R], wire_name="actors.message.Streamed"):
    """A message whose handler returns an async iterator with items of type ``R``. Send it with ``Ref.stream``."""

    if TYPE_CHECKING:

        def _as_streamed(self) -> tuple[Self, R]: ...


class Turn(Ask[None], wire_name="actors.message.Turn"):
    """An ask that the library answers when it reaches the front of the mailbox. The actor does not see it."""


class Identified(Message, array_like=True, wire_name="actors.message.Identified"):
    """The body of an ask with an ID. Each message type has a subclass, which only senders use."""

    id: str
    body: bytes

    def __init_subclass__(cls, **options: Any) -> None:
        """Leave the subclass out of the registry."""


class Outcome(Enum):
    """Why a posted message was not simply handled."""

    TICKET = "the receiver does not know the channel"
    BUSY = "the receiver has not finished an earlier message"
    UNREADABLE = "unreadable"
    REFUSED = "refused"
    CRASHED = "crashed"
    INTERRUPTED = "interrupted"


class Receipt(msgspec.Struct, array_like=True):
    outcome: Outcome
    text: str = ""
    """The cause. With a ticket, the system to which the receiver belongs, if any."""
    data: bytes = b""
    """The ticket or the refusal."""


class Postal(Ask[Receipt | None], array_like=True, wire_name="actors.message.Postal"):
    """An ask with which the library carries out ``Context.post``. Actors do not see it; see ``durable.posts``."""

    channel: str
    number: int


class Parcel(Postal, wire_name="actors.message.Parcel"):
    """An attempt to deliver a posted message. ``first`` is the lowest number that the sender has not settled."""

    first: int
    type: str
    body: bytes
    ticket: bytes
    is_forced: bool

    _outlives_asker: ClassVar[bool] = True
    """``Context.while_asked`` never cancels the handler."""


class Release(Postal, wire_name="actors.message.Release"):
    """The sender has stored that it has settled all messages up to ``number``."""


class Progress(Tell, wire_name="actors.message.Progress"):
    """Reports the progress of a worker's job to the worker's parent. Only ``Jobs`` records it."""

    worker: str
    value: Exact


class TellOf(Protocol[M]):
    """Lets type checkers verify that a ``Tell`` is among the message types ``M`` that its receiver takes."""

    def _as_tell(self) -> M: ...


class AskOf(Protocol[M, R_co]):
    """For type checkers: an ``Ask`` that is one of the messages ``M``, with its reply type."""

    def _as_ask(self) -> tuple[M, R_co]: ...


class StreamedOf(Protocol[M, R_co]):
    """For type checkers: a ``Streamed`` that is one of the messages ``M``, with its item type."""

    def _as_streamed(self) -> tuple[M, R_co]: ...


def find_type(name: str) -> type[Message] | None:
    """The latest message type of this name, or None if this process has not imported its module."""
    return _types.get(name)


def register_type_table(table: TypeTable) -> None:
    """Call ``table.clear_caches`` whenever a message type is redefined. Only a weak reference to ``table`` is kept."""
    _tables.add(table)


def reply_type(cls: type[Message]) -> Any:
    """The reply type of an ``Ask`` subclass; Any if it does not specify one."""
    return find_type_argument(cls, Ask)

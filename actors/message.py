"""Message types, and the registry that finds them by name when a frame is decoded."""

from __future__ import annotations

import weakref
from typing import TYPE_CHECKING, Any, Generic, Protocol, Self, TypeVar, dataclass_transform, get_args, get_origin

import msgspec

R = TypeVar("R")
R_co = TypeVar("R_co", covariant=True)
M = TypeVar("M", covariant=True)

_types: dict[str, type[Message]] = {}
_tables: weakref.WeakSet[TypeTable] = weakref.WeakSet()


class TypeTable(Protocol):
    """A cache of objects compiled for message types, cleared when a type is redefined."""

    def forget(self) -> None: ...


def type_name(cls: type) -> str:
    """The name of a message type in frames: its module and qualified name."""
    return f"{cls.__module__}.{cls.__qualname__}"


@dataclass_transform(frozen_default=True, field_specifiers=(msgspec.field,))
class MessageMeta(msgspec.StructMeta):
    """Makes every subclass of ``Message`` a frozen ``msgspec.Struct``."""

    def __new__(mcls, name: str, bases: tuple[type, ...], namespace: dict[str, Any], **options: Any) -> Any:
        options.setdefault("frozen", True)
        return super().__new__(mcls, name, bases, namespace, **options)


class Message(msgspec.Struct, metaclass=MessageMeta):
    """Base class of messages. Subclass ``Tell`` or ``Ask`` instead, and declare fields as in a dataclass."""

    def __init_subclass__(cls, **options: Any) -> None:
        super().__init_subclass__(**options)
        name = type_name(cls)
        again = name in _types
        _types[name] = cls
        if again:  # A reloaded module or a notebook cell that runs again redefines the type: use the newest definition.
            for table in list(_tables):
                table.forget()


class Tell(Message):
    """A message without a reply."""

    if TYPE_CHECKING:

        def _told(self) -> Self: ...


class Shared(Tell):
    """A ``Tell`` for many receivers whose last field is a large ``memoryview``.

    ``Ref.hand`` enqueues it without copying that field, so all local mailboxes share its bytes. ``Ref.tell``, and
    sending to another node, copy the field as for any other message.
    """


class Ask(Message, Generic[R]):
    """A message whose reply has type ``R``: any type that msgspec can encode, or None."""

    if TYPE_CHECKING:

        def _asked(self) -> tuple[Self, R]: ...


class Turn(Ask[None]):
    """An ask that the library answers when it reaches the front of the mailbox. The actor does not see it."""


class Progress(Tell):
    """Reports the progress of a worker's job to the worker's parent. Only ``Jobs`` records it."""

    worker: str
    value: Any


class Told(Protocol[M]):
    """Lets type checkers verify that a ``Tell`` is among the message types ``M`` that its receiver takes."""

    def _told(self) -> M: ...


class Asked(Protocol[M, R_co]):
    """For type checkers: an ``Ask`` that is one of the messages ``M``, with its reply type."""

    def _asked(self) -> tuple[M, R_co]: ...


def find_type(name: str) -> type[Message] | None:
    """The latest message type of this name, or None if this process has not imported its module."""
    return _types.get(name)


def watch_types(table: TypeTable) -> None:
    """Call ``table.forget`` whenever a message type is redefined. Only a weak reference to ``table`` is kept."""
    _tables.add(table)


def reply_type(cls: type[Message]) -> Any:
    """The reply type of an ``Ask`` subclass; Any if it does not specify one."""
    for base in cls.__mro__:
        for origin in base.__dict__.get("__orig_bases__", ()):
            if get_origin(origin) is Ask:
                (reply,) = get_args(origin)
                return Any if isinstance(reply, TypeVar) else reply
    return Any

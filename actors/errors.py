"""Errors raised by sending and starting. Of the exceptions of a handler, only ``Refused`` reaches the sender."""

from typing import Any

UNHANDLED = "unhandled"
"""The code of a ``Refused`` error, and the reason of a dead letter, if the receiver has no case for the message."""
UNSUPPORTED = "unsupported"
"""The code of a ``Refused`` error if the receiver cannot store the ID of an ask, or cannot stream a reply."""


class ActorError(Exception):
    """Base class of all errors of this library."""

    explained = False
    """Whether the error's text explains it fully, so that logs omit the traceback."""


class Refused(ActorError):
    """The receiver rejects an ask: raised in its handler and again in the asker. The receiving actor keeps running."""

    def __init__(self, code: str, message: str = "", detail: Any = None) -> None:
        super().__init__(code, message, detail)
        self.code = code
        self.message = message
        self.detail = detail

    def __str__(self) -> str:
        return f"{self.code}: {self.message}" if self.message else self.code


class AskTimeout(ActorError, TimeoutError):
    """No reply arrived before the deadline. A later reply is discarded."""

    _setting = "the timeout of the ask"

    def __init__(self, path: str, message: str, seconds: float) -> None:
        super().__init__(path, message, seconds)
        self.path = path
        self.message = message
        self.seconds = seconds

    def __str__(self) -> str:
        return f"{self.path} did not answer {self.message} within {self.seconds:g} s, set by {self._setting}"


class AskCycle(ActorError):
    """The ask would deadlock: the receiver waits, directly or through others, for the asker. ``paths`` is the cycle."""

    def __init__(self, paths: list[str]) -> None:
        super().__init__(paths)
        self.paths = paths

    def __str__(self) -> str:
        return "actors would wait for each other: " + " -> ".join(self.paths)


class MailboxFull(ActorError):
    """The mailbox is full and its overflow policy rejects the message."""

    def __init__(self, path: str, capacity: int) -> None:
        super().__init__(path, capacity)
        self.path = path
        self.capacity = capacity

    def __str__(self) -> str:
        return f"the mailbox of {self.path} is full ({self.capacity} messages), set by Mailbox.capacity"


class Unpackable(ActorError, TypeError):
    """A message cannot be encoded; raised in the sender. ``field`` is the offending field, "" for the whole message."""

    def __init__(self, message: str, field: str, cause: str) -> None:
        super().__init__(message, field, cause)
        self.message = message
        self.field = field
        self.cause = cause

    def __str__(self) -> str:
        location = f"{self.message}.{self.field}" if self.field else self.message
        return f"{location} cannot be packed: {self.cause}"


class StartFailed(ActorError):
    """The actor was not started: its constructor or ``start`` raised the chained exception."""

    def __init__(self, path: str, error: str) -> None:
        super().__init__(path, error)
        self.path = path
        self.error = error

    def __str__(self) -> str:
        return f"{self.path} did not start: {self.error}"

    @property
    def _exc_info(self) -> StartFailed | None:
        """What to log as ``exc_info``."""
        return None if self.explained else self


class Escalated(ActorError):
    """A child exceeded its restart limit and its parent did not handle that, so the parent crashes.

    For an actor without a parent it is raised by ``async with System()``.
    """

    def __init__(self, path: str, error: str) -> None:
        super().__init__(path, error)
        self.path = path
        self.error = error

    def __str__(self) -> str:
        return f"{self.path} was given up: {self.error}"


class StoreFailed(ActorError):
    """The system's store cannot be opened, read or written."""

    explained = True

    def __init__(self, store: str, cause: str) -> None:
        super().__init__(store, cause)
        self.store = store
        self.cause = cause

    def __str__(self) -> str:
        return f"the store {self.store}: {self.cause}"


class LeaseLost(StoreFailed):
    """The lease of this system in a shared store is over: other systems may now run its keyed actors."""


class KeyRefused(StoreFailed):
    """The store can never keep one of the keys of a call, for example because the key is too long."""


class StateUnreadable(ActorError):
    """The stored state of an actor does not fit the durable fields of its class."""

    explained = True

    def __init__(self, path: str, cause: str) -> None:
        super().__init__(path, cause)
        self.path = path
        self.cause = cause

    def __str__(self) -> str:
        return f"the stored state of {self.path} does not fit its class: {self.cause}"


class NameTaken(ActorError):
    """Another actor already has this name."""

    def __init__(self, name: str) -> None:
        super().__init__(name)
        self.name = name

    def __str__(self) -> str:
        return f"the name {self.name!r} is taken"


class StashFull(ActorError):
    """The stash is full; the message was not stashed."""

    def __init__(self, path: str, capacity: int) -> None:
        super().__init__(path, capacity)
        self.path = path
        self.capacity = capacity

    def __str__(self) -> str:
        return f"the stash of {self.path} is full ({self.capacity} messages)"


class OutboxFull(ActorError):
    """An actor has as many unsent messages as it may store; the message was not posted."""

    explained = True

    def __init__(self, path: str, count: int, size: int) -> None:
        super().__init__(path, count, size)
        self.path = path
        self.count = count
        self.size = size

    def __str__(self) -> str:
        return f"the unsent messages of {self.path} would exceed their limit of {self.count} or {self.size} bytes"


class SystemClosed(ActorError):
    """The system is not running: no actor can be spawned."""

    _hint = ""

    def __init__(self, name: str) -> None:
        super().__init__(name)
        self.name = name

    def __str__(self) -> str:
        return f"the system {self.name!r} is not running{self._hint}"


def find_refusal(error: BaseException | None) -> Refused | MailboxFull | None:
    """``error`` if it refuses a message, or the first exception of a group that holds only refusals."""
    if isinstance(error, ExceptionGroup):
        refusals = list(map(find_refusal, error.exceptions))
        return None if any(refusal is None for refusal in refusals) else refusals[0]
    return error if isinstance(error, Refused | MailboxFull) else None

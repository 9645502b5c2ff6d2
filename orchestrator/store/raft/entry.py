"""The log entries and the other state that a member must keep on disk."""

import msgspec


class LogEntry(msgspec.Struct, frozen=True, array_like=True, gc=False):
    """A log entry. A leader begins its term with one whose payload is empty."""

    index: int
    term: int
    payload: bytes = b""


class HardState(msgspec.Struct, frozen=True, array_like=True, gc=False):
    """The state that must be durable before a message that depends on it is sent. ``vote`` 0: no vote in this term."""

    term: int = 0
    vote: int = 0
    commit: int = 0


class LogPosition(msgspec.Struct, frozen=True, array_like=True, gc=False):
    """Index and term of a log entry, often the last one that a snapshot covers (0, 0: before the first entry)."""

    index: int = 0
    term: int = 0

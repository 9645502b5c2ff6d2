"""Why an actor's instance ended."""

from actors.encoding.report import Report

NORMAL = "normal"
"""The actor stopped itself."""
SHUTDOWN = "shutdown"
"""The parent or the system stopped the actor."""
CRASHED = "crashed"
"""A handler, an owned task or a hook raised an exception."""
CANCELLED = "cancelled"
"""The handler was cancelled by code outside the library."""
KILLED = "killed"
"""``System.kill`` was called, or the handler did not end within ``stop_seconds``."""
INTENSITY = "intensity"
"""The actor exceeded its restart limit."""
LINKED = "linked"
"""A linked instance ended abnormally."""
MOVED = "moved"
"""The actor of this key may now run on another node."""
MISSING = "missing"
"""There was no such actor."""
IDLE = "it was idle"
"""The detail of ``NORMAL`` that watchers get when the actor of a key is stopped until its next message."""
NEW_LEASE = "its system has lost its lease, and the stored state may differ from the one in memory"
"""The detail of ``CRASHED`` for an actor that has to read its state again. The restart does not count."""
SYSTEM_STOPS = "its system stops"
"""The detail of ``MISSING`` or ``SHUTDOWN`` when a message is not handled, or a key moves, because the system stops."""


MAX_ERROR_CHARACTERS = 2000
"""An exception's description is truncated to this length, because it is sent to watchers, askers and other nodes."""


def describe_error(error: BaseException) -> str:
    """The class and the text of an exception; for a group, also those of its exceptions."""
    try:
        text = str(error)
        if isinstance(error, BaseExceptionGroup):
            text += f": {'; '.join(dict.fromkeys(map(describe_error, error.exceptions)))}"
    except Exception as format_error:
        text = f"its text cannot be made: {type(format_error).__name__}"
    return f"{type(error).__name__}: {text}"[:MAX_ERROR_CHARACTERS]


class Exit(Report, frozen=True):
    """How an instance ended: ``reason`` is one of this module's constants, ``error`` describes the exception."""

    reason: str
    error: str = ""

    @property
    def abnormal(self) -> bool:
        """Whether a transient child is restarted after this exit."""
        return self.reason not in (NORMAL, SHUTDOWN, MOVED)

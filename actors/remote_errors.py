"""Errors raised while connecting nodes, and the violation that ends a connection."""

import msgspec

from actors.errors import ActorError

UNREADABLE = (msgspec.MsgspecError, ValueError, TypeError, RecursionError)
"""Raised when decoding a peer's data: ValueError for invalid UTF-8, TypeError for an unexpected structure."""
DISCONNECTED = "disconnected"
"""The reason of a ``Down`` or dead letter when there is no connection to the actor's node, or it was lost."""


class PeerRefused(ActorError):
    """A handshake failed because either side rejected the connection.

    ``code``: version, secret, certificate, method, name, malformed, late, busy.
    """

    def __init__(self, address: str, code: str, text: str) -> None:
        super().__init__(address, code, text)
        self.address = address
        self.code = code
        self.text = text

    def __str__(self) -> str:
        return f"no connection to {self.address}: {self.text} ({self.code})"


class Unreachable(ActorError):
    """No connection to the address was established in time."""

    def __init__(self, address: str, seconds: float, error: str) -> None:
        super().__init__(address, seconds, error)
        self.address = address
        self.seconds = seconds
        self.error = error

    def __str__(self) -> str:
        return f"no connection to {self.address} within {self.seconds:g} s: {self.error}"


class FrameTooLarge(ActorError):
    """A message exceeds the frame limit between nodes; raised in the sender."""

    def __init__(self, message: str, size: int, limit: int) -> None:
        super().__init__(message, size, limit)
        self.message = message
        self.size = size
        self.limit = limit

    def __str__(self) -> str:
        return f"{self.message} takes {self.size} bytes, expected at most {self.limit}, set by Limits.frame_bytes"


class ConnectionViolation(Exception):
    """The reason why a connection ended.

    ``code``: one of ``PeerRefused``, or frame, credit, silence, slow, lost, duplicate, replaced, stopped.
    """

    def __init__(self, code: str, text: str) -> None:
        super().__init__(code, text)
        self.code = code
        self.text = text

    def __str__(self) -> str:
        return f"{self.text} ({self.code})"

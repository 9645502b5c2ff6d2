"""The hold that a server with fault injection has on a stream to a node."""

from collections.abc import Callable
from contextvars import ContextVar
from typing import Protocol


class StreamControl(Protocol):
    is_silent: bool
    """Whether data must stop flowing while the connection stays open."""
    hang_up: Callable[[], None] | None
    """Ends the stream's latest session as its kubelet would. The session sets this attribute."""

    def connect_node(self, name: str) -> None:
        """Record the stream's node. Raises ``StatusError`` if the node is unreachable."""


STREAM_CONTROL: ContextVar[StreamControl | None] = ContextVar("stream control", default=None)
"""The control of the stream that the current task serves."""

"""All bounds of remoting: those fixed by the protocol, and those that a system can configure."""

from typing import Final

import msgspec

HANDSHAKE_FRAME_BYTES: Final = 4096
"""Largest frame before authentication; a hello takes about 150 bytes."""
MAX_HANDSHAKES: Final = 64
"""Concurrent handshakes with unauthenticated clients. Further connections are closed immediately."""
MAX_TLS_HANDSHAKES: Final = 128
"""Concurrent TLS handshakes of one listener. A further one ends the oldest handshake of the busiest source address."""
MAX_PEERS: Final = 1024
"""Nodes connected to one system at a time."""
MAX_NAME_CHARACTERS: Final = 128
"""Maximum length of a node name."""
MAX_KNOWN_PATHS: Final = 65_536
"""Receivers cached per connection; the cache is cleared when full."""
MAX_WATCHES: Final = 65_536
"""Watches that one peer may hold here, and that one system may hold at one peer."""
MAX_OPEN_ASKS: Final = 16_384
"""Unanswered asks of one peer. Further asks are answered with ``MailboxFull`` immediately."""
WRITE_BYTES: Final = 256 * 1024
"""Pending output is written once per turn of the event loop, or earlier when it reaches this size."""
SOCKET_BYTES: Final = 1024 * 1024
"""Unsent bytes in a transport above which messages wait in the outbox."""
DEFAULT_SILENCE_SECONDS: Final = float("8")
"""An object of its own, whose identity distinguishes the default from an explicit ``silence_seconds=8.0``."""


class Limits(msgspec.Struct, frozen=True, kw_only=True):
    """The configurable limits of a system's connections. The defaults suit a data centre."""

    handshake_seconds: float = 5.0
    """Time for the handshake, from the connection on."""
    heartbeat_seconds: float = 2.0
    """A connection that sent nothing for this time sends a heartbeat."""
    silence_seconds: float = DEFAULT_SILENCE_SECONDS
    """A connection that received nothing for this time is lost.

    The limit applies between a worker process and its parent only if you set it.
    """
    frame_bytes: int = 32 * 1024 * 1024
    """Largest frame sent or accepted; a list of 10,000 pods fits."""
    window_bytes: int = 4 * 1024 * 1024
    """Credit of each peer: the bytes of messages that it may send before mailboxes here have taken them."""
    outbox_frames: int = 8192
    """Messages to one node that wait for its credit: as many as eight default mailboxes hold.

    Beyond that ``tell`` waits. ``tell_nowait`` returns False and the caller must retry, as the store does for its
    watchers. The default leaves room for a store commit of 512 writes, which sends one message to each of hundreds of
    actors.
    """
    outbox_bytes: int = 64 * 1024 * 1024
    """The same bound in bytes, 16 windows. The last message accepted may exceed it."""
    unread_bytes: int = 64 * 1024 * 1024
    """A peer that leaves this many bytes unread is disconnected. Needed since replies do not wait for credit.

    A single frame may exceed the limit, and large replies that would exceed it together are refused instead.
    """


def limits_silence_of_workers(limits: Limits) -> bool:
    """Whether a worker process that does not respond counts as dead. By default, only its end counts."""
    return limits.silence_seconds is not DEFAULT_SILENCE_SECONDS

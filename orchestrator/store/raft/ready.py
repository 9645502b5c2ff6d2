"""The core's output. The owner writes, then sends, then applies, and confirms with ``Raft.advance``."""

import msgspec

from orchestrator.store.raft.entry import HardState, LogEntry, LogPosition
from orchestrator.store.raft.messages import RaftMessage


class ReadIndex(msgspec.Struct, frozen=True):
    """A read may be served once ``index`` is applied."""

    token: int
    index: int


class Ready(msgspec.Struct, frozen=True):
    """The work that the core hands to its owner: what to write, send and apply.

    ``early_messages`` messages (a leader's appends) may be sent before the write. ``messages`` rely on the write and
    must wait.
    """

    state: HardState
    entries: list[LogEntry]
    must_write: bool
    """Whether ``state`` and ``entries`` must be durable now. A new commit index alone may wait for the next write."""
    early_messages: list[RaftMessage]
    messages: list[RaftMessage]
    restore: LogPosition | None
    """Position of a received snapshot that must replace the state machine and the log."""
    committed: list[LogEntry]
    reads: list[ReadIndex]
    lost_reads: list[int]
    """Tokens of reads that this member cannot serve: it does not lead, or too many wait."""

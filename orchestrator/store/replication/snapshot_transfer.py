"""The transfer of a snapshot from the leader to a member that lags too far behind, in chunks.

Pure: it takes chunks, replies and ticks, and returns messages.
"""

from collections.abc import Iterator

from orchestrator.store.mvcc.machine import StateMachine
from orchestrator.store.mvcc.snapshot import SnapshotLoader, UnreadableSnapshot
from orchestrator.store.raft.entry import LogPosition
from orchestrator.store.raft.messages import InstallSnapshot, SnapshotChunk, SnapshotChunkReply

WINDOW_CHUNKS = 4
"""The most snapshot chunks that may be in flight: two MiB, which is the memory that a slow member costs its leader."""
RESEND_TICKS = 3
"""The number of ticks without a reply after which the oldest unacknowledged chunk is sent again."""
GIVE_UP_TICKS = 100
"""The number of ticks without a reply after which the snapshot transfer is given up."""


class SnapshotSender:
    """The leader's side of a snapshot transfer. Chunks are encoded on demand, from values that never change."""

    def __init__(self, install: InstallSnapshot, chunks: Iterator[bytes]) -> None:
        self.install = install
        self._chunks = chunks
        self._next: bytes | None = next(chunks)
        self._next_number = 0
        self._window: list[SnapshotChunk] = []
        self._idle_ticks = 0

    @property
    def done(self) -> bool:
        return self._next is None and not self._window

    @property
    def failed(self) -> bool:
        return self._idle_ticks >= GIVE_UP_TICKS

    def next_chunks(self) -> list[SnapshotChunk]:
        """Returns the next chunks of the snapshot, as many as keep at most ``WINDOW_CHUNKS`` in flight."""
        new_chunks: list[SnapshotChunk] = []
        while self._next is not None and len(self._window) < WINDOW_CHUNKS:
            data, self._next = self._next, next(self._chunks, None)
            chunk = SnapshotChunk(
                self.install.sender, self.install.to, self.install, self._next_number, data, last=self._next is None
            )
            self._next_number += 1
            self._window.append(chunk)
            new_chunks.append(chunk)
        return new_chunks

    def on_reply(self, reply: SnapshotChunkReply) -> None:
        if reply.mark == self.install.mark and self._window and reply.expected > self._window[0].number:
            self._window = [chunk for chunk in self._window if chunk.number >= reply.expected]
            self._idle_ticks = 0

    def tick(self) -> list[SnapshotChunk]:
        self._idle_ticks += 1
        return self._window[:1] if self._idle_ticks % RESEND_TICKS == 0 else []


class SnapshotReceiver:
    """The receiving side of a snapshot transfer: builds a state machine from the chunks, and keeps them for saving."""

    def __init__(self, install: InstallSnapshot) -> None:
        self.install = install
        self.chunks: list[bytes] = []
        self._loader = SnapshotLoader()

    def add_chunk(self, chunk: SnapshotChunk) -> StateMachine | None:
        """Returns the machine when it is complete. Ignores a chunk that is out of order. Raises
        ``UnreadableSnapshot``."""
        if chunk.number != len(self.chunks):
            return None
        self._loader.add_chunk(chunk.data)
        self.chunks.append(chunk.data)
        return self._loader.finish() if chunk.last else None

    def build_reply(self) -> SnapshotChunkReply:
        return SnapshotChunkReply(self.install.to, self.install.sender, self.install.mark, len(self.chunks))


class ReceivedSnapshot:
    """A complete snapshot that waits until the core decides whether to use it."""

    def __init__(self, position: LogPosition, machine: StateMachine, chunks: list[bytes]) -> None:
        self.position = position
        self.machine = machine
        self.chunks = chunks


__all__ = ["ReceivedSnapshot", "SnapshotReceiver", "SnapshotSender", "UnreadableSnapshot"]

"""The transfer of a snapshot from the leader to a member that lags too far behind, in chunks.

Pure: it takes chunks, replies and ticks, and returns messages.
"""

from __future__ import annotations

from collections.abc import Iterator

from orchestrator.raft.entry import Mark
from orchestrator.raft.messages import Chunk, ChunkReply, Install
from orchestrator.store.machine import Machine
from orchestrator.store.snapshot import Loading, Unreadable

WINDOW_CHUNKS = 4
"""The most snapshot chunks that may be in flight: two MiB, which is the memory that a slow member costs its leader."""
RESEND_TICKS = 3
"""The number of ticks without a reply after which the oldest unacknowledged chunk is sent again."""
GIVE_UP_TICKS = 100
"""The number of ticks without a reply after which the snapshot transfer is given up."""


class Outgoing:
    """The leader's side of a snapshot transfer. Chunks are encoded on demand, from values that never change."""

    def __init__(self, install: Install, chunks: Iterator[bytes]) -> None:
        self.install = install
        self._chunks = chunks
        self._next: bytes | None = next(chunks)
        self._made = 0
        self._window: list[Chunk] = []
        self._idle = 0

    @property
    def done(self) -> bool:
        return self._next is None and not self._window

    @property
    def failed(self) -> bool:
        return self._idle >= GIVE_UP_TICKS

    def send(self) -> list[Chunk]:
        """Returns the next chunks of the snapshot, as many as keep at most ``WINDOW_CHUNKS`` in flight."""
        fresh: list[Chunk] = []
        while self._next is not None and len(self._window) < WINDOW_CHUNKS:
            data, self._next = self._next, next(self._chunks, None)
            chunk = Chunk(self.install.sender, self.install.to, self.install, self._made, data, last=self._next is None)
            self._made += 1
            self._window.append(chunk)
            fresh.append(chunk)
        return fresh

    def answered(self, reply: ChunkReply) -> None:
        if reply.mark == self.install.mark and self._window and reply.expected > self._window[0].number:
            self._window = [chunk for chunk in self._window if chunk.number >= reply.expected]
            self._idle = 0

    def tick(self) -> list[Chunk]:
        self._idle += 1
        return self._window[:1] if self._idle % RESEND_TICKS == 0 else []


class Incoming:
    """The receiving side of a snapshot transfer: builds a state machine from the chunks, and keeps them for saving."""

    def __init__(self, install: Install) -> None:
        self.install = install
        self.chunks: list[bytes] = []
        self._loading = Loading()

    def take(self, chunk: Chunk) -> Machine | None:
        """Returns the machine when it is complete. Ignores a chunk that is out of order. Raises ``Unreadable``."""
        if chunk.number != len(self.chunks):
            return None
        self._loading.add(chunk.data)
        self.chunks.append(chunk.data)
        return self._loading.finish() if chunk.last else None

    def reply(self) -> ChunkReply:
        return ChunkReply(self.install.to, self.install.sender, self.install.mark, len(self.chunks))


class Received:
    """A complete snapshot that waits until the core decides whether to use it."""

    def __init__(self, mark: Mark, machine: Machine, chunks: list[bytes]) -> None:
        self.mark = mark
        self.machine = machine
        self.chunks = chunks


__all__ = ["Incoming", "Outgoing", "Received", "Unreadable"]

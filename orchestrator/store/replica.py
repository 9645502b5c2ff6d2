"""One member's copy of the state machine: it makes commands durable in the log, then applies them.

The consensus core decides what to write, send and apply. This module does it, in the core's order. One ``perform`` is
one group commit: everything proposed since the last one is written with one append and one fsync.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Callable, Iterator

import msgspec

from orchestrator.raft.config import Config, decode_config
from orchestrator.raft.core import Raft
from orchestrator.raft.entry import Entry, HardState, Mark
from orchestrator.raft.messages import Chunk, ChunkReply, Install, Message
from orchestrator.raft.messages import Wire as RaftWire
from orchestrator.raft.ready import Ready
from orchestrator.raft.settings import Settings
from orchestrator.store.commands import Command, decode_command, encode_command
from orchestrator.store.errors import UnknownCommand
from orchestrator.store.foresight import depends, foreseen
from orchestrator.store.log import Log, Recovered
from orchestrator.store.machine import Applied, Machine
from orchestrator.store.shipping import Incoming, Outgoing, Received, Unreadable
from orchestrator.store.snapshot import Loading, dump

SNAPSHOT_ENTRIES = 100_000
"""The number of log entries after which a snapshot is due. Replaying them takes a second at most."""
SNAPSHOT_BYTES = 64 << 20
"""A snapshot is due when the log has this many bytes, or as many as the last snapshot if that is larger.

So each byte is written about twice: to the log and to a snapshot.
"""
KEPT_ENTRIES = 8_192
"""The most applied entries kept in memory for members that lag. A member that lags more gets a snapshot."""
KEPT_BYTES = 32 << 20
"""The maximum total payload of the applied entries that are kept in memory (``KEPT_ENTRIES``)."""
EVERYTHING = 1 << 62
"""A log index that is higher than any real one."""


def _no_jitter(ticks: int) -> int:
    """No random election delay: a single member has no rivals."""
    return 0


ALONE = Settings(member=1, voters=(1,), jitter=_no_jitter)
"""The settings for a single member: it is always the leader, and everything on its disk is committed."""

Send = Callable[[RaftWire], None]
Done = list[tuple[Entry, Applied | None]]
"""The applied entries in order. An entry of Raft itself has no result: the first of a term, or a membership."""
Seen = Callable[[Ready, Done], None]


def _to_nobody(message: RaftWire) -> None:
    """Discards a message: a single member has no peers."""


class Replica:
    """One task calls ``perform``. The other inputs may arrive while it waits for the disk."""

    def __init__(
        self,
        log: Log,
        settings: Settings = ALONE,
        send: Send = _to_nobody,
        *,
        kept_entries: int = KEPT_ENTRIES,
    ) -> None:
        self.log = log
        self.settings = settings
        self.machine = Machine()
        self.applied = 0
        """The index of the last entry that the machine has applied."""
        self.cut = ""
        """Describes the incomplete data that was cut off the log's end on opening. None of it was acknowledged."""
        self._send = send
        # Created by ``open``.
        self.raft: Raft
        # The commands that this member proposed, by index, with their terms. They need not be decoded again.
        self._proposed: dict[int, tuple[int, Command]] = {}
        self._snapshot_bytes = 0
        self._kept_entries = kept_entries
        # The payload sizes of the applied entries that the core still holds, and their sum.
        self._kept: deque[int] = deque()
        self._kept_bytes = 0
        self._outgoing: dict[int, Outgoing] = {}
        self._incoming: Incoming | None = None
        self._received: Received | None = None

    @property
    def alone(self) -> bool:
        """Whether this member is the only voter, so that what is on its disk is committed."""
        return self.raft.config.voters == (self.settings.member,)

    @property
    def restoring(self) -> bool:
        """Whether the next ``perform`` installs a received snapshot. No other snapshot may be written meanwhile."""
        return self._received is not None

    async def open(self) -> None:
        """Reads the log and loads its snapshot into the machine. Raises the ``LogError`` of the log."""
        recovered = await self.log.open()
        self.cut = recovered.cut
        if recovered.snapshot.index:
            await self._load()
        entries = recovered.entries
        if _stale(recovered):
            entries = []
            await self._forget_log(recovered.state)
        config = self.machine.config if self.machine.config.voters else Config(self.settings.voters)
        self.machine.config = config
        self.applied = recovered.snapshot.index
        self.raft = Raft(self.settings, recovered.state, recovered.snapshot, entries, config)
        if self.alone:
            self.raft.campaign()

    # Inputs

    def tick(self) -> None:
        self.raft.tick()
        for peer, outgoing in list(self._outgoing.items()):
            if outgoing.failed:
                del self._outgoing[peer]
                self.raft.snapshot_failed(peer)
            else:
                self._send_all(outgoing.tick())

    def step(self, message: RaftWire) -> None:
        match message:
            case Chunk():
                self._on_chunk(message)
            case ChunkReply():
                self._on_chunk_reply(message)
            case _:
                self.raft.step(message)

    def propose(self, commands: list[Command]) -> int:
        """Returns the index of the first command. Raises ``NotLeader``."""
        raft = self.raft
        if any(depends(command) for command in commands):
            commands = foreseen(commands, self.machine.revision, [command for _, command in self._proposed.values()])
        first = raft.propose([encode_command(command) for command in commands])
        for index, command in enumerate(commands, first):
            self._proposed[index] = (raft.term, command)
        return first

    # Outputs

    async def perform(self, seen: Seen, restored: Callable[[], None]) -> bool:
        """Does the work that the core requests; returns False if there is none.

        Committed entries are already on the disks of a majority. So they are applied and passed to ``seen`` before the
        next wait for this disk. ``restored`` is called after a snapshot has replaced the state. Raises ``LogFailed``:
        the outcome of entries that were not passed to ``seen`` is then unknown.
        """
        ready = self.raft.ready()
        if ready is None:
            return False
        self._send_messages(ready.early)
        if ready.restore is not None:
            await self._restore(ready, ready.restore)
            restored()
        seen(ready, [(entry, self._apply(entry)) for entry in ready.committed])
        if ready.must_write and (ready.entries or ready.restore is None):
            await self.log.append(ready.state, ready.entries)
        self._send_messages(ready.messages)
        self.raft.advance(ready)
        if ready.committed:
            self._forget_kept()
        return True

    @property
    def snapshot_due(self) -> bool:
        log = self.log.statistics()
        return log.rewrite or log.entries >= SNAPSHOT_ENTRIES or log.bytes >= max(SNAPSHOT_BYTES, self._snapshot_bytes)

    async def snapshot(self) -> None:
        """Writes the current state, then removes the entries that led to it. Commits continue meanwhile."""
        mark = self._mark()
        chunks = dump(self.machine)
        size = 0

        def measured() -> Iterator[bytes]:
            nonlocal size
            for chunk in chunks:
                size += len(chunk)
                yield chunk

        await self.log.save_snapshot(mark, measured())
        await self.log.truncate(mark.index)
        self._snapshot_bytes = size

    async def close(self) -> None:
        await self.log.close()

    def _mark(self) -> Mark:
        """Index and term of the last applied entry. During ``perform`` the core's own value is older."""
        log = self.raft.log
        term = log.term(self.applied)
        assert term is not None, "what is applied last is never forgotten"
        return Mark(self.applied, term)

    # Doing

    def _apply(self, entry: Entry) -> Applied | None:
        self.applied = entry.index
        self._kept.append(len(entry.payload))
        self._kept_bytes += len(entry.payload)
        term, command = self._proposed.pop(entry.index, (0, None))
        if not entry.payload:
            return None
        config = decode_config(entry.payload)
        if config is not None:
            self.machine.config = config
            return None
        # Another leader may have replaced the entry that was proposed here.
        if command is None or term != entry.term:
            try:
                command = decode_command(entry.payload)
            except msgspec.MsgspecError as error:
                raise UnknownCommand(entry.index, str(error)) from error
        return self.machine.apply(command)

    def _forget_kept(self) -> None:
        log = self.raft.log
        if self.raft.config.members == (self.settings.member,):
            self._kept.clear()
            self._kept_bytes = 0
            log.forget(log.applied)  # there is nobody to send older entries to
            return
        while len(self._kept) > self._kept_entries or self._kept_bytes > KEPT_BYTES:
            self._kept_bytes -= self._kept.popleft()
        log.forget(log.applied - len(self._kept))

    # The disk

    async def _load(self) -> None:
        loading = Loading()
        async for chunk in self.log.read_snapshot():
            self._snapshot_bytes += len(chunk)
            loading.add(chunk)
        self.machine = loading.finish()

    async def _restore(self, ready: Ready, mark: Mark) -> None:
        """Saves the snapshot, then removes the entries. After a power cut in between, ``_stale`` detects them."""
        received, self._received = self._received, None
        assert received is not None, f"the snapshot at {mark.index} was received"
        assert received.mark == mark, f"the snapshot at {mark.index} is the one at {received.mark.index}"
        await self.log.save_snapshot(mark, iter(received.chunks))
        # The commit index must not exceed the snapshot: later entries are written afterwards, and the power may fail
        # before.
        await self._forget_log(HardState(ready.state.term, ready.state.vote, mark.index))
        self._snapshot_bytes = sum(map(len, received.chunks))
        self.machine = received.machine
        self.applied = mark.index
        self._proposed.clear()
        self._kept.clear()
        self._kept_bytes = 0

    async def _forget_log(self, state: HardState) -> None:
        """Removes all entries. The hard state stays, in a batch of its own."""
        await self.log.append(state, [])
        await self.log.truncate(EVERYTHING)

    # The wire

    def _send_messages(self, messages: list[Message]) -> None:
        for message in messages:
            if isinstance(message, Install):
                self._ship(message)
            else:
                self._send(message)

    def _send_all(self, chunks: list[Chunk]) -> None:
        for chunk in chunks:
            self._send(chunk)

    def _ship(self, wanted: Install) -> None:
        """Sends the current state as a snapshot. It is at least as new as the one that the core asked for."""
        under_way = self._outgoing.get(wanted.to)
        if under_way is not None and under_way.install.term == wanted.term:
            return
        install = Install(wanted.sender, wanted.to, wanted.term, self._mark(), self.machine.config)
        outgoing = self._outgoing[wanted.to] = Outgoing(install, dump(self.machine))
        self._send_all(outgoing.send())

    def _on_chunk_reply(self, reply: ChunkReply) -> None:
        outgoing = self._outgoing.get(reply.sender)
        if outgoing is None:
            return
        outgoing.answered(reply)
        if outgoing.done:
            del self._outgoing[reply.sender]
            self.raft.snapshot_sent(reply.sender, outgoing.install.mark.index)
        else:
            self._send_all(outgoing.send())

    def _on_chunk(self, chunk: Chunk) -> None:
        install = chunk.install
        if install.term < self.raft.term or chunk.to != self.settings.member:
            return
        if install.mark.index <= max(self.raft.log.commit, self._received.mark.index if self._received else 0):
            self._send(ChunkReply(chunk.to, chunk.sender, install.mark, chunk.number + 1))
            return
        incoming = self._incoming
        if incoming is None or incoming.install != install:
            if chunk.number:
                return
            incoming = self._incoming = Incoming(install)
        try:
            machine = incoming.take(chunk)
        except Unreadable:
            self._incoming = None
            return
        self._send(incoming.reply())
        if machine is not None:
            self._incoming = None
            self.raft.step(install)
            if self.raft.log.mark == install.mark and self.raft.log.last == install.mark.index:
                # The core accepted the snapshot. It ignores a snapshot whose entries the log already has.
                self._received = Received(install.mark, machine, incoming.chunks)


def _stale(recovered: Recovered) -> bool:
    """Whether the entries contradict the snapshot: the power failed between the two steps of ``_restore``."""
    mark = recovered.snapshot
    return any(entry.index == mark.index and entry.term != mark.term for entry in recovered.entries)

"""One member's copy of the state machine: it makes commands durable in the log, then applies them.

The consensus core decides what to write, send and apply. This module does it, in the core's order. One
``process_ready`` is one group commit: everything proposed since the last one is written with one append and one fsync.
"""

from collections import deque
from collections.abc import Awaitable, Callable, Container, Iterator
from functools import partial

import msgspec

from orchestrator.store.commands import Command, decode_command, encode_command
from orchestrator.store.errors import LogFull, LogRolledBack, UnknownCommand
from orchestrator.store.free_space import format_mebibytes
from orchestrator.store.log.interface import RecoveredLog, StoreLog
from orchestrator.store.mvcc.machine import ApplyResult, StateMachine
from orchestrator.store.mvcc.snapshot import SnapshotLoader, dump_snapshot
from orchestrator.store.raft.config import Membership, decode_config
from orchestrator.store.raft.core import Raft
from orchestrator.store.raft.entry import HardState, LogEntry, LogPosition
from orchestrator.store.raft.messages import Heartbeat, InstallSnapshot, RaftMessage, SnapshotChunk, SnapshotChunkReply
from orchestrator.store.raft.messages import PeerMessage as RaftWire
from orchestrator.store.raft.ready import Ready
from orchestrator.store.raft.settings import RaftSettings
from orchestrator.store.replication.revision_prediction import has_dependent_change, predict_revisions
from orchestrator.store.replication.snapshot_transfer import (
    ReceivedSnapshot,
    SnapshotReceiver,
    SnapshotSender,
    UnreadableSnapshot,
)

SNAPSHOT_ENTRIES = 100_000
"""The number of log entries after which a snapshot is due. Replaying them takes a second at most."""
SNAPSHOT_BYTES = 64 << 20
"""A snapshot is due when the log has this many bytes, or as many as the last snapshot if that is larger.

So each byte is written about twice: to the log and to a snapshot.
"""
RETAINED_ENTRIES = 8_192
"""The most applied entries kept in memory for members that lag. A member that lags more gets a snapshot."""
RETAINED_BYTES = 32 << 20
"""The maximum total payload of the applied entries that are kept in memory (``RETAINED_ENTRIES``)."""
MAX_INDEX = 1 << 62
"""A log index that is higher than any real one."""


def _no_jitter(ticks: int) -> int:
    """No random election delay: a single member has no rivals."""
    return 0


SINGLE_MEMBER = RaftSettings(member=1, voters=(1,), jitter=_no_jitter)
"""The settings for a single member: it is always the leader, and everything on its disk is committed."""

SendToPeer = Callable[[RaftWire], None]
AppliedEntries = list[tuple[LogEntry, ApplyResult | None]]
"""The applied entries in order. An entry of Raft itself has no result: the first of a term, or a membership."""
AppliedCallback = Callable[[Ready, AppliedEntries], None]
LogWrite = Callable[[], Awaitable[None]]
"""A write to the log that can be repeated after ``LogFull``."""


def _discard_message(message: RaftWire) -> None:
    """Discards a message: a single member has no peers."""


class Replica:
    """One member's log, Raft core and state machine.

    One task calls ``process_ready``. The other inputs may arrive while that task waits for the disk. ``run_write``
    runs each write of that task, and may repeat it until the disk has room.
    """

    def __init__(
        self,
        log: StoreLog,
        settings: RaftSettings = SINGLE_MEMBER,
        send: SendToPeer = _discard_message,
        *,
        retained_entries: int = RETAINED_ENTRIES,
        run_write: Callable[[LogWrite], Awaitable[None]] = lambda write: write(),
    ) -> None:
        self.log = log
        self.settings = settings
        self.machine = StateMachine()
        self.applied = 0
        """The index of the last entry that the machine has applied."""
        self.torn_tail = ""
        """Describes the incomplete data that was cut off the log's end on opening. None of it was acknowledged."""
        self._send = send
        self._run_write = run_write
        # Created by ``open``.
        self.raft: Raft
        # The commands that this member proposed, by index, with their terms. They need not be decoded again.
        self._proposed: dict[int, tuple[int, Command]] = {}
        # The entries of the append that is under way.
        self._unwritten: list[LogEntry] = []
        self._snapshot_bytes = 0
        # The size of the keys and the history when the last snapshot was taken.
        self._snapshot_state_bytes = 0
        self._max_retained_entries = retained_entries
        # The payload sizes of the applied entries that the core still holds, and their sum.
        self._retained_sizes: deque[int] = deque()
        self._retained_bytes = 0
        self._outgoing: dict[int, SnapshotSender] = {}
        self._incoming: SnapshotReceiver | None = None
        self._received: ReceivedSnapshot | None = None

    @property
    def is_sole_voter(self) -> bool:
        """Whether this member is the only voter, so that what is on its disk is committed."""
        return self.raft.config.voters == (self.settings.member,)

    @property
    def is_restoring(self) -> bool:
        """Whether the next ``process_ready`` installs a received snapshot. No other may be written meanwhile."""
        return self._received is not None

    async def open(self) -> None:
        """Reads the log and loads its snapshot into the machine. Raises the ``LogError`` of the log."""
        recovered = await self.log.open()
        self.torn_tail = recovered.torn_tail
        if recovered.snapshot.index:
            await self._load_snapshot()
        entries = recovered.entries
        if has_stale_entries(recovered):
            entries = []
            await self._clear_log(recovered.state)
        stored = self.machine.config
        config = stored if stored.voters else Membership(self.settings.voters, (), stored.addresses)
        self.machine.config = config
        self.applied = recovered.snapshot.index
        self.raft = Raft(self.settings, recovered.state, recovered.snapshot, entries, config)
        if self.is_sole_voter:
            self.raft.campaign()

    # Inputs

    def tick(self) -> None:
        self.raft.tick()
        for peer, outgoing in list(self._outgoing.items()):
            if outgoing.failed:
                del self._outgoing[peer]
                self.raft.on_snapshot_failed(peer)
            else:
                self._send_chunks(outgoing.tick())

    def step(self, message: RaftWire) -> None:
        match message:
            case SnapshotChunk():
                self._on_chunk(message)
            case SnapshotChunkReply():
                self._on_chunk_reply(message)
            case Heartbeat() if message.commit > self.raft.log.last_index and message.term >= self.raft.term:
                raise LogRolledBack(self.raft.member, message.commit, self.raft.log.last_index)
            case _:
                self.raft.step(message)

    def propose(self, commands: list[Command]) -> int:
        """Returns the index of the first command. Raises ``NotLeader``."""
        raft = self.raft
        if any(has_dependent_change(command) for command in commands):
            commands = predict_revisions(
                commands, self.machine.revision, [command for _, command in self._proposed.values()]
            )
        first = raft.propose([encode_command(command) for command in commands])
        for index, command in enumerate(commands, first):
            self._proposed[index] = (raft.term, command)
        return first

    def erase_unwritten(self, indexes: Container[int]) -> None:
        """Empties these entries of a failed append before it is repeated, unless another member may have them."""
        log = self.raft.log
        if log.config.members == (self.settings.member,) and log.config_index <= log.commit:
            for position, entry in enumerate(self._unwritten):
                if entry.index in indexes:
                    self._proposed.pop(entry.index, None)
                    self._unwritten[position] = log.erase(entry.index)

    # Outputs

    async def process_ready(self, on_applied: AppliedCallback, on_restored: Callable[[], None]) -> bool:
        """Does the work that the core requests; returns False if there is none.

        Committed entries are already on the disks of a majority. So they are applied and passed to ``on_applied``
        before the next wait for this disk. ``on_restored`` is called after a snapshot has replaced the state. Raises
        ``LogFailed``: the outcome of entries that were not passed to ``on_applied`` is then unknown.
        """
        ready = self.raft.ready()
        if ready is None:
            return False
        self._send_messages(ready.early_messages)
        if ready.restore is not None:
            await self._install_snapshot(ready, ready.restore)
            on_restored()
        on_applied(ready, [(entry, self._apply_entry(entry)) for entry in ready.committed])
        if ready.must_write and (ready.entries or ready.restore is None):
            self._unwritten = ready.entries
            await self._run_write(partial(self.log.append, ready.state, ready.entries))
            self._unwritten = []
        self._send_messages(ready.messages)
        self.raft.advance(ready)
        if ready.committed:
            self._trim_retained_entries()
        return True

    @property
    def snapshot_due(self) -> bool:
        if self._snapshot_state_bytes > 2 * self.machine.history.bytes + SNAPSHOT_BYTES:
            return True  # Most of the last snapshot has been compacted.
        log = self.log.statistics()
        return log.rewrite or log.entries >= SNAPSHOT_ENTRIES or log.bytes >= max(SNAPSHOT_BYTES, self._snapshot_bytes)

    async def take_snapshot(self) -> None:
        """Writes the current state, then removes the entries that led to it. Commits continue meanwhile.

        Raises ``LogFull`` if the snapshot does not fit.
        """
        if self.is_restoring:  # The leader's snapshot has replaced the entries, and is about to replace the state.
            return
        position = self._applied_position()
        chunks = dump_snapshot(self.machine)
        size, state_bytes = 0, self.machine.history.bytes

        def measure_chunks() -> Iterator[bytes]:
            nonlocal size
            for chunk in chunks:
                size += len(chunk)
                yield chunk

        await self._require_room(state_bytes)
        await self.log.save_snapshot(position, measure_chunks())
        await self.log.truncate(position.index)
        self._snapshot_bytes, self._snapshot_state_bytes = size, state_bytes

    async def close(self) -> None:
        await self.log.close()

    def _applied_position(self) -> LogPosition:
        """Index and term of the last applied entry. During ``process_ready`` the core's own value is older."""
        log = self.raft.log
        term = log.term_at(self.applied)
        assert term is not None, "what is applied last is never forgotten"
        return LogPosition(self.applied, term)

    # Applying

    def _apply_entry(self, entry: LogEntry) -> ApplyResult | None:
        self.applied = entry.index
        self._retained_sizes.append(len(entry.payload))
        self._retained_bytes += len(entry.payload)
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

    def _trim_retained_entries(self) -> None:
        log = self.raft.log
        if self.raft.config.members == (self.settings.member,):
            self._retained_sizes.clear()
            self._retained_bytes = 0
            log.compact(log.applied)  # there is nobody to send older entries to
            return
        while len(self._retained_sizes) > self._max_retained_entries or self._retained_bytes > RETAINED_BYTES:
            self._retained_bytes -= self._retained_sizes.popleft()
        log.compact(log.applied - len(self._retained_sizes))

    # The disk

    async def _require_room(self, snapshot_bytes: int) -> None:
        if missing := await self.log.count_missing_bytes(snapshot_bytes):
            raise LogFull("the log", "writing a snapshot", f"the disk is full: it lacks {format_mebibytes(missing)}")

    async def _load_snapshot(self) -> None:
        loader = SnapshotLoader()
        async for chunk in self.log.read_snapshot():
            self._snapshot_bytes += len(chunk)
            loader.add_chunk(chunk)
        self.machine = loader.finish()
        self._snapshot_state_bytes = self.machine.history.bytes

    async def _install_snapshot(self, ready: Ready, position: LogPosition) -> None:
        """Saves the snapshot, then removes the entries. ``has_stale_entries`` detects a power cut in between."""
        received, self._received = self._received, None
        assert received is not None, f"the snapshot at {position.index} was received"
        assert received.position == position, (
            f"the snapshot at {position.index} is the one at {received.position.index}"
        )

        async def save_snapshot() -> None:
            await self._require_room(sum(map(len, received.chunks)))
            await self.log.save_snapshot(position, iter(received.chunks))

        await self._run_write(save_snapshot)
        # The commit index must not exceed the snapshot: later entries are written afterwards, and the power may fail
        # before.
        await self._clear_log(HardState(ready.state.term, ready.state.vote, position.index))
        self._snapshot_bytes = sum(map(len, received.chunks))
        self.machine = received.machine
        self._snapshot_state_bytes = self.machine.history.bytes
        self.applied = position.index
        self._proposed.clear()
        self._retained_sizes.clear()
        self._retained_bytes = 0

    async def _clear_log(self, state: HardState) -> None:
        """Removes all entries. The hard state stays, in a batch of its own."""
        await self._run_write(partial(self.log.append, state, []))
        await self._run_write(partial(self.log.truncate, MAX_INDEX))

    # The wire

    def _send_messages(self, messages: list[RaftMessage]) -> None:
        for message in messages:
            if isinstance(message, InstallSnapshot):
                self._start_snapshot_transfer(message)
            else:
                self._send(message)

    def _send_chunks(self, chunks: list[SnapshotChunk]) -> None:
        for chunk in chunks:
            self._send(chunk)

    def _start_snapshot_transfer(self, request: InstallSnapshot) -> None:
        """Sends the current state as a snapshot. It is at least as new as the one that the core asked for."""
        in_progress = self._outgoing.get(request.to)
        if in_progress is not None and in_progress.install.term == request.term:
            return
        install = InstallSnapshot(
            request.sender, request.to, request.term, self._applied_position(), self.machine.config
        )
        outgoing = self._outgoing[request.to] = SnapshotSender(install, dump_snapshot(self.machine))
        self._send_chunks(outgoing.next_chunks())

    def _on_chunk_reply(self, reply: SnapshotChunkReply) -> None:
        outgoing = self._outgoing.get(reply.sender)
        if outgoing is None:
            return
        outgoing.on_reply(reply)
        if outgoing.done:
            del self._outgoing[reply.sender]
            self.raft.on_snapshot_sent(reply.sender, outgoing.install.mark.index)
        else:
            self._send_chunks(outgoing.next_chunks())

    def _on_chunk(self, chunk: SnapshotChunk) -> None:
        install = chunk.install
        if install.term < self.raft.term or chunk.to != self.settings.member:
            return
        if install.mark.index <= max(self.raft.log.commit, self._received.position.index if self._received else 0):
            self._send(SnapshotChunkReply(chunk.to, chunk.sender, install.mark, chunk.number + 1))
            return
        incoming = self._incoming
        if incoming is None or incoming.install != install:
            if chunk.number:
                return
            incoming = self._incoming = SnapshotReceiver(install)
        try:
            machine = incoming.add_chunk(chunk)
        except UnreadableSnapshot:
            self._incoming = None
            return
        self._send(incoming.build_reply())
        if machine is not None:
            self._incoming = None
            self.raft.step(install)
            if self.raft.log.base == install.mark and self.raft.log.last_index == install.mark.index:
                # The core accepted the snapshot. It ignores a snapshot whose entries the log already has.
                self._received = ReceivedSnapshot(install.mark, machine, incoming.chunks)


def has_stale_entries(recovered: RecoveredLog) -> bool:
    """Whether the entries contradict the snapshot: the power failed between the two steps of ``_install_snapshot``."""
    position = recovered.snapshot
    return any(entry.index == position.index and entry.term != position.term for entry in recovered.entries)

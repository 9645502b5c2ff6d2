"""Member 1 of three members. The test plays the other two."""

from orchestrator.store.log.memory_log import MemoryLog
from orchestrator.store.mvcc.watch import WatchRegistry
from orchestrator.store.raft.messages import AppendReply, TimeoutNow, VoteReply
from orchestrator.store.raft.settings import RaftSettings
from orchestrator.store.replication.member import StoreMember
from orchestrator.store.replication.replica import Replica


class ScriptedMember(StoreMember):
    """A tick takes one second, and elections happen only on request."""

    def __init__(self, log=None):
        self.sent, self.results, self.time = [], [], 0.0
        self.watches = WatchRegistry(lambda subscriber, frame: self.sent.append(frame) or True, lambda seconds: None)
        settings = RaftSettings(1, (1, 2, 3), lambda ticks: 0, election_ticks=5000, heartbeat_ticks=4000)
        replica = Replica(log or MemoryLog(), settings, self.sent.append, retained_entries=0)
        super().__init__(
            replica, send=self.sent.append, now=lambda: self.time, name="1", watches=self.watches, tick_seconds=1
        )

    async def deliver(self, *messages, ticks=0):
        self.time += ticks
        self.process_due_ticks()
        for message in messages:
            self.receive(message)
        while await self.process_ready():
            pass

    def take(self, kind):
        """Remove and return the sent messages of this class."""
        taken = [message for message in self.sent if isinstance(message, kind)]
        self.sent[:] = [message for message in self.sent if not isinstance(message, kind)]
        return taken

    async def lead(self):
        term = self.replica.raft.term
        await self.deliver(TimeoutNow(2, 1, term), VoteReply(2, 1, term + 1, True))
        await self.commit()

    async def commit(self):
        """Let member 2 acknowledge the whole log."""
        await self.deliver()
        await self.deliver(AppendReply(2, 1, self.replica.raft.term, self.replica.raft.log.last_index))

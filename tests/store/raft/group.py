"""A Raft group for tests, with simulated disks and a list of messages that are not delivered yet."""

from collections.abc import Callable

from orchestrator.store.raft.config import Membership, decode_config
from orchestrator.store.raft.core import Raft
from orchestrator.store.raft.entry import HardState, LogEntry, LogPosition
from orchestrator.store.raft.messages import RaftMessage
from orchestrator.store.raft.ready import Ready
from orchestrator.store.raft.settings import RaftSettings


class MemberDisk:
    """The durable state of one member, and the entries that its state machine has applied."""

    def __init__(self) -> None:
        self.state = HardState()
        self.mark = LogPosition()
        self.config: Membership | None = None
        self.entries: list[LogEntry] = []
        self.applied: list[LogEntry] = []

    def write(self, ready: Ready) -> None:
        if not ready.must_write:
            return
        self.state = ready.state
        if ready.entries:
            self.entries = [entry for entry in self.entries if entry.index < ready.entries[0].index]
            self.entries += ready.entries


class SteppedGroup:
    """Members 1 to ``size``. They do nothing by themselves: the test decides which member acts and which message is
    delivered."""

    def __init__(self, size: int, say: Callable[[str], None], jitter: Callable[[int], int], **settings: int) -> None:
        self.voters = tuple(range(1, size + 1))
        self.disks = {member: MemberDisk() for member in self.voters}
        self.members: dict[int, Raft] = {}
        self.mail: list[RaftMessage] = []
        self.cut: set[int] = set()
        self.say = say
        self._jitter = jitter
        self._settings = settings
        for member in self.voters:
            self.start(member)

    def start(self, member: int) -> None:
        """Start from what is on the disk."""
        disk = self.disks[member]
        disk.applied = [entry for entry in disk.applied if entry.index <= disk.mark.index]
        voters = self.voters if member in self.voters else ()
        settings = RaftSettings(member, voters, self._jitter, **self._settings)
        self.members[member] = Raft(settings, disk.state, disk.mark, list(disk.entries), disk.config)

    def join(self, member: int) -> None:
        """Start a new member with an empty disk, which is not in the configuration yet."""
        self.disks[member] = MemberDisk()
        self.start(member)

    def crash(self, member: int) -> None:
        del self.members[member]

    def perform(self, member: int) -> bool:
        """Do the work in the next ``Ready`` of a member. Returns whether there was any."""
        raft = self.members[member]
        ready = raft.ready()
        if ready is None:
            return False
        disk = self.disks[member]
        self.send(ready.early_messages)
        if ready.restore is not None:
            self.restore(member, ready.restore)
        disk.write(ready)
        if ready.must_write:
            state = ready.state
            written = ", ".join(describe(entry) for entry in ready.entries)
            self.say(f"{member} writes term {state.term} vote {state.vote}" + (f" and {written}" if written else ""))
        self.send(ready.messages)
        for entry in ready.committed:
            disk.applied.append(entry)
            self.say(f"{member} applies {describe(entry)}")
        for read in ready.reads:
            self.say(f"{member} may serve read {read.token} at {read.index}")
        for token in ready.lost_reads:
            self.say(f"{member} cannot serve read {token}")
        raft.advance(ready)
        return True

    def restore(self, member: int, position: LogPosition) -> None:
        """Restore a snapshot, copied from any member that has applied all its entries."""
        disk = self.disks[member]
        source = next(other for other in self.disks.values() if len(other.applied) >= position.index)
        disk.applied = source.applied[: position.index]
        disk.mark, disk.entries = position, []
        disk.config = self.members[member].log.config_at(position.index)
        self.say(f"{member} restores the snapshot at {position.index}, term {position.term}")

    def send(self, messages: list[RaftMessage]) -> None:
        for message in messages:
            self.say(f"{message.sender} -> {message.to} {describe(message)}")
            self.mail.append(message)

    def deliver(self, message: RaftMessage) -> None:
        """Deliver the message unless the sender or the receiver is disconnected or down."""
        if message.sender in self.cut or message.to in self.cut or message.to not in self.members:
            return
        self.members[message.to].step(message)

    def stabilize(self) -> None:
        """Perform and deliver until nothing is left to do."""
        for _ in range(1000):
            busy = [self.perform(member) for member in sorted(self.members)]
            mail, self.mail = self.mail, []
            for message in mail:
                self.deliver(message)
            if not mail and not any(busy):
                return
        raise AssertionError("the group does not come to rest")


def start_led_group(size: int) -> SteppedGroup:
    """A group in which member 1 leads term 1, and entry 1 is committed."""
    group = SteppedGroup(size, lambda line: None, lambda ticks: 0)
    group.members[1].campaign()
    group.stabilize()
    return group


def describe(item: LogEntry | RaftMessage) -> str:
    """An entry or a message in one line."""
    if isinstance(item, LogEntry):
        config = decode_config(item.payload)
        content = describe_config(config) if config else item.payload.decode() or "opens the term"
        return f"{item.index}/{item.term} {content}"
    parts = [type(item).__name__]
    for name in item.__struct_fields__:
        value = getattr(item, name)
        if name in ("sender", "to", "protocol") or value is False or (name == "read" and not value):
            continue
        if name == "hint" and not getattr(item, "refused", False):
            continue
        if isinstance(value, Membership):
            parts.append(describe_config(value))
        elif isinstance(value, LogPosition):
            parts.append(f"{name} {value.index}/{value.term}")
        elif isinstance(value, list):
            parts.append("[" + ", ".join(describe(entry) for entry in value) + "]")
        else:
            parts.append(name if value is True else f"{name} {value}")
    return " ".join(parts)


def describe_config(config: Membership) -> str:
    learners = f" learners {','.join(map(str, config.learners))}" if config.learners else ""
    return f"voters {','.join(map(str, config.voters))}{learners}"

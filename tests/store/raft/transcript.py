"""Transcript tests of Raft: commands to a group of members, each followed by all its effects as text.

A file consists of ``> command`` lines with their outputs. ``python -m tests.store.raft.transcript --write`` regenerates
the outputs; review the difference like code.
"""

from pathlib import Path

from orchestrator.store.raft.config import Membership, UnsafeMembershipChange
from orchestrator.store.raft.core import NotLeader
from orchestrator.store.raft.messages import RaftMessage
from tests.store.raft.group import SteppedGroup, describe, describe_config
from tests.support import transcripts

FOLDER = Path(__file__).parent / "testdata"


class TranscriptRunner:
    """Runs the commands of one file."""

    def __init__(self) -> None:
        self._lines: list[str] = []
        self._group: SteppedGroup | None = None
        self._delayed_messages: list[RaftMessage] = []

    @property
    def group(self) -> SteppedGroup:
        assert self._group is not None, "a transcript begins with `members N`"
        return self._group

    def run(self, command: str) -> list[str]:
        self._lines = []
        verb, *arguments = command.split()
        getattr(self, f"do_{verb}")(*arguments)
        return self._lines

    def do_members(self, size: str, extra_timeout: str = "0", lease: str = "0") -> None:
        """Create the group. Each member adds ``extra_timeout`` ticks to its election timeout."""
        extra = int(extra_timeout)
        self._group = SteppedGroup(int(size), self._append_line, lambda ticks: extra, lease_ticks=int(lease))

    def do_join(self, member: str) -> None:
        self.group.join(int(member))

    def do_reconfigure(self, member: str, voters: str, learners: str = "") -> None:
        config = Membership(_parse_numbers(voters), _parse_numbers(learners))
        try:
            self.group.members[int(member)].reconfigure(config)
        except (NotLeader, UnsafeMembershipChange) as error:
            self._lines.append(f"refused: {error}")

    def do_hold(self, to: str) -> None:
        """Hold back the messages to a member until ``release``."""
        self._delayed_messages += [message for message in self.group.mail if message.to == int(to)]
        self.group.mail = [message for message in self.group.mail if message.to != int(to)]

    def do_release(self) -> None:
        self.group.mail += self._delayed_messages
        self._delayed_messages = []

    def do_duplicate(self) -> None:
        """Duplicate all messages that are not delivered yet."""
        self.group.mail += list(self.group.mail)

    def do_campaign(self, member: str) -> None:
        self.group.members[int(member)].campaign()

    def do_lost(self, member: str, other: str) -> None:
        """Tell ``member`` that its connection to ``other`` is broken."""
        self.group.members[int(member)].on_connection_lost(int(other))

    def do_tick(self, member: str, times: str = "1") -> None:
        for _ in range(int(times)):
            self.group.members[int(member)].tick()

    def do_propose(self, member: str, *payloads: str) -> None:
        try:
            self.group.members[int(member)].propose([payload.encode() for payload in payloads])
        except NotLeader as error:
            self._lines.append(f"refused: {error}")

    def do_read(self, member: str, token: str) -> None:
        self.group.members[int(member)].request_read_index(int(token))

    def do_transfer(self, member: str, to: str) -> None:
        self.group.members[int(member)].transfer_leadership(int(to))

    def do_forget(self, member: str, through: str) -> None:
        self.group.members[int(member)].log.compact(int(through))

    def do_perform(self, member: str) -> None:
        while self.group.perform(int(member)):
            pass

    def do_deliver(self, to: str) -> None:
        mail, self.group.mail = self.group.mail, []
        for message in mail:
            if message.to == int(to):
                self.group.deliver(message)
            else:
                self.group.mail.append(message)

    def do_drop(self, to: str) -> None:
        """Drop the messages to a member that are not delivered yet."""
        remaining = [message for message in self.group.mail if message.to != int(to)]
        self._lines += [f"lost: {m.sender} -> {m.to} {describe(m)}" for m in self.group.mail if m.to == int(to)]
        self.group.mail = remaining

    def do_stabilize(self) -> None:
        self.group.stabilize()

    def do_cut(self, member: str) -> None:
        self.group.cut.add(int(member))

    def do_heal(self, member: str) -> None:
        self.group.cut.discard(int(member))

    def do_crash(self, member: str) -> None:
        self.group.crash(int(member))

    def do_start(self, member: str) -> None:
        self.group.start(int(member))

    def do_state(self) -> None:
        for member, raft in sorted(self.group.members.items()):
            log = raft.log
            line = (
                f"{member} {raft.role.value} term {raft.term} leader {raft.leader}"
                f" log {log.base.index + 1}..{log.last_index} commit {log.commit} applied {log.applied}"
            )
            changed = log.config_index or raft.config.members != self.group.voters
            self._lines.append(f"{line} {describe_config(raft.config)}" if changed else line)

    def _append_line(self, line: str) -> None:
        self._lines.append(line)


def _parse_numbers(text: str) -> tuple[int, ...]:
    return tuple(int(number) for number in text.split(",")) if text else ()


def replay_transcript(text: str) -> str:
    """The transcript with the outputs of a new run."""
    return transcripts.rerun_transcript(text, TranscriptRunner().run)


if __name__ == "__main__":
    transcripts.review_transcripts(FOLDER, replay_transcript)

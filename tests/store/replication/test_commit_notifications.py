import pytest

from actors.testing import SimulatedClock
from orchestrator.store.raft.entry import LogEntry, LogPosition
from orchestrator.store.raft.messages import AppendEntries, Heartbeat
from orchestrator.store.replication.commit_notifications import DELAY_SECONDS, CommitNotificationBuffer
from orchestrator.store.replication.wire import ForwardReply, MemberMessage, ReadIndexReply


class BufferHarness:
    def __init__(self) -> None:
        self.clock = SimulatedClock()
        self.sent: list[MemberMessage] = []
        self.notices = CommitNotificationBuffer(self.sent.append, self.clock)

    def commits(self, to: int = 2) -> list[int]:
        return [message.commit for message in self.sent if isinstance(message, AppendEntries) and message.to == to]


@pytest.fixture
def way() -> BufferHarness:
    return BufferHarness()


def commit_notification(commit: int, to: int = 2) -> AppendEntries:
    return AppendEntries(1, to, 1, LogPosition(commit, 1), [], commit)


def append(index: int, commit: int, to: int = 2) -> AppendEntries:
    return AppendEntries(1, to, 1, LogPosition(index - 1, 1), [LogEntry(index, 1, b"put")], commit)


async def test_a_notice_goes_with_the_next_append(way: BufferHarness) -> None:
    way.notices.send(commit_notification(4))
    way.notices.send(append(5, 4))
    await way.clock.advance(1.0)
    assert way.sent == [append(5, 4)]


async def test_without_an_append_it_goes_a_moment_later(way: BufferHarness) -> None:
    way.notices.send(commit_notification(4))
    assert way.sent == []
    await way.clock.advance(DELAY_SECONDS)
    assert way.sent == [commit_notification(4)]


async def test_an_append_to_another_member_does_not_carry_it(way: BufferHarness) -> None:
    way.notices.send(commit_notification(4, to=3))
    way.notices.send(append(5, 4, to=2))
    await way.clock.advance(DELAY_SECONDS)
    assert way.commits(to=3) == [4]


async def test_of_two_notices_the_later_one_goes_when_the_first_is_due(way: BufferHarness) -> None:
    way.notices.send(commit_notification(4))
    await way.clock.advance(DELAY_SECONDS * 0.9)
    way.notices.send(commit_notification(5))
    await way.clock.advance(DELAY_SECONDS * 0.1)
    assert way.commits() == [5]


async def test_one_that_came_after_an_append_has_a_moment_of_its_own(way: BufferHarness) -> None:
    way.notices.send(commit_notification(4))
    await way.clock.advance(DELAY_SECONDS * 0.8)
    way.notices.send(append(5, 4))
    way.notices.send(commit_notification(5))
    await way.clock.advance(DELAY_SECONDS * 0.2)
    assert way.commits() == [4]
    await way.clock.advance(DELAY_SECONDS)
    assert way.commits() == [4, 5]


async def test_a_member_that_waits_for_its_own_entry_is_notified_at_once(way: BufferHarness) -> None:
    way.notices.send(ForwardReply(1, 2, 77, 5, 1))
    way.notices.send(commit_notification(4))
    assert way.commits() == []
    way.notices.send(commit_notification(5))
    assert way.commits() == [5]
    way.notices.send(commit_notification(6))
    assert way.commits() == [5]


async def test_what_was_not_placed_is_not_waited_for(way: BufferHarness) -> None:
    way.notices.send(ForwardReply(1, 2, 77, 0, 0))
    way.notices.send(commit_notification(5))
    assert way.commits() == []


async def test_a_notification_is_sent_before_a_read_index_reply(way: BufferHarness) -> None:
    way.notices.send(commit_notification(4))
    way.notices.send(ReadIndexReply(1, 2, 77, 4))
    assert way.sent == [commit_notification(4), ReadIndexReply(1, 2, 77, 4)]


async def test_everything_else_passes(way: BufferHarness) -> None:
    way.notices.send(commit_notification(4))
    way.notices.send(Heartbeat(1, 2, 1, 3, 1))
    assert way.sent == [Heartbeat(1, 2, 1, 3, 1)]

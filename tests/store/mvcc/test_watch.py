"""Frames that a watcher's mailbox does not accept are sent again."""

from typing import Any, cast

import pytest

from actors import Ref
from orchestrator.store.commands import WriteCommand
from orchestrator.store.mvcc.machine import StateMachine
from orchestrator.store.mvcc.watch import MAX_RETRY_SECONDS, RETRY_SECONDS, WatchRegistry
from orchestrator.store.protocol import Change, Changes, Refusal, Watch, WatchEnded


class FakeSubscriber:
    """A fake mailbox; while it is ``full`` it accepts nothing."""

    def __init__(self) -> None:
        self.full = False
        self.ref = cast(Ref[Any], self)
        self.got: list[Changes | WatchEnded] = []
        self.again: list[float] = []
        self.watches = WatchRegistry(self._accept_message, self.again.append)
        self.machine = StateMachine()
        self.number = self.watches.open(Watch(self.ref, prefix="", credit=4), 0, [])

    def _accept_message(self, subscriber: Ref[Any], message: Changes | WatchEnded) -> bool:
        if not self.full:
            self.got.append(message)
        return not self.full

    def put(self, key: str) -> None:
        applied = self.machine.apply(WriteCommand(0, [Change(key, (b"1",))]))
        self.watches.publish(applied.records, self.machine.revision)

    def revisions(self) -> list[int]:
        return [message.revision for message in self.got if isinstance(message, Changes)]


def test_what_a_full_mailbox_did_not_take_is_sent_a_moment_later() -> None:
    subscriber = FakeSubscriber()
    subscriber.full = True
    subscriber.put("a")
    subscriber.put("b")
    assert (subscriber.got, subscriber.again) == ([], [RETRY_SECONDS])
    subscriber.full = False
    subscriber.watches.retry_stalled()
    assert (subscriber.revisions(), subscriber.again) == ([2], [RETRY_SECONDS])
    subscriber.put("c")
    assert subscriber.revisions() == [2, 3]


def test_a_mailbox_that_stays_full_is_tried_less_and_less_often() -> None:
    subscriber = FakeSubscriber()
    subscriber.full = True
    subscriber.put("a")
    for _ in range(9):
        subscriber.watches.retry_stalled()
    assert subscriber.again[:4] == [RETRY_SECONDS, 2 * RETRY_SECONDS, 4 * RETRY_SECONDS, 8 * RETRY_SECONDS]
    assert subscriber.again[-1] == MAX_RETRY_SECONDS
    subscriber.full = False
    subscriber.watches.retry_stalled()
    subscriber.full = True
    subscriber.put("b")
    assert subscriber.again[-1] == RETRY_SECONDS


def test_the_end_of_a_watch_is_sent_when_the_mailbox_has_room() -> None:
    subscriber = FakeSubscriber()
    subscriber.full = True
    subscriber.watches.end_all(Refusal.STOPPED, "the store stops")
    assert (len(subscriber.watches), subscriber.got) == (0, [])
    subscriber.full = False
    subscriber.watches.retry_stalled()
    assert [type(message) for message in subscriber.got] == [WatchEnded]


def test_who_is_gone_is_not_tried_again() -> None:
    subscriber = FakeSubscriber()
    subscriber.full = True
    subscriber.watches.end_all(Refusal.STOPPED, "the store stops")
    subscriber.watches.close_subscriber(subscriber.ref)
    subscriber.full = False
    subscriber.watches.retry_stalled()
    assert subscriber.got == []


@pytest.mark.parametrize(("repeats", "frames"), [(True, [0, 0, 1]), (False, [1])])
def test_a_watch_without_events_learns_the_revision(repeats: bool, frames: list[int]) -> None:
    subscriber = FakeSubscriber()
    subscriber.watches.close(subscriber.number)
    subscriber.watches.open(Watch(subscriber.ref, prefix="other/", progress=True, repeats=repeats), 0, [])
    subscriber.watches.send_progress(0)
    subscriber.watches.send_progress(0)
    subscriber.put("a")
    subscriber.watches.send_progress(1)
    assert subscriber.revisions() == frames


def test_a_watch_of_one_key_resumes_without_other_keys() -> None:
    subscriber = FakeSubscriber()
    records = subscriber.machine.apply(WriteCommand(0, [Change(key, (b"",)) for key in ("a", "ab")])).records
    subscriber.watches.open(Watch(subscriber.ref, key="a"), 2, records)
    assert [event.value.key for event in subscriber.got[0].events] == ["a"]


@pytest.mark.parametrize(("count", "size", "frames"), [(1025, 0, [1024, 1025]), (2, (4 << 20) + 1, [1, 2])])
def test_a_large_commit_is_split_into_frames(count, size, frames) -> None:
    subscriber = FakeSubscriber()
    records = subscriber.machine.apply(WriteCommand(0, [Change("a", (bytes(size),))] * count)).records
    subscriber.watches.publish(records, count)
    assert subscriber.revisions() == frames


@pytest.mark.parametrize(
    ("resume", "frames"),
    [
        pytest.param(lambda subscriber: subscriber.put("a"), [2], id="change"),
        pytest.param(lambda subscriber: subscriber.watches.send_progress(1), [1], id="progress"),
        pytest.param(lambda subscriber: subscriber.watches.add_credit(1, 0, 1), [1], id="requested progress"),
    ],
)
def test_no_frame_overtakes_waiting_events(resume, frames) -> None:
    subscriber = FakeSubscriber()
    subscriber.full = True
    subscriber.put("a")
    subscriber.full = False
    resume(subscriber)
    assert subscriber.revisions() == frames
    assert subscriber.got[0].events[0].value.mod_revision == 1


def test_a_progress_frame_needs_credit_and_an_idle_watch_that_asks_for_progress() -> None:
    subscriber = FakeSubscriber()
    watches = subscriber.watches
    number = watches.open(Watch(subscriber.ref, progress=True, credit=0), 0, [])
    watches.send_progress(1)
    watches.add_credit(number, 0, 2)
    watches.add_credit(number, 9, 3)
    watches.add_credit(number, 0, 4)
    watches.send_progress(5)
    watches.send_progress(6)
    watches.close(number)
    watches.add_credit(number, 0, 7)
    assert subscriber.revisions() == [4, 6]


@pytest.mark.parametrize("options", [{"key": "a"}, {"prefix": "a"}, {"fields": {"node": "n"}}, {"previous": True}])
def test_closing_a_watch_leaves_the_other_watches_open(options) -> None:
    subscriber = FakeSubscriber()
    subscriber.watches.close(subscriber.watches.open(Watch(subscriber.ref, **options), 0, []))
    subscriber.put("a")
    assert [frame.watch for frame in subscriber.got] == [subscriber.number]


def test_a_watch_by_fields_sees_a_matching_key_created_and_deleted() -> None:
    subscriber, fields = FakeSubscriber(), {"node": "n"}
    changes = [Change("a", (b"",), fields=fields), Change("a", None)]
    subscriber.watches.open(
        Watch(subscriber.ref, fields=fields), 2, subscriber.machine.apply(WriteCommand(0, changes)).records
    )
    assert [(event.created, event.deleted) for event in subscriber.got[0].events] == [(True, False), (False, True)]


def test_a_stalled_watch_outlives_another_subscriber() -> None:
    subscriber = FakeSubscriber()
    subscriber.full = True
    subscriber.put("a")
    subscriber.watches.close_subscriber(FakeSubscriber().ref)
    assert len(subscriber.watches) == 1

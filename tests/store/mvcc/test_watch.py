"""Frames that a watcher's mailbox does not accept are sent again."""

from __future__ import annotations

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

"""The guarantees of every store, whatever its log: each function takes a running store and checks one guarantee.

``RunningStore`` gives the store's ref, the system that it runs in, and a way to stop and start it again over the same
log.
"""

import asyncio
from collections.abc import Awaitable, Callable
from dataclasses import dataclass
from typing import Any

import pytest

from actors import Actor, Ref, Refused, System
from orchestrator.store.protocol import (
    Batch,
    Change,
    ChangeOutcome,
    Changes,
    Compact,
    Compare,
    CompareRelation,
    CompareTarget,
    Get,
    LeaseGrant,
    LeaseKeepAlive,
    LeaseRevoke,
    Range,
    Refusal,
    StoreStatus,
    Txn,
    Unwatch,
    Watch,
    WatchCredit,
    WatchEnded,
)

WAIT_SECONDS = 5.0


@dataclass
class RunningStore:
    system: System
    store: Ref[Any]
    restart: Callable[[], Awaitable[None]]
    url: str = ""


class Subscriber(Actor):
    """Records the messages of a watch for the test."""

    def __init__(self, frames: asyncio.Queue[Any]) -> None:
        self._frames = frames

    async def receive(self, message: Any) -> None:
        self._frames.put_nowait(message)


class WatchStream:
    """The frames of one subscriber."""

    def __init__(self, ref: Ref[Any], frames: asyncio.Queue[Any]) -> None:
        self.ref = ref
        self._frames = frames

    async def frame(self) -> Any:
        return await asyncio.wait_for(self._frames.get(), WAIT_SECONDS)

    async def events(self, count: int) -> list[tuple[str, str, int]]:
        """The next ``count`` events, as type of change, key and revision."""
        events: list[tuple[str, str, int]] = []
        while len(events) < count:
            frame = await self.frame()
            assert isinstance(frame, Changes), f"expected changes, found {frame}"
            for event in frame.events:
                change_type = "deleted" if event.deleted else "created" if event.created else "changed"
                events.append((change_type, event.value.key, event.value.mod_revision))
        return events

    def quiet(self) -> bool:
        return self._frames.empty()


async def subscribe(running: RunningStore) -> WatchStream:
    frames: asyncio.Queue[Any] = asyncio.Queue()
    return WatchStream(await running.system.spawn(Subscriber, frames), frames)


def put(key: str, *parts: bytes | None, **options: Any) -> Change:
    return Change(key, parts or (b"meta", b"status", b"rest"), **options)


async def write(running: RunningStore, *changes: Change, request_id: str = "") -> Any:
    return await running.store.ask(Batch(list(changes), request_id))


async def list_keys(running: RunningStore, prefix: str = "", **query: Any) -> list[str]:
    return [value.key for value in (await running.store.ask(Range(prefix, **query))).values]


async def error_code(request: Awaitable[Any]) -> str:
    with pytest.raises(Refused) as caught:
        await request
    return caught.value.code


async def a_write_that_is_answered_can_be_read(running: RunningStore) -> None:
    await write(running, put("a/1", b"m", b"s", b"r"))
    reply = await running.store.ask(Get(["a/1", "a/2"]))
    assert [value and value.parts for value in reply.values] == [(b"m", b"s", b"r"), None]


async def each_change_of_a_batch_has_its_own_outcome(running: RunningStore) -> None:
    await write(running, put("a/1"))
    reply = await write(running, put("a/1", expect=0), put("a/2"), Change("a/9", None))
    assert [result.outcome for result in reply.results] == [
        ChangeOutcome.CONFLICT,
        ChangeOutcome.DONE,
        ChangeOutcome.MISSING,
    ]


async def of_many_who_expect_the_same_revision_one_succeeds(running: RunningStore) -> None:
    await write(running, put("a/1"))
    replies = await asyncio.gather(*[write(running, put("a/1", b"%d" % i, expect=1)) for i in range(20)])
    outcomes = [reply.results[0].outcome for reply in replies]
    assert outcomes.count(ChangeOutcome.DONE) == 1
    assert outcomes.count(ChangeOutcome.CONFLICT) == 19


async def a_transaction_is_all_or_nothing(running: RunningStore) -> None:
    reply = await running.store.ask(Txn([], [put("a/1"), put("a/2", expect=5)]))
    assert not reply.succeeded
    assert await list_keys(running) == []
    reply = await running.store.ask(
        Txn([Compare("a/1", CompareTarget.VERSION, CompareRelation.EQUAL, 0)], [put("a/1"), put("a/2")])
    )
    assert reply.succeeded
    assert {result.revision for result in reply.results} == {reply.revision}


async def a_transaction_that_names_a_key_twice_is_invalid(running: RunningStore) -> None:
    assert await error_code(running.store.ask(Txn([], [put("a/1"), put("a/1")]))) == "invalid"


async def a_retried_proposal_is_applied_once(running: RunningStore) -> None:
    first = await write(running, put("a/1"), request_id="r")
    assert await write(running, put("a/1"), request_id="r") == first


async def a_list_is_paged_at_one_revision(running: RunningStore) -> None:
    await write(running, *[put(f"p/{i}") for i in range(5)])
    first = await running.store.ask(Range("p/", limit=2))
    await write(running, put("p/3", b"new"), Change("p/4", None))
    second = await running.store.ask(Range("p/", after="p/1", limit=9, revision=first.revision))
    assert (first.more, first.count) == (True, 5)
    assert [(value.key, value.mod_revision) for value in second.values] == [("p/2", 3), ("p/3", 4), ("p/4", 5)]


async def a_range_is_filtered_by_fields(running: RunningStore) -> None:
    await write(running, put("p/1", fields={"node": "a"}), put("p/2", fields={"node": "b"}))
    assert await list_keys(running, "p/", fields={"node": "b"}) == ["p/2"]


async def a_future_revision_is_refused(running: RunningStore) -> None:
    assert await error_code(running.store.ask(Range("", revision=9))) == "future"
    assert await error_code(running.store.ask(Get(["a"], revision=9))) == "future"


async def a_compacted_revision_is_refused(running: RunningStore) -> None:
    await write(running, put("a/1", b"1"), put("a/1", b"2"), put("a/1", b"3"))
    await running.store.ask(Compact(2))
    assert await error_code(running.store.ask(Range("", revision=1))) == "compacted"
    [then] = (await running.store.ask(Get(["a/1"], revision=2))).values
    assert then is not None
    assert then.parts == (b"2",)
    stream = await subscribe(running)
    assert await error_code(running.store.ask(Watch(stream.ref, revision=1))) == "compacted"


async def a_watch_sees_every_change_once_in_order(running: RunningStore) -> None:
    stream = await subscribe(running)
    await running.store.ask(Watch(stream.ref, prefix="a/"))
    await write(running, put("a/1"), put("b/1"), put("a/1"), Change("a/1", None))
    assert await stream.events(3) == [("created", "a/1", 1), ("changed", "a/1", 3), ("deleted", "a/1", 4)]
    assert stream.quiet()


async def a_watch_begins_at_an_old_revision(running: RunningStore) -> None:
    await write(running, put("a/1"), put("a/2"), put("a/3"))
    stream = await subscribe(running)
    await running.store.ask(Watch(stream.ref, prefix="a/", revision=1, tag="mine"))
    await write(running, put("a/4"))
    assert [revision for _, _, revision in await stream.events(3)] == [2, 3, 4]


async def a_batch_comes_as_one_frame(running: RunningStore) -> None:
    stream = await subscribe(running)
    await running.store.ask(Watch(stream.ref, prefix="a/", tag="mine"))
    reply = await write(running, *[put(f"a/{i:03}") for i in range(500)])
    frame = await stream.frame()
    assert (len(frame.events), frame.revision, frame.tag) == (500, reply.revision, "mine")


async def watchers_of_the_same_get_the_same(running: RunningStore) -> None:
    watchers = [await subscribe(running) for _ in range(3)]
    for stream in watchers:
        await running.store.ask(Watch(stream.ref, prefix="a/"))
    await write(running, put("a/1", b"x", fields={"node": "n"}))
    frames = [await stream.frame() for stream in watchers]
    assert [frame.events[0].value.parts for frame in frames] == [(b"x",)] * 3
    assert len({frame.watch for frame in frames}) == 3


async def a_watch_of_one_key_sees_no_other(running: RunningStore) -> None:
    stream = await subscribe(running)
    await running.store.ask(Watch(stream.ref, key="a/1"))
    await write(running, put("a/11"), put("a/1"), put("a"))
    assert await stream.events(1) == [("created", "a/1", 2)]
    assert stream.quiet()


async def a_value_enters_and_leaves_a_watch_by_its_fields(running: RunningStore) -> None:
    stream = await subscribe(running)
    await running.store.ask(Watch(stream.ref, prefix="p/", fields={"node": "a"}, previous=True))
    await write(running, put("p/1", b"0"), put("p/1", b"1", fields={"node": "a"}))
    await write(running, put("p/1", b"2"), put("p/1", b"3", fields={"node": "b"}))
    assert await stream.events(3) == [("created", "p/1", 2), ("changed", "p/1", 3), ("deleted", "p/1", 4)]


async def a_watch_gives_the_previous_value_on_request(running: RunningStore) -> None:
    stream = await subscribe(running)
    await running.store.ask(Watch(stream.ref, prefix="p/", previous=True))
    await write(running, put("p/1", b"0"), put("p/1", b"1"))
    frame = await stream.frame()
    assert frame.events[0].previous is None
    assert frame.events[1].previous.parts == (b"0",)


async def a_watcher_without_credit_waits(running: RunningStore) -> None:
    stream = await subscribe(running)
    watch = (await running.store.ask(Watch(stream.ref, prefix="a/", credit=1))).watch
    await write(running, put("a/1"))
    await write(running, put("a/2"))
    await write(running, put("a/3"))
    assert await stream.events(1) == [("created", "a/1", 1)]
    assert stream.quiet()
    await running.store.tell(WatchCredit(watch, 1))
    frame = await stream.frame()
    assert [event.value.key for event in frame.events] == ["a/2", "a/3"]


async def a_slow_watcher_is_ended_and_notified(running: RunningStore) -> None:
    stream, other = await subscribe(running), await subscribe(running)
    await running.store.ask(Watch(stream.ref, prefix="a/", credit=0, tag="slow"))
    await running.store.ask(Watch(other.ref, prefix="a/"))
    changes = [put(f"a/{number}", b"x") for number in range(4096)]
    for _ in range(5):
        await running.store.ask(Batch(changes), timeout=60)
    frame = await stream.frame()
    assert isinstance(frame, WatchEnded)
    assert (frame.reason, frame.tag) == (Refusal.SLOW, "slow")
    assert len(await other.events(5 * 4096)) == 5 * 4096


async def an_ended_watch_is_silent(running: RunningStore) -> None:
    stream = await subscribe(running)
    watch = (await running.store.ask(Watch(stream.ref, prefix="a/"))).watch
    await running.store.tell(Unwatch(watch))
    await write(running, put("a/1"))
    assert (await running.store.ask(StoreStatus())).watches == 0
    assert stream.quiet()


async def a_dead_subscriber_ends_its_watch(running: RunningStore) -> None:
    stream = await subscribe(running)
    await running.store.ask(Watch(stream.ref, prefix="a/"))
    running.system.kill(stream.ref.path)
    for _ in range(100):
        if (await running.store.ask(StoreStatus())).watches == 0:
            return
    raise AssertionError("the watch of a dead subscriber is still there")


async def a_revoked_lease_takes_its_keys_along(running: RunningStore) -> None:
    lease = (await running.store.ask(LeaseGrant(60.0))).lease
    await write(running, put("a/1", lease=lease), put("a/2"))
    await running.store.ask(LeaseRevoke(lease))
    assert await list_keys(running) == ["a/2"]
    assert await error_code(running.store.ask(LeaseKeepAlive(lease))) == "lease"


async def a_put_on_an_unknown_lease_is_refused(running: RunningStore) -> None:
    reply = await write(running, put("a/1", lease=99))
    assert reply.results[0].outcome is ChangeOutcome.NO_LEASE


async def a_restart_keeps_everything(running: RunningStore) -> None:
    await write(running, put("a/1", b"m", b"s", b"r", fields={"node": "a"}, cause=b"why"), put("a/2"))
    await write(running, put("a/1", None, b"new", None), Change("a/2", None))
    before = await running.store.ask(Range(""))
    await running.restart()
    assert await running.store.ask(Range("")) == before
    assert await list_keys(running, revision=2) == ["a/1", "a/2"]
    stream = await subscribe(running)
    await running.store.ask(Watch(stream.ref, revision=2))
    assert await stream.events(2) == [("changed", "a/1", 3), ("deleted", "a/2", 4)]


async def revisions_go_on_after_a_restart(running: RunningStore) -> None:
    await write(running, put("a/1"), put("a/2"))
    await running.restart()
    assert (await write(running, put("a/3"))).revision == 3


async def the_first_key_of_an_empty_prefix_is_announced_once_before_its_commit(running: RunningStore) -> None:
    await write(running, put("a/1"))
    stream = await subscribe(running)
    await running.store.ask(Watch(stream.ref, "a/"))
    reply = await running.store.ask(Watch(stream.ref, first_of=("a/", "b/", "c/")))
    assert reply.empty_prefixes == ("b/", "c/")
    await running.store.ask(Txn([], [put("a/2"), put("b/x/1"), put("b/x/2")]))
    assert await stream.events(2) == [("created", "b/", 2), ("created", "a/2", 2)]
    await write(running, put("b/3"))
    await write(running, put("c/1"))
    assert await stream.events(1) == [("created", "c/", 4)]


GUARANTEES: list[Callable[[RunningStore], Awaitable[None]]] = [
    a_write_that_is_answered_can_be_read,
    each_change_of_a_batch_has_its_own_outcome,
    of_many_who_expect_the_same_revision_one_succeeds,
    a_transaction_is_all_or_nothing,
    a_transaction_that_names_a_key_twice_is_invalid,
    a_retried_proposal_is_applied_once,
    a_list_is_paged_at_one_revision,
    a_range_is_filtered_by_fields,
    a_future_revision_is_refused,
    a_compacted_revision_is_refused,
    a_watch_sees_every_change_once_in_order,
    a_watch_begins_at_an_old_revision,
    the_first_key_of_an_empty_prefix_is_announced_once_before_its_commit,
    a_batch_comes_as_one_frame,
    watchers_of_the_same_get_the_same,
    a_watch_of_one_key_sees_no_other,
    a_value_enters_and_leaves_a_watch_by_its_fields,
    a_watch_gives_the_previous_value_on_request,
    a_watcher_without_credit_waits,
    a_slow_watcher_is_ended_and_notified,
    an_ended_watch_is_silent,
    a_dead_subscriber_ends_its_watch,
    a_revoked_lease_takes_its_keys_along,
    a_put_on_an_unknown_lease_is_refused,
    a_restart_keeps_everything,
    revisions_go_on_after_a_restart,
]

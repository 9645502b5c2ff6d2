"""What is stored when a handler, a reminder or the store fails at an awkward moment."""

import asyncio
import inspect
import math
import os
from contextlib import asynccontextmanager, suppress

import msgspec
import pytest

from actors import (
    Actor,
    Ask,
    AskTimeout,
    Down,
    Durable,
    Mailbox,
    MailboxFull,
    Refused,
    StartFailed,
    StoreFailed,
    System,
    Tell,
    migration,
)
from actors._core.loops import Loops
from actors.clock import LoopClock
from actors.durable.journal import Journal, wait_for_commit
from actors.durable.reminders import ReminderRecord
from actors.durable.saver import MAX_PENDING_EVENTS
from actors.durable.store import Change, Stored
from actors.processes.parent_store import Commit, serve_store_request
from actors.testing import MemoryStore
from tests.actors.durable.accounts import Document, Note
from tests.actors.scene import FAST


class Act(Ask[None]):
    pass


class Read(Ask[int]):
    pass


class Ring(Tell):
    text: str = ""


class Scripted(Actor):
    """``script`` has a function for ``start``, for ``Act`` and for ``Ring``."""

    count: Durable[int] = 0

    def __init__(self, script):
        self.script = script

    async def start(self):
        self.script.get("start", id)(self)

    async def receive(self, message):
        if isinstance(message, Read):
            return self.count
        result = self.script[type(message).__name__.lower()](self)
        return await result if inspect.iscoroutine(result) else result


@asynccontextmanager
async def run_script(store=None, mailbox=None, **script):
    async with System(store=store or MemoryStore()) as system:
        yield await system.spawn(Scripted, script, name="ann", backoff=FAST, mailbox=mailbox)


def count(actor):
    actor.count += 1


def remind(*arguments, **options):
    return lambda actor: actor.context.remind(*(arguments or ("ring", 10.0, Ring())), **options)


@pytest.mark.parametrize(
    ("act", "cause"),
    [
        (remind("ring", 1.0, Read()), "expected a string and a Tell"),
        (remind("ring", math.inf, Ring()), "expected a finite delay"),
        (remind(every=0.0), "a period above 0"),
        (lambda actor: actor.context.record(Ring()), "apply does not take Ring"),
    ],
)
async def test_a_wrong_reminder_or_event_is_named(act, cause):
    async with run_script(act=act) as ann:
        with pytest.raises(Down, match=cause):
            await ann.ask(Act())


@pytest.mark.parametrize(
    "script", [{"act": remind()}, {"start": remind(every=99.0)}, {"start": remind("ring", 10.0, Ring("other"))}]
)
async def test_a_reminder_is_postponed_by_a_handler_or_by_a_start_that_changes_it(script):
    """SEMANTICS 25.1"""
    store = MemoryStore()
    async with run_script(store, start=remind()):
        await asyncio.sleep(6.0)
    async with run_script(store, **{"ring": count, "act": lambda _: None} | script) as ann:
        await ann.ask(Act())
        assert [await asyncio.sleep(6.0) or await ann.ask(Read()) for _ in range(2)] == [0, 1]


def count_and_remind(actor):
    count(actor)
    if actor.count < 2:
        remind()(actor)


def count_and_overflow(actor):
    count(actor)
    if actor.count < 2:
        raise MailboxFull("other", 1)


@pytest.mark.parametrize("ring", [count_and_remind, count_and_overflow])
async def test_a_reminder_comes_again_if_its_handler_sets_it_anew_or_meets_a_full_mailbox(ring):
    async with run_script(act=remind(), ring=ring) as ann:
        await ann.ask(Act())
        await asyncio.sleep(60.0)
        assert await ann.ask(Read()) == 2


async def test_a_reminder_that_waits_for_room_can_be_cancelled():
    async def cancel_late(actor):
        await asyncio.sleep(20.0)
        actor.context.cancel_reminder("ring")

    async with run_script(mailbox=Mailbox(1), start=remind(), act=cancel_late, ring=count) as ann:
        await asyncio.gather(ann.ask(Act(), 60.0), ann.ask(Read(), 60.0))
        assert await ann.ask(Read()) == 0


async def test_a_reminder_that_becomes_due_does_not_save_the_changes_of_a_running_handler():
    async def crash_late(actor):
        count_and_remind(actor)
        await asyncio.sleep(20.0)
        raise RuntimeError("told to crash")

    async with run_script(act=crash_late, ring=count) as ann:
        with pytest.raises(Down):
            await ann.ask(Act(), 60.0)
        assert await ann.ask(Read()) == 0


async def test_a_failed_commit_keeps_the_handler_from_its_next_effect():
    store, effects = MemoryStore(), []

    async def commit(actor):
        count(actor)
        store.broken = "the disk is full"
        try:
            await actor.context.commit()
            effects.append("sent")
        finally:
            store.broken = ""

    async with run_script(store, act=commit) as ann:
        with pytest.raises(Down, match="the disk is full"):
            await ann.ask(Act())
    assert effects == []


async def test_a_later_reply_that_fails_without_changes_does_not_end_the_instance():
    """SEMANTICS 22.13"""
    starts = []
    async with run_script(start=starts.append, act=lambda actor: actor.context.later(asyncio.sleep("no"))) as ann:
        with pytest.raises(Refused):
            await ann.ask(Act())
        await ann.ask(Read())
    assert len(starts) == 1


async def test_the_changes_of_a_later_reply_stay_if_only_its_asker_leaves():
    async def count_and_hang(actor):
        count(actor)
        await asyncio.Event().wait()

    async with run_script(act=lambda actor: actor.context.later(count_and_hang(actor), while_asked=True)) as ann:
        with suppress(AskTimeout):
            await ann.ask(Act())
        await asyncio.sleep(1.0)
        assert await ann.ask(Read()) == 1


async def test_a_reply_that_the_disk_delays_beyond_its_deadline_is_a_dead_letter():
    async with System(store=MemoryStore(seconds=10.0)) as system:
        with suppress(AskTimeout):
            await (await system.spawn(Scripted, {"act": count}, name="ann")).ask(Act())
        await asyncio.sleep(10.0)
        assert system.statistics().dead_letters == {"late": 1}


async def test_events_do_not_pile_up_before_a_slow_disk():
    async with System(store=MemoryStore(seconds=1.0)) as system:
        paper = await system.spawn(Document, name="paper", mailbox=Mailbox(4 * MAX_PENDING_EVENTS))
        for _ in range(3 * MAX_PENDING_EVENTS):
            paper.tell_nowait(Note(""))
        await asyncio.sleep(0.5)
        assert system.statistics_of(paper).mailbox > 0


class RecordingStore(MemoryStore):
    """Refuses the state b"bad"."""

    def __init__(self):
        super().__init__(seconds=1.0)
        self.commits = []
        self.journal = Journal(
            self, Loops(LoopClock(asyncio.get_running_loop()), lambda work, _: asyncio.create_task(work))
        )

    def apply(self, changes):
        if any(change.state == b"bad" for change in changes):
            raise StoreFailed("in memory", "bad")
        self.commits.append([change.key for change in changes])
        super().apply(changes)


async def test_a_change_on_top_of_a_lost_change_is_lost_too():
    journal = RecordingStore().journal
    journal.write(Change("a", b"bad"))
    await asyncio.sleep(0.5)
    assert await wait_for_commit(journal.write(Change("a", None, [b"event"]))) is not None
    assert await journal.load("a") == Stored()


@pytest.mark.parametrize("wait", [Journal.flush, lambda journal: journal.scan("a")])
async def test_one_commit_sets_a_new_mark_before_the_state_and_deletes_the_old_mark_after_it(wait):
    store = RecordingStore()
    store.journal.write(Change("a", b"1"), [Change("old", b""), Change("new", b"1")])
    store.journal.write(Change("b", b"1"))
    await wait(store.journal)
    assert store.commits == [["new", "a", "old", "b"]]
    await store.journal.close()
    assert len(store.commits) == 1


async def test_a_worker_process_learns_of_its_failed_commit():
    with pytest.raises(Refused, match="bad"):
        await serve_store_request(RecordingStore().journal, Commit([Change("a", b"bad")]))


async def test_a_reminder_that_start_sets_is_stored_without_a_message():
    store = MemoryStore()
    async with run_script(store, start=remind()):
        await asyncio.sleep(1.0)
        assert "Ring" in str(await store.scan("ann"))


async def test_a_reminder_that_cannot_be_delivered_stores_its_failure_and_delays_no_other_reminder():
    """SEMANTICS 25.4"""
    store = MemoryStore()
    reminders = {"unknown": ["no.Such", b"", 1.0], "known": [f"{__name__}.Ring", b"\x80", 2.0]}
    store.apply([Change("ann", msgspec.msgpack.encode({"count": 0, "//reminders": reminders}))])
    async with run_script(store, ring=count):
        await asyncio.sleep(60.0)
        stored = msgspec.msgpack.decode((await store.load(["ann"]))[0].state)
    assert stored["count"] == 1
    assert ReminderRecord(*stored["//reminders"]["unknown"]).failures > 3


async def test_an_erasure_in_stop_takes_effect_after_a_crash():
    class Erasing(Scripted):
        async def stop(self, exit):
            self.context.erase()

    async with System(store=MemoryStore()) as system:
        ann = await system.spawn(Erasing, {"act": count}, name="ann", backoff=FAST)
        await ann.ask(Act())
        system.kill("ann")
        assert await ann.ask(Read()) == 0


async def test_a_store_in_memory_creates_no_file(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    async with run_script(":memory:", act=count) as ann:
        await ann.ask(Act())
    assert os.listdir() == []


async def test_a_reminder_that_crashes_after_a_committed_erasure_does_not_bring_the_state_back():
    async def erase_and_crash(actor):
        actor.context.erase()
        await actor.context.commit()
        raise RuntimeError("the archive is down")

    async with run_script(store := MemoryStore(), act=remind(), ring=erase_and_crash) as ann:
        await ann.ask(Act())
        await asyncio.sleep(10.5)
        assert (await store.scan(""), await store.load(["ann"])) == ([], [Stored()])


async def test_a_commit_in_stop_raises_the_failure_of_the_store():
    class Leaving(Scripted):
        async def stop(self, exit):
            self.count, store.broken = 1, "the disk is full"
            try:
                await self.context.commit()
            except StoreFailed as failure:
                failures.append(failure)

    store, failures = MemoryStore(), []
    async with System(store=store) as system:
        await system.spawn(Leaving, {}, name="ann")
    assert "the disk is full" in str(*failures)


@pytest.mark.parametrize(("result", "cause"), [(None, "to return a list"), ({}, "to return a list")])
async def test_a_wrong_result_of_a_migration_of_events_is_named(result, cause):
    class Migrating(Document):
        @migration(1, events=True, defaults=True)
        def convert(self, name, data):
            return result

    async with System(store=(store := MemoryStore())) as system:
        await (await system.spawn(Document, name="paper")).ask(Note("a"))
    async with System(store=store) as system:
        with pytest.raises(StartFailed, match=cause):
            await system.spawn(Migrating, name="paper")

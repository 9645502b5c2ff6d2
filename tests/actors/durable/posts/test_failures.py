"""Posted messages that are refused, or cannot be handled."""

import asyncio

import pytest

from actors import (
    Actor,
    Down,
    Durable,
    Mailbox,
    OutboxFull,
    Refused,
    child,
    drop_newest,
    drop_oldest,
    fail,
    keep_latest,
    wait,
)
from actors.clock import LoopClock
from actors.durable.posts import courier, outbox
from actors.durable.posts.records import discard_failed, retry_failed
from actors.testing import MemoryStore
from orchestrator.kubelet.node.skewed_clock import SkewedClock
from tests.actors.durable.posts.office import (
    ACTIONS,
    HOUR,
    Desk,
    Note,
    Read,
    Run,
    crash,
    open_office,
    refuse,
)
from tests.actors.durable.posts.stored import edit, find_unsent, list_traces


async def test_a_refusal_returns_to_the_sender_with_its_class(store, office):
    """SEMANTICS 27.3"""

    class Closed(Refused):
        pass

    def raise_closed(desk):
        desk.notes.append("tried")
        raise Closed("closed")

    ACTIONS["bad"] = raise_closed
    await office.post("a", "b", "one", "bad", "two", "bad")
    await asyncio.sleep(5.0)
    assert await office.read("a") == ["bad Closed closed desks/b"] * 2
    assert await office.read("b") == ["one", "tried", "two", "tried"]
    assert list_traces(store) == []


async def test_a_refusal_waits_for_a_sender_that_accepts_it(store):
    """SEMANTICS 27.3"""

    class Deaf(Actor):
        notes: Durable[list[str]]
        __init__, post = Desk.__init__, Desk.post

        async def receive(self, message: Note | Run | Read):
            return await Desk.receive(self, message)

    ACTIONS["bad"] = refuse
    async with open_office(store, Deaf) as office:
        await office.post("a", "b", "bad", "next")
        await asyncio.sleep(24 * HOUR)
        assert await office.read("b") == ["next"]
    (waiting,) = find_unsent(store, "desks/a")
    assert (waiting.has_failed, waiting.error) == (False, "desks/a has no case for actors.Returned")
    async with open_office(store) as office:
        await asyncio.sleep(HOUR)
        assert await office.read("a") == ["bad Refused closed desks/b"]


async def test_a_crash_of_the_receiver_is_retried(office):
    """SEMANTICS 27.4"""
    ACTIONS["second"] = crash
    await office.post("a", "b", "first", "second", "third")
    await asyncio.sleep(20.0)
    assert await office.read("b") == ["first"]
    del ACTIONS["second"]
    await asyncio.sleep(60.0)
    assert await office.read("b") == ["first", "second", "third"]


async def test_the_retries_of_a_few_crashing_messages_stay_within_the_restart_limit(store, office):
    """SEMANTICS 27.4"""
    ACTIONS["bad"] = crash
    receiver = await office.system.spawn(Desk, "x", name="x")
    for name in "abcd":
        await office.run(name, lambda desk: desk.context.post(receiver, Note("bad")))
    await asyncio.sleep(HOUR)
    assert [find_unsent(store, f"desks/{name}")[0].has_failed for name in "abcd"] == [True] * 4
    assert await receiver.ask(Read()) == []


async def crash_later(desk):
    await asyncio.sleep(0.1)
    crash(desk)


def store_an_object(desk):
    desk.notes.append(object())


@pytest.mark.parametrize(
    "action",
    [
        crash,
        lambda desk: desk.context.later(crash_later(desk)),
        store_an_object,
        lambda desk: desk.context.forward(desk.context.system.ref("desks/c")),
    ],
    ids=["handler", "later", "save", "forward"],
)
@pytest.mark.parametrize(("repair", "expected"), [(retry_failed, ["bad", "next"]), (discard_failed, ["next"])])
async def test_a_message_that_keeps_crashing_is_kept_and_holds_back_later_ones(store, action, repair, expected):
    """SEMANTICS 27.4"""
    attempts = []
    ACTIONS["bad"] = lambda desk: attempts.append(1) or action(desk)
    async with open_office(store) as office:
        await office.post("a", "b", "bad", "next")
        await office.post("a", "c", "other")
        await asyncio.sleep(3 * HOUR)
        assert [await office.read(name) for name in "bc"] == [[], ["other"]]
        assert len(attempts) == courier.MAX_CRASHES
        assert office.system.statistics().dead_letters["failed"] == 3
        now = office.system.clock.time()
    assert [message.has_failed for message in find_unsent(store, "desks/a")] == [True, False]
    del ACTIONS["bad"]
    edit(store, "desks/a", repair, find_unsent(store, "desks/a")[0].id, now)
    async with open_office(store) as office:
        await office.read("a")
        await asyncio.sleep(5.0)
        assert await office.read("b") == expected


async def test_a_message_that_waits_for_ever_can_be_discarded_but_not_one_behind_it(store):
    async with open_office(store) as office:
        nobody = office.system.ref("nobody")
        await office.run("a", lambda desk: desk.context.post(nobody, Note("")) or desk.context.post(nobody, Note("")))
        await asyncio.sleep(60.0)
    first, second = find_unsent(store, "desks/a")
    for repair in (retry_failed, discard_failed):
        with pytest.raises(LookupError):
            edit(store, "desks/a", repair, second.id, 0.0)
    edit(store, "desks/a", discard_failed, first.id, 0.0)
    assert [message.id for message in find_unsent(store, "desks/a")] == [second.id]


@pytest.mark.parametrize("action", [crash, lambda desk: desk.context.later(crash_later(desk)), store_an_object])
@pytest.mark.parametrize("routes", [["aa"], ["ab", "ba"], ["aa", "ab", "bb"]])
async def test_a_message_fails_also_if_its_crash_ends_a_sender(store, office, action, routes):
    """SEMANTICS 27.4"""
    attempts = []
    ACTIONS["bad"] = lambda desk: attempts.append(1) or action(desk)
    for name in "ab":
        ACTIONS[name] = lambda desk: [desk.post(to, "good", "bad") for by, to in routes if by == desk.name] and None
    await asyncio.gather(*(office.desks.of(name).tell(Run(name)) for name in "ab"))
    await asyncio.sleep(HOUR)
    unsent = [message for key in store._states if key.startswith("desks/") for message in find_unsent(store, key)]
    assert [message.has_failed for message in unsent] == [True] * len(routes)
    assert len(attempts) <= 2 * courier.MAX_CRASHES * len(routes)
    assert await office.read("a") + await office.read("b") == ["good"] * len(routes)


async def test_no_policy_of_a_mailbox_loses_a_message(store):
    for policy in (drop_newest, drop_oldest, fail, keep_latest(lambda message: type(message).__name__), wait):
        async with open_office(MemoryStore(), child(Desk, mailbox=Mailbox(2, policy))) as office:
            await office.post("a", "b", *"0123456789")
            await asyncio.sleep(600.0)
            assert await office.read("b") == list("0123456789")


@pytest.mark.parametrize("is_later", [False, True])
async def test_a_handler_that_has_stored_a_part_of_its_changes_does_not_run_again(store, is_later):
    """SEMANTICS 27.5"""

    async def commit_and_crash(desk):
        desk.notes.append("part")
        await desk.context.commit()
        crash(desk)

    ACTIONS["bad"] = (lambda desk: desk.context.later(commit_and_crash(desk))) if is_later else commit_and_crash
    async with open_office(store) as office:
        await office.post("a", "b", "bad")
        await asyncio.sleep(HOUR / 2)
        assert await office.read("b") == ["part"]
        now = office.system.clock.time()
    (failed,) = find_unsent(store, "desks/a")
    assert failed.has_failed
    del ACTIONS["bad"]
    edit(store, "desks/a", retry_failed, failed.id, now)
    async with open_office(store) as office:
        await office.read("a")
        await asyncio.sleep(5.0)
        assert await office.read("b") == ["part", "bad"]


async def test_a_later_task_that_is_cancelled_after_a_change_does_not_run_again(store, office):
    """SEMANTICS 27.5"""

    async def change_and_await_cancelled(desk):
        desk.notes.append("half")
        (cancelled := asyncio.Future()).cancel()
        await cancelled

    ACTIONS["note"] = lambda desk: desk.context.later(change_and_await_cancelled(desk))
    await office.post("a", "b", "note")
    await asyncio.sleep(60.0)
    assert (await office.read("b"), find_unsent(store, "desks/a")[0].has_failed) == (["half"], True)


async def test_a_later_handler_without_stored_changes_runs_again_after_a_kill(office):
    """SEMANTICS 27.5"""

    async def finish(desk):
        await asyncio.sleep(3.0)
        desk.notes.append("slow")

    ACTIONS["slow"] = lambda desk: desk.context.later(finish(desk))
    await office.post("a", "b", "slow")
    await asyncio.sleep(1.0)
    await office.desks.of("b").tell(Note("other"))
    await asyncio.sleep(1.0)
    assert office.system.kill("desks/b")
    await asyncio.sleep(60.0)
    assert await office.read("b") == ["other", "slow"]


@pytest.mark.parametrize("is_later", [False, True])
async def test_the_changes_of_start_do_not_make_an_interrupted_message_fail(store, is_later):
    """SEMANTICS 27.5"""

    class CountingDesk(Desk):
        starts: Durable[int] = 0

        async def start(self) -> None:
            self.starts += 1

    ACTIONS["note"] = lambda desk: desk.context.later(asyncio.sleep(HOUR)) if is_later else desk.context.stash()
    async with open_office(store, CountingDesk) as office:
        await office.post("a", "b", "note")
        await asyncio.sleep(1.0)
        del ACTIONS["note"]
        office.system.kill("desks/b")
        await asyncio.sleep(60.0)
        assert await office.read("b") == ["note"]


async def test_a_missing_receiver_and_a_failing_store_never_make_a_message_fail(store, office):
    """SEMANTICS 27.4"""
    await office.run("a", lambda desk: desk.context.post(office.system.ref("late"), Note("patient")))
    await asyncio.sleep(5 * HOUR)
    commit = store.commit

    async def refuse_the_receiver(changes):
        store.broken = "full" if any(change.key == "late" for change in changes) else ""
        try:
            await commit(changes)
        finally:
            store.broken = ""

    store.commit = refuse_the_receiver
    late = await office.system.spawn(Desk, "late", name="late")
    await asyncio.sleep(5 * HOUR)
    store.commit = commit
    await asyncio.sleep(HOUR)
    assert await late.ask(Read()) == ["patient"]


@pytest.mark.parametrize("idle_seconds", [5.0, 24 * HOUR], ids=["idle key", "active key"])
async def test_a_waiting_message_is_retried_after_the_clock_is_set_back(store, idle_seconds):
    """SEMANTICS 27.4"""
    clock = SkewedClock(LoopClock())
    async with open_office(store, idle_seconds=idle_seconds, clock=clock) as office:
        await office.run("a", lambda desk: desk.context.post(office.system.ref("late"), Note("note")))
        await asyncio.sleep(200.0)
        clock.skew_seconds = -1e7
        late = await office.system.spawn(Desk, "late", name="late")
        await asyncio.sleep(400.0)
        assert (await late.ask(Read()), list_traces(store)) == (["note"], [])


async def test_a_receiver_without_durable_fields_gets_nothing_and_the_message_fails(store, office):
    """SEMANTICS 27.4"""
    seen = []

    class Volatile(Actor):
        async def receive(self, message):
            seen.append(message)

    volatile = await office.system.spawn(Volatile, name="volatile")
    await office.run("a", lambda desk: desk.context.post(volatile, Note("")))
    await asyncio.sleep(HOUR)
    (failed,) = find_unsent(store, "desks/a")
    assert (seen, failed.has_failed) == ([], True)
    assert "has no Durable fields" in failed.error


@pytest.mark.parametrize(("count", "size"), [(20, 1), (3, 300_000)])
async def test_a_full_outbox_discards_the_changes_of_the_handler(store, monkeypatch, count, size):
    """SEMANTICS 27.6"""
    monkeypatch.setattr(outbox, "MAX_UNSENT", 20)
    store.max_change_bytes = 4_000_000

    def pay(desk):
        desk.notes.append("paid")
        desk.post("b", "x" * size, delay_seconds=60.0)

    async with open_office(store) as office:
        for _ in range(count):
            await office.run("a", pay)
    async with open_office(store) as office:
        with pytest.raises(Down, match=OutboxFull.__name__):
            await office.run("a", pay)
        await asyncio.sleep(70.0)
        await office.run("a", pay)
        await asyncio.sleep(70.0)
        assert len(await office.read("a")) == len(await office.read("b")) == count + 1

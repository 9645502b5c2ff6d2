"""``context.post`` on one system."""

import asyncio
from contextlib import asynccontextmanager, suppress
from datetime import UTC, datetime
from decimal import Decimal

import pytest

from actors import (
    Actor,
    Ask,
    Down,
    Durable,
    JobRules,
    Jobs,
    Keyed,
    Mailbox,
    OutboxFull,
    Refused,
    Returned,
    System,
    Tell,
    Unpackable,
    child,
    drop_newest,
    drop_oldest,
    fail,
    keep_latest,
    list_jobs,
    migration,
    wait,
)
from actors.clock import LoopClock
from actors.durable.posts import courier, outbox
from actors.durable.posts.records import discard_failed, retry_failed
from actors.message import Parcel, Release
from actors.testing import MemoryStore
from orchestrator.kubelet.node.skewed_clock import SkewedClock
from tests.actors.durable.posts.stored import edit, find_unsent, list_traces

HOUR = 3600.0
ACTIONS = {}
"""By the text of a ``Note``: what its handler does instead of keeping the text."""
STARTS = []


class Note(Tell):
    text: str


class Run(Ask[None]):
    name: str


class Read(Ask[list[str]]):
    pass


class Desk(Actor):
    notes: Durable[list[str]]

    def __init__(self, name: str) -> None:
        self.name = name

    async def start(self) -> None:
        STARTS.append(self.name)

    async def receive(self, message: Note | Run | Read | Returned):
        match message:
            case Note(text) | Run(text) if text in ACTIONS:
                result = ACTIONS[text](self)
                return await result if asyncio.iscoroutine(result) else result
            case Note(text):
                self.notes.append(text)
            case Returned(Note(text), refusal, receiver):
                self.notes.append(f"{text} {type(refusal).__name__} {refusal.code} {receiver.path}")
            case Read():
                return self.notes
        return None

    def post(self, to, *texts, **options):
        for text in texts:
            self.context.post(self.context.system.ref("desks").of(to), Note(text), **options)


class Office:
    def __init__(self, system, desks):
        self.system, self.desks = system, desks
        self.dead_letters = []
        system.dead_letters.subscribe(lambda letter: self.dead_letters.append(letter.reason))

    async def run(self, name, function):
        ACTIONS["run"] = function
        await self.desks.of(name).ask(Run("run"))

    async def post(self, name, to, *texts, **options):
        await self.run(name, lambda desk: desk.post(to, *texts, **options))

    async def read(self, name):
        return await self.desks.of(name).ask(Read())


@asynccontextmanager
async def open_office(store, desk=Desk, idle_seconds=5.0, **options):
    async with System(store=store, **options) as system:
        yield Office(system, await system.spawn(Keyed(desk, idle_seconds=idle_seconds), name="desks"))


@pytest.fixture
def store():
    ACTIONS.clear()
    STARTS.clear()
    return MemoryStore(seconds=0.001)


@pytest.fixture
async def office(store):
    async with open_office(store) as office:
        yield office


def crash(desk):
    desk.notes.append("half")
    raise ZeroDivisionError("by design")


def refuse(desk):
    raise Refused("closed")


async def test_messages_arrive_in_order_and_leave_no_trace(store, office):
    """SEMANTICS 27.1, 27.2, 27.8"""
    texts = [str(number) for number in range(500)]
    await office.post("a", "b", *texts[:300])
    await office.post("a", "b", *texts[300:])
    await asyncio.sleep(0.5)
    assert await office.read("b") == texts
    await asyncio.sleep(4.0)
    assert list_traces(store) == []


async def test_a_message_leaves_only_after_the_commit_and_is_discarded_with_a_crash(store, office):
    """SEMANTICS 27.1"""

    async def post_and_crash(desk):
        desk.post("b", "lost")
        desk.post("b", "lost later", delay_seconds=1.0)
        await asyncio.sleep(3.0)
        crash(desk)

    await office.post("a", "b", "first")  # Its delivery is saved while the next handler runs.
    with pytest.raises(Down):
        await office.run("a", post_and_crash)
    store.broken = "full"
    with pytest.raises(Down):
        await office.post("b", "a", "not stored")
    store.broken = ""
    await asyncio.sleep(HOUR)
    assert [await office.read(name) for name in "ab"] == [[], ["first"]]
    assert list_traces(store) == []


async def test_a_delayed_message_starts_its_sender_and_is_never_early(store):
    """SEMANTICS 27.1"""
    async with open_office(store) as office:
        await office.post("a", "b", "late", delay_seconds=HOUR)
        await office.post("a", "b", "early", delay_seconds=60.0)
        await office.post("a", "a", "own", delay_seconds=60.0)
    async with open_office(store) as office:
        await asyncio.sleep(59.0)
        assert await office.read("b") == []
        await asyncio.sleep(HOUR - 60.0)
        assert [await office.read(name) for name in "ab"] == [["own"], ["early"]]
        await asyncio.sleep(5.0)
        assert await office.read("b") == ["early", "late"]
    assert list_traces(store) == []


async def test_start_stop_a_task_and_a_later_reply_can_post(store):
    """SEMANTICS 27.1"""

    class Talker(Desk):
        async def start(self):
            if self.name == "a" and not self.notes:
                self.notes.append("started")
                self.post("b", "start")

        async def stop(self, exit):
            if self.name == "a" and len(self.notes) == 1:
                self.notes.append("stopped")
                self.post("b", "stop")

    async def post_soon(desk, text, seconds):
        await asyncio.sleep(seconds)
        desk.post("b", text)

    async with open_office(store, Talker) as office:
        await office.run("a", lambda desk: desk.context.later(post_soon(desk, "later", 0.1)))
        await office.run("a", lambda desk: desk.context.task(post_soon(desk, "task", 2.0), "post") and None)
        await asyncio.sleep(2.5)
        assert await office.read("b") == ["start", "later", "task"]
        await asyncio.sleep(60.0)
        assert await office.read("b") == ["start", "later", "task", "stop"]


@pytest.mark.parametrize("work", ["task", "delay", "release"])
async def test_the_outbox_goes_on_after_a_refusal_that_has_waited_for_the_disk(store, work):
    """SEMANTICS 27.1, 27.8"""

    async def post_soon(desk):
        await asyncio.sleep(1.0)
        desk.post("b", "note")

    def change_and_refuse(desk):
        desk.notes.append("refused")
        if work == "task":
            desk.context.task(post_soon(desk), "post")
        store.seconds = 4.5
        refuse(desk)

    async with open_office(store, idle_seconds=HOUR) as office:
        if work != "task":
            await office.post("a", "b", "note", delay_seconds=2.0 if work == "delay" else 0.0)
            await asyncio.sleep(1.0)
        with pytest.raises(Refused):
            await office.run("a", change_and_refuse)
        store.seconds = 0.001
        await asyncio.sleep(15.0)
        assert await office.read("b") == ["note"]
        assert list_traces(store) == []


async def test_a_message_arrives_with_its_exact_values_and_a_reply_is_discarded(store):
    class Priced(Ask[Decimal]):
        price: Decimal
        at: datetime

    class Shop(Actor):
        seen: Durable[list[tuple[Decimal, datetime]]]

        async def receive(self, message: Priced | Read):
            if isinstance(message, Read):
                return [repr(item) for item in self.seen]
            self.seen.append((message.price, message.at))
            return message.price

    message = Priced(Decimal("1.50"), datetime(2020, 1, 1, tzinfo=UTC))
    async with open_office(store) as office:
        shop = await office.system.spawn(Shop, name="shop")
        await office.run("a", lambda desk: desk.context.post(shop, message))
        await asyncio.sleep(1.0)
        assert await shop.ask(Read()) == [repr((message.price, message.at))]


async def test_wrong_arguments_are_refused_at_the_call(store, office):
    def try_arguments(desk):
        own = desk.context.ref
        for error, call in [
            (TypeError, lambda: desk.context.post("desks/b", Note(""))),
            (TypeError, lambda: desk.context.post(own, "text")),
            (ValueError, lambda: desk.context.post(own, Note(""), delay_seconds=float("nan"))),
            (Unpackable, lambda: desk.context.post(own, Note(5))),
            (Unpackable, lambda: desk.context.post(own, Note(object()))),
            (ValueError, lambda: desk.context.remind("//post/to/x", 1.0, Note(""))),
        ]:
            with pytest.raises(error):
                call()

    await office.run("a", try_arguments)
    assert store._states == {}


async def test_posted_messages_are_not_among_the_reminders(office):
    def post_and_cancel(desk):
        desk.post("b", "kept", delay_seconds=1.0)
        assert desk.context.reminders() == {}
        assert not any(map(desk.context.cancel_reminder, list(desk.context._require_saver().reminders.records)))

    await office.run("a", post_and_cancel)
    await asyncio.sleep(2.0)
    assert await office.read("b") == ["kept"]


# Repeats


async def capture_parcels(store, text):
    """Deliver a note, and return the frames that reached its receiver."""
    frames = []

    def tap(header, frame):
        if header.receiver == "desks/b" and header.type.startswith("actors.message."):
            frames.append(office.system.codec.decode(frame))

    async with open_office(store, tap=tap) as office:
        await office.post("a", "b", text)
        await asyncio.sleep(5.0)
    assert [type(frame) for frame in frames] == [Parcel, Parcel, Release]
    return frames


async def test_a_repeat_that_arrives_after_the_channel_is_forgotten_has_no_effect(store):
    """SEMANTICS 27.2"""
    frames = await capture_parcels(store, "once")
    async with open_office(store) as office:
        for frame in frames * 2:
            await office.desks.of("b").ask(frame)
        assert await office.read("b") == ["once"]
    assert list_traces(store) == []


async def test_a_late_release_leaves_the_record_of_a_later_message(office):
    """SEMANTICS 27.2"""
    desk = office.desks.of("b")
    ticket = (await desk.ask(Parcel("c", 2, 2, "", b"", b"", False))).data
    parcel = Parcel("c", 2, 2, f"{__name__}.Note", office.system.codec.encode(Note("once")), ticket, False)
    for message in (parcel, Release("c", 1), parcel):
        assert await desk.ask(message) is None
    assert await office.read("b") == ["once"]


async def test_a_slow_later_handler_runs_once_and_holds_back_the_next_message(office):
    """SEMANTICS 27.2"""

    async def finish(desk):
        await asyncio.sleep(3 * courier.ATTEMPT_SECONDS)
        desk.notes.append("slow")

    ACTIONS["slow"] = lambda desk: desk.context.later(finish(desk))
    await office.post("a", "b", "first", "slow", "slow", "last")
    await asyncio.sleep(HOUR)
    assert await office.read("b") == ["first", "slow", "slow", "last"]


@pytest.mark.parametrize("is_later", [False, True])
async def test_the_end_of_the_sender_does_not_abandon_a_handler(office, is_later):
    """SEMANTICS 27.2"""

    async def work(desk):
        desk.notes.append("begun")
        await asyncio.sleep(2.0)
        desk.notes.append("done")

    async def work_while_asked(desk):
        if is_later:
            return desk.context.later(work(desk), while_asked=True)
        async with desk.context.while_asked():
            return await work(desk)

    ACTIONS["slow"] = work_while_asked
    await office.post("a", "b", "slow")
    await asyncio.sleep(1.0)
    office.system.kill("desks/a")
    await asyncio.sleep(60.0)
    assert (await office.read("a"), await office.read("b")) == ([], ["begun", "done"])


async def test_later_handlers_follow_each_other_without_a_back_off(office):
    async def finish(desk):
        await asyncio.sleep(0.01)
        desk.notes.append("x")

    ACTIONS["x"] = lambda desk: desk.context.later(finish(desk))
    await office.post("a", "b", *"x" * 20)
    await asyncio.sleep(0.5)
    assert await office.read("b") == ["x"] * 20


async def test_a_stashed_message_keeps_its_place(office):
    def stash_once(desk):
        desk.notes.append("stashed")
        del ACTIONS["second"]
        return desk.context.stash()

    ACTIONS["second"] = stash_once
    await office.post("a", "b", "first", "second", "third")
    await asyncio.sleep(1.0)
    await office.run("b", lambda desk: desk.context.unstash())
    await asyncio.sleep(1.0)
    assert await office.read("b") == ["first", "stashed", "second", "third"]


@pytest.mark.parametrize("seconds", [2 * HOUR + 100.0, 2 * HOUR + 400.0])
async def test_a_message_that_is_stashed_for_hours_is_stashed_once_and_keeps_its_place(store, seconds):
    """SEMANTICS 27.2"""

    def stash(desk):
        desk.notes.append("stashed")
        return desk.context.stash()

    ACTIONS["note"] = stash
    async with open_office(store, idle_seconds=24 * HOUR) as office:
        await office.post("a", "b", "note", "next")
        await asyncio.sleep(seconds)
        del ACTIONS["note"]
        await office.run("b", lambda desk: desk.context.unstash())
        await asyncio.sleep(1.0)
        assert await office.read("b") == ["stashed", "note", "next"]


async def test_a_receiver_that_is_idle_at_once_gets_its_message(store):
    async with open_office(store, idle_seconds=0.0001) as office:
        await office.post("a", "b", "one", "two")
        await asyncio.sleep(0.5)
        assert await office.read("b") == ["one", "two"]


# Refusals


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


# Failures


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


# Erasure


def post_and_erase(to, *texts):
    def act(desk):
        desk.notes.append("secret")
        desk.context.remind("tick", 30.0, Note("tick"))
        desk.post("a", "own")
        desk.post("a", "own", delay_seconds=5.0)
        for text in texts:
            desk.context.post(desk.context.system.ref(to), Note(text))
        desk.context.erase()

    return act


@pytest.mark.parametrize("is_key", [True, False])
async def test_an_actor_that_posts_and_erases_itself_delivers_first(store, office, is_key):
    """SEMANTICS 27.7"""
    sender = office.desks.of("a") if is_key else await office.system.spawn(Desk, "x", name="x")
    ACTIONS["run"] = (
        post_and_erase("desks/b", "one", "two")
        if is_key
        else lambda desk: desk.post("b", "one", "two") or desk.context.erase()
    )
    await sender.ask(Run("run"))
    await asyncio.sleep(0.2)
    assert list(store._states) == ["desks/b"]
    assert (await office.read("b"), list_traces(store)) == (["one", "two"], [])


@pytest.mark.parametrize("has_child", [False, True])
async def test_an_erased_key_goes_on_delivering_without_coming_back(store, has_child):
    """SEMANTICS 27.7"""

    async def spawn_child(desk):
        await (await desk.context.spawn(Desk, "child", name="child")).tell(Note("secret"))

    ACTIONS["bad"] = refuse
    async with open_office(store) as office:
        if has_child:
            await office.run("a", spawn_child)
        await office.run("a", post_and_erase("late", "one", "bad", "two"))
        await asyncio.sleep(HOUR)
    assert "secret" not in repr(store._states)
    async with open_office(store) as office:
        late = await office.system.spawn(Desk, "late", name="late")
        await asyncio.sleep(HOUR)
        assert await late.ask(Read()) == ["one", "two"]
        assert "refused" in office.dead_letters
    assert (STARTS.count("a"), list(store._states), list_traces(store)) == (1, ["late"], [])


@pytest.mark.parametrize("seconds", [0.0, 2.0, 12.0, HOUR])
async def test_a_new_actor_of_an_erased_key_inherits_only_the_messages(store, seconds):
    """SEMANTICS 27.7"""

    class Migrated(Desk):
        @migration(1, defaults=True)
        def convert(self, saved):
            return {"notes": saved["lines"]}

    async with open_office(store, Migrated) as office:
        await office.run("a", post_and_erase("late", "old"))
        await asyncio.sleep(seconds)
        assert await office.read("a") == []
        await office.run("a", lambda desk: desk.context.post(office.system.ref("late"), Note("new")))
    async with open_office(store, Migrated) as office:
        late = await office.system.spawn(Desk, "late", name="late")
        await asyncio.sleep(HOUR)
        assert (await office.read("a"), await late.ask(Read())) == ([], ["old", "new"])
    assert list_traces(store) == []


@pytest.mark.parametrize("is_erased", [False, True])
async def test_a_child_that_its_parent_stops_releases_its_channels(store, office, is_erased):
    """SEMANTICS 27.7, 27.8"""

    class Leaver(Desk):
        async def stop(self, exit) -> None:
            self.post("b", "last")
            if is_erased:
                self.post("a", "too late")

    async def use_child(desk):
        helper = await desk.context.spawn(Leaver, "child", name="child")
        await helper.ask(Run("post"))
        await asyncio.sleep(1.0)
        return desk.context.erase() if is_erased else await desk.context.stop_child(helper)

    ACTIONS["post"] = lambda desk: desk.post("b", "first")
    await office.run("a", use_child)
    await asyncio.sleep(60.0)
    assert (await office.read("b"), list_traces(store), STARTS.count("a")) == (["first", "last"], [], 1)


async def test_the_release_of_a_channel_does_not_bring_an_erased_receiver_back(store, office):
    """SEMANTICS 27.7"""
    ACTIONS["end"] = lambda desk: desk.context.erase()
    await office.post("a", "b", "one", "end")
    await asyncio.sleep(60.0)
    assert (STARTS, list(store._states), list_traces(store)) == (["a", "b"], ["desks/a"], [])


async def test_a_sender_forgets_the_channel_to_a_receiver_that_is_gone_for_good(store, office):
    """SEMANTICS 27.8"""
    ACTIONS["end"] = lambda desk: desk.context.erase()
    receiver = await office.system.spawn(Desk, "x", name="x")
    await office.run("a", lambda desk: desk.context.post(receiver, Note("end")))
    await asyncio.sleep(HOUR)
    assert list_traces(store) == []


# Jobs


class Render(Ask[str]):
    text: str


async def test_a_posted_job_is_submitted_once_also_to_a_full_queue(store):
    """SEMANTICS 27.9"""
    runs = []

    class Renderer(Actor):
        async def receive(self, message: Render):
            runs.append(message.text)
            return message.text.upper()

    def post_jobs(desk):
        for text in "abcde":
            desk.context.post(desk.context.system.ref("jobs"), Render(text))

    for step in range(12):  # Each run ends after another number of commits.
        with suppress(TimeoutError):
            async with asyncio.timeout(0.002 * step + 0.004), open_office(store) as office:
                await office.system.spawn(Jobs, Renderer, rules=JobRules(capacity=3), name="jobs")
                if not step:
                    await office.run("a", post_jobs)
                await asyncio.sleep(1.0)
    async with open_office(store) as office:
        jobs = await office.system.spawn(Jobs, Renderer, rules=JobRules(capacity=3), name="jobs")
        await asyncio.sleep(HOUR / 2)
        assert [await job.result() for job in await list_jobs(jobs)] == ["A", "B", "C"]
        await asyncio.sleep(3 * HOUR)
    assert sorted(runs) == list("abcde")  # Several workers begin in any order.
    assert list_traces(store) == []

"""``context.post`` on one system, to actors and to queues of jobs."""

import asyncio
from contextlib import suppress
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
    Refused,
    Unpackable,
    list_jobs,
)
from tests.actors.durable.posts.office import (
    HOUR,
    Desk,
    Note,
    Read,
    crash,
    open_office,
    refuse,
)
from tests.actors.durable.posts.stored import list_traces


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

"""How long and in what form replies are stored."""

import asyncio
import random

import pytest

from actors import Ask, Durable, Refused, StoreFailed, System, Tell, unlimited
from actors.durable.store import Change
from actors.testing import MemoryStore
from tests.actors.durable.till import TILLS, Pay, Till, Total

DAY_SECONDS = 86_400.0
RELEASED_REPLIES = "92a92f2f7265706c696573c71b039195a161c408595b9b4efa8b2028cb7ff000000000000000c40105"
"""The event in which 0.7.0 keeps the reply to ``Pay(5)`` with the ID "a" forever."""


class MeasuringStore:
    """A user's store, with the five documented methods and a limit like that of etcd."""

    def __init__(self, max_change_bytes=1 << 30):
        self.inner, self.written, self.max_change_bytes = MemoryStore(), 0, max_change_bytes
        self.open, self.close, self.load, self.scan = (
            self.inner.open,
            self.inner.close,
            self.inner.load,
            self.inner.scan,
        )

    async def commit(self, changes):
        for change in changes:
            size = len(change.state or b"") + sum(map(len, change.events))
            if size > self.max_change_bytes:
                raise StoreFailed("measuring", f"{size} bytes at once")
            self.written += size
        await self.inner.commit(changes)

    async def read(self):
        (stored,) = await self.load(["till"])
        return b"".join([stored.state or b"", *stored.events])


@pytest.mark.parametrize("kind", TILLS)
async def test_a_reply_is_kept_for_a_day_and_then_leaves_the_store(kind):
    """SEMANTICS 22.26"""
    store = MeasuringStore()
    for seconds, expected in ((0.0, 5), (DAY_SECONDS - 1.0, 5), (2.0, 10)):
        await asyncio.sleep(seconds)
        async with System(store=store) as system:
            assert await (await system.spawn(kind, name="till")).ask(Pay(5), id="a") == expected
    await asyncio.sleep(DAY_SECONDS + 1.0)
    assert b"//replies" in await store.read()
    async with System(store=store) as system:
        assert await (await system.spawn(kind, name="till")).ask(Pay(1)) == 11
    assert b"//replies" not in await store.read()


async def test_an_ask_that_runs_for_longer_than_replies_are_kept_is_not_forgotten():
    """SEMANTICS 22.26"""

    class Forgetful(Till):
        keep_replies_seconds = 0.5

    async with System(store=MemoryStore()) as system:
        till, message = await system.spawn(Forgetful, name="till"), Pay(5, ("sleep",), later=True)
        first = asyncio.create_task(till.ask(message, id="a"))
        await asyncio.sleep(0.75)
        assert await till.ask(message, id="a") == await first == 5
        await asyncio.sleep(0.6)
        assert await till.ask(message, id="a") == 10


async def test_a_full_actor_refuses_new_ids_and_forgets_no_reply():
    """SEMANTICS 22.26"""
    async with System(store=MeasuringStore(4 * 350)) as system:
        till = await system.spawn(Till, name="till")
        for _ in range(2):
            assert [await till.ask(Pay(1), id=f"{number:02}") for number in range(10)] == list(range(1, 11))
            with pytest.raises(Refused, match="replies full: till keeps 350 bytes"):
                await till.ask(Pay(1), id="further")
            system.kill("till")
        assert await till.ask(Pay(1)) == 11
        await asyncio.sleep(DAY_SECONDS + 1.0)
        assert await till.ask(Pay(1), id="further") == 12


async def pay_once(store, keep_seconds, ask_id):
    """Start a till with this setting, and return its reply or the code of its refusal."""
    async with System(store=store) as system:
        till = await system.spawn(type("Till", (Till,), {"keep_replies_seconds": keep_seconds}), name="till")
        try:
            return await till.ask(Pay(1), id=ask_id)
        except Refused as refusal:
            return refusal.code


@pytest.mark.parametrize("earlier_seconds", [DAY_SECONDS, float("inf")])
async def test_a_lower_setting_frees_a_full_actor_of_the_replies_that_are_older(earlier_seconds):
    """SEMANTICS 22.26"""
    store = MeasuringStore(4 * 350)
    for number in range(10):
        await pay_once(store, earlier_seconds, f"{number:02}")
        await asyncio.sleep(10.0)
    assert await pay_once(store, 200.0, "further") == "replies full"
    assert [await pay_once(store, 55.0, ask_id) for ask_id in ("further", "05", "04")] == [11, 6, 12]


async def test_an_old_reply_does_not_keep_newer_ones_from_expiring():
    """SEMANTICS 22.26"""
    store = MeasuringStore()
    assert [await pay_once(store, DAY_SECONDS, "old"), await pay_once(store, 60.0, "new")] == [1, 2]
    await asyncio.sleep(61.0)
    assert [await pay_once(store, DAY_SECONDS, ask_id) for ask_id in ("old", "new")] == [1, 3]


async def test_a_lower_setting_frees_an_actor_that_is_full_of_released_replies_although_it_restarts():
    """SEMANTICS 22.9, 22.26"""
    store = MeasuringStore(4 * 34)
    store.inner.apply([Change("till", bytes.fromhex("81a5746f74616c05"), [bytes.fromhex(RELEASED_REPLIES)])])
    for _ in range(3):
        assert await pay_once(store, 60.0, "b") == "replies full"
        assert await pay_once(store, 60.0, "a") == "id reused"
        await asyncio.sleep(25.0)
    assert await pay_once(store, 60.0, "b") == 6


@pytest.mark.slow
@pytest.mark.parametrize("kind", TILLS)
async def test_the_bytes_written_for_an_ask_do_not_grow_with_the_replies(kind):
    """SEMANTICS 22.26"""
    store, totals = MeasuringStore(), []
    for thousand in range(4):
        async with System(store=store) as system:
            till = await system.spawn(kind, name="till")
            for number in range(1000 * thousand, 1000 * thousand + 1000):
                await till.ask(Pay(1), id=f"{number:036}")
            assert (await till.ask(Pay(1), id=f"{0:036}"), await till.ask(Total())) == (1, number + 1)
        totals.append(store.written / (number + 1))
    assert max(totals) < 300


@pytest.mark.slow
async def test_reads_with_ids_do_not_fill_the_store():
    class Forgetful(Till):
        keep_replies_seconds = 10.0

    async with System(store=(store := MeasuringStore())) as system:
        till = await system.spawn(Forgetful, name="till")
        for number in range(1000):
            await till.ask(Total(), id=f"{number:0200}")
            await asyncio.sleep(1.0)
        assert len(await store.read()) < 100_000 < store.written


class Note(Ask[bytes]):
    text: bytes
    reply_bytes: int
    reminds: bool


class Ring(Tell):
    pass


@pytest.mark.parametrize("seed", range(3))
@pytest.mark.parametrize("kind", TILLS)
async def test_fields_events_reminders_and_replies_of_any_size_survive_restarts_together(kind, seed):
    """The fields and the replies together may exceed the store's limit for a change."""

    class Noter(kind):
        text: Durable[bytes] = b""

        async def receive(self, message):
            if isinstance(message, Total):
                return self.total + len(self.text) + len(self.context.reminders())
            if message.reminds:
                self.context.remind(str(self.total), DAY_SECONDS, Ring())
            self.add(1)
            self.text = message.text or self.text
            return str(self.total).encode().ljust(message.reply_bytes)

    rng, sent, text = random.Random(seed), [], b""
    async with System(store=MeasuringStore(200_000), intensity=unlimited) as system:
        till = await system.spawn(Noter, name="till")
        for number in range(30):
            size = rng.choice((0, 0, 0, 10, 5_000, 185_000))
            sent.append(Note(bytes(size), rng.choice((0, 3_000 if number % 2 else 0)), rng.random() < 0.5))
            await till.ask(sent[-1], id=str(number))
            text = sent[-1].text or text
            if rng.random() < 0.4:
                system.kill("till")
            earlier = rng.randrange(len(sent))
            assert int(await till.ask(sent[earlier], None, id=str(earlier))) == earlier + 1
            assert await till.ask(Total()) == len(sent) + len(text) + sum(note.reminds for note in sent)


async def test_the_first_stored_form_of_replies_opens():
    """SEMANTICS 22.9"""
    snapshot = "92aa2f2f736e617073686f74d70381a5746f74616c0c"
    store = MemoryStore()
    store.apply(
        [Change("till", bytes.fromhex("81a5746f74616c05"), [bytes.fromhex(RELEASED_REPLIES), bytes.fromhex(snapshot)])]
    )
    async with System(store=store) as system:
        till = await system.spawn(Till, name="till")
        assert (await till.ask(Pay(5), id="a"), await till.ask(Total())) == (5, 12)

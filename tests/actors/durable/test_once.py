"""An ask with an ID takes effect once."""

import asyncio

import pytest

from actors import (
    Actor,
    Ask,
    AskCycle,
    AskTimeout,
    Down,
    Durable,
    Keyed,
    Mailbox,
    MailboxFull,
    Pool,
    Refused,
    Router,
    System,
    Tell,
    Unpackable,
    child,
    keep_latest,
    migration,
)
from actors.testing import MemoryStore
from tests.actors.durable.till import TILLS, Declined, Pay, Till, Total
from tests.actors.restarts.fleet import Fleet


@pytest.fixture
def store():
    return MemoryStore(0.01)


@pytest.fixture
async def system(store):
    async with System(store=store) as system:
        yield system


@pytest.fixture
def runs():
    return []


@pytest.fixture
async def till(system, runs):
    return await system.spawn(Till, "", runs, name="till")


@pytest.mark.parametrize("later", [False, True])
@pytest.mark.parametrize("kind", TILLS)
async def test_a_repeat_gets_the_stored_reply_also_in_the_next_run(store, runs, kind, later):
    """SEMANTICS 22.24"""
    for _ in range(2):
        async with System(store=store) as system:
            till = await system.spawn(kind, "", runs, name="till")
            replies = [await till.ask(Pay(amount, later=later), id=str(amount)) for amount in (5, 7, 5, 7)]
            assert (replies, await till.ask(Total())) == ([5, 12, 5, 12], 12)
    assert runs == [5, 7]


@pytest.mark.parametrize("later", [False, True])
async def test_a_refusal_is_repeated_with_its_class_and_detail(system, till, runs, later):
    """SEMANTICS 22.24"""
    for _ in range(2):
        with pytest.raises(Declined) as refusal:
            await till.ask(Pay(5, ("refuse",), later), id="a")
        assert refusal.value.detail == 5
        system.kill("till")
    assert runs == [5]


@pytest.mark.parametrize("later", [False, True])
async def test_repeats_during_the_first_ask_wait_for_it_although_its_asker_has_left(till, runs, later):
    """SEMANTICS 22.24"""
    message = Pay(5, ("sleep",), later)
    with pytest.raises(AskTimeout):
        await till.ask(message, 0.1, id="a")
    assert await asyncio.gather(*(till.ask(message, id="a") for _ in range(3))) == [5, 5, 5]
    assert runs == [5]


async def test_a_repeat_gets_no_reply_that_the_store_then_loses(store, till):
    """SEMANTICS 22.24"""
    store.broken = "the disk is full"
    outcomes = await asyncio.gather(*(till.ask(Pay(5), id="a") for _ in range(2)), return_exceptions=True)
    store.broken = ""
    assert list(map(type, outcomes)) == [Down, Down]
    assert await till.ask(Pay(5), id="a") == 5


@pytest.mark.parametrize("other", [Pay(6), Total()])
async def test_the_same_id_with_another_message_is_refused(till, other):
    await till.ask(Pay(5), id="a")
    with pytest.raises(Refused, match="id reused"):
        await till.ask(other, id="a")
    assert await till.ask(Pay(5), id="a") == await till.ask(Total()) == 5


async def test_a_handler_that_crashed_before_any_commit_runs_again(till):
    """SEMANTICS 22.25"""
    with pytest.raises(Down):
        await till.ask(Pay(5, ("crash once",)), id="a")
    assert await till.ask(Pay(5, ("crash once",)), id="a") == 5


@pytest.mark.parametrize("later", [False, True])
async def test_a_commit_without_a_reply_makes_the_outcome_unknown(till, runs, later):
    """SEMANTICS 22.25"""
    message = Pay(5, ("commit", "sleep", "crash once"), later)
    _, repeat = await asyncio.gather(*(till.ask(message, id="a") for _ in range(2)), return_exceptions=True)
    assert repeat.code == "outcome unknown"
    assert (runs, await till.ask(Total())) == ([5], 5)


async def test_the_save_of_another_message_stores_the_id_with_the_unfinished_changes(system, till, runs):
    """SEMANTICS 22.25"""
    await till.tell(Pay(1, ("sleep",), later=True))
    first = asyncio.create_task(till.ask(Pay(5, ("sleep", "sleep")), id="a"))
    await asyncio.sleep(1.5)
    system.kill("till")
    with pytest.raises(Down):
        await first
    with pytest.raises(Refused, match="outcome unknown"):
        await till.ask(Pay(5, ("sleep", "sleep")), id="a")
    assert await till.ask(Total()) == 6


@pytest.mark.parametrize("later", [False, True])
async def test_an_abandoned_handler_does_not_run_again(system, later):
    """SEMANTICS 22.25"""

    class Impatient(Till):
        async def receive(self, message):
            if later:
                return self.context.later(self.pay(message), while_asked=True)
            async with self.context.while_asked():
                return await self.pay(message)

    till = await system.spawn(Impatient, name="till")
    with pytest.raises(AskTimeout):
        await till.ask(Pay(5, ("sleep",)), 0.5, id="a")
    with pytest.raises(Refused, match="outcome unknown"):
        await till.ask(Pay(5, ("sleep",)), id="a")


class Open(Tell):
    pass


class ClosedTill(Till):
    is_open = False

    async def receive(self, message):
        if isinstance(message, Open):
            self.is_open = True
            return self.context.unstash()
        if self.is_open:
            return await super().receive(message)
        if "fee" in message.steps:
            self.total += 100
        return self.context.stash()


@pytest.mark.parametrize("restarts", [False, True])
async def test_a_stashed_ask_and_its_repeat_take_effect_once(system, restarts):
    """SEMANTICS 22.25"""
    till = await system.spawn(ClosedTill, name="till")
    replies = asyncio.gather(*(till.ask(Pay(5), id="a") for _ in range(2)))
    await asyncio.sleep(0.1)
    if restarts:
        system.kill("till")
    await till.tell(Open())
    assert await replies == [5, 5]


@pytest.mark.parametrize(("restarts", "outcome"), [(False, "105"), (True, "outcome unknown")])
async def test_an_ask_that_was_stashed_after_a_change_continues_only_in_its_instance(system, restarts, outcome):
    """SEMANTICS 22.25"""
    till = await system.spawn(ClosedTill, name="till")
    reply = asyncio.gather(till.ask(Pay(5, ("fee",)), id="a"), return_exceptions=True)
    await asyncio.sleep(0.1)
    if restarts:
        system.kill("till")
    await till.tell(Open())
    assert str((await reply)[0]).startswith(outcome)


@pytest.mark.parametrize("first_timeout", [0.05, 5.0])
async def test_repeats_of_an_ask_that_was_stashed_after_a_change_do_not_repeat_the_change(system, first_timeout):
    """SEMANTICS 22.24"""
    till, pay = await system.spawn(ClosedTill, name="till"), Pay(5, ("fee",))
    first = asyncio.gather(till.ask(pay, first_timeout, id="a"), return_exceptions=True)
    await asyncio.sleep(0.1)
    repeats = asyncio.gather(*(till.ask(pay, id="a") for _ in range(3)))
    await asyncio.sleep(0.1)
    await till.tell(Open())
    await first
    assert (await repeats, await till.ask(Total())) == ([105] * 3, 105)


async def test_a_repeat_without_room_in_the_stash_fails_alone(system, monkeypatch):
    monkeypatch.setattr("actors.context.STASH_CAPACITY", 1)
    till, pay = await system.spawn(ClosedTill, name="till"), Pay(5, ("fee",))
    first = asyncio.create_task(till.ask(pay, id="a"))
    await asyncio.sleep(0.1)
    with pytest.raises(MailboxFull):
        await till.ask(pay, id="a")
    await till.tell(Open())
    assert await first == 105


async def test_a_forwarded_ask_keeps_its_id(system, till):
    """SEMANTICS 22.25"""

    class Forwarder(Till):
        async def receive(self, message):
            return self.context.forward(till)

    forwarder = await system.spawn(Forwarder, name="forwarder")
    assert await forwarder.ask(Pay(5), id="a") == await till.ask(Pay(5), id="a") == 5
    with pytest.raises(Refused, match="outcome unknown"):
        await forwarder.ask(Pay(5), id="a")


async def test_a_reply_outlives_a_migration_and_a_new_field_of_its_message(store):
    """SEMANTICS 22.24"""

    def define_message(**fields):
        namespace = {"__annotations__": {"amount": int, **dict.fromkeys(fields, str)}, **fields}
        return type(Ask)("Grown", (Ask,), {"__module__": __name__, **namespace})

    class Before(Till):
        async def receive(self, message):
            self.total += message.amount
            return self.total

    class After(Actor):
        cents: Durable[int] = 0

        @migration(1, defaults=True)
        def convert(self, saved):
            return {"cents": 100 * saved["total"]}

        async def receive(self, message):
            return self.cents

    for kind, fields, total in ((Before, {}, 10), (After, {"currency": "EUR"}, 1000), (After, {}, 1000)):
        async with System(store=store) as system:
            till, message = await system.spawn(kind, name="till"), define_message(**fields)(5)
            assert await till.ask(message, id="a") == 5
            assert await till.ask(message, id=kind.__name__) == total


async def test_a_reply_outlives_an_idle_stop_a_move_and_a_lost_system(runs):
    """SEMANTICS 22.24"""
    async with Fleet() as fleet:
        spec = Keyed(child(Till, runs), idle_seconds=30.0)
        a, b, c = [(await system.spawn(spec, name="tills")).of("x") for system in fleet.systems.values()]
        assert await a.ask(Pay(5), id="a") == 5
        await asyncio.sleep(60.0)
        assert [await till.ask(Pay(5), id="a") for till in (a, b, c)] == [5, 5, 5]
        await fleet.systems["a"].stop()
        assert [await till.ask(Pay(5), id="a") for till in (b, c)] == [5, 5]
        fleet.isolate("b")
        await asyncio.sleep(20.0)
        assert await c.ask(Pay(5), id="a") == await c.ask(Total()) == 5
        fleet.heal()
    assert runs == [5]


async def test_erase_ends_the_replies(store, system, till):
    """SEMANTICS 22.26"""
    await till.ask(Pay(5), id="a")
    assert await till.ask(Pay(1, ("erase",)), id="b") == 6
    assert store._states == {}
    assert await till.ask(Pay(7), id="a") == 7


async def test_actors_without_durable_fields_refuse_the_ask_and_do_not_run_it(system, till, runs):
    """SEMANTICS 22.27"""

    class Plain(Actor):
        async def receive(self, message):
            runs.append(message)

    system.groups.join("tills", till)
    for ref in (await system.spawn(Plain), await system.spawn(Pool, Plain), await system.spawn(Router, "tills")):
        with pytest.raises(Refused, match=r"unsupported: .* has no Durable fields"):
            await ref.ask(Pay(5), id="a")
    assert runs == []


class Unknown(Ask[int]):
    value: object = None


@pytest.mark.parametrize(
    ("message", "ask_id", "error", "text"),
    [
        (Pay(5), "", ValueError, "1 to 256 characters"),
        (Pay(5), "x" * 257, ValueError, "1 to 256 characters"),
        (Pay(5), 17, TypeError, "expected a string"),
        (Pay(5), "\ud800", Unpackable, "Pay.id"),
        (Unknown(object()), "a", Unpackable, "Unknown.value"),
        (Unknown(), "a", Refused, "unhandled"),
        (Pay("five"), "a", Refused, "undecodable"),
    ],
    ids=range(7),
)
async def test_bad_input_is_named_and_uses_up_no_id(till, message, ask_id, error, text):
    with pytest.raises(error, match=text):
        await till.ask(message, id=ask_id)
    assert await till.ask(Pay(5), id="a") == 5


async def test_mailbox_keys_taps_and_errors_see_the_message_itself(store):
    types = []
    async with System(store=store, tap=lambda header, _: types.append(header.type)) as system:
        till = await system.spawn(Till, name="till", mailbox=Mailbox(4, keep_latest(lambda message: message.amount)))
        with pytest.raises(AskTimeout, match="did not answer Pay within"):
            await till.ask(Pay(5, ("sleep",)), 0.1, id="a")
    assert types == ["till.Pay"]


async def test_a_cycle_of_asks_with_ids_is_detected(system):
    class Selfish(Till):
        async def receive(self, message):
            with pytest.raises(AskCycle):
                await self.context.ref.ask(message, id="b")
            return 1

    assert await (await system.spawn(Selfish, name="till")).ask(Pay(5), id="a") == 1


@pytest.mark.real_loop
async def test_threads_and_other_event_loops_ask_with_ids():
    with System.start(store=MemoryStore()) as system:
        till = system.spawn(Till, name="till")
        assert till.ask(Pay(5), id="a") == await till.ref.ask(Pay(5), id="a") == till.ask(Total()) == 5


@pytest.mark.real_loop
@pytest.mark.slow
async def test_an_actor_in_a_worker_process_keeps_its_replies_within_the_limit_of_the_store():
    """SEMANTICS 22.24, 22.26"""
    store = MemoryStore()
    store.max_change_bytes = 4 * 70
    async with System(store=store) as system:
        await system.spawn_node("one")
        till = await system.spawn(Till, name="till", node="one")
        assert [await till.ask(Pay(5), 60.0, id=ask_id) for ask_id in "abac"] == [5, 10, 5, 15]
        system.kill("till")
        assert await till.ask(Pay(5), 60.0, id="b") == 10
        with pytest.raises(Refused, match="replies full"):
            await till.ask(Pay(5), 60.0, id="d")

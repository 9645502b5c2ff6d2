"""At the normal end of a system, durable actors handle the messages that they have accepted."""

import asyncio
import itertools
from contextlib import suppress

import pytest
from structlog.testing import capture_logs

from actors import Actor, Ask, Durable, Keyed, Streamed, System, Tell, child
from actors.testing import MemoryStore, SharedMemoryStore, SimulatedClock


class Deposit(Tell):
    seconds: float = 0.01
    is_later: bool = False
    passes_to: str = ""


class Balance(Ask[int]):
    pass


class Follow(Streamed[int]):
    pass


class Purse(Actor):
    coins: Durable[int] = 0

    def __init__(self, key=""):
        pass

    async def receive(self, message: Deposit | Balance | Follow):
        match message:
            case Deposit(is_later=True):
                return self.context.later(self.deposit(message))
            case Deposit():
                await self.deposit(message)
            case Follow():
                return self.follow()
        return self.coins

    async def deposit(self, message):
        await asyncio.sleep(message.seconds)
        self.coins += 1
        if message.passes_to:
            await self.context.system.ref(message.passes_to).tell(Deposit())

    async def follow(self):
        while True:
            yield self.coins
            await asyncio.sleep(1.0)


class Ticking(Purse):
    async def start(self):
        self.context.send_every(0.001, Deposit())


class Feeder(Actor):
    async def start(self):
        self.context.send_every(0.001, Deposit())

    async def receive(self, message):
        await self.context.system.ref("purse").tell(message)


async def read_balance(store, name="purse"):
    async with System(store=store) as system:
        return await (await system.spawn(Purse, name=name)).ask(Balance())


def now():
    return asyncio.get_running_loop().time()


@pytest.mark.parametrize("create_store", [MemoryStore, SharedMemoryStore])
@pytest.mark.parametrize("message", [Deposit(), Deposit(is_later=True)])
@pytest.mark.parametrize("calls_stop", [False, True])
async def test_every_accepted_deposit_is_stored(create_store, message, calls_stop):
    """SEMANTICS 7.13"""
    store = create_store()
    async with System(store=store) as system:
        purse = await system.spawn(Purse, name="purse")
        for _ in range(100):
            await purse.tell(message)
        if calls_stop:
            await system.stop()
    assert await read_balance(store) == 100


@pytest.mark.parametrize("create_store", [lambda: MemoryStore(0.1), SharedMemoryStore])
@pytest.mark.parametrize("factory", [Purse, child(lambda key: Purse())], ids=["class", "function"])
async def test_a_key_that_has_not_started_yet_handles_its_messages(create_store, factory):
    store = create_store()
    for _ in range(2):
        async with System(store=store) as system:
            purses = await system.spawn(Keyed(factory), name="purses")
            for key in "abab":
                await purses.of(key).tell(Deposit())
    async with System(store=store) as system:
        purses = await system.spawn(Keyed(Purse), name="purses")
        assert [await purses.of(key).ask(Balance()) for key in "ab"] == [4, 4]


async def test_a_message_from_one_durable_actor_to_another_is_handled_too():
    store = MemoryStore()
    async with System(store=store) as system:
        sender, _ = await system.spawn(Purse, name="sender"), await system.spawn(Purse, name="purse")
        for _ in range(10):
            await sender.tell(Deposit(0.001, passes_to="purse"))
    assert await read_balance(store) == 10


async def test_timers_streams_and_actors_without_durable_fields_delay_no_stop():
    """SEMANTICS 7.13"""
    async with System(store=MemoryStore()) as system:
        purse, _ = await system.spawn(Purse, name="purse"), await system.spawn(Ticking, name="ticking")
        await system.spawn(Feeder)
        await anext(await purse.stream(Follow()).__aenter__())
        await asyncio.sleep(0.02)
        begin = now()
    assert now() - begin < 1.0


async def test_tells_that_a_task_sends_during_the_stop_do_not_prolong_it():
    async def feed():
        while True:
            await asyncio.sleep(0.005)
            await purse.tell(Deposit())

    store = MemoryStore()
    async with System(store=store) as system:
        purse = await system.spawn(Purse, name="purse")
        for _ in range(10):
            await purse.tell(Deposit())
        feeder, begin = asyncio.create_task(feed()), now()
    feeder.cancel()
    await asyncio.gather(feeder, return_exceptions=True)
    assert now() - begin < 1.0
    assert await read_balance(store) >= 10


async def test_the_wait_ends_after_ten_seconds_with_a_warning():
    store = MemoryStore()
    with capture_logs() as entries:
        async with System(store=store) as system:
            purse = await system.spawn(Purse, name="purse")
            for _ in range(100):
                await purse.tell(Deposit(0.75))
    assert await read_balance(store) == 14
    assert entries[0]["setting"] == "drain_seconds"


@pytest.mark.parametrize(("options", "error"), [({"drain_seconds": 0}, None), ({}, KeyError)])
async def test_an_explicit_zero_and_an_exception_do_not_wait(options, error):
    store = MemoryStore()
    with suppress(KeyError):
        async with System(store=store, **options) as system:
            purse = await system.spawn(Purse, name="purse")
            for _ in range(100):
                await purse.tell(Deposit())
            if error:
                raise error
    assert await read_balance(store) <= 1


@pytest.mark.real_loop
async def test_a_blocking_system_waits_only_if_its_block_ends_normally():
    store = MemoryStore()
    with System.start(store=store) as system:
        system.spawn(Purse, name="purse").tell(Deposit(is_later=True))
    with suppress(KeyError), System.start(store=store) as system:
        system.spawn(Purse, name="purse").tell(Deposit(5.0, is_later=True))
        raise KeyError
    assert await read_balance(store) == 1


@pytest.mark.real_loop
@pytest.mark.slow
@pytest.mark.parametrize("has_test_clock", [False, True])
async def test_a_durable_actor_in_a_worker_process_handles_its_messages(has_test_clock):
    store = MemoryStore()
    async with asyncio.timeout(60.0), System(store=store, clock=SimulatedClock() if has_test_clock else None) as system:
        await system.spawn_node("worker")
        purse = await system.spawn(Purse, name="purse", node="worker")
        for _ in range(100):
            await purse.tell(Deposit(0.001))
    assert await read_balance(store) == 100


class Crash(Tell):
    pass


class Meter(Actor):
    used: Durable[int] = 0

    async def receive(self, message: Follow | Balance | Crash):
        if isinstance(message, Crash):
            raise RuntimeError("told to crash")
        return self.count() if isinstance(message, Follow) else self.used

    async def count(self):
        try:
            for number in itertools.count():
                await asyncio.sleep(self.pause_seconds)
                yield number
        finally:
            self.used += 1


@pytest.mark.parametrize("pause_seconds", [0.0, 0.1], ids=["waits for its reader", "runs"])
async def test_what_an_iterator_changes_while_it_closes_is_saved(pause_seconds):
    """SEMANTICS 22.13"""
    async with System(store=MemoryStore()) as system:
        meter = await system.spawn(type("Paced", (Meter,), {"pause_seconds": pause_seconds}), name="meter")
        async with meter.stream(Follow()) as items:
            await anext(items)
            await asyncio.sleep(1.0)
        await asyncio.sleep(1.0)
        await meter.tell(Crash())
        assert await meter.ask(Balance()) == 1

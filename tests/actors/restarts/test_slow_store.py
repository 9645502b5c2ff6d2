"""Publishing and erasing while a shared store is slow, fails for a moment, or has much to do."""

import asyncio
import random

import msgspec
import pytest

from actors import Actor, Keyed, StoreFailed, Subscribe, Subscriptions, System, Topic, child
from actors.durable.prefix_listing import list_below_prefixes
from actors.durable.store import Change
from actors.durable.subscriptions import TICKET_PREFIX, Record
from actors.testing import MemoryStore, SharedMemoryStore
from tests.actors.restarts.fleet import Listener, Say
from tests.actors.restarts.rooms import IDLE_SECONDS, Deployment, Erase, Member


class Socket(Actor):
    def __init__(self, times):
        self.times = times

    async def receive(self, message):
        self.times.append(asyncio.get_running_loop().time())


@pytest.mark.parametrize("idle_seconds", [0.0, 60.0])
async def test_idle_keys_and_a_slow_store_do_not_delay_other_subscribers(idle_seconds):
    store, heard, times = SharedMemoryStore(), {str(key): [] for key in range(20)}, []
    stopped = asyncio.Event()

    class User(Listener):
        async def stop(self, exit):
            stopped.set()

    async with System("a", store=store) as system:
        room = (await system.spawn(Keyed(Topic), name="rooms")).of("lobby")
        users = await system.spawn(Keyed(child(User, heard), idle_seconds=IDLE_SECONDS), name="users")
        for subscriber in [await system.spawn(Socket, times), *map(users.of, heard)]:
            await room.ask(Subscribe(subscriber))
        await room.ask(Say(0))
        await asyncio.sleep(1.0)
        store.seconds = 1.0
        await stopped.wait()
        await asyncio.sleep(0.5 + idle_seconds)
        published_at = asyncio.get_running_loop().time()
        for number in (1, 2):
            await room.tell(Say(number))
        await asyncio.sleep(IDLE_SECONDS)
        assert times[1:] == [published_at] * 2
        assert list(heard.values()) == [[0, 1, 2]] * 20


async def test_an_erased_key_that_subscribes_during_the_check_of_its_ticket_stays_subscribed():
    async with Deployment() as deployment:
        await deployment.start("mail")
        await deployment.join("mail", "eager", "ann")
        topic, ann = deployment.systems["mail"].ref("rooms/eager/topic"), deployment.find("mail", "ann")
        await ann.ask(Erase())
        await asyncio.sleep(1.0)
        await topic.tell(Say(1))
        await topic.ask(Subscribe(ann))
        await asyncio.sleep(1.0)
        assert len(await topic.ask(Subscriptions())) == 1


async def test_a_subscription_without_a_ticket_survives_a_failed_write_of_its_first_ticket():
    async with Deployment() as deployment:
        await deployment.start("mail")
        await deployment.join("mail", "eager", "ann")
        await deployment.systems.pop("mail").stop()
        states = deployment.store.states
        ((key, state),), ((ticket, _),) = await states.scan("rooms/eager/topic//"), await states.scan(TICKET_PREFIX)
        record = msgspec.structs.replace(msgspec.msgpack.decode(state, type=Record), has_ticket=False)
        states.apply([Change(key, msgspec.msgpack.encode(record)), Change(ticket, b"")])
        apply, failures = states.apply, [StoreFailed("in memory", "it restarts") for _ in range(2)]

        def apply_after_failures(changes):
            if failures and any(change.key == ticket for change in changes):
                raise failures.pop()
            apply(changes)

        states.apply = apply_after_failures
        await deployment.start("mail")
        await asyncio.sleep(60.0)
        await deployment.find("mail", "eager").ask(Say(1))
        await asyncio.sleep(1.0)
        assert (failures, deployment.heard) == ([], {"ann": [1]})


@pytest.mark.parametrize("outage_seconds", [0.5, 2.0, 60.0])
async def test_an_erasure_succeeds_while_the_store_cannot_list_keys(outage_seconds, capsys):
    """SEMANTICS 14.8"""
    async with Deployment() as deployment:
        await deployment.start("mail")
        await deployment.join("mail", "eager", "ann")
        await deployment.find("mail", "ann").tell(Say(0))
        states, loop = deployment.store.states, asyncio.get_running_loop()
        list_keys, end = states._list_stored_keys, loop.time() + outage_seconds

        async def list_after_outage(*arguments):
            if loop.time() < end:
                raise StoreFailed("in memory", "it restarts")
            return await list_keys(*arguments)

        states._list_stored_keys = list_after_outage
        await deployment.find("mail", "ann").ask(Erase(), 1.5)
        await asyncio.sleep(120.0)
        assert await states.scan("members/") == await states.scan("//subscribed/") == []
        assert "may stay subscribed" not in capsys.readouterr().out


async def test_concurrent_erasures_share_their_calls_of_the_store():
    store, calls = SharedMemoryStore(), []
    async with System("a", store=store) as system:
        members = await system.spawn(Keyed(child(Member, Deployment())), name="members")
        await asyncio.gather(*(members.of(key).ask(Say(0)) for key in range(100)))
        store.delay = lambda: calls.append(None) or 0.001
        await asyncio.gather(*(members.of(key).ask(Erase()) for key in range(100)))
        assert len(calls) < 10
        assert await store.states.scan("members/") == []


@pytest.mark.parametrize("seed", range(20))
async def test_shared_pages_find_the_keys_below_each_prefix(seed):
    chance, store = random.Random(seed), MemoryStore()
    paths = [f"{parent}/{name}{end}" for parent in ("a", "a/1") for name in range(12) for end in ("", "-", "x")]
    keys = {*paths, *(f"{path}/{number}" for path in paths for number in range(chance.choice((0, 0, 1, 30))))}
    store.apply([Change(key, b"state") for key in keys])
    prefixes = [f"{path}/" for path in chance.sample(paths, chance.randint(1, len(paths)))]
    found = await list_below_prefixes(
        lambda prefix, after, limit: store._list_stored_keys(prefix, max(prefix, after), limit),
        prefixes,
        share_pages=True,
    )
    assert found == {prefix: sorted(key for key in keys if key.startswith(prefix)) for prefix in prefixes}

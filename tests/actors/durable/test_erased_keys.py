"""An erased key leaves no descendants and no subscriptions behind."""

import asyncio

import pytest

from actors import Actor, Ask, Durable, Jobs, Keyed, Subscribe, System, Tell, Topic, child, submit
from actors.durable.snapshot import TOMBSTONE
from actors.errors import StoreFailed
from actors.testing import MemoryStore, SharedMemoryStore

STORES = pytest.mark.parametrize("create_store", [lambda: MemoryStore(0.01), SharedMemoryStore])


class Note(Ask[int]):
    reminds: bool = False


class Close(Ask[None]):
    pass


class Join(Ask[None]):
    pass


class News(Tell):
    pass


class Diary(Actor):
    lines: Durable[int] = 0

    async def receive(self, message: Note | News):
        self.lines += 1
        if getattr(message, "reminds", False):
            self.context.remind("news", 3600.0, News())
            await submit(await self.context.spawn(Jobs, Actor, name="jobs"), Note(), delay_seconds=99)
        return self.lines

    async def stop(self, exit):
        self.lines += 100


class Account(Actor):
    visits: Durable[int] = 0
    starts = 0

    def __init__(self, key=""):
        self.diary = None

    async def start(self):
        Account.starts += 1

    async def receive(self, message: Note | Close | Join | News):
        self.visits += 1
        match message:
            case Note():
                self.diary = self.diary or await self.context.spawn(Diary, name="diary")
                return await self.diary.ask(message)
            case Join():
                await self.context.system.ref("news").ask(Subscribe(self.context.ref))
            case Close():
                self.context.erase()
        return None


async def list_stored(system):
    await system.journal.flush()
    return [key for key, _ in await system.journal.scan("") if not key.startswith("//nodes/")]


@STORES
@pytest.mark.parametrize("pause_seconds", [0.0, 90.0], ids=["running", "not spawned"])
@pytest.mark.parametrize("reminds", [False, True])
async def test_the_descendants_of_an_erased_key_are_erased(create_store, pause_seconds, reminds):
    """SEMANTICS 22.8"""
    async with System(store=create_store()) as system:
        accounts = await system.spawn(Keyed(Account, idle_seconds=10.0), name="accounts")
        await accounts.of("anna").ask(Note())
        await accounts.of("ann").ask(Note(reminds))
        await asyncio.sleep(pause_seconds)
        await accounts.of("ann").ask(Close())
        await asyncio.sleep(1.0)
        assert await list_stored(system) == ["accounts/anna", "accounts/anna/diary"]
        assert await accounts.of("ann").ask(Note()) == 1


async def test_a_key_without_descendants_is_gone_with_the_reply():
    store = MemoryStore(0.01)
    async with System(store=store) as system:
        ann = (await system.spawn(Keyed(Account), name="accounts")).of("ann")
        await ann.tell(News())
        await ann.ask(Close())
        assert not await store.scan("")


async def test_an_actor_without_a_key_keeps_the_states_of_its_children():
    async with System(store=MemoryStore()) as system:
        account = await system.spawn(Account, name="account")
        await account.ask(Note())
        await account.ask(Close())
        await asyncio.sleep(1.0)
        assert await list_stored(system) == ["account/diary"]


class FailingStore(MemoryStore):
    """Stores nothing after the commit of a tombstone, as if the process had been killed."""

    has_failed = may_fail = False

    async def commit(self, changes):
        if self.has_failed:
            raise StoreFailed("store", "the process is gone")
        await super().commit(changes)
        self.has_failed = self.may_fail and any(change.state == TOMBSTONE for change in changes)


@pytest.mark.parametrize("has_message", [False, True])
async def test_an_interrupted_erasure_is_completed_in_the_next_run(has_message):
    """SEMANTICS 22.8"""
    store = FailingStore()
    store.may_fail = True
    async with System(store=store) as system:
        ann = (await system.spawn(Keyed(Account), name="accounts")).of("ann")
        await ann.ask(Note(reminds=True))
        await ann.ask(Close())
    assert await store.scan("accounts/ann/diary")
    store.has_failed, store.may_fail, Account.starts = False, False, 0
    async with System(store=store) as system:
        ann = (await system.spawn(Keyed(Account, idle_seconds=None), name="accounts")).of("ann")
        if has_message:
            assert await ann.ask(Note()) == 1
        await asyncio.sleep(60.0)
        assert await list_stored(system) == (["accounts/ann", "accounts/ann/diary"] if has_message else [])
    assert Account.starts == has_message


@pytest.mark.real_loop
@pytest.mark.slow
async def test_a_key_in_a_worker_process_erases_its_descendants():
    async with System(store=(store := MemoryStore())) as system:
        await system.spawn_node("worker")
        ann = (await system.spawn(Keyed(child(Account, node="worker")), name="accounts")).of("ann")
        await ann.ask(Note())
        await ann.ask(Close())
    assert not await store.scan("")


@STORES
@pytest.mark.parametrize("idle_stops", [0, 1, 2])
async def test_a_publication_does_not_revive_an_erased_subscriber(create_store, idle_stops):
    """SEMANTICS 14.3"""
    async with System(store=create_store()) as system:
        news, accounts = await system.spawn(Topic, name="news"), await system.spawn(Keyed(Account), name="accounts")
        for key in ("ann", "bob"):
            await accounts.of(key).ask(Join())
        for _ in range(idle_stops):
            await accounts.of("ann").tell(News())
            await asyncio.sleep(3600.0)
        await accounts.of("ann").ask(Close())
        await asyncio.sleep(1.0)
        await news.tell(News())
        await asyncio.sleep(1.0)
        assert await list_stored(system) == ["accounts/bob"]
        assert system.cell_of(accounts.of("bob")).actor.visits == 2


async def test_a_subscriber_that_another_system_has_erased_is_not_revived():
    store = SharedMemoryStore()
    async with System("one", store=store) as one:
        news, accounts = await one.spawn(Topic, name="news"), await one.spawn(Keyed(Account), name="accounts")
        await accounts.of("ann").ask(Join())
        await asyncio.sleep(3600.0)
        async with System("two", store=store) as two:
            await (await two.spawn(Keyed(Account), name="accounts")).of("ann").ask(Close())
        await news.tell(News())
        await asyncio.sleep(1.0)
        assert await list_stored(one) == []


@STORES
async def test_a_key_is_not_listed_once_its_erasure_is_acknowledged(create_store):
    """SEMANTICS 21.6"""
    async with System(store=create_store()) as system:
        accounts = await system.spawn(Keyed(Account), name="accounts")
        for key in ("ann", "bob"):
            await accounts.of(key).ask(Note())
        await accounts.of("ann").ask(Close())
        assert await system.list_keys(accounts, limit=1) == ["bob"]
        await accounts.of("ann").ask(Note())
        assert await system.list_keys(accounts) == ["ann", "bob"]

"""An actor without a key finds the state that was copied from a store of one system."""

import asyncio
from contextlib import suppress

import pytest
from msgspec.msgpack import encode

from actors import Actor, Ask, Durable, Jobs, Keyed, StartFailed, StoreFailed, System, Tell, list_jobs, submit
from actors.durable.reminders import ReminderRecord
from actors.durable.store import Change
from actors.durable.wakeups import Wakeup, format_mark_key
from actors.message import type_name
from actors.testing import SharedMemoryStore
from tests.actors.durable.purses import Add, Coins


async def create_copied_store():
    store = SharedMemoryStore()
    async with System(store=store.states) as system:
        await (await system.spawn(Coins, name="purse")).ask(Add(5))
        queue = await system.spawn(Jobs, Actor, name="queue")
        for job_id in "abc":
            await submit(queue, Add(), id=job_id, delay_seconds=1e6)
    return store


async def read_actors(store, name):
    async with System(name, store=store) as system:
        purse, queue = await system.spawn(Coins, name="purse"), await system.spawn(Jobs, Actor, name="queue")
        return (await purse.ask(Add()))["coins"], "".join(job.id for job in await list_jobs(queue))


async def test_the_first_system_takes_the_state_and_keeps_it():
    """SEMANTICS 24.4"""
    store = await create_copied_store()
    found = [await read_actors(store, name) for name in ("web-2", "web-1", "web-2")]
    assert found == [(5, "abc"), (0, ""), (5, "abc")]
    assert all(key.startswith(("/web-2/", "//left/")) for key, _ in await store.states.scan(""))


async def test_only_one_of_several_systems_that_start_together_takes_it():
    store = await create_copied_store()
    coins, jobs = zip(*await asyncio.gather(*(read_actors(store, f"web-{n}") for n in range(3))), strict=True)
    assert (sorted(coins), sorted(jobs)) == ([0, 0, 5], ["", "", "abc"])


@pytest.mark.parametrize("stored_changes", range(13))
async def test_a_move_that_fails_after_any_change_neither_loses_nor_doubles_a_state(stored_changes, monkeypatch):
    store = await create_copied_store()
    apply, allowed = store.states.apply, iter(range(stored_changes))

    def apply_some(changes):
        for change in changes:
            if next(allowed, None) is None:
                raise StoreFailed("in memory", "the disk is gone")
            apply([change])

    with monkeypatch.context() as patch, suppress(StartFailed):
        patch.setattr(store.states, "apply", apply_some)
        await read_actors(store, "web-1")
    coins, jobs = zip(*[await read_actors(store, name) for name in ("web-2", "web-1")], strict=True)
    assert (sorted(coins), sorted(jobs)) == ([0, 5], ["", "abc"])
    assert await store.states.scan("//moving/") == []


async def test_a_system_with_a_state_of_its_own_keeps_both_and_warns(warnings):
    store = await create_copied_store()
    store.states.apply([Change("/web-1/purse", encode({"coins": 1}))])
    assert [(await read_actors(store, name))[0] for name in ("web-1", "web-2")] == [1, 5]
    assert any(entry.get("own") == "/web-1/purse" for entry in warnings)


async def test_a_system_whose_name_looks_random_takes_nothing():
    store = await create_copied_store()
    with pytest.raises(StartFailed, match="looks random"):
        await read_actors(store, "web-5f3a9c1e")
    assert await read_actors(store, "web-1") == (5, "abc")


class Ring(Tell):
    pass


class Wait(Ask[None]):
    pass


class Bell(Actor):
    rings: Durable[int] = 0

    def __init__(self, key: str, rung: asyncio.Event) -> None:
        self.rung = rung

    async def receive(self, message: Ring) -> None:
        self.rung.set()


class Tower(Actor):
    height: Durable[int] = 0

    async def start(self) -> None:
        self.rung = asyncio.Event()
        await self.context.spawn(Keyed(lambda key: Bell(key, self.rung)), name="bells")

    async def receive(self, message: Wait) -> None:
        await self.rung.wait()


@pytest.mark.real_loop
@pytest.mark.slow
async def test_the_reminder_of_a_key_in_a_worker_process_is_found():
    store, key = SharedMemoryStore(lease_seconds=300.0), "tower/bells/a"
    reminders = {"ring": ReminderRecord(type_name(Ring), b"\x80", 1.0)}
    mark = Change(format_mark_key(1.0, key), encode(Wakeup(1.0)))
    store.states.apply([Change("tower", encode({"height": 1})), Change(key, encode({"//reminders": reminders})), mark])
    async with System("web-1", store=store) as system:
        await system.spawn_node("far")
        await (await system.spawn(Tower, name="tower", node="far")).ask(Wait(), 240.0)
    assert [key for key, _ in await store.states.scan("") if "/web-1/" not in key] == []


@pytest.mark.real_loop
@pytest.mark.slow
async def test_a_placed_actor_does_not_take_the_keys_that_other_systems_share(warnings):
    store = SharedMemoryStore(lease_seconds=300.0)
    store.states.apply([Change("tower/bells/a", encode({"rings": 5}))])
    async with System("web-1", store=store) as system:
        await system.spawn_node("far")
        await system.spawn(Tower, name="tower", node="far")
    assert await store.states.scan("tower/") == [("tower/bells/a", encode({"rings": 5}))]
    assert any("may be shared keys" in entry["event"] for entry in warnings)

"""A database goes back to an earlier state while systems run."""

import asyncio
import copy
from contextlib import suppress

import pytest
from structlog.testing import capture_logs

from actors import Actor, Ask, Down, Durable, Jobs, Keyed, StoreFailed, Supervisor, System, child, list_jobs, submit
from actors.durable.store import Change, Stored
from actors.errors import LeaseLost
from actors.supervision import one_for_all, one_for_one
from actors.testing import SharedMemoryStore
from tests.actors.durable import postgres
from tests.actors.durable.rollbacks import run_database
from tests.e2e.binaries import needs_program

LEASE_SECONDS = 10.0


class Add(Ask[int]):
    amount: int


class Sleep(Ask[None]):
    seconds: float


class Total(Actor):
    total: Durable[int] = 0

    def __init__(self, key=""):
        pass

    async def receive(self, message: Add) -> int:
        self.total += message.amount
        return self.total


class Sleeper(Actor):
    async def receive(self, message: Sleep) -> None:
        await asyncio.sleep(message.seconds)


def back_up(store):
    """Returns a function that restores the states, and ends the lease as a session does that finds writes lost."""
    states = copy.deepcopy(store.states)

    def restore():
        store.states = states
        store.end("a")

    return restore


@pytest.mark.parametrize("is_keyed", [False, True])
async def test_an_actor_that_only_gets_reads_starts_again_from_what_is_stored(is_keyed):
    """SEMANTICS 24.12"""
    store = SharedMemoryStore(LEASE_SECONDS)
    async with System("a", store=store) as system:
        ref = await system.spawn(Keyed(Total) if is_keyed else Total, name="total")
        ref = ref.of("ann") if is_keyed else ref
        await ref.ask(Add(1))
        restore = back_up(store)
        await ref.ask(Add(10))
        restore()
        await asyncio.sleep(LEASE_SECONDS / 2)
        assert await ref.ask(Add(0)) == 1
        assert await ref.ask(Add(100)) == 101


@pytest.mark.parametrize("strategy", [one_for_one, one_for_all])
async def test_the_restarts_under_new_leases_do_not_count(strategy):
    """SEMANTICS 24.12"""
    store = SharedMemoryStore(LEASE_SECONDS)
    children = [child(Total, name=f"total-{number}") for number in range(30)]
    async with System("a", store=store) as system:
        await system.spawn(Supervisor(strategy, children=children), name="shop")
        for total in range(1, 4):
            store.end("a")
            await asyncio.sleep(LEASE_SECONDS)
            assert await system.ref("shop/total-29").ask(Add(1)) == total
        assert system.tree().children[0].statistics.restarts == 0


async def test_a_queue_has_only_the_stored_jobs_and_stores_nothing_about_the_others():
    """SEMANTICS 24.12"""
    store = SharedMemoryStore(LEASE_SECONDS)
    async with System("a", store=store) as system:
        jobs = await system.spawn(Jobs, Sleeper, name="jobs")
        await submit(jobs, Sleep(0.0), id="kept", delay_seconds=1000.0)
        restore = back_up(store)
        await submit(jobs, Sleep(0.0), id="lost", delay_seconds=1000.0)
        await submit(jobs, Sleep(4.0), id="lost while it runs")
        restore()
        await asyncio.sleep(2 * LEASE_SECONDS)
        assert [job.id for job in await list_jobs(jobs)] == ["kept"]


@pytest.mark.real_loop
@pytest.mark.slow
async def test_an_actor_in_a_worker_process_starts_again_and_stores_nothing_on_top_of_lost_writes():
    """SEMANTICS 24.12"""
    store = SharedMemoryStore(300.0)
    async with System("a", store=store) as system:
        await system.spawn_node("far")
        ref = await system.spawn(Total, name="total", node="far")
        await ref.ask(Add(1), None)
        restore = back_up(store)
        await ref.ask(Add(10), None)
        restore()
        await system.claims._begin_lease()
        assert await ref.ask(Add(0), None) == 1
        stored = await store.states.load(["/a/total"])
        system.claims.own_states.mark_outdated()  # The restart has not reached the worker process yet.
        with pytest.raises(Down, match="the lease under which the state was loaded is over"):
            await ref.ask(Add(100), None)
        assert await store.states.load(["/a/total"]) == stored


@pytest.mark.real_loop
@pytest.mark.slow
@pytest.mark.parametrize(
    "name",
    [
        pytest.param("etcd", marks=needs_program("etcdctl")),
        pytest.param("postgres", marks=needs_program("initdb", postgres.find_binary)),
    ],
)
async def test_a_session_whose_writes_are_lost_loses_its_lease_and_reports_the_cause(name):
    """SEMANTICS 24.12"""
    pytest.importorskip("asyncpg")
    with run_database(name) as database, capture_logs() as entries:
        sessions = {node: database.create_store(300).session(node) for node in ("writes", "renews", "lost nothing")}
        for node, session in sessions.items():
            await session.open()
            await session.commit([Change(node, b"kept")])
        await asyncio.to_thread(database.back_up)
        for node in ("writes", "renews"):
            await sessions[node].commit([Change(node, b"lost")])
        await asyncio.to_thread(database.restore)
        with pytest.raises(LeaseLost):
            await sessions["writes"].commit([Change("writes", None, [b"on top"])])
        with suppress(StoreFailed):  # Its connections are broken.
            await sessions["renews"].load(["renews"])
        with pytest.raises(LeaseLost):
            await sessions["renews"].renew()
        await sessions["lost nothing"].commit([Change("other", b"new")])
        await sessions["lost nothing"].renew()
        for node, session in sessions.items():
            await session.open()
            assert await session.load([node]) == [Stored(b"kept")]
            await session.commit([Change(node, b"new")])
            await session.renew()
            await session.close()
    assert [entry["node"] for entry in entries if "lost confirmed writes" in entry["event"]] == ["writes", "renews"]

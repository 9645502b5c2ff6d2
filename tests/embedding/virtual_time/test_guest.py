"""Programs with an event loop of their own run on the cluster's virtual clock."""

import asyncio
import datetime
import json
import time

import aiohttp
import anyio.to_thread
import pytest

from orchestrator import Cluster
from orchestrator.embedding import VirtualClock
from orchestrator.embedding.errors import NotServed
from orchestrator.embedding.virtual_time.guest import Guest
from orchestrator.embedding.virtual_time.guest_loop import GuestLoop
from podium import Unmet

pytestmark = pytest.mark.real_loop
BEGIN = "2027-03-01T00:00:00Z"
NOON = datetime.datetime(2027, 3, 1, 12, tzinfo=datetime.UTC)


def make_served_cluster() -> Cluster:
    return Cluster(0, serve=True, clock="virtual", begin=BEGIN)


async def test_a_program_sleeps_and_sees_the_date_in_the_clusters_time() -> None:
    wake_times: list[datetime.datetime] = []

    async def program() -> None:
        await asyncio.sleep((NOON - datetime.datetime.now(datetime.UTC)).total_seconds())
        wake_times.append(datetime.datetime.now(datetime.UTC))
        await asyncio.Event().wait()

    before = time.time()
    async with make_served_cluster() as cluster:
        guest = await cluster.beside(program())
        await cluster.advance(hours=11)
        assert wake_times == []
        await cluster.advance(hours=2)
        assert [round((wake_time - NOON).total_seconds(), 3) for wake_time in wake_times] == [0.0]
        assert guest.running
        assert before <= time.time() < before + 600
    assert not guest.running


async def test_an_idle_connection_costs_no_instants(monkeypatch: pytest.MonkeyPatch) -> None:
    turns = 0
    turn = GuestLoop.run_due_work

    def counting_run_due_work(self: GuestLoop) -> None:
        nonlocal turns
        turns += 1
        turn(self)

    async with make_served_cluster() as cluster:
        server = json.loads(cluster.kubeconfig())["clusters"][0]["cluster"]["server"]

        async def program() -> None:
            async with aiohttp.ClientSession() as session:
                async with session.get(f"{server}/livez", ssl=False) as response:
                    assert response.status == 200
                responded.set()
                await asyncio.Event().wait()

        responded = asyncio.Event()
        await cluster.beside(program())
        await responded.wait()
        monkeypatch.setattr(GuestLoop, "run_due_work", counting_run_due_work)
        await cluster.advance(hours=1)
    assert turns < 20


@pytest.mark.parametrize("run_in_thread", [asyncio.to_thread, anyio.to_thread.run_sync])
async def test_time_stands_still_while_a_thread_of_the_program_works(run_in_thread) -> None:
    async with make_served_cluster() as cluster:
        started = cluster.system.clock.monotonic()
        took: list[float] = []

        async def program() -> None:
            await run_in_thread(time.sleep, 0.02)
            took.append(cluster.system.clock.monotonic() - started)

        await cluster.beside(program())
        await cluster.advance(hours=1)
    assert took[0] < 1.0


async def test_stopping_raises_what_the_program_ended_with() -> None:
    async def program() -> None:
        raise ValueError("broken")

    async with make_served_cluster() as cluster:
        guest: Guest = await cluster.beside(program())
        await cluster.pause(0.1)
        with pytest.raises(ValueError, match="broken"):
            await guest.stop()
        await guest.stop()


async def test_it_needs_a_port() -> None:
    async with Cluster(0, clock="virtual") as cluster:
        with pytest.raises(NotServed):
            await cluster.beside(asyncio.sleep(0))


async def test_an_idle_hour_has_few_instants() -> None:
    async with Cluster(0, clock="virtual") as cluster:
        await cluster.advance(minutes=10)
        clock = cluster.system.clock
        assert isinstance(clock, VirtualClock)
        before = clock.jumps
        await cluster.advance(hours=1)
        assert clock.jumps - before < 300


@pytest.mark.slow
async def test_the_blocking_client_of_a_program_does_not_extend_a_wait(monkeypatch):
    from kubernetes import client, config

    monkeypatch.setattr("orchestrator.embedding.virtual_time.guest_loop.THREAD_SECONDS", 60)
    monkeypatch.setattr("orchestrator.embedding.virtual_time.wait_extension.REACTION_SECONDS", 2)

    async def poll_forever(api):
        while True:
            await asyncio.to_thread(client.CoreV1Api(api).read_namespace, "default")
            await asyncio.sleep(40)

    async with make_served_cluster() as cluster:
        with config.new_client_from_config_dict(json.loads(cluster.kubeconfig())) as api:
            guest = await cluster.beside(poll_forever(api))
            with pytest.raises(Unmet):
                await cluster.wait("namespace/default", lambda _: cluster.age() > 100, timeout=60)
            await guest.stop()

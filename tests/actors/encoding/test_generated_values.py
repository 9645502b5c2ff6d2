"""Generated values of generated types cross every boundary whole, and without a warning."""

import asyncio

import pytest

from actors import Job, Jobs, System, child, submit
from actors.testing import MemoryStore
from tests.actors.encoding.boundaries import CountApplied, Recall, create_echoer, create_keeper, define_types
from tests.actors.encoding.samples import LEAVES, describe, draw_typed_value

SEEDS = range(6 * len(LEAVES))


async def assert_echoed(send, seed):
    """``send`` gets a message, and returns the reply."""
    classes, (_, value) = define_types(seed), draw_typed_value(seed)
    for how in ("return", "later"):
        assert describe(await send(classes.Echo(value, how))) == describe(value), f"seed {seed}"
    with pytest.raises(classes.Refusal) as raised:
        await send(classes.Echo(value, "refuse"))
    assert describe(raised.value.value) == describe(value), f"seed {seed}"


@pytest.mark.parametrize("seed", SEEDS)
async def test_a_value_crosses_each_boundary_of_a_system_whole(seed, warnings):
    """SEMANTICS 1.13, 5.2, 22.15"""
    classes, (_, value), store = define_types(seed), draw_typed_value(seed), MemoryStore()
    async with System(store=store) as system:
        await assert_echoed((await system.spawn(classes.Echoer)).ask, seed)
        jobs = await system.spawn(Jobs, classes.Echoer, name="jobs")
        await assert_echoed(jobs.ask, seed)
        for how in ("return", "later", "refuse"):
            await submit(jobs, classes.Echo(value, how), id=how, delay_seconds=60.0)
        keeper = await system.spawn(classes.Keeper, name="keeper")
        for how in ("field", "event"):
            assert describe(await keeper.ask(classes.Echo(value, how))) == describe(value)
    for _ in range(2):  # The first run reads the stored jobs and the event, and the second run reads the results.
        async with System(store=store) as system:
            jobs = await system.spawn(Jobs, classes.Echoer, name="jobs")
            keeper = await system.spawn(classes.Keeper, name="keeper")
            await asyncio.sleep(61.0)
            await assert_echoed(lambda message, jobs=jobs: Job(jobs, message.how, classes.Echo).result(), seed)
            assert await keeper.ask(Recall()) == [describe(value)] * 3
    assert warnings == []


@pytest.mark.slow
@pytest.mark.real_loop
async def test_values_cross_to_another_process_and_back_whole(warnings):
    """SEMANTICS 1.13, 5.2"""
    async with System("main", store=MemoryStore()) as system:
        await system.spawn_node("worker")
        for seed in SEEDS:
            await assert_echoed((await system.spawn(create_echoer, seed, node="worker")).ask, seed)
            jobs = await system.spawn(Jobs, child(create_echoer, seed, node="worker"), name=f"jobs{seed}")

            async def run_job(message, jobs=jobs):
                return await (await submit(jobs, message)).result()

            await assert_echoed(run_job, seed)
    assert warnings == []


@pytest.mark.slow
@pytest.mark.real_loop
async def test_state_events_and_reminders_that_one_process_stores_are_whole_in_another(warnings):
    """SEMANTICS 22.10, 22.15, 25.1"""

    async def store_and_recall(seed, writer, reader):
        classes, (_, value), name = define_types(seed), draw_typed_value(seed), f"keeper-{seed}-{bool(writer)}"
        keeper = await system.spawn(create_keeper, seed, name=name, **writer)
        for how in ("field", "event", "remind and stop"):
            await keeper.ask(classes.Echo(value, how))
        await system.stop_actor(keeper)
        keeper = await system.spawn(create_keeper, seed, name=name, **reader)
        while len(recalled := await keeper.ask(Recall())) < 3:
            continue
        assert recalled == [describe(value)] * 3, f"seed {seed}"
        assert await keeper.ask(CountApplied()) == 1, "the reader replays the event"

    async with System("main", store=MemoryStore()) as system:
        await system.spawn_node("worker")
        for seed in SEEDS[: 3 * len(LEAVES)]:
            await store_and_recall(seed, {"node": "worker"}, {})
            await store_and_recall(seed, {}, {"node": "worker"})
    assert warnings == []

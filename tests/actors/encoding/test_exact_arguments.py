"""Where an application cannot write an annotation, the standard value types arrive as they are."""

import asyncio
import copy
from collections import Counter, deque
from datetime import date, datetime
from decimal import Decimal
from fractions import Fraction
from pathlib import Path
from uuid import UUID

import pytest

from actors import Actor, Ask, BlockingPool, Jobs, Keyed, StartFailed, System, Unpackable, child, submit
from actors.blocking import run
from actors.testing import MemoryStore
from tests.actors.encoding.samples import BERLIN, Box, Colour

VALUES = [Decimal("1.50"), UUID(int=1), date(2027, 1, 1), datetime(2027, 1, 1, tzinfo=BERLIN), (1, [2]), {1}, 2**70]
VALUES += [{"a": Counter("a")}, deque([1], 3), Path("a"), Fraction(1, 3), {"plain": [1]}, (b"large" * 20_000,)]


class Show(Ask[str]):
    pass


class Reporter(Actor):
    def __init__(self, *args, **kwargs):
        self.arguments = args, kwargs

    async def receive(self, message: Show):
        self.context.progress(VALUES)
        return repr(self.arguments)


class Slow(Reporter):
    async def receive(self, message: Show):
        self.context.progress(VALUES)
        await asyncio.Event().wait()


def create_reporter(key: UUID):
    return Reporter(key)


async def wait_for_progress(jobs):
    job = await submit(jobs, Show())
    while (progress := (await job.status()).progress) is None:
        continue
    await job.cancel()
    return progress


@pytest.mark.real_loop
async def test_a_blocking_pool_gets_and_returns_exact_values():
    """SEMANTICS 1.18"""
    async with System(store=MemoryStore()) as system:
        pool, jobs = await system.spawn(BlockingPool), await system.spawn(Jobs, BlockingPool, name="jobs")
        for value in VALUES:
            assert repr(await pool.ask(run(copy.copy, value))) == repr(value)
            assert repr(await (await submit(jobs, run(copy.copy, value))).result()) == repr(value)
        for value in (Box(1), [Colour.RED]):
            with pytest.raises(Unpackable, match=r"Run\.args .*register_type"):
                await pool.ask(run(copy.copy, value))


async def test_the_progress_of_a_job_is_exact():
    """SEMANTICS 1.18"""
    async with System() as system:
        assert repr(await wait_for_progress(await system.spawn(Jobs, Slow))) == repr(VALUES)


@pytest.mark.slow
@pytest.mark.real_loop
async def test_arguments_keys_and_progress_cross_to_another_process_exactly():
    """SEMANTICS 1.18, 21.7"""
    async with System("main") as system:
        await system.spawn_node("worker")
        placed = await system.spawn(Reporter, *VALUES, node="worker", price=Decimal(1))
        assert await placed.ask(Show()) == repr((tuple(VALUES), {"price": Decimal(1)}))
        keyed = await system.spawn(Keyed(child(create_reporter, node="worker")))
        assert await keyed.of(UUID(int=1)).ask(Show()) == repr(((UUID(int=1),), {}))
        assert repr(await wait_for_progress(await system.spawn(Jobs, child(Slow, node="worker")))) == repr(VALUES)
        with pytest.raises(StartFailed, match=r"Place\.args .*Box"):
            await system.spawn(Reporter, Box(1), node="worker")

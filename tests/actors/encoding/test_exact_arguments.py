"""Where an application cannot write an annotation, the standard value types arrive as they are."""

import asyncio
import copy
import os
import shutil
import time
from collections import Counter, OrderedDict, defaultdict, deque
from datetime import date, datetime
from decimal import Decimal
from fractions import Fraction
from pathlib import Path
from urllib.parse import urlparse
from uuid import UUID

import pytest

from actors import Actor, Ask, BlockingPool, Jobs, Keyed, StartFailed, System, Unpackable, child, submit
from actors.blocking import Run, Where, run
from actors.codec import Codec
from actors.testing import MemoryStore
from tests.actors.encoding.samples import BERLIN, Box, Colour

VALUES = [Decimal("1.50"), UUID(int=1), date(2027, 1, 1), datetime(2027, 1, 1, tzinfo=BERLIN), (1, [2]), {1}, 2**70]
VALUES += [{"a": Counter("a")}, deque([1], 3), Path("a"), Fraction(1, 3), {"plain": [1]}, (b"large" * 20_000,)]
VALUES += [
    Where.THREAD,
    urlparse("http://a/b"),
    time.gmtime(0),
    os.terminal_size((2, 1)),
    type(shutil.disk_usage("/"))(3, 2, 1),
]
VALUES += [defaultdict(list, a=[(1,)]), {Decimal(1): 1, "1": 2}, {(1, UUID(int=2)): {frozenset([(3,)])}}]
VALUES += [[(1, date(2027, 1, 1)), None, (), [Decimal(1), OrderedDict(a=bytearray(b"a"))]], ValueError("a")]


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


def transfer(value):
    """The copy of a pool's result, and the size of its encoding."""
    codec = Codec(None)
    body = codec.encode_reply(Run, value)
    return codec.get_reply_decoder(Run)(body), len(body)


def test_each_value_is_exact_alone_and_beside_the_others():
    """SEMANTICS 1.18"""
    moved = OrderedDict(a=(1,), b=Decimal(2))
    moved.move_to_end("a")
    with_plain_form = [value for value in VALUES if type(value) in (tuple, list, set, defaultdict, Decimal, Where)]
    for value in (*VALUES, VALUES, with_plain_form[:-1], moved):
        assert repr(transfer(value)[0]) == repr(value)
    assert transfer(os.stat(__file__))[0].st_mtime_ns == os.stat(__file__).st_mtime_ns
    with pytest.raises(Unpackable, match="factory of a defaultdict"):
        transfer(defaultdict(lambda: 1))


@pytest.mark.parametrize(
    "value",
    [
        ("image/png", bytes(100_000)),
        {"price": Decimal(1), "image": bytearray(100_000)},
        memoryview(bytes(100_000)),
        [(number, "name", UUID(int=number)) for number in range(2000)],
    ],
    ids=lambda value: type(value).__name__,
)
def test_the_contents_of_a_value_are_sent_once(value):
    copied, size = transfer(value)
    assert (type(copied), copied) == (type(value), value)
    assert size < 1.1 * len(Codec(None).encode_raw(value))

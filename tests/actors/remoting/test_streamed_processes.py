"""Streamed replies from worker processes."""

import os
import signal
import sys

import pytest

from actors import Down, Keyed, Pool, PoolSize, System, child
from bench.actors.streams import measure_growth_mib, spawn_source
from tests.actors.source import Chunks, Count, Inspect, Source, read_all

pytestmark = [pytest.mark.real_loop, pytest.mark.slow, pytest.mark.usefixtures("unconfigured")]


class Reader(Source):
    async def start(self):
        self.record.produced = len(await read_all(self.context.system.ref("sources", "local").of("x"), Count(200)))


async def test_streams_from_a_worker_process_end_are_closed_and_fail_with_it():
    """SEMANTICS 8.13, 8.14, 8.15"""
    async with System() as system:
        for node in ("one", "two"):
            await system.spawn_node(node)
        keyed = (await system.spawn(Keyed(child(Source, node="one")), name="sources")).of("x")
        pool = await system.spawn(Pool, child(Source, node="two"), PoolSize(1, 1))
        for ref in (keyed, pool):
            assert await read_all(ref, Count(200)) == list(range(200))
            assert await read_all(ref, Chunks(3, 2 << 20)) == [bytes(2 << 20)] * 3
            async with ref.stream(Count(), 60.0) as items:
                await anext(items)
            while (await ref.ask(Inspect(), 60.0))[1]:
                pass
        reader = await system.spawn(Reader, node="two")
        assert (await reader.ask(Inspect(), 60.0))[0] == 200
        async with keyed.stream(Count(), 60.0) as items:
            os.kill((await keyed.ask(Inspect(), 60.0))[2], signal.SIGKILL)
            with pytest.raises(Down):
                assert [item async for item in items]


async def test_a_process_is_replaced_only_after_its_last_stream_has_ended():
    """SEMANTICS 8.15, 16.16"""
    async with System() as system:
        await system.spawn_node("one")
        pool = await system.spawn(Pool, child(Source, node="one"), PoolSize(2, 2, jobs_per_process=1))
        assert await read_all(pool, Count(3, seconds=0.1)) == [0, 1, 2]
        assert (await pool.ask(Inspect(), 60.0))[0] == 0


@pytest.mark.skipif(sys.platform != "linux", reason="needs /proc")
@pytest.mark.parametrize("mib", [64, pytest.param(1024, marks=pytest.mark.nightly)])
async def test_a_long_stream_to_a_slow_reader_needs_little_memory_in_both_processes(mib):
    """SEMANTICS 8.14"""
    async with System() as system:
        assert max(await measure_growth_mib(await spawn_source(system), mib << 20)) < 20

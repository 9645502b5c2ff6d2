"""What the setting ``jobs_per_process`` must leave unchanged in a pool."""

import asyncio

import msgspec
import pytest

from actors import Jobs, Pool, PoolSize, System, child
from tests.actors.replacement_scenario import Leak, Leaker, Process


@pytest.mark.parametrize("jobs_per_process", [1, 3])
@pytest.mark.parametrize("kind", [Pool, Jobs])
async def test_jobs_that_a_process_has_not_admitted_start_in_arrival_order(kind, jobs_per_process):
    """SEMANTICS 16.3"""
    async with System() as system:
        process = Process(system, jobs_per_process)
        pool = await system.spawn(kind, child(Leaker, process), PoolSize(8, 8))
        replacing = asyncio.create_task(process.replace_when_retired())
        await asyncio.gather(*(pool.ask(Leak(number, 0.01), 60.0) for number in range(30)))
        replacing.cancel()
    assert process.begun == list(range(30))


def test_a_size_without_the_setting_has_the_encoded_fields_of_earlier_releases():
    assert list(msgspec.to_builtins(PoolSize())) == ["minimum", "maximum", "idle_seconds", "job_seconds", "intensity"]
    size = PoolSize(jobs_per_process=2)
    assert msgspec.msgpack.decode(msgspec.msgpack.encode(size), type=PoolSize) == size


def test_the_field_of_a_subclass_keeps_its_position():
    class LabelledSize(PoolSize, frozen=True):
        label: str = ""

    assert LabelledSize(1, 2, 30.0, 60.0, PoolSize().intensity, "render").label == "render"

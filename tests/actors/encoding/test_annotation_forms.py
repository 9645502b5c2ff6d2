"""A value of a generated annotation arrives equal and of the same types, or is refused before it is acknowledged."""

import asyncio
import sys
import types

import pytest

from actors import ActorError, Job, Jobs, System, migration, submit
from actors.testing import MemoryStore
from tests.actors.encoding.annotation_forms import draw_module
from tests.actors.encoding.samples import describe

CASES_PER_TEST = 20


def define_migrated(keeper):
    def set_title(self, saved):
        return saved | {"title": "new"}

    keep_event = migration(1, events=True, defaults=True)(lambda _, *event: [event])
    return type("Keeper", (keeper,), {"step": migration(1, defaults=True)(set_title), "keep": keep_event})


async def is_accepted(sending, is_declared):
    try:
        await sending
    except ActorError as error:
        if is_declared or "cannot be packed" not in str(error):
            raise
        return False
    return True


async def check_module(module, is_declared):
    value, store, instances = module.create_value(), MemoryStore(), []
    expected, echo = describe(value), module.Echo

    async def spawn(system, cls, name):
        return await system.spawn(lambda: instances.append(cls()) or instances[-1], name=name)

    async def ask(ref, message):
        assert describe(await ref.ask(message)) == expected

    async with System(store=store) as system:
        jobs = await system.spawn(Jobs, module.Mirror, name="jobs")
        keeper = await spawn(system, module.Keeper, "keeper")
        if await is_accepted(ask(await system.spawn(module.Mirror), echo(value)), is_declared):
            assert describe(module.seen.pop()) == expected
        await is_accepted(ask(await system.spawn(module.Mirror), module.Fetch()), is_declared)
        has_job = await is_accepted(submit(jobs, echo(value), id="job", delay_seconds=60.0), is_declared)
        has_field = await is_accepted(keeper.ask(module.Keep("field")), is_declared)
        has_event = await is_accepted(keeper.ask(module.Keep("event")), is_declared)
    for cls, replays in ((module.Keeper, True), (migrated := define_migrated(module.Keeper), True), (migrated, False)):
        async with System(store=store) as system:
            await (await spawn(system, cls, "keeper")).ask(module.Keep("nothing"))
            assert list(map(describe, instances[-1].field)) == [expected] * has_field
            assert list(map(describe, instances[-1].noted)) == [expected] * (has_event and replays)
            if has_job:
                jobs = await system.spawn(Jobs, module.Mirror, name="jobs")
                await asyncio.sleep(61.0)
                assert describe(await Job(jobs, "job", echo).result()) == expected
    assert list(map(describe, module.seen)) == [expected] * has_job


@pytest.mark.parametrize("batch", [*range(6), *(pytest.param(n, marks=pytest.mark.nightly) for n in range(6, 1000))])
async def test_a_value_arrives_exactly_or_is_refused(batch, monkeypatch, warnings):
    """SEMANTICS 1.14, 1.17, 22.11"""
    for seed in range(batch * CASES_PER_TEST, (batch + 1) * CASES_PER_TEST):
        source, is_declared = draw_module(seed)
        module = types.ModuleType("generated")
        monkeypatch.setitem(sys.modules, module.__name__, module)
        try:
            exec(source, vars(module))
            await check_module(module, is_declared)
        except Exception as error:
            error.add_note(f"seed {seed}:{source.partition('V = ')[2]}")
            raise
    assert {entry["event"] for entry in warnings} <= {"actor restarts"}

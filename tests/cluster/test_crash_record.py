"""An actor that keeps crashing is a degradation until it has recovered."""

import asyncio

import pytest

from actors import Actor, System, Tell
from orchestrator.cluster.crash_record import RECOVERY_SECONDS, CrashRecord
from orchestrator.cluster.specs import RESTARTS, build_component_spec


class Crash(Tell, wire_name="tests.crash_record.Crash"): ...


class Fragile(Actor):
    async def receive(self, message: Crash) -> None:
        raise ValueError("bad\ninput")


def list_causes(record):
    return [failure.cause for failure in record.list_crash_loops()]


@pytest.mark.parametrize("seconds_between_crashes", [1, 600])
async def test_repeated_crashes_are_listed_until_the_actor_has_recovered(seconds_between_crashes):
    async with System() as system:
        record = CrashRecord(system)
        actor = await system.spawn(build_component_spec(Fragile, "fragile"))
        causes = []
        for _ in range(3):
            await actor.tell(Crash())
            await asyncio.sleep(seconds_between_crashes)
            causes.append(list_causes(record))
        assert causes == [[], [], ["fragile: ValueError: bad input"]]
        await asyncio.sleep(max(RECOVERY_SECONDS, seconds_between_crashes + 1))
        assert list_causes(record) == []


async def test_an_actor_that_cannot_start_again_is_listed_with_the_error_of_its_start():
    instances = [Fragile()]
    async with System(intensity=RESTARTS) as system:
        record = CrashRecord(system)
        await system.spawn(build_component_spec(instances.pop, "fragile"))
        system.kill("fragile")
        await asyncio.sleep(300)
        assert list_causes(record) == ["fragile: IndexError: pop from empty list"]

"""An actor that keeps crashing is a degradation until it has recovered."""

import asyncio
from contextlib import suppress

import pytest

from actors import Actor, ActorError, System, Tell
from orchestrator.cluster.crash_record import RECOVERY_SECONDS, CrashRecord
from orchestrator.cluster.specs import RESTARTS, build_component_spec
from orchestrator.store.log.memory_log import MemoryLog
from orchestrator.store.protocol import Batch, Change
from orchestrator.store.replication import replica
from orchestrator.store.store import Store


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


async def test_a_store_whose_snapshots_keep_failing_is_listed_with_the_error_of_the_disk(monkeypatch):
    class FailingLog(MemoryLog):
        async def save_snapshot(self, position, chunks):
            raise OSError("Input/output error")

    monkeypatch.setattr(replica, "SNAPSHOT_ENTRIES", 3)
    log = FailingLog()
    async with System(intensity=RESTARTS) as system:
        record = CrashRecord(system)
        store = await system.spawn(build_component_spec(lambda: Store(log), "store"))
        for _ in range(10):
            with suppress(ActorError):
                await store.ask(Batch([Change("key", (b"value",))]))
            await asyncio.sleep(1)
        [cause] = list_causes(record)
        assert cause.startswith("store: OSError: Input/output error")

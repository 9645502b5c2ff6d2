"""The conformance suite on the built-in stores, and tests of the store's actor."""

from __future__ import annotations

from pathlib import Path

import pytest

from actors import System, child
from orchestrator.store.log.interface import StoreLog
from orchestrator.store.log.memory_log import MemoryLog
from orchestrator.store.log.sqlite_log import SqliteLog
from orchestrator.store.protocol import Batch, Change, ChangeOutcome
from orchestrator.store.replication.group import FromMember
from orchestrator.store.store import Store
from tests.store.conformance import RunningStore
from tests.store.guarantees import Guarantee, every_promise


async def check_guarantee(guarantee: Guarantee, log: StoreLog) -> None:
    async with System() as system:
        running = RunningStore(system, await system.spawn(child(Store, log, name="store")), restart=lambda: restart())

        async def restart() -> None:
            await system.stop_actor(running.store)
            running.store = await system.spawn(child(Store, log, name="store"))

        await guarantee(running)


@every_promise
async def test_a_store_in_memory_keeps_its_promise(promise: Guarantee) -> None:
    await check_guarantee(promise, MemoryLog())


@pytest.mark.real_loop
@every_promise
async def test_a_store_of_one_member_keeps_its_promise(promise: Guarantee, tmp_path: Path) -> None:
    await check_guarantee(promise, SqliteLog(tmp_path / "store.db"))


@pytest.mark.parametrize("frame", [b"", b"\xc1", b"\x92\xcc\xff\x01", b"\x92\xa1\xff\x01"])
async def test_undecodable_member_frames_are_ignored(frame: bytes) -> None:
    async with System() as system:
        store = await system.spawn(child(Store, MemoryLog(), name="store"))
        await store.tell(FromMember(frame))
        reply = await store.ask(Batch([Change("a/1", (b"m",))]))
        assert reply.results[0].outcome is ChangeOutcome.DONE
        statistics = system.statistics_of(store)
        assert statistics is not None
        assert statistics.restarts == 0

"""What the other members report about the backups of member 1."""

import asyncio

import pytest

from actors import System, child
from orchestrator.cluster.members.backup_monitor import BackupMonitor
from orchestrator.store.log.memory_log import MemoryLog
from orchestrator.store.store import Store
from tests.support.degradations import read_causes

SCHEDULE = "@every 100s"


@pytest.mark.parametrize(
    ("successor", "schedule"), [(1, SCHEDULE), (1, ""), (3, SCHEDULE)], ids=["returns", "ends backups", "is replaced"]
)
async def test_the_backup_of_a_lost_member_is_overdue_until_the_member(successor, schedule):
    async with System() as system:
        store = await system.spawn(child(Store, MemoryLog(), name="store"))

        async def start_member(member, schedule):
            now = system.clock.time()
            return await system.spawn(
                child(BackupMonitor, store, member, schedule, lambda: now, name=f"member-{member}")
            )

        first = await start_member(1, SCHEDULE)
        await start_member(2, "")
        await asyncio.sleep(190)
        assert read_causes(system) == {}
        await system.stop_actor(first)
        await asyncio.sleep(60)
        assert "member 1" in read_causes(system)["backup-overdue"]
        await start_member(successor, schedule)
        await asyncio.sleep(30)
        assert read_causes(system) == {}

"""Which starts begin a new incarnation, with a real store whose log is in memory."""

import shutil

import pytest

from actors import System, child
from orchestrator.client.nodes.incarnation import COPY, RECOVERY, RESTORE, ROLLBACK
from orchestrator.cluster.incarnation.gate import (
    INCARNATION_KEY,
    EtcdIncarnationGate,
    IncarnationGate,
    decode_incarnation,
)
from orchestrator.cluster.incarnation.record import (
    MIN_REVISION_BUMP,
    RECORD_FILE,
    STAMP_FILE,
    list_missing_nodes,
    read_incarnation_record,
    schedule_incarnation,
    update_incarnation_record,
)
from orchestrator.store.etcd_backend.rollback import RollbackRecord
from orchestrator.store.log.memory_log import MemoryLog
from orchestrator.store.protocol import Batch, Change, Get
from orchestrator.store.store import Store
from tests.support.degradations import read_causes


class Server:
    def __init__(self, data_dir):
        (data_dir / "store").mkdir(parents=True)
        self.data_dir, self.log = data_dir, MemoryLog()

    async def run(self, *arguments, gate=IncarnationGate, **options):
        """Start, write one key and stop. Returns the number and the cause of the incarnation in the store."""
        async with System() as system:
            store = await system.spawn(child(lambda: Store(self.log)), name="store")
            await system.spawn(child(lambda: gate(store, self.data_dir, *arguments, **options)), name="gate")
            reply = await store.ask(Get([INCARNATION_KEY]))
            await store.ask(Batch([Change(f"key-{reply.revision}", (b"",), expect=0)]))
            self.revision, self.failures = reply.revision, read_causes(system)
        incarnation = decode_incarnation(reply.values[0])
        assert self.failures or read_incarnation_record(self.data_dir).incarnation == incarnation
        return incarnation.number, incarnation.cause


@pytest.fixture
def server(tmp_path):
    return Server(tmp_path / "data")


async def test_restarts_a_rename_and_a_damaged_record_continue_the_incarnation(server, tmp_path):
    assert await server.run() == await server.run() == (1, "")
    server.data_dir = server.data_dir.rename(tmp_path / "renamed")
    assert await server.run() == (1, "")
    (server.data_dir / RECORD_FILE).write_text("{")
    assert await server.run() == (1, "")
    assert server.revision < 10


async def test_a_command_begins_one_incarnation_and_skips_revisions(server):
    await server.run()
    schedule_incarnation(server.data_dir, RESTORE, 1000.0)
    assert await server.run() == await server.run() == (2, RESTORE)
    assert server.revision > MIN_REVISION_BUMP


async def test_an_older_copy_of_the_store_is_a_rollback(server):
    await server.run()
    old_stamp = (server.data_dir / STAMP_FILE).read_bytes()
    await server.run()
    (server.data_dir / STAMP_FILE).write_bytes(old_stamp)
    assert await server.run() == await server.run() == (2, ROLLBACK)


@pytest.mark.parametrize(("is_member", "expected"), [(False, (2, COPY)), (True, (1, ""))])
async def test_a_copy_of_a_single_servers_whole_directory_begins_an_incarnation(server, tmp_path, is_member, expected):
    await server.run(is_member=is_member)
    copy = shutil.copytree(server.data_dir, tmp_path / "copy")
    while (copy / STAMP_FILE).stat().st_ctime_ns == (server.data_dir / STAMP_FILE).stat().st_ctime_ns:
        (copy / STAMP_FILE).touch()  # The kernel's clock has a resolution of milliseconds.
    server.data_dir = copy
    assert await server.run(is_member=is_member) == await server.run(is_member=is_member) == expected


async def test_a_stamp_that_cannot_be_written_is_reported(server):
    (server.data_dir / STAMP_FILE).mkdir()
    assert await server.run() == (1, "")
    assert list(server.failures) == ["incarnation-record"]


async def test_an_etcd_with_a_lower_revision_or_an_undone_history_is_a_rollback(server):
    rollback = RollbackRecord()
    for _ in range(3):
        assert await server.run(rollback, gate=EtcdIncarnationGate) == (1, "")
    server.log = MemoryLog()
    for _ in range(2):
        assert await server.run(rollback, gate=EtcdIncarnationGate) == (2, ROLLBACK)
    rollback.needs_incarnation = True
    for _ in range(2):
        assert await server.run(rollback, gate=EtcdIncarnationGate) == (3, ROLLBACK)
    rollback.restored_before = server.revision
    for _ in range(2):
        assert await server.run(rollback, gate=EtcdIncarnationGate) == (4, ROLLBACK)


@pytest.mark.parametrize(("cause", "missing"), [(RESTORE, ("late",)), (ROLLBACK, ("late",)), (RECOVERY, ())])
async def test_the_nodes_of_the_last_incarnation_may_hold_files_of_earlier_claims(server, cause, missing):
    await server.run()
    update_incarnation_record(server.data_dir, nodes=("late",))
    if cause == ROLLBACK:
        (server.data_dir / STAMP_FILE).unlink()
    else:
        schedule_incarnation(server.data_dir, cause, 1000.0)
    await server.run()
    began = read_incarnation_record(server.data_dir).incarnation.began / 1000
    assert list_missing_nodes(server.data_dir, began - 1) == missing
    assert list_missing_nodes(server.data_dir, began + 1) == ()

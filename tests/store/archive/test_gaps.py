"""Gaps of the recorded history, and its reads while the disk is full."""

import pytest

from actors import Refused, System, child
from orchestrator.store.archive import files
from orchestrator.store.archive.protocol import FindHistoryPoint, ListGaps
from orchestrator.store.archive.recorder import HistoryRecorder
from orchestrator.store.archive.retention import ArchiveRetention
from orchestrator.store.archive.segment import ArchiveSegment
from orchestrator.store.log.memory_log import MemoryLog
from orchestrator.store.protocol import Batch, Change, Compact, Get, GetChangesUntil, GetKeyChanges
from orchestrator.store.store import Store
from tests.store.full_disks.member import ThreadlessSystem


class Site:
    """A store and its recorder in virtual time. Each write takes a second."""

    def __init__(self, system: System, monkeypatch):
        self._system, self._monkeypatch = system, monkeypatch

    async def start(self, folder):
        self.store = await self._system.spawn(child(Store, MemoryLog(), name="store"))
        self.recorder = await self._system.spawn(child(HistoryRecorder, self.store, folder, ArchiveRetention()))

    def leave_free(self, size):
        self._monkeypatch.setattr(files, "measure_free_bytes", lambda folder: size)

    async def put(self, key, value):
        """Returns the revision, and a time at which it was current."""
        revision = (await self.store.ask(Batch([Change(key, value and (value,))]))).revision
        await self._system.clock.sleep(1)
        return revision, round(self._system.clock.time() * 1000) - 500

    async def list_values(self, key, **options):
        return [change.value.parts[0] for change in await self.recorder.ask(GetKeyChanges(key, **options))]


@pytest.fixture
async def site(tmp_path, monkeypatch):
    async with ThreadlessSystem() as system:
        site = Site(system, monkeypatch)
        await site.start(tmp_path)
        await site.put("unchanged", b"1")
        await site.put("x", b"1")
        assert await site.recorder.ask(ListGaps()) == []
        yield site


async def test_the_store_answers_for_what_a_full_disk_does_not_take(site):
    site.leave_free(files.MIN_FREE_BYTES)
    (second, second_time), (third, _) = await site.put("x", b"2"), await site.put("x", b"3")
    assert await site.list_values("x") == [b"3", b"2", b"1"]
    assert await site.list_values("x", before=third, limit=1) == [b"2"]
    assert (await site.recorder.ask(FindHistoryPoint(at=second_time))).revision == second
    assert (await site.recorder.ask(FindHistoryPoint(at=second_time - 1000))).revision == second - 1
    assert (await site.recorder.ask(Get(["x"], second))).values[0].parts == (b"2",)
    assert [change.revision for change in await site.recorder.ask(GetChangesUntil(third))] == [third, second]
    assert await site.recorder.ask(ListGaps()) == []


@pytest.mark.parametrize("free_bytes", [0, 1 << 30], ids=["still full", "room again"])
async def test_a_gap_is_listed_and_reads_in_it_are_refused(site, free_bytes):
    site.leave_free(0)
    lost, lost_time = await site.put("x", b"2")
    kept, _ = await site.put("x", b"3")
    last, _ = await site.put("other", b"1")
    await site.store.ask(Compact(last))
    site.leave_free(free_bytes)
    assert [(gap.after, gap.until) for gap in await site.recorder.ask(ListGaps("x"))] == [(lost - 1, last)]
    assert await site.recorder.ask(ListGaps("unchanged")) == []
    assert len(await site.recorder.ask(ListGaps("missing"))) == 1
    assert await site.list_values("x") == await site.list_values("x", before=kept + 1) == [b"3", b"1"]
    for query in (FindHistoryPoint(at=lost_time), FindHistoryPoint(lost), Get(["x"], lost)):
        with pytest.raises(Refused, match="were not recorded"):
            await site.recorder.ask(query)


async def test_a_file_that_does_not_fit_is_removed_and_the_last_one_goes_on(site, tmp_path, monkeypatch):
    await site.put("large", bytes(500_000))
    await site.recorder.ask(ListGaps())
    site.leave_free(files.MIN_FREE_BYTES + 100_000)
    monkeypatch.setattr(files.ArchiveFiles, "needs_new_segment", lambda self, now: True)
    revision, _ = await site.put("x", b"2")
    await site.recorder.ask(ListGaps())
    await site.store.ask(Compact(revision))
    assert (await site.recorder.ask(ListGaps()), len(list(tmp_path.glob("*.sqlite")))) == ([], 1)


async def test_only_the_versions_that_are_asked_for_are_read(site, monkeypatch):
    for number in range(12):
        await site.put("large", bytes([number]) * 600_000)
        await site.recorder.ask(ListGaps())
    read_changes, read_block = [], ArchiveSegment._read_block

    def count_changes(segment, first):
        read_changes.extend(changes := read_block(segment, first))
        return changes

    monkeypatch.setattr(ArchiveSegment, "_read_block", count_changes)
    assert [value[0] for value in await site.list_values("large", max_bytes=1_000_000)] == [11, 10]
    assert len(read_changes) == 2


async def test_on_etcd_the_changes_are_recorded_before_the_store_forgets_their_times(tmp_path):
    async with ThreadlessSystem() as system:
        store = await system.spawn(child(Store, MemoryLog(), name="store"))
        recorder = await system.spawn(child(HistoryRecorder, store, tmp_path, ArchiveRetention(), None, True))
        await recorder.ask(ListGaps())
        revision = (await store.ask(Batch([Change("x", (b"1",))]))).revision
    recorded = files.ArchiveFiles(tmp_path, ArchiveRetention())
    recorded.open()
    assert recorded.last_revision == revision
    recorded.close()

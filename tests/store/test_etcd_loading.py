"""The start of the store on an etcd with large values, a slow link or a restored state."""

import asyncio

import pytest

from actors import Refused, child
from orchestrator.store.etcd_backend import loading
from orchestrator.store.etcd_backend.client import EtcdClient, EtcdOutcomeUnknown
from orchestrator.store.etcd_backend.loading import MAX_PAGE_KEYS, PAGE_BYTES, PAGE_SECONDS, Page
from orchestrator.store.etcd_backend.rollback import find_restored_revision
from orchestrator.store.etcd_backend.store import EtcdStore
from orchestrator.store.protocol import Compact, Range
from tests.store.conformance import list_keys, put, write
from tests.store.etcd_stores import store_over_gateway


@pytest.mark.parametrize(
    ("page", "limit"),
    [
        (Page(16, 100, 0.0), 64),
        (Page(MAX_PAGE_KEYS, 100, 0.0), MAX_PAGE_KEYS),
        (Page(16, 4 * PAGE_BYTES, 0.1), 4),
        (Page(16, 100, 2 * PAGE_SECONDS), 8),
        (Page(1, 100, 9 * PAGE_SECONDS), 1),
    ],
)
def test_the_size_and_the_duration_of_a_page_limit_the_next_page(page, limit):
    assert page.choose_next_limit() == limit


@pytest.mark.real_loop
@pytest.mark.slow
async def test_a_page_that_takes_too_long_is_read_in_smaller_pages(monkeypatch):
    call, lines = EtcdClient.call, []

    async def fail_large_pages(client, path, body, **options):
        if body.get("limit", 0) > 4:
            raise EtcdOutcomeUnknown("timeout")
        return await call(client, path, body, **options)

    async with store_over_gateway() as running:
        await write(running, *(put(f"a/{number}") for number in range(9)))
        await running.store.ask(Compact(9))
        monkeypatch.setattr(EtcdClient, "call", fail_large_pages)
        url = running.url
        store = await running.system.spawn(child(lambda: EtcdStore([url], report_progress=lines.append), name="new"))
        assert await store.ask(Range("")) == await running.store.ask(Range(""))
        assert lines[-1] == "reading etcd: 9 of 9 keys, 0 MB"


@pytest.mark.real_loop
@pytest.mark.slow
async def test_a_history_that_takes_too_long_is_left_out(monkeypatch):
    watch = EtcdClient.watch

    async def delay_history(client, start):
        if start == 2:
            await asyncio.Event().wait()
        async for response in watch(client, start):
            yield response

    async with store_over_gateway() as running:
        await write(running, put("a/1"), put("a/2"))
        monkeypatch.setattr(EtcdClient, "watch", delay_history)
        monkeypatch.setattr(loading, "REPLAY_SECONDS", 0.01)
        await running.restart()
        await write(running, put("a/3"))
        assert await list_keys(running) == ["a/1", "a/2", "a/3"]
        with pytest.raises(Refused, match="compacted"):
            await list_keys(running, revision=1)


@pytest.mark.parametrize(("entries", "restored"), [({"raftIndex": 4}, 996), ({"raftIndex": 1200}, 0), ({}, 0)])
def test_more_revisions_than_log_entries_show_a_restore(entries, restored):
    assert find_restored_revision({"header": {"revision": 1001}, **entries}) == restored

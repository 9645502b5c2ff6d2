"""The event loop of a cluster with a data directory never waits for the disk to sync a write."""

import asyncio
import os
import sqlite3
import threading
from types import SimpleNamespace

import pytest

from orchestrator.cluster.config import ClusterConfig
from orchestrator.cluster.runtime import ClusterRuntime
from tests.apiserver.harness import ApiServerHarness, config_map, pod
from tests.support.polling import wait_until

pytestmark = [pytest.mark.real_loop, pytest.mark.slow]


@pytest.fixture
def disk(monkeypatch):
    """Records the SQL statements and syncs on the loop. Other threads wait for ``is_ready`` before a statement."""
    disk = SimpleNamespace(on_loop=[], is_ready=threading.Event(), is_awaited=False)
    disk.is_ready.set()
    connect, loop_thread = sqlite3.connect, threading.current_thread()

    def use_disk(operation):
        if threading.current_thread() is loop_thread:
            disk.on_loop.append(operation)
        elif not disk.is_ready.is_set():
            disk.is_awaited = True
            disk.is_ready.wait()

    def connect_with_trace(*args, **options):
        connection = connect(*args, **options)
        connection.set_trace_callback(use_disk)
        return connection

    monkeypatch.setattr(sqlite3, "connect", connect_with_trace)
    monkeypatch.setattr(os, "fsync", use_disk)
    return disk


async def test_reads_are_served_while_a_write_waits_for_the_disk(disk, tmp_path):
    async with ClusterRuntime(ClusterConfig(nodes=1, runtime="simulated", data_dir=tmp_path)) as cluster:
        api = ApiServerHarness(cluster.system, cluster.system.ref("server/apiserver"))
        disk.on_loop.clear()
        await api.create("serviceaccounts", {"metadata": {"name": "default"}})
        assert (await api.create("pods", pod("web"))).code == 201
        assert (await api.patch("pods", "web", {"metadata": {"labels": {"a": "b"}}})).code == 200
        assert (await api.delete("pods", "web")).code == 200
        assert (await api.create("configmaps", config_map("first"))).code == 201
        assert disk.on_loop == []
        disk.is_ready.clear()
        try:
            write = asyncio.create_task(api.create("configmaps", config_map("second")))
            await wait_until(lambda: disk.is_awaited)
            assert (await api.get("configmaps", "first"))["metadata"]["name"] == "first"
            assert not write.done()
        finally:
            disk.is_ready.set()
        assert (await write).code == 201
        assert disk.on_loop == []
